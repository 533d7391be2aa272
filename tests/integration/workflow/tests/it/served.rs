//! `plumb serve` with a real provider: if it is killed during an apply, it resumes the apply after
//! a restart.

use crate::estate::{THING, eventually};
use crate::programs;
use serde_json::Value;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use tempfile::TempDir;
use test_provider::World;
use zip::CompressionMethod;
use zip::write::SimpleFileOptions;

/// A startup timeout that suffices on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(300);
const LINKS: usize = 4;
const MIRROR: &str = ".plumb/serve/providers";
const DEPLOYMENT: &str = r#"
[estates.network]
repository = "localhost/acme/infra"
[principals.ada]
estates = ["*"]
actions = ["read", "plan", "drift"]
[principals.grace]
estates = ["*"]
actions = ["read", "approve"]
git_logins = ["grace"]
"#;

/// An action that does not end, and that has a provider configuration of its own.
const ACTION_ELSEWHERE: &str = r#"
provider "test" {
  alias = "elsewhere"
  world = "ROOT/elsewhere"
}
action "test_act" "act" {
  provider = test.elsewhere
  config {
    name    = "act"
    slow_ms = 3600000
  }
}
resource "test_thing" "trigger" {
  provider = test.elsewhere
  name     = "trigger"
  lifecycle {
    action_trigger {
      events  = [before_create]
      actions = [action.test_act.act]
    }
  }
}
"#;

/// A local clone, and the folder with its provider's remote objects.
struct Checkout {
    directory: TempDir,
}

struct Serving {
    child: Child,
    address: String,
    _lines: Receiver<String>,
}

impl Drop for Serving {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A chain of resources, each of which depends on the previous one.
fn chain(world: &Path) -> String {
    let head = format!(
        "terraform {{\n  required_providers {{\n    test = {{\n      source = \"plumbline/test\"\n    }}\n  }}\n}}\nprovider \"test\" {{\n  world = {world:?}\n}}\n"
    );
    let links = (0..LINKS).map(|link| {
        let before = match link {
            0 => "\"nothing\"".to_owned(),
            link => format!("test_thing.link_{}.id", link - 1),
        };
        format!(
            "resource \"test_thing\" \"link_{link}\" {{\n  name = \"link {link}\"\n  tags = {{ before = {before} }}\n}}\n"
        )
    });
    head + &links.collect::<String>()
}

impl Checkout {
    fn new() -> Checkout {
        Checkout::with("")
    }

