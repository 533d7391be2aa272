//! The test fixture: a directory with a configuration that uses the test provider, the provider's
//! objects, and helpers that run `plumb`.

use crate::programs;
use serde_json::Value;
use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use test_provider::{LoggedCall, World};

pub(crate) const THING: &str = "test_thing";

pub(crate) const PROTOCOLS: [&str; 2] = ["5", "6"];

/// The setting that every command gets. Without it, the test provider's types would count as slow.
pub(crate) const FAST_THINGS: (&str, &str) = ("PLUMB__DURATIONS__TEST_THING", "0s");

/// A timeout that suffices on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(300);

const PROVIDER: &str = r#"
terraform {
  required_providers {
    test = {
      source = "plumbline/test"
    }
  }
}

provider "test" {
  world = "world"
}
"#;

/// A configuration with two independent resources.
pub(crate) fn two_things(first: u32, second: u32) -> String {
    format!(
        r#"
resource "test_thing" "first" {{
  name    = "first"
  size    = {first}
}}

resource "test_thing" "second" {{
  name    = "second"
  size    = {second}
}}
"#
    )
}

pub(crate) struct Estate {
    directory: TempDir,
    has_facts: bool,
}

/// The exit status and output of one run of `plumb`.
pub(crate) struct RunOutput {
    pub(crate) status: ExitStatus,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Waits for a condition that must become true.
#[track_caller]
pub(crate) fn eventually(description: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !condition() {
        assert!(Instant::now() < deadline, "never: {description}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// A temporary directory, in memory if possible. These tests kill processes and not machines, so
/// waiting for a disk would only slow them down.
pub(crate) fn directory() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

impl Estate {
    /// An estate that uses the test provider directly from the build directory.
    pub(crate) fn new(configuration: &str) -> Estate {
        let estate = Estate { directory: directory(), has_facts: false };
        estate.take_provider_from(programs::provider().parent().unwrap());
        estate.configure(configuration);
        estate
    }

    /// Like [`Estate::new`], but the provider also offers its thing as `vault_thing`, a type whose
    /// data file says what its service sets.
    pub(crate) fn with_facts(configuration: &str) -> Estate {
        Estate { has_facts: true, ..Estate::new(configuration) }
    }

    /// Lets applies overlap. Those of the test provider otherwise take turns.
    pub(crate) fn without_turns(self) -> Estate {
        self.write("plumb.toml", "[estates.default]\ndirectory = \".\"\ntake_turns = false\n");
        self
    }

    pub(crate) fn take_provider_from(&self, folder: &Path) {
        let overrides = format!(
            "provider_installation {{\n  dev_overrides {{\n    \"plumbline/test\" = {folder:?}\n  }}\n  direct {{}}\n}}\n"
        );
        self.write("cli.tfrc", &overrides);
    }

    /// Runs `plumb` with a provider that speaks this protocol version, and asserts that it
    /// succeeds.
    #[track_caller]
    pub(crate) fn succeed_in(&self, protocol: &str, arguments: &[&str]) -> RunOutput {
        let output = self.run_with(arguments, &[("TEST_PROVIDER_PROTOCOL", protocol)]);
        assert_eq!(output.status.code(), Some(0), "{arguments:?}\n{}", output.printed());
        output
    }

    /// Replaces everything in `main.tf` except the provider's settings.
    pub(crate) fn configure(&self, configuration: &str) {
        self.write("main.tf", &format!("{PROVIDER}{configuration}"));
    }

    /// A copy of the estate and of its remote objects, in another directory.
    pub(crate) fn copy(&self) -> Estate {
        let directory = directory();
        copy(self.path(), directory.path());
        Estate { directory, has_facts: self.has_facts }
    }

    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(programs::plumb());
        command
            .args(arguments)
            .current_dir(self.path())
            .env_clear()
            .env("HOME", self.path())
            .env("TMPDIR", self.path())
            // No safety margin is needed: no request outlives the test provider, and all processes
            // share one clock.
            .env("PLUMB__TRANSACTIONS__MARGIN", "0s")
            .env("PLUMB__TRANSACTIONS__SKEW", "0s")
            .env(FAST_THINGS.0, FAST_THINGS.1)
            .env("PLUMB__DURATIONS__TEST_ACT", "0s")
            .envs(self.has_facts.then_some(("TEST_PROVIDER_KNOWN_THING", "1")))
            .env("TF_CLI_CONFIG_FILE", "cli.tfrc")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    pub(crate) fn start(&self, arguments: &[&str]) -> Child {
        self.command(arguments).spawn().unwrap()
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> RunOutput {
        self.run_with(arguments, &[])
    }

    pub(crate) fn run_with(&self, arguments: &[&str], environment: &[(&str, &str)]) -> RunOutput {
        let mut command = self.command(arguments);
        RunOutput::from_child(command.envs(environment.iter().copied()).spawn().unwrap())
    }

    /// Runs `plumb` and asserts that it succeeds.
    #[track_caller]
    pub(crate) fn succeed(&self, arguments: &[&str]) -> RunOutput {
        let output = self.run(arguments);
        assert_eq!(output.status.code(), Some(0), "{arguments:?}\n{}", output.printed());
        output
    }

    /// Asserts that a new plan has no changes.
    #[track_caller]
    pub(crate) fn assert_settled(&self) {
        let output = self.run(&["plan", "-detailed-exitcode"]);
        assert_eq!(output.status.code(), Some(0), "{}", output.printed());
    }

    /// The addresses and actions of a new plan, which is not applied.
    #[track_caller]
    pub(crate) fn planned(&self) -> BTreeSet<(String, String)> {
        self.succeed(&["plan", "-json"]).planned()
    }

    /// The addresses of all records. Asserts that each can be read.
    #[track_caller]
    pub(crate) fn recorded(&self) -> BTreeSet<String> {
        self.succeed(&["state", "list"]).stdout.lines().map(str::to_owned).collect()
    }

    /// The JSON of the instances' records, as it is stored.
    fn bodies(&self) -> Vec<Value> {
        let folder = self.path().join(".plumb/records/default/r/i");
        let Ok(entries) = std::fs::read_dir(folder) else { return Vec::new() };
        let files = entries.map(|entry| std::fs::read(entry.unwrap().path()).unwrap());
        files.map(|body| serde_json::from_slice(&body).unwrap()).collect()
    }

    fn addresses(&self, of: impl Fn(&Value) -> bool) -> BTreeSet<String> {
        self.bodies()
            .into_iter()
            .filter(|body| of(body))
            .map(|body| body["address"].as_str().unwrap().to_owned())
            .collect()
    }

    /// The instances whose records show a create that was requested and has no result.
    pub(crate) fn creates_in_flight(&self) -> BTreeSet<String> {
        self.addresses(|body| {
            let claim = &body["claim"];
            claim["state"] == "applying" && claim["action"] == "create"
        })
    }

    /// The instances whose records show an update that was requested and has no result.
    pub(crate) fn updates_in_flight(&self) -> BTreeSet<String> {
        self.addresses(|body| {
            let claim = &body["claim"];
            claim["state"] == "applying" && claim["action"] == "update"
        })
    }

    /// The instances whose records show any provider call that has no result.
    pub(crate) fn in_flight(&self) -> BTreeSet<String> {
        self.addresses(|body| body["claim"]["state"] == "applying")
    }

    /// The instances that may have an unrecorded object.
    pub(crate) fn in_doubt(&self) -> BTreeSet<String> {
        self.addresses(|body| !body["doubt"].is_null())
    }

    /// Runs `plumb dismiss`, which declares that there is no object to record.
    #[track_caller]
    pub(crate) fn dismiss(&self, address: &str) {
        self.succeed(&["dismiss", address]);
    }

    /// Instances of the root module in `show -json`.
    #[track_caller]
    pub(crate) fn shown(&self) -> Vec<Value> {
        let shown = self.succeed(&["show", "-json"]).json();
        let resources = &shown["values"]["root_module"]["resources"];
        resources.as_array().cloned().unwrap_or_default()
    }

    /// Addresses of the tainted instances of the root module.
    pub(crate) fn tainted(&self) -> Vec<String> {
        self.shown()
            .into_iter()
            .filter(|shown| shown.get("tainted").is_some())
            .map(|shown| shown["address"].as_str().unwrap().to_owned())
            .collect()
    }

    /// How many calls of a kind the provider has received.
    pub(crate) fn started(&self, call: &str) -> usize {
        self.calls()
            .iter()
            .filter(|logged| logged.call == call && logged.phase == "started")
            .count()
    }

    pub(crate) fn world(&self) -> World {
        World::open(self.path().join("world")).unwrap()
    }

    pub(crate) fn calls(&self) -> Vec<LoggedCall> {
        self.world().calls().unwrap()
    }

    /// The position in the provider's call log of one phase of a call for an object.
    pub(crate) fn position(&self, call: &str, object: &str, phase: &str) -> Option<usize> {
        self.calls().iter().position(|logged| {
            logged.call == call && logged.object.as_deref() == Some(object) && logged.phase == phase
        })
    }

    /// All remote `test_thing` objects.
    pub(crate) fn things(&self) -> Vec<Value> {
        let world = self.world();
        let ids = world.ids(THING).unwrap();
        let read = |id: &String| std::fs::read(world.file(THING, id)).unwrap();
        ids.iter().map(|id| serde_json::from_slice(&read(id)).unwrap()).collect()
    }

    /// The only remote object with this name.
    #[track_caller]
    pub(crate) fn thing(&self, name: &str) -> Value {
        let mut things = self.things().into_iter().filter(|thing| thing["name"] == name);
        let thing = things.next().unwrap_or_else(|| panic!("no thing is named {name}"));
        assert!(things.next().is_none(), "several things are named {name}");
        thing
    }

    /// The sorted names of the remote objects, including duplicates.
    pub(crate) fn names(&self) -> Vec<String> {
        let name = |thing: &Value| thing["name"].as_str().unwrap().to_owned();
        let mut names: Vec<String> = self.things().iter().map(name).collect();
        names.sort();
        names
    }

    /// Changes a remote object outside Plumbline.
    pub(crate) fn drift(&self, name: &str, attribute: &str, value: Value) {
        let mut thing = self.thing(name);
        thing[attribute] = value;
        let file = self.world().file(THING, thing["id"].as_str().unwrap());
        std::fs::write(file, thing.to_string()).unwrap();
    }

    /// Asserts that no provider or watchdog process of this estate is still running.
    #[track_caller]
    pub(crate) fn assert_no_process_is_left(&self) {
        eventually("all processes end", || processes_in(self.path()).is_empty());
        let pids: BTreeSet<u32> = self.calls().iter().map(|call| call.pid).collect();
        assert!(pids.iter().all(|pid| !processes_in(self.path()).contains(pid)));
    }
}

/// The running processes that have this working directory.
fn processes_in(directory: &Path) -> Vec<u32> {
    let directory = directory.canonicalize().unwrap();
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    processes
        .filter_map(|process| process.file_name().to_str()?.parse().ok())
        .filter(|pid: &u32| {
            std::fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|at| at == directory)
        })
        .collect()
}

pub(crate) fn copy(from: &Path, to: &Path) {
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            std::fs::create_dir(&target).unwrap();
            let permissions = entry.metadata().unwrap().permissions();
            std::fs::set_permissions(&target, permissions).unwrap();
            copy(&entry.path(), &target);
        } else if entry.file_type().unwrap().is_file() {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}

impl RunOutput {
    pub(crate) fn from_child(child: Child) -> RunOutput {
        let output = child.wait_with_output().unwrap();
        RunOutput {
            status: output.status,
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    pub(crate) fn was_killed(&self) -> bool {
        self.status.signal() == Some(9)
    }

    /// Standard output and standard error together.
    pub(crate) fn printed(&self) -> String {
        format!("{}\n{}\n{}", self.status, self.stdout, self.stderr)
    }

    /// Standard output and standard error with all whitespace collapsed, so that line wrapping does
    /// not affect matches.
    pub(crate) fn flat(&self) -> String {
        let words = self.printed().replace(['│', '╷', '╵'], " ");
        words.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Asserts that the command failed, and that its output contains each of these texts.
    #[track_caller]
    pub(crate) fn assert_failed(&self, says: &[&str]) {
        assert_eq!(self.status.code(), Some(1), "{}", self.printed());
        for words in says {
            assert!(self.flat().contains(words), "{words:?} is missing in {}", self.printed());
        }
    }

    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap()
    }

    /// Messages of one kind in a JSON stream.
    pub(crate) fn messages(&self, kind: &str) -> Vec<Value> {
        self.stdout
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).unwrap())
            .filter(|message| message["type"] == kind)
            .collect()
    }

    /// Addresses and actions of a plan in a JSON stream.
    pub(crate) fn planned(&self) -> BTreeSet<(String, String)> {
        let mut planned = BTreeSet::new();
        for message in self.messages("planned_change") {
            let address = message["change"]["resource"]["addr"].as_str().unwrap();
            let action = message["change"]["action"].as_str().unwrap();
            planned.insert((address.to_owned(), action.to_owned()));
        }
        planned
    }
}
