//! Random changes, applied once straight through and once with a pause wherever one is allowed.

use super::{Fixture, PAST_THE_FIRST_THIRD, errors};
use std::collections::BTreeMap;
use std::fmt::Write;

const THINGS: usize = 7;

/// A generated value is written as `<name=value>`, so that two applies can be compared.
const SHARED: &str = r#"
ephemeral "cloud_password" "p0" { name = "p0" }
ephemeral "cloud_password" "p1" { name = "p1" }
locals {
  password0 = ephemeral.cloud_password.p0.id
  password1 = "${ephemeral.cloud_password.p1.id}!"
  stamp0    = "<time=${timestamp()}>"
  stamp1    = "<uuid=${uuid()}>"
  stamp2    = "${local.stamp0} <other=${uuid()}>"
}
output "stamp" { value = local.stamp2 }
"#;

pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }
}

/// A configuration, and its next version, which creates, updates, replaces and deletes things.
fn versions(dice: &mut Dice) -> [String; 2] {
    let mut versions = [String::new(), SHARED.to_owned()];
    let mut present = [Vec::new(), Vec::new()];
    let mut has_file = false;
    for n in 0..THINGS {
        let fate = ["create", "create", "update", "update", "replace", "delete"][dice.below(6)];
        let has_parent = dice.below(3) != 0;
        let parent = dice.below(n.max(1));
        let lifecycle = format!(
            "lifecycle {{ create_before_destroy = {} }}",
            !has_parent && dice.below(3) != 0
        );
        let mut added = String::new();
        match dice.below(6) {
            which @ (0 | 1) => writeln!(added, "password = local.password{which}").unwrap(),
            2 if dice.below(2) == 0 => {
                has_file = true;
                added.push_str("file = local_file.f.id\n");
            }
            _ => {}
        }
        writeln!(added, "stamp = local.stamp{}", dice.below(3)).unwrap();
        if fate == "replace" {
            added.push_str("kind = 2\n");
        }
        for (version, absent_if, arguments) in [(0, "create", ""), (1, "delete", &added)] {
            if fate == absent_if {
                continue;
            }
            let parent =
                Some(parent).filter(|parent| has_parent && present[version].contains(parent));
            let parent = parent.map(|parent| format!("parent = cloud_thing.t{parent}.id"));
            let text = &mut versions[version];
            let parent = parent.unwrap_or_default();
            let body =
                format!("name = \"t{n}\"\nnote = {version}\n{parent}\n{lifecycle}\n{arguments}");
            writeln!(text, "resource \"cloud_thing\" \"t{n}\" {{\n{body}\n}}").unwrap();
            present[version].push(n);
        }
    }
    if has_file {
        versions[1].push_str("resource \"local_file\" \"f\" { name = \"f\" }\n");
    }
    versions
}

/// The objects, records and outputs as text. Generated values are replaced by numbers, so that two
/// applies can be compared.
async fn result(fixture: &Fixture) -> String {
    let state = fixture.context.estate.read().await.unwrap().state;
    let mut text = format!("{:#?}\n", fixture.world().things);
    for (address, instance) in &state.instances {
        let object = instance.current.as_ref().unwrap();
        let status = object.status;
        let deposed = instance.deposed.len();
        writeln!(text, "{address} {status:?} {deposed} {}", object.attributes).unwrap();
    }
    writeln!(text, "{}", state.outputs["stamp"].value.as_str().unwrap()).unwrap();
    let text = text.replace("\\u003c", "<").replace("\\u003e", ">");
    let mut seen = BTreeMap::<&str, Vec<&str>>::new();
    text.split('<')
        .map(|part| {
            let Some((generated, rest)) = part.split_once('>') else { return part.to_owned() };
            let (name, value) = generated.split_once('=').unwrap();
            let values = seen.entry(name).or_default();
            if !values.contains(&value) {
                values.push(value);
            }
            format!("{name}#{}{rest}", values.iter().position(|earlier| *earlier == value).unwrap())
        })
        .collect()
}

/// Whether no replacement is half done: each thing exists once, and its parent exists. `lasting`
/// names the things that are in both versions.
fn is_whole(fixture: &Fixture, lasting: &[String]) -> bool {
    let things = &fixture.world().things;
    let count = |name: &String| things.values().filter(|thing| thing["name"] == *name).count();
    let is_replaced = |id: &String| lasting.iter().any(|name| id.starts_with(&format!("{name}/")));
    let mut parents = things.values().filter_map(|thing| thing.get("parent"));
    lasting.iter().all(|name| count(name) == 1)
        && parents.all(|id| things.contains_key(id) || !is_replaced(id))
}

#[tokio::test]
async fn an_apply_that_pauses_wherever_it_may_equals_one_that_runs_through() {
    let seeds: u64 = if std::env::var_os("PLUMB_TEST_SOAK").is_some() { 200 } else { 15 };
    let mut pauses = 0;
    for seed in 0..seeds {
        let mut dice = Dice(seed);
        let [old, new] = versions(&mut dice);
        let in_both =
            |name: &String| [&old, &new].iter().all(|text| text.contains(&format!("\"{name}\"")));
        let lasting: Vec<_> = (0..THINGS).map(|n| format!("t{n}")).filter(in_both).collect();
        let parallelism = [1, 2, 10][dice.below(3)];
        let mut straight = Fixture::new(parallelism);
        let mut paused = Fixture::new(parallelism);
        straight.apply(&old).await;
        straight.apply(&new).await;

        paused.apply(&old).await;
        let plan = paused.plan(&new).await;
        loop {
            let calls = paused.world().calls;
            let outcome = paused.invoke(&plan, PAST_THE_FIRST_THIRD).await;
            assert_eq!(errors(&outcome), "", "seed {seed}\n{old}\n{new}");
            assert!(
                is_whole(&paused, &lasting),
                "seed {seed}: {:#?}\n{new}",
                paused.world().things
            );
            if !outcome.is_to_be_continued() {
                break;
            }
            assert!(paused.world().calls > calls, "seed {seed}: no progress\n{old}\n{new}");
            pauses += 1;
        }
        assert_eq!(result(&paused).await, result(&straight).await, "seed {seed}\n{old}\n{new}");
    }
    assert!(pauses > seeds, "only {pauses} pauses");
}
