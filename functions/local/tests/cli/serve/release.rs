//! `plumb release`.

use super::TIMEOUT;
use super::rollouts::plumb;
use super::team::{Team, assert_says, waits_for};
use crate::scene::CommandOutput;
use serde_json::{Value, json};
use std::time::Instant;

const APPS: [&str; 2] = ["app-staging", "app-production"];
const APP: &str = r#"
variable "image" {
  default = "none"
  validation {
    condition     = var.image != "broken"
    error_message = "This image does not start."
  }
}
variable "token" {
  default   = "none"
  sensitive = true
}
resource "terraform_data" "service" { input = var.image }
output "image" { value = var.image }
"#;
const VARIABLES: &str = "run_variables = [\"image\", \"token\", \"undeclared\"]\n";
const REST: &str = r#"
[[stages]]
name = "staging"
estates = ["app-staging"]
[[stages]]
name = "production"
estates = ["app-production"]
[principals.pipeline]
estates = ["app-*"]
actions = ["release"]
[principals.rita]
estates = ["*"]
actions = ["read", "release", "approve"]
git_logins = ["rita"]
"#;

/// Production needs an approval, and staging does not.
fn team() -> Team {
    let staging = format!("{VARIABLES}approvals.required = false");
    let production = format!("{VARIABLES}{REST}");
    let team = Team::new(&[(APPS[0], "", &staging), (APPS[1], "", &production)]);
    team.push(&APPS.map(|estate| (estate, APP)));
    team.apply(APPS[1]);
    team
}

fn release(team: &Team, user: &str, arguments: &[&str]) -> CommandOutput {
    plumb(team, user, &[&["release"], arguments].concat(), "")
}

fn release_everywhere(team: &Team, image: &str) {
    let released = release(team, "pipeline", &[&format!("image={image}"), "app-*"]);
    assert_eq!(released.code, 0, "{}", released.stderr);
}

/// The image of each stage, as its records have it.
fn images(team: &Team) -> [String; 2] {
    APPS.map(|estate| {
        plumb(team, "grace", &[&format!("-chdir={estate}"), "output", "-raw", "image"], "").stdout
    })
}

fn push_resource(team: &Team, name: &str) {
    let text = format!("{APP}resource \"terraform_data\" {name:?} {{}}\n");
    team.push(&APPS.map(|estate| (estate, text.as_str())));
}

fn shown(team: &Team, estate: &str) -> Value {
    let arguments = [&format!("-estate={estate}"), "status", "-json"];
    plumb(team, "grace", &arguments, "").json()["estates"][0].clone()
}

#[test]
fn a_release_goes_through_the_stages_and_stays_until_a_rollback() {
    let team = team();
    release_everywhere(&team, "v1");
    let waiting = team.waiting(APPS[1]);
    assert_eq!(waiting["kind"], "release");
    assert_eq!(waiting["headline"], json!({"what": "Release image=v1", "who": "pipeline"}));
    assert_eq!(images(&team), ["v1", "none"]);
    team.apply(APPS[1]);

    push_resource(&team, "queue");
    assert_says(&team.apply(APPS[1]), "Released values: image=v1");
    release_everywhere(&team, "v2");
    team.waiting(APPS[1]);
    // A preview has the value that waits, and a drift check the applied one.
    let preview = team.succeed("olga", APPS[1], &["submit", "-follow", "main"]).stdout;
    assert!(preview.contains("Released values: image=v2"), "{preview}");
    team.succeed("olga", APPS[1], &["submit", "-drift", "-follow"]);
    assert_eq!(team.run_where(APPS[1], |run| run["mode"] == "drift")["has_changes"], false);
    team.apply(APPS[1]);
    let status = plumb(&team, "grace", &["status"], "").stdout;
    let released = [
        "ESTATE          RELEASED VARIABLE  APPLIED  BEFORE",
        "app-production  image              v2       v1",
        "app-staging     image              v2       v1",
    ];
    let table: Vec<&str> = status.split_once("\n\n").unwrap().1.lines().collect();
    assert_eq!(table, released);

    let rollback = plumb(&team, "olga", &["rollback", "-to=HEAD~1"], "yes\n");
    assert!(rollback.stdout.contains("The release of image, back to v1"), "{}", rollback.stdout);
    team.waiting(APPS[0]);
    release(&team, "pipeline", &["image=v3", "app-*"]).assert_refused("is being rolled back");
    for estate in APPS {
        team.apply(estate);
    }
    assert_eq!(images(&team), ["v1", "v1"]);
    let unset = release(&team, "pipeline", &["-unset=image", APPS[0]]);
    assert_eq!(unset.code, 0, "{}{}", unset.stdout, unset.stderr);
    assert_says(&team.waiting(APPS[0]), "It was rolled back");
    team.apply(APPS[0]);
    assert_eq!(images(&team), ["none", "v1"]);
}

#[test]
fn a_failure_in_staging_holds_production_and_fails_the_pipeline() {
    let team = team();
    let failed = release(&team, "pipeline", &["-follow", "image=broken", "app-*"]);
    assert_eq!(failed.code, 1, "{}", failed.stderr);
    assert!(failed.stdout.contains("app-staging: failed."), "{}", failed.stdout);
    team.run_where(APPS[0], |run| run["status"] == "failed");
    team.run_where(APPS[1], waits_for(APPS[0]));
    let step = shown(&team, APPS[0])["status"]["next_step"].clone();
    assert!(step.as_str().unwrap().contains("plumb release NAME=VALUE ESTATE"), "{step}");

    release_everywhere(&team, "v2");
    let applied = team.apply(APPS[1]);
    assert!(!applied["text"].as_str().unwrap().contains("on hold"), "{applied:#}");
    assert_eq!(images(&team), ["v2", "v2"]);
}

