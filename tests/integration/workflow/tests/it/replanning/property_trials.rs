//! An estate with generated [flows](super::property_flows), a saved plan, and a record of what its
//! apply delivers.

use super::add_unmanaged;
use super::property_flows::{DESTINATION_COUNT, Flow, Reach, SHARED, SHARED_FILES, Source};
use crate::estate::{Estate, RunOutput};
use crate::soak::Random;
use serde_json::{Value, json};

const FLOWS_PER_SEED: usize = 8;
/// The fewest seeds whose generated configurations lead an input to every kind of destination.
pub(super) const COVERING_SEEDS: usize = DESTINATION_COUNT.div_ceil(FLOWS_PER_SEED);
const SEEDS_AT_ONCE: usize = 12;
const CLOUD: (&str, &str) = ("TEST_PROVIDER_CLOUD", "1");
const PROVISIONER_LOG: &str = "provisioned.log";

/// Runs `check` for each seed, and returns all results. Every failing seed is reported.
pub(super) fn for_seeds<T: Send>(count: usize, check: fn(usize) -> Vec<T>) -> Vec<T> {
    let seeds = Vec::from_iter(0..count);
    let mut results = Vec::new();
    let mut failed = Vec::new();
    for seeds in seeds.chunks(SEEDS_AT_ONCE) {
        std::thread::scope(|scope| {
            let start = |seed: &usize| {
                let seed = *seed;
                (seed, scope.spawn(move || check(seed)))
            };
            for (seed, thread) in Vec::from_iter(seeds.iter().map(start)) {
                match thread.join() {
                    Ok(batch) => results.extend(batch),
                    Err(_) => failed.push(seed),
                }
            }
        });
    }
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
    results
}

/// Everything that an apply gave to the provider, the provisioners and the outputs, as sorted
/// lines.
#[derive(Debug, PartialEq)]
pub(super) struct Received(Vec<String>);

