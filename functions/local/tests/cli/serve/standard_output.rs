//! Standard output holds nothing but data, although the configuration causes warnings.

use super::team::Team;
use crate::scene::CommandOutput;
use serde_json::Value;
use std::collections::BTreeSet;

const MAIN: &str = r#"
resource "terraform_data" "a" {
  lifecycle { ignore_changes = ["input"] }
}
output "bucket" { value = "logs" }
"#;
const WARNING: &str = "Quoted references are deprecated";

/// Runs commands, and ticks off their options.
struct Checklist<'a> {
    team: &'a Team,
    /// Each command with `-json` or `-raw` that has not run yet, as `COMMAND OPTION`.
    remaining: BTreeSet<String>,
}

impl Checklist<'_> {
    /// Reads the options from the reference, which the command table generates.
    fn from_reference(team: &Team) -> Checklist<'_> {
        let reference = team.laptop.scene.succeed(&["__reference"]).stdout;
        let mut remaining = BTreeSet::new();
        for section in reference.split("\n### plumb ").skip(1) {
            let (command, text) = section.split_once('\n').unwrap();
            let options =
                ["-json", "-raw"].iter().filter(|flag| text.contains(&format!("| `{flag}` |")));
            remaining.extend(options.map(|option| format!("{command} {option}")));
        }
        assert!(remaining.contains("output -raw"), "{remaining:?}");
        Checklist { team, remaining }
    }

    fn run(&mut self, line: &str) -> CommandOutput {
        self.remaining.retain(|option| !line.starts_with(option));
        let arguments: Vec<&str> = ["-chdir=app"].into_iter().chain(line.split(' ')).collect();
        let environment = [("USER", "grace"), ("PATH", crate::search_path())];
        let input = if line == "console" { "1 + 1\n" } else { "yes\n" };
        self.team.laptop.scene.run_with(&arguments, &environment, input)
    }

    fn document(&mut self, line: &str) -> Value {
        let CommandOutput { stdout, stderr, .. } = self.run(line);
        serde_json::from_str(&stdout).unwrap_or_else(|_| panic!("{line}: {stdout}\n{stderr}"))
    }

    fn stream(&mut self, line: &str) -> String {
        let CommandOutput { stdout, stderr, .. } = self.run(line);
        let is_json = |line| serde_json::from_str::<Value>(line).is_ok_and(|json| json.is_object());
        assert!(!stdout.is_empty() && stdout.lines().all(is_json), "{line}: {stdout}\n{stderr}");
        stdout
    }

    fn waiting_run(&self) -> String {
        self.team.waiting("app")["run"].as_str().unwrap().to_owned()
    }

    fn check_deployment_commands(&mut self) {
        for decision in ["reject", "cancel", "stop"] {
            let run = self.waiting_run();
            self.document(&format!("{decision} -json {run}"));
            self.stream(&format!("logs -json -follow {run}"));
            self.document(&format!("retry -json {run}"));
        }
        let run = self.waiting_run();
        let approved = self.run(&format!("approve -json {run}"));
        assert_eq!(approved.json()["run"], *run);
        assert!(approved.stderr.contains("1 to add") && approved.stderr.contains("Do you want"));
        self.stream(&format!("logs -json -follow {run}"));
        self.stream("submit -json -follow main");
        for line in [
            &format!("logs -json {run}"),
            &format!("runs show -json {run}"),
            "runs list -json",
            "rollout -json",
            "status -json",
            "inspect -json outputs",
            "search -json terraform_data",
            "drift -json",
            "doctor -json",
        ] {
            self.document(line);
        }
    }

    fn check_local_commands(&mut self) {
        for line in ["init -json", "test -json", "query -json"] {
            self.stream(line);
        }
        for line in ["refresh -json", "apply -json -auto-approve", "plan -json -out=saved"] {
            assert!(self.stream(line).contains(WARNING), "{line}");
        }
        for line in [
            "validate -json",
            "validate -json -plan=saved",
            "show -json",
            "show -json saved",
            "explain -json terraform_data.a",
            "drift -json -local",
            "output -json",
            "output -json bucket",
            "state pull",
            "state show -json terraform_data.a",
            "workspace list -json",
            "state history -json",
            "contract check -json",
            "modules -json",
            "providers schema -json",
            "metadata functions -json",
            "version -json",
        ] {
            self.document(line);
        }
        for (line, data) in [
            ("output -raw bucket", "logs"),
            ("console", "2\n"),
            ("state list", "terraform_data.a\n"),
            ("workspace show", "default\n"),
        ] {
            assert_eq!(self.run(line).stdout, data, "{line}");
        }
        for line in ["graph", "graph -type=plan", "graph -plan=saved"] {
            let graph = self.run(line).stdout;
            let lines: Vec<&str> = graph.trim_end().lines().collect();
            let [first, body @ .., "}"] = &lines[..] else { panic!("{line}: {graph}") };
            let is_nested = body.iter().all(|line| line.starts_with([' ', '\t']));
            assert!(first.starts_with("digraph") && is_nested, "{line}: {graph}");
        }
        assert!(self.run("graph").stderr.contains(WARNING));
        self.stream("destroy -json -auto-approve");
    }
}

#[test]
fn every_command_that_prints_data_prints_nothing_else() {
    let team = Team::new(&[("app", "", "")]);
    let scene = &team.laptop.scene;
    let path = ".plumb/serve/deployment.toml";
    let settings = String::from_utf8(scene.read(path)).unwrap();
    scene.write(path, settings.replace("\"apply\"", "\"approver\"").as_bytes());
    scene.write("app/terraform.tfvars", b"undeclared = 1\n");
    scene.write("app/main.tftest.hcl", b"run \"a\" {}\n");
    team.push(&[("app", MAIN)]);
    let mut checklist = Checklist::from_reference(&team);
    checklist.check_deployment_commands();
    checklist.check_local_commands();
    assert!(checklist.remaining.is_empty(), "add these to this test: {:?}", checklist.remaining);
}