#[test]
fn a_release_has_an_author_even_in_a_later_run_and_is_gone_once_declined() {
    let team = team();
    assert_eq!(release(&team, "rita", &["image=v1", APPS[1]]).code, 0);
    let own = team.waiting(APPS[1]);
    push_resource(&team, "queue");
    let later = team.run_where(APPS[1], |run| {
        run["status"] == "waiting_for_approval" && run["run"] != own["run"]
    });
    let digest = format!("-digest={}", later["plan_digest"].as_str().unwrap());
    let approval =
        team.plumb("rita", APPS[1], &["approve", &digest, later["run"].as_str().unwrap()]);
    approval.assert_refused("is an author");
    team.apply(APPS[1]);

    release_everywhere(&team, "v2");
    let declined = team.decide(&team.waiting(APPS[1]), "reject", "declined");
    assert_eq!(shown(&team, APPS[1])["status"]["state"], "up_to_date");
    let retry = team.plumb("grace", APPS[1], &["retry", declined["run"].as_str().unwrap()]);
    retry.assert_refused("release them again");
    push_resource(&team, "topic");
    team.apply(APPS[1]);
    assert_eq!(images(&team), ["v2", "v1"]);
}

#[test]
fn a_wrong_release_is_refused_and_shows_no_secret() {
    let team = team();
    for (user, arguments, words) in [
        ("olga", &["image=v1", "app-*"][..], "\"release\""),
        ("pipeline", &["image=v1", "web-*"], "web-*"),
        ("pipeline", &["size=2", "app-*"], "run_variables"),
        ("pipeline", &["image=", "app-*"], "is empty"),
        ("pipeline", &["image=a\nb", "app-*"], "line breaks"),
        ("pipeline", &["image=a", "image=b", "app-*"], "two values"),
        ("pipeline", &["image=v1", "app-*", "-follow"], "Put -follow before"),
        ("pipeline", &["image=v1"], "and then the estates"),
    ] {
        release(&team, user, arguments).assert_refused(words);
    }
    assert_eq!(team.runs(APPS[0]).len(), 1);

    for (value, words) in
        [("undeclared=1", "-unset=undeclared"), ("token=hunter22", "-unset=token")]
    {
        let failed = release(&team, "pipeline", &["-follow", value, APPS[0]]);
        assert_eq!(failed.code, 1, "{}", failed.stderr);
        let run = team.run_where(APPS[0], |run| run["text"].as_str().unwrap().contains(words));
        let all = format!("{run}{}{}{}", shown(&team, APPS[0]), failed.stdout, failed.stderr);
        assert!(!all.contains("hunter22"), "{all}");
    }
    let unset =
        release(&team, "pipeline", &["-follow", "-unset=token", "-unset=undeclared", APPS[0]]);
    assert_eq!(unset.code, 0, "{}{}", unset.stdout, unset.stderr);
}

#[test]
fn a_rollback_says_if_it_would_restore_an_image_that_was_taken_back() {
    let team = team();
    let release_to_staging = |value| {
        assert_eq!(release(&team, "pipeline", &["-follow", value, APPS[0]]).code, 0);
    };
    release_to_staging("image=good");
    release_to_staging("image=bad");
    team.push(&[(APPS[0], &format!("{APP}resource \"terraform_data\" \"more\" {{}}\n"))]);
    let head = team.git(&["rev-parse", "HEAD"]);
    team.run_where(APPS[0], |run| run["status"] == "applied" && run["commit"]["sha"] == *head);
    release_to_staging("image=good");
    let asked = plumb(&team, "grace", &["rollback", "-to=HEAD~1", APPS[0]], "no\n");
    assert!(asked.stdout.contains("bad was taken back"), "{}{}", asked.stdout, asked.stderr);
}

#[test]
fn a_rollback_undoes_the_release_of_a_push_that_has_started_no_run_also_when_it_is_retried() {
    let team = team();
    assert_eq!(release(&team, "pipeline", &["-follow", "image=v1", APPS[0]]).code, 0);
    team.push(&[("application", "# The source of the image")]);
    // The pipeline's build takes longer than the check of the branch.
    let deadline = Instant::now() + TIMEOUT;
    while !plumb(&team, "olga", &["rollback", "-to=HEAD"], "").stderr.contains("Nothing to roll") {
        assert!(Instant::now() < deadline, "the push is not examined");
    }
    assert_eq!(release(&team, "pipeline", &["-follow", "image=v2", APPS[0]]).code, 0);

    let submitted = plumb(&team, "olga", &["rollback", "-to=HEAD~1"], "yes\n");
    assert_eq!(submitted.code, 0, "{}", submitted.stderr);
    let rollback = team.waiting(APPS[0]);
    let headline = json!({"what": "Rollback to image=v1", "who": "olga", "caution": "rollback"});
    assert_eq!(rollback["headline"], headline);
    let declined = team.decide(&rollback, "reject", "declined");
    team.succeed("olga", APPS[0], &["retry", declined["run"].as_str().unwrap()]);
    team.apply(APPS[0]);
    assert_eq!(images(&team), ["v1", "none"]);
}