impl Received {
    pub(super) fn from_apply(estate: &Estate, applied: &RunOutput) -> Received {
        let [calls, commands] =
            logs(estate).map(|log| std::fs::read_to_string(log).unwrap_or_default());
        let calls = calls.lines().filter_map(|line| change(estate, line));
        let lines = calls.chain(commands.lines().map(str::to_owned));
        let outputs = applied.messages("outputs").pop().map(|last| last["outputs"].clone());
        let outputs = outputs
            .as_ref()
            .and_then(Value::as_object)
            .into_iter()
            .flatten()
            .map(|(name, output)| format!("output {name} = {}", output["value"]));
        let mut lines: Vec<_> = lines.chain(outputs).collect();
        lines.sort();
        Received(lines)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A copy of these lines in which the credentials among `flows` have their new values.
    pub(super) fn with_fresh_credentials(&self, flows: &[&Flow]) -> Received {
        let mut lines = self.0.clone();
        for flow in flows.iter().filter(|flow| flow.reach == Reach::Credential) {
            for line in &mut lines {
                *line = line.replace(&old(flow), &new(flow));
            }
        }
        lines.sort();
        Received(lines)
    }

    #[track_caller]
    pub(super) fn assert_same(&self, expected: &Received, case: &str) {
        let only = |one: &Received, other: &Received| {
            Vec::from_iter(one.0.iter().filter(|line| !other.0.contains(line)).cloned()).join("\n")
        };
        let missing = only(expected, self);
        let extra = only(self, expected);
        assert!(self == expected, "{case}\nexpected:\n{missing}\nreceived:\n{extra}");
    }
}

/// A line of the provider's log, if it is a change. Each has the configuration of its provider.
fn change(estate: &Estate, line: &str) -> Option<String> {
    let mut call: Value = serde_json::from_str(line).unwrap();
    // The generated resources ignore changes of `token`. The provider sees the configured value but
    // writes the planned one.
    if call["call"] == "update" {
        let written = estate.thing(call["arguments"]["name"].as_str().unwrap());
        call["arguments"]["token"] = written["token"].clone();
    }
    (call["call"] != "configure").then(|| call.to_string())
}

fn logs(estate: &Estate) -> [std::path::PathBuf; 2] {
    [estate.path().join("world").join(test_provider::RECEIVED), estate.path().join(PROVISIONER_LOG)]
}

fn old(flow: &Flow) -> String {
    format!("{}-old", flow.name)
}

fn new(flow: &Flow) -> String {
    format!("{}-new", flow.name)
}

fn set_input(estate: &Estate, flow: &Flow, value: &str) {
    let name = &flow.name;
    match flow.source {
        Source::File => estate.write(&format!("{name}.txt"), value),
        Source::Template => estate.write(&format!("{name}.tftpl"), &format!("{value}/${{zone}}")),
        Source::FileName => {
            let _ = std::fs::remove_dir_all(estate.path().join(name));
            estate.write(&format!("{name}/{value}"), "");
        }
        Source::Data => {
            add_unmanaged(estate, &format!("{name}-source"), json!({"value": value}));
        }
        Source::Upstream => {
            let outputs = json!({"value": {"value": value, "type": "string"}});
            let state = json!({"version": 4, "outputs": outputs});
            estate.write(&format!("{name}.json"), &state.to_string());
        }
        Source::Literal => {
            let text = format!("locals {{\n{name} = \"{value}\"\n}}\n");
            estate.write(&format!("{name}_literal.tf"), &text);
        }
    }
}

#[track_caller]
fn succeed(estate: &Estate, arguments: &[&str], case: &str) -> RunOutput {
    let output = estate.run_with(arguments, &[CLOUD]);
    assert!(output.status.success(), "{case}\n{arguments:?}: {}", output.printed());
    output
}

/// Saves `plan.bin`.
#[track_caller]
pub(super) fn plan(estate: &Estate, case: &str) {
    succeed(estate, &["plan", "-out=plan.bin"], case);
}

/// Applies `plan.bin`, which may be refused.
pub(super) fn try_to_apply(estate: &Estate) -> RunOutput {
    estate.run_with(&["apply", "-json", "-verdict-exitcode", "plan.bin"], &[CLOUD])
}

#[track_caller]
pub(super) fn apply(estate: &Estate, case: &str) -> Received {
    Received::from_apply(estate, &succeed(estate, &["apply", "-json", "plan.bin"], case))
}

pub(super) struct Planned {
    seed: usize,
    pub(super) estate: Estate,
    pub(super) flows: Vec<Flow>,
    /// The result of applying the plan if no input changes.
    pub(super) received: Received,
}

impl Planned {
    pub(super) fn generate(seed: usize, sources: &[Source]) -> Planned {
        let random = &mut Random::from_seed(seed as u64);
        let numbers = seed * FLOWS_PER_SEED..(seed + 1) * FLOWS_PER_SEED;
        let flows: Vec<_> = numbers.map(|number| Flow::generate(random, number, sources)).collect();
        let case = describe(seed, &Vec::from_iter(&flows));
        let estate = Estate::new(SHARED);
        for (name, text) in SHARED_FILES {
            estate.write(name, text);
        }
        let add_flows = |is_new: bool| {
            for flow in flows.iter().filter(|flow| flow.is_new == is_new) {
                set_input(&estate, flow, &old(flow));
                estate.write(&format!("{}.tf", flow.name), &flow.text);
            }
            succeed(&estate, &["get"], &case);
        };
        add_flows(false);
        succeed(&estate, &["apply", "-auto-approve"], &case);
        add_flows(true);
        estate.write("terraform.tfvars", "generation = 2\n");
        plan(&estate, &case);
        for log in logs(&estate) {
            std::fs::write(log, "").unwrap();
        }
        let received = apply(&estate.copy(), &case);
        for flow in &flows {
            let must_arrive = !matches!(flow.reach, Reach::Nothing | Reach::Undecided);
            let arrives = received.0.iter().any(|line| line.contains(&old(flow)));
            assert_eq!(arrives, must_arrive, "{}\n{received:#?}", describe(seed, &[flow]));
        }
        Planned { seed, estate, flows, received }
    }

    /// The sets of inputs to change: each one separately, except that those that reach nothing
    /// change together.
    pub(super) fn edits(&self) -> Vec<Vec<&Flow>> {
        let (unused, used): (Vec<_>, Vec<_>) =
            self.flows.iter().partition(|flow| flow.reach == Reach::Nothing);
        let edits = used.into_iter().map(|flow| vec![flow]).chain([unused]);
        edits.filter(|flows| !flows.is_empty()).collect()
    }

    /// A copy of the estate in which these inputs have changed, and a description of that.
    pub(super) fn edited(&self, flows: &[&Flow]) -> (Estate, String) {
        let estate = self.estate.copy();
        for flow in flows {
            set_input(&estate, flow, &new(flow));
        }
        (estate, describe(self.seed, flows))
    }
}

fn describe(seed: usize, flows: &[&Flow]) -> String {
    let describe = |flow: &&Flow| {
        format!("# {}: {:?}, reaches {:?}\n{}", flow.name, flow.source, flow.reach, flow.text)
    };
    format!("seed {seed}\n{}", String::from_iter(flows.iter().map(describe)))
}
