//! A seeded search over the entries of `ProtectedEstates`, and the names that end up in keys.
//!
//! The oracle is IAM's evaluation of the template. The workers that an administrator means for an
//! estate keep the access that a stack without the option gives them, and the others have none.
//! `PROTECTION_SEEDS=FIRST..END` selects other seeds.

use super::stack::{AccountPolicy, Permissions, Stack, matches, object};
use super::template;
use engine_model::environment::identifiers::{PlanId, RunId};
use engine_model::record_format::key::{EstateKeys, EstateName, encode};
use run_model::protection::ProtectedEstates;
use run_store::keys::TABLE;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::process::Command;

const WORDS: [&str; 8] = ["app", "prod", "eu", "aws", "billing", "2", "B", "json"];
const ID: &str = "0123456789abcdef0123456789abcdef";

struct Dice(u64);

impl Dice {
    fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        self.0 += 1;
        choices[usize::from(Sha256::digest(self.0.to_le_bytes())[0]) % choices.len()]
    }

    /// Replaces each `w` with a word, and each `-` with a separator.
    fn text(&mut self, forms: &[&str]) -> String {
        let form = self.pick(forms);
        let piece = |character| match character {
            'w' => self.pick(&WORDS).to_owned(),
            '-' => self.pick(&["-", "-", "-", "_", "_", ".", "@"]).to_owned(),
            other => other.to_string(),
        };
        form.chars().map(piece).collect()
    }

    fn entry(&mut self) -> String {
        self.text(&["w", "w-w", "w-*", "*-w", "*-w", "w-*-w", "*-w-*", "*w-w", "w*", "*w", "*-*"])
    }

    /// A name that matches one of the entries, nearly matches it, or is unrelated.
    fn name(&mut self, entries: &[&str]) -> String {
        let matching = self.pick(entries).replace('*', &self.text(&["w", "w-w"]));
        let forms = ["=", "=", "=", "=..w", "=.", "=w", "w=", "=-w", "w", "w-w", "w..w"];
        self.text(&forms).replace('=', &matching)
    }
}

/// An entry as an administrator writes it.
fn written(entry: &str) -> String {
    entry.replace('B', "%42").replace('@', "%40")
}

/// The values that CloudFormation accepts. Python has the lookarounds that Rust's crates lack.
fn accepted(values: impl IntoIterator<Item = String>) -> BTreeSet<String> {
    let pattern = template()["Parameters"]["ProtectedEstates"]["AllowedPattern"].take();
    let script = "import re, sys; print(*filter(re.compile(sys.argv[1]).fullmatch, sys.argv[2:]))";
    let mut python = Command::new("python3");
    let output =
        python.args(["-c", script, pattern.as_str().unwrap()]).args(values).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().split_whitespace().map(str::to_owned).collect()
}

/// The keys of an estate whose records have the name `records`, with `label` as its users' text.
fn keys_of(estate: &EstateName, records: &EstateName, label: &str) -> Vec<String> {
    let keys = EstateKeys::new("records", records).unwrap();
    let run = RunId::from_stored(ID);
    let mut built = vec![
        keys.estate(),
        keys.snapshot(),
        keys.checks(),
        keys.output(label),
        keys.turn(ID),
        keys.journal(&run, 1),
        keys.history_entry(1),
        keys.transaction(&PlanId::from_stored(ID)),
        EstateKeys::new("records", estate).unwrap().workspace(label),
        EstateKeys::new("artifacts", records).unwrap().clean_index(),
    ];
    let name = label.replace(['.', '@'], "-");
    for address in [format!("aws_route.to-{name}"), format!("module.m[\"{label}\"].app_x.y")] {
        let address = address.parse().unwrap();
        built.extend([keys.instance(&address), keys.stray(&address, &run)]);
    }
    let mut keys: Vec<_> = built.into_iter().map(|key| key.unwrap().to_string()).collect();
    for row in TABLE {
        let store = row.pattern.split('/').next().unwrap();
        for format in row.formats.iter().filter(|format| format.contains("{estate}")) {
            let key = format.replace("{estate}", &encode(estate.as_str())).replace("{shard}", "2");
            let key: String = key
                .split(['{', '}'])
                .enumerate()
                .map(|(at, part)| if at % 2 == 0 { part } else { ID })
                .collect();
            let name = if key.ends_with('/') { ID } else { "" };
            keys.push(format!("{store}/{key}{name}"));
        }
    }
    keys
}

/// One worker without the option, and in each set.
struct Worker<'a> {
    before: Permissions<'a>,
    standard: Permissions<'a>,
    protected: Permissions<'a>,
}

