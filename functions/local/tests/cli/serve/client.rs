//! `plumb` as a client of the API.

use super::{CONFIGURATION, Laptop, sha};
use serde_json::Value;
use test_servers::{Page, Site};

#[test]
fn plumb_is_its_client() {
    let laptop = Laptop::new(CONFIGURATION);
    let serving = laptop.serve();
    let submitted = laptop.client(&serving, "ada", &["submit", "-apply", "-json", &sha("b")]);
    assert_eq!(submitted.code, 0, "{}", submitted.stderr);
    let run = submitted.json()["run"].as_str().unwrap().to_owned();
    let remote = format!("-remote=http://{}", serving.address);
    serving.reaches(&run, &laptop.token("grace"), "waiting_for_approval");
    let listed = laptop.client(&serving, "ada", &["runs", "list", &remote]);
    assert!(listed.stdout.contains(&run), "{}{}", listed.stdout, listed.stderr);
    let shown = laptop.client(&serving, "ada", &["runs", "show", "-json", &remote, &run]).json();
    let digest = format!("-digest={}", shown["plan_digest"].as_str().unwrap());
    laptop.client(&serving, "ada", &["approve", &digest, &run]).assert_refused("another approver");
    let approved = laptop.client(&serving, "grace", &["approve", &digest, &run]);
    assert_eq!(approved.code, 0, "{}", approved.stderr);
    serving.reaches(&run, &laptop.token("grace"), "applied");

    let submitted = laptop.client(&serving, "ada", &["submit", "-json", "main"]);
    let run = submitted.json()["run"].as_str().unwrap().to_owned();
    serving.reaches(&run, &laptop.token("grace"), "nothing_to_do");
}

#[test]
fn a_throttled_request_is_sent_again() {
    let (laptop, api) = (Laptop::new(CONFIGURATION), Site::start_plain());
    api.put("/runs", Page::status(429));
    let remote = format!("-remote={}", api.url(""));
    let arguments = ["-estate=network", "submit", &remote, &sha("a")];
    assert_eq!(laptop.scene.run_with(&arguments, &[("PLUMB_TOKEN", "token")], "").code, 1);
    assert_eq!(api.take_visits().len(), 3);
}

#[test]
fn a_request_for_a_run_whose_answer_does_not_come_is_sent_again_under_its_name() {
    let laptop = Laptop::new(CONFIGURATION);
    let away = Site::start_plain();
    away.put("/runs", Page::status(503));
    let remote = away.url("");
    let environment = [("PLUMB_TOKEN", "token"), ("PLUMB_REMOTE", remote.as_str())];
    std::fs::create_dir_all(laptop.scene.path().join("network")).unwrap();
    let arguments = ["-chdir=network", "submit", &sha("a")];
    let submitted = laptop.scene.run_with(&arguments, &environment, "");
    assert_eq!(submitted.code, 1, "{}", submitted.stdout);
    assert!(submitted.stderr.contains("plumb -chdir=network runs list"), "{}", submitted.stderr);
    let sent = away.take_visits();
    let names: Vec<Value> = sent
        .iter()
        .map(|visit| serde_json::from_slice::<Value>(&visit.body).unwrap()["request"].clone())
        .collect();
    assert_eq!(names.len(), 3);
    assert!(names[0].is_string() && names.iter().all(|name| *name == names[0]), "{names:?}");
}
