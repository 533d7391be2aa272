//! `plumb` as a client of the API.

use super::{CONFIGURATION, Laptop, sha};
use crate::scene::Scene;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use test_servers::{Page, Site, Visit};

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
fn a_name_with_a_slash_goes_into_the_query() {
    let scene = Scene::new(&[("plumb.toml", "[estates.\"prod/app\"]\ndirectory = \".\"\n")]);
    let api = Site::start_plain();
    let remote = api.url("");
    let environment = [("PLUMB_TOKEN", "token"), ("PLUMB_REMOTE", remote.as_str())];
    scene.run_with(&["inspect", "journal", "2026-01"], &environment, "");
    scene.run_with(&["submit", "-drift"], &environment, "");
    let paths: Vec<String> = api.take_visits().into_iter().map(|visit| visit.path).collect();
    let journal = "/estates/-/journal?month=2026-01&estate=prod%2Fapp";
    assert_eq!(paths, [journal, "/estates/-/drift?estate=prod%2Fapp"]);
}

#[test]
fn the_query_may_name_the_estate() {
    let laptop = Laptop::new(CONFIGURATION);
    let serving = laptop.serve();
    let bearer = format!("Bearer {}", laptop.token("grace"));
    let get = |path| serving.request("GET", path, &[("authorization", &bearer)], "");
    let direct = get("/estates/network/dependencies");
    assert_eq!(direct.0, 200);
    assert_eq!(get("/estates/-/dependencies?estate=network"), direct);
    assert_eq!(get("/estates/network/dependencies?estate=other"), direct);
    assert_eq!(get("/estates/-/dependencies?estate=other").0, 403);
}

/// Collects the API's requests until `count` of them have this path.
fn visits_until(api: &Site, path: &str, count: usize) -> Vec<Visit> {
    let mut visits = Vec::<Visit>::new();
    let end = Instant::now() + Duration::from_secs(120);
    while visits.iter().filter(|visit| visit.path.starts_with(path)).count() < count {
        assert!(Instant::now() < end, "{visits:?}");
        std::thread::sleep(Duration::from_millis(10));
        visits.extend(api.take_visits());
    }
    visits
}

#[test]
fn a_throttled_request_is_sent_again_under_its_name_until_the_wait_would_be_too_long() {
    let laptop = Laptop::new(CONFIGURATION);
    let api = Site::start_plain();
    api.put("/runs", Page::status(429));
    let remote = api.url("");
    let environment = [("PLUMB_TOKEN", "token"), ("PLUMB_REMOTE", remote.as_str())];
    std::fs::create_dir_all(laptop.scene.path().join("network")).unwrap();
    let mut command = laptop.scene.command(&["-chdir=network", "submit", &sha("a")]);
    let child = command.envs(environment).spawn().unwrap();
    let mut sent = visits_until(&api, "/runs", 3);
    api.put("/runs", Page::status(503).with_header("retry-after", "3600"));
    let submitted = child.wait_with_output().unwrap();
    let stderr = String::from_utf8_lossy(&submitted.stderr);
    assert_eq!(submitted.status.code(), Some(1), "{stderr}");
    for words in ["The deployment is busy", "plumb -chdir=network runs list"] {
        assert!(stderr.contains(words), "{stderr}");
    }
    sent.extend(api.take_visits());
    assert!(sent.len() > 3 && sent.iter().all(|visit| visit.body == sent[0].body), "{sent:?}");
    assert!(sent[0].request_key.is_some());
    assert!(sent.iter().all(|visit| visit.request_key == sent[0].request_key), "{sent:?}");
}

/// Adds the fields that every run has.
fn complete_run(mut run: Value) -> Value {
    for field in ["run", "estate", "mode", "author"] {
        run[field] = json!("plan");
    }
    run["has_changes"] = json!(false);
    run["requested"] = json!(0);
    run
}

fn count_posts(visits: &[Visit]) -> usize {
    visits.iter().filter(|visit| visit.method == "POST").count()
}

#[test]
fn submit_all_keeps_as_many_runs_at_work_as_the_deployment_has_room_for() {
    let scene = Scene::new(&[]);
    let api = Site::start_plain();
    let estates: Vec<_> = (0..7)
        .map(|index| json!({"name": format!("e{index}"), "repository": "r", "branch": "b", "behind": 0}))
        .collect();
    let put = |path: &str, body: Value| api.put(path, Page::json(body.to_string()));
    let submit = || {
        let mut command = scene.command(&["submit", "-all", &format!("-remote={}", api.url(""))]);
        command.env("PLUMB_TOKEN", "token").spawn().unwrap()
    };
    put("/estates", json!({"estates": estates, "runs_at_once": 5}));
    put("/runs", json!({"run": "r1"}));
    let upstream = json!({"estate": "e", "run": "r0"});
    for (working, idle) in [
        (json!({"status": "requested"}), json!({"status": "waiting_for_approval"})),
        (json!({"status": "applying"}), json!({"status": "failed"})),
        (
            json!({"status": "fetched", "waiting_for": upstream, "preparing_to_wait": true}),
            json!({"status": "fetched", "waiting_for": upstream}),
        ),
    ] {
        put("/runs/r1", complete_run(working));
        let mut child = submit();
        assert_eq!(count_posts(&visits_until(&api, "/runs/r1", 3)), 5);
        put("/runs/r1", complete_run(idle));
        assert!(child.wait().unwrap().success());
        assert_eq!(count_posts(&api.take_visits()), 2);
    }
    for list in [json!({"estates": estates}), json!({"estates": estates, "runs_at_once": 500})] {
        put("/estates", list);
        assert!(submit().wait().unwrap().success());
        assert_eq!(api.take_visits().len(), 1 + 7);
    }
}

#[test]
fn submit_all_skips_an_estate_whose_dependency_fails_while_it_waits_for_room() {
    let project = "[store.dir]\npath = '.plumb'\n[estates.a]\ndirectory = 'a'\n\
                   [estates.b]\ndirectory = 'b'\ndepends_on = ['a']\n";
    let scene = Scene::new(&[("plumb.toml", project)]);
    let api = Site::start_plain();
    let put = |path: &str, body: Value| api.put(path, Page::json(body.to_string()));
    let estates = ["a", "b"].map(|name| {
        let none = json!({"estate": name, "upstream": [], "downstream": []});
        put(&format!("/estates/{name}/dependencies"), none);
        json!({"name": name, "repository": "r", "branch": "b", "behind": 0})
    });
    put("/estates", json!({"estates": estates, "runs_at_once": 1}));
    put("/runs", json!({"run": "r1"}));
    let mut run = json!({
        "run": "r1", "estate": "a", "mode": "deploy", "author": "ada", "status": "applying",
        "has_changes": true, "requested": 0,
    });
    put("/runs/r1", run.clone());
    let remote = format!("-remote={}", api.url(""));
    let mut command = scene.command(&["submit", "-all", "-apply", "-json", &remote]);
    let child = command.env("PLUMB_TOKEN", "token").spawn().unwrap();
    visits_until(&api, "/runs/r1", 3);
    run["status"] = json!("failed");
    put("/runs/r1", run);
    let submitted = child.wait_with_output().unwrap();
    assert_eq!(submitted.status.code(), Some(1), "{submitted:?}");
    assert!(String::from_utf8_lossy(&submitted.stdout).contains(r#""not_started":["b"]"#));
    assert!(api.take_visits().iter().all(|visit| visit.method != "POST"));
}