impl<'a> Worker<'a> {
    fn new(name: &str, plain: &'a Stack, stack: &'a Stack) -> Worker<'a> {
        Worker {
            before: plain.permissions(name, AccountPolicy::Absent),
            standard: stack.permissions(name, AccountPolicy::Administrator),
            protected: stack.permissions(&format!("Protected{name}"), AccountPolicy::Administrator),
        }
    }

    fn is_right(&self, action: &str, key: &str, is_protected: bool) -> bool {
        let allows = |role: &Permissions<'_>| role.allow(action, &object(key));
        // Protected estates read the outputs in the records of standard ones.
        let expected = (!is_protected, is_protected || key.starts_with("records/"));
        !allows(&self.before) || (allows(&self.standard), allows(&self.protected)) == expected
    }
}

fn seeds() -> std::ops::Range<u64> {
    if let Ok(range) = std::env::var("PROTECTION_SEEDS") {
        let (first, end) = range.split_once("..").unwrap();
        return first.parse().unwrap()..end.parse().unwrap();
    }
    0..if std::env::var_os("PLUMB_TEST_SOAK").is_some() { 300 } else { 4 }
}

#[test]
fn an_estate_has_its_keys_on_its_own_workers_only_or_is_refused() {
    let plain = Stack::protecting("", 1);
    let mut faults = Vec::new();
    for seed in seeds() {
        let dice = &mut Dice(seed << 32);
        let mut entries: Vec<_> = (0..=seed % 7).map(|_| dice.entry()).collect();
        entries.push(dice.text(&["w-w"]));
        let valid = accepted(entries.iter().map(|entry| written(entry)));
        let entries: Vec<_> = entries
            .iter()
            .map(String::as_str)
            .filter(|entry| valid.contains(&written(entry)))
            .collect();
        let parameter = written(&entries.join(","));
        let stack = Stack::protecting(&parameter, 1);
        let selected = ProtectedEstates::parse(&parameter);
        for _ in 0..10 {
            let name = dice.name(&entries);
            let workspace = dice.name(&entries);
            let records = name.clone() + &dice.pick(&["", "..="]).replace('=', &workspace);
            let is_meant = entries
                .iter()
                .any(|entry| matches(entry, &name) || matches(&format!("{entry}..*"), &name));
            let [estate, records] = [name, records].map(|text| EstateName::new(&text).unwrap());
            let worker = Worker::new(dice.pick(&["Preview", "Plan", "Apply"]), &plain, &stack);
            let wrong = keys_of(&estate, &records, &dice.name(&entries)).into_iter().find(|key| {
                !["s3:GetObject", "s3:PutObject"]
                    .iter()
                    .all(|action| worker.is_right(action, key, is_meant))
            });
            let fault = match (selected.check(&estate, &records), wrong) {
                (Ok(()), Some(key)) => format!("wrong access to {key}"),
                (Ok(()), None) if selected.contains(&estate) != is_meant => "wrong workers".into(),
                (Err(error), None) => format!("needless refusal: {error}"),
                _ => continue,
            };
            faults.push(format!("seed {seed}, {parameter}, {records}: {fault}"));
        }
    }
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

#[test]
fn no_part_of_a_key_is_accepted_as_a_name_if_it_would_match_other_estates() {
    let plain = Stack::protecting("", 1);
    let estate = EstateName::new("Other").unwrap();
    let mut keys = keys_of(&estate, &estate, "label");
    keys.extend(["bundles", "notes"].map(|folder| format!("artifacts/{folder}/{ID}{ID}")));
    let parts = keys.iter().flat_map(|key| key.split(['/', '.']));
    let names = Vec::from_iter(accepted(parts.map(str::to_owned)));
    for entries in names.chunks(10) {
        let stack = Stack::protecting(&entries.join(","), 1);
        for worker in ["Preview", "Plan", "Apply"].map(|step| Worker::new(step, &plain, &stack)) {
            for key in &keys {
                assert!(worker.is_right("s3:GetObject", key, false), "{entries:?}: {key}");
            }
        }
    }
}

#[test]
fn the_parameter_accepts_ordinary_entries() {
    let [most, too_many] = [10, 11].map(|count| vec!["prod"; count].join(","));
    let good = ["billing,*-production", "app-*-prod", "aws_*", "*.prod", "prod%2f*", &most];
    let bad = ["*", "prod*", "app-*s", "Billing", "db,", "db,,dns", "db,notes", &too_many];
    let accepted_names = accepted(good.into_iter().chain(bad).map(str::to_owned));
    assert_eq!(accepted_names, BTreeSet::from(good.map(str::to_owned)));
}