    /// A clone with more configuration, in which `ROOT` stands for its folder.
    fn with(settings_template: &str) -> Checkout {
        let directory = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let checkout = Checkout { directory };
        checkout.publish_provider();
        // A preview's provider cannot create anything directly in the clone.
        std::fs::create_dir(checkout.path().join("world")).unwrap();
        let plumb = "[store.dir]\npath = \".plumb\"\n[estates.network]\ndirectory = \"network\"\n";
        checkout.write("plumb.toml", plumb);
        let extra_settings = settings_template.replace("ROOT", checkout.path().to_str().unwrap());
        checkout
            .write("network/main.tf", &(chain(&checkout.path().join("world")) + &extra_settings));
        checkout.write(
            "cli.tfrc",
            &format!(
                "provider_installation {{\n  filesystem_mirror {{\n    path = {:?}\n  }}\n}}\n",
                checkout.path().join(MIRROR)
            ),
        );
        checkout.succeed(checkout.plumb(&["-chdir=network", "init"]));
        let api = format!("file://{}", checkout.path().display());
        let repository = format!("[repositories.\"localhost/acme/infra\"]\napi = {api:?}\n");
        checkout.write(".plumb/serve/deployment.toml", &(repository + DEPLOYMENT));
        for arguments in [
            &["init", "-q", "--initial-branch=main"][..],
            &["add", "plumb.toml", "network/main.tf", "network/.terraform.lock.hcl"],
            &["-c", "user.name=ada", "-c", "user.email=ada@example.com", "commit", "-qm", "things"],
        ] {
            checkout.succeed(checkout.git(arguments));
        }
        checkout
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    /// Publishes the test provider as a package, as a registry would.
    fn publish_provider(&self) {
        let architecture = match std::env::consts::ARCH {
            "aarch64" => "arm64",
            _ => "amd64",
        };
        let folder = self.path().join(MIRROR).join("registry.terraform.io/plumbline/test");
        std::fs::create_dir_all(&folder).unwrap();
        let name = format!("terraform-provider-test_1.0.0_linux_{architecture}.zip");
        let mut package = zip::ZipWriter::new(std::fs::File::create(folder.join(name)).unwrap());
        let options = SimpleFileOptions::default();
        let options = options.compression_method(CompressionMethod::Stored).unix_permissions(0o755);
        package.start_file("terraform-provider-test_v1.0.0", options).unwrap();
        package.write_all(&std::fs::read(programs::provider()).unwrap()).unwrap();
        package.finish().unwrap();
    }

    fn command(&self, program: PathBuf, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command
            .args(arguments)
            .current_dir(self.path())
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.path())
            .env("TMPDIR", self.path())
            // No safety margin is needed, because no request outlives the test provider.
            .env("PLUMB__TRANSACTIONS__MARGIN", "0s")
            // Request tokens let a create be found again after its response was lost.
            .env("TEST_PROVIDER_REQUEST_TOKENS", "1")
            .env("TF_CLI_CONFIG_FILE", self.path().join("cli.tfrc"))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    fn plumb(&self, arguments: &[&str]) -> Command {
        self.command(programs::plumb(), arguments)
    }

    fn git(&self, arguments: &[&str]) -> Command {
        self.command("git".into(), arguments)
    }

    #[track_caller]
    fn succeed(&self, mut command: Command) -> String {
        let Output { status, stdout, stderr } = command.output().unwrap();
        let stdout = String::from_utf8_lossy(&stdout);
        let stderr = String::from_utf8_lossy(&stderr);
        assert!(status.success(), "{command:?}\n{stdout}\n{stderr}");
        stdout.into_owned()
    }

    fn serve(&self) -> Serving {
        self.serve_with(&[])
    }

    fn serve_with(&self, variables: &[(&str, &str)]) -> Serving {
        let mut command = self.plumb(&["serve", "-listen=127.0.0.1:0"]);
        command.envs(variables.iter().copied());
        let mut child = command.stderr(Stdio::inherit()).spawn().unwrap();
        let (sender, lines) = channel();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        std::thread::spawn(move || {
            stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        let address = std::iter::from_fn(|| lines.recv_timeout(TIMEOUT).ok())
            .find_map(|line| line.strip_prefix("Listening on ").map(str::to_owned));
        Serving { child, address: address.unwrap(), _lines: lines }
    }

    /// Runs `plumb` as a client of the server, and returns its output.
    #[track_caller]
    fn run_client(&self, serving: &Serving, user: &str, arguments: &[&str]) -> Value {
        let token = self.path().join(".plumb/serve/tokens").join(user);
        let arguments = [&["-chdir=network"][..], arguments].concat();
        let mut command = self.plumb(&arguments);
        command
            .env("PLUMB_TOKEN", std::fs::read_to_string(token).unwrap())
            .env("PLUMB_REMOTE", &serving.address);
        serde_json::from_str(&self.succeed(command)).unwrap()
    }

    fn look(&self, serving: &Serving, run: &str) -> Value {
        let remote = format!("-remote={}", serving.address);
        self.run_client(serving, "grace", &["runs", "show", "-json", &remote, run])
    }

    #[track_caller]
    fn reaches(&self, serving: &Serving, run: &str, status: &str) -> Value {
        let mut last = Value::Null;
        eventually(status, || {
            last = self.look(serving, run);
            let ended = ["failed", "rejected", "cancelled"].map(Value::from);
            let is_reached = last["status"] == status;
            assert!(is_reached || !ended.contains(&last["status"]), "{last:#}");
            // Each request starts a process, which competes with the server.
            std::thread::sleep(Duration::from_millis(if is_reached { 0 } else { 200 }));
            is_reached
        });
        last
    }

    /// Submits and approves a run, and returns its ID.
    fn submit_and_approve(&self, serving: &Serving, revision: &str) -> String {
        let begun = self.run_client(serving, "ada", &["submit", "-apply", "-json", revision]);
        let run = begun["run"].as_str().unwrap();
        let waiting = self.reaches(serving, run, "waiting_for_approval");
        let digest = format!("-digest={}", waiting["plan_digest"].as_str().unwrap());
        self.run_client(serving, "grace", &["approve", "-json", &digest, run]);
        run.to_owned()
    }

    fn world(&self) -> World {
        World::open(self.path().join("world")).unwrap()
    }

    /// Starts an apply and kills the server during its second create. Returns the run's ID.
    fn kill_during_apply(&self) -> String {
        self.kill_during_apply_when(|| true)
    }

    fn kill_during_apply_when(&self, is_ready: impl Fn() -> bool) -> String {
        let serving = self.serve();
        let head = self.succeed(self.git(&["rev-parse", "HEAD"]));
        let held = self.world().hold("link 1").unwrap();
        let run = self.submit_and_approve(&serving, head.trim());
        let creating = |phase: &str| {
            let calls = self.world().calls().unwrap_or_default();
            calls.iter().filter(|call| call.call == "create" && call.phase == phase).count()
        };
        eventually("a second create in flight", || {
            creating("started") == 2 && creating("finished") == 1 && is_ready()
        });
        drop(serving);
        drop(held);
        run
    }

    /// Makes the provider fail when it is configured.
    fn begin_outage(&self) {
        std::fs::rename(self.path().join("world"), self.path().join("unreachable")).unwrap();
        self.write("world", "");
    }

    fn end_outage(&self) {
        // One rename replaces the file, so that no provider can create an empty folder in between.
        std::os::unix::fs::symlink("unreachable", self.path().join("link")).unwrap();
        std::fs::rename(self.path().join("link"), self.path().join("world")).unwrap();
    }

    /// Submits a run of `main`, and waits until it has this status.
    fn submit_main_until(&self, serving: &Serving, flags: &[&str], status: &str) -> Value {
        let begun =
            self.run_client(serving, "ada", &[&["submit", "-json"], flags, &["main"]].concat());
        self.reaches(serving, begun["run"].as_str().unwrap(), status)
    }

    fn stored_schemas(&self) -> usize {
        std::fs::read_dir(self.path().join(MIRROR).join("~schemas")).map_or(0, Iterator::count)
    }

    /// How many reads the provider has started.
    fn reads(&self) -> usize {
        let calls = self.world().calls().unwrap();
        calls.iter().filter(|call| call.call == "read" && call.phase == "started").count()
    }
}

#[test]
fn an_apply_that_was_killed_with_the_server_goes_on_when_it_is_started_again() {
    let checkout = Checkout::new();
    let run = &*checkout.kill_during_apply();
    let serving = checkout.serve();
    let applied = checkout.reaches(&serving, run, "applied");
    let text = applied["text"].as_str().unwrap();
    assert!(text.contains(&format!("{LINKS} added")), "{text}");
    assert_eq!(checkout.world().ids(THING).unwrap().len(), LINKS, "nothing is made twice");
    let listed = checkout.succeed(checkout.plumb(&["-chdir=network", "state", "list"]));
    assert_eq!(listed.lines().count(), LINKS, "{listed}");
    let history = checkout.succeed(checkout.plumb(&["-chdir=network", "runs", "show", run]));
    assert!(history.contains("grace"), "{history}");
}

#[test]
fn a_resumed_apply_waits_for_a_provider_that_fails_for_a_while() {
    let checkout = Checkout::new();
    let run = &*checkout.kill_during_apply();
    checkout.begin_outage();
    // The attempts are two seconds apart.
    let serving = checkout.serve_with(&[("PLUMB__TRANSACTIONS__MARGIN", "6s")]);
    eventually("a wait", || {
        std::thread::sleep(Duration::from_millis(200));
        checkout.look(&serving, run)["text"].as_str().unwrap().contains("is tried again")
    });
    checkout.end_outage();
    checkout.reaches(&serving, run, "applied");
    assert_eq!(checkout.world().ids(THING).unwrap().len(), LINKS);
}

#[test]
fn a_resumed_apply_whose_provider_keeps_failing_ends_and_names_the_interrupted_call() {
    // Each attempt finds this action in doubt again, which must not count as progress.
    let checkout = Checkout::with(ACTION_ELSEWHERE);
    let elsewhere = World::open(checkout.path().join("elsewhere")).unwrap();
    let run = &*checkout.kill_during_apply_when(|| {
        elsewhere.calls().unwrap_or_default().iter().any(|call| call.call == "invoke")
    });
    checkout.begin_outage();
    let serving = checkout.serve();
    let failed = checkout.reaches(&serving, run, "failed");
    let text = failed["text"].as_str().unwrap();
    assert_eq!(failed["code"], "apply");
    assert!(text.contains("File exists") && text.contains("in 60 attempts"), "{text}");
    assert!(text.matches("File exists").count() < 10, "{text}");
    assert!(text.contains("The call for test_thing.link_1 was interrupted"), "{text}");
    let listed = checkout.succeed(checkout.plumb(&["-chdir=network", "state", "list"]));
    assert_eq!(listed, "test_thing.link_0\n");

    // Nothing will resume this plan, so even an apply that changes nothing settles the interrupted
    // create.
    checkout.end_outage();
    let chain = chain(&checkout.path().join("world"));
    checkout
        .write("network/main.tf", chain.split(r#"resource "test_thing" "link_1""#).next().unwrap());
    checkout.succeed(checkout.plumb(&["-chdir=network", "apply", "-auto-approve"]));
    let planned = checkout.succeed(checkout.plumb(&["-chdir=network", "plan"]));
    assert!(planned.contains("A create is in doubt"), "{planned}");
}

#[test]
fn a_run_that_cannot_be_resumed_does_not_say_that_nothing_was_changed() {
    let take_over = |checkout: &Checkout, run: &str| {
        checkout.succeed(checkout.plumb(&["-chdir=network", "force-release", "-force", run]));
    };
    let lose_key = |checkout: &Checkout, _: &str| {
        std::fs::remove_file(checkout.path().join(".plumb/serve/key")).unwrap();
    };
    for meanwhile in [take_over, lose_key] {
        let checkout = Checkout::new();
        let run = &*checkout.kill_during_apply();
        meanwhile(&checkout, run);
        let failed = checkout.reaches(&checkout.serve(), run, "failed");
        let text = failed["text"].as_str().unwrap();
        assert!(text.contains("partly applied") && !text.contains("nothing was changed"), "{text}");
    }
}

#[test]
fn providers_work_in_the_fetched_root_module_and_find_what_they_wrote_while_planning() {
    let checkout = Checkout::new();
    // The provider logs its calls below the relative path `relative`. When the provisioner runs,
    // the apply has not planned `last` yet, so `grep` can find its name only in what the provider
    // wrote during the plan.
    let check = r#"
        resource "terraform_data" "check" {
          provisioner "local-exec" { command = "grep -rq planned-earlier relative" }
        }
        resource "test_thing" "last" {
          name       = "planned-earlier"
          depends_on = [terraform_data.check]
        }
    "#;
    checkout.write("network/main.tf", &(chain(Path::new("relative")) + check));
    checkout.succeed(checkout.git(&[
        "-c",
        "user.name=ada",
        "-c",
        "user.email=ada@example.com",
        "commit",
        "-qam",
        "a",
    ]));
    let serving = checkout.serve();
    let run = checkout.submit_and_approve(&serving, "main");
    checkout.reaches(&serving, &run, "applied");
    assert!(!checkout.path().join("relative").exists());
}

#[test]
fn a_slow_change_is_applied_by_the_long_runner_in_the_same_process() {
    let checkout = Checkout::new();
    let path = ".plumb/serve/deployment.toml";
    let settings = std::fs::read_to_string(checkout.path().join(path)).unwrap();
    checkout.write(path, &(settings + "[estates.network.durations]\ntest_thing = \"2h\"\n"));
    let serving = checkout.serve();
    let run = checkout.submit_and_approve(&serving, "main");
    let applied = checkout.reaches(&serving, &run, "applied");
    let expected = serde_json::json!([
        {"step": "plan", "runner": "serve"},
        {"step": "validate", "runner": "serve"},
        {"step": "apply", "runner": "serve"},
        {"step": "apply", "runner": "serve_long"},
    ]);
    assert_eq!(applied["ran_on"], expected);
    assert_eq!(checkout.world().ids(THING).unwrap().len(), LINKS);
}

#[test]
fn only_applies_store_schemas_and_previews_never_write_the_index_of_clean_instances() {
    let checkout = Checkout::new();
    let project = std::fs::read_to_string(checkout.path().join("plumb.toml")).unwrap();
    checkout.write("plumb.toml", &(project + "refresh = \"changed\"\n"));
    let author = ["-c", "user.name=ada", "-c", "user.email=ada@example.com"];
    checkout.succeed(checkout.git(&[&author[..], &["commit", "-qam", "changed"]].concat()));
    let serving = checkout.serve();
    checkout.submit_main_until(&serving, &[], "told");
    let held = checkout.world().hold("link 0").unwrap();
    let run = checkout.submit_and_approve(&serving, "main");
    eventually("a create", || !checkout.world().ids(THING).unwrap().is_empty());
    assert_eq!(checkout.stored_schemas(), 0);
    // The apply found the schema in memory. After a restart it has to request it from the provider,
    // as a separate Lambda function would.
    drop(serving);
    drop(held);
    let serving = checkout.serve();
    checkout.reaches(&serving, &run, "applied");
    assert_eq!(checkout.stored_schemas(), 1);

    let reads_of = |flags: &[&str]| {
        let before = checkout.reads();
        let planned = checkout.submit_main_until(&serving, flags, "nothing_to_do");
        let text = planned["text"].as_str().unwrap();
        (checkout.reads() - before, text.contains("unchanged instances were skipped"))
    };
    assert_eq!([reads_of(&[]), reads_of(&[]), reads_of(&["-apply"])], [(LINKS, false); 3]);
    assert_eq!([reads_of(&[]), reads_of(&["-apply"])], [(0, true); 2]);
    let before = checkout.reads();
    checkout.run_client(&serving, "ada", &["submit", "-json", "-drift"]);
    eventually("a drift check reads everything", || checkout.reads() - before == LINKS);
}

#[test]
fn a_run_invokes_an_owed_action_although_nothing_changes() {
    let configuration = r#"
provider "test" {
  alias = "elsewhere"
  world = "ROOT/elsewhere"
}
action "test_act" "act" {
  provider = test.elsewhere
  config { name = "act" }
}
resource "terraform_data" "trigger" {
  lifecycle {
    action_trigger {
      events  = [after_create]
      actions = [action.test_act.act]
    }
  }
}
"#;
    let killed_after = |writes: usize| {
        let checkout = Checkout::with(configuration);
        // With other changes beside the trigger's, a number would not always name the same write.
        let chain = format!("-target=test_thing.link_{}", LINKS - 1);
        checkout.succeed(checkout.plumb(&["-chdir=network", "apply", "-auto-approve", &chain]));
        let mut apply = checkout.plumb(&["-chdir=network", "apply", "-auto-approve"]);
        let output = apply.env("PLUMB_TEST_KILL_AFTER_WRITE", writes.to_string()).output().unwrap();
        assert!(!output.status.success(), "{output:?}");
        checkout
    };
    let has_trigger = |checkout: &Checkout| {
        let listed = checkout.plumb(&["-chdir=network", "state", "list"]).output().unwrap();
        String::from_utf8_lossy(&listed.stdout).contains("terraform_data.trigger")
    };
    let checkout = (1..).map(killed_after).find(has_trigger).unwrap();

    let serving = checkout.serve();
    let run = checkout.submit_and_approve(&serving, "main");
    checkout.reaches(&serving, &run, "applied");
    let calls = World::open(checkout.path().join("elsewhere")).unwrap().calls().unwrap();
    let finished =
        calls.into_iter().filter(|call| call.call == "invoke" && call.phase == "finished");
    assert_eq!(Vec::from_iter(finished.filter_map(|call| call.object)), ["act"]);
    checkout.succeed(checkout.plumb(&["-chdir=network", "plan", "-detailed-exitcode"]));
}
