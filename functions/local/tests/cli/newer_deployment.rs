//! Commands read the responses of a deployment that has more fields and values than they know.

use crate::scene::Scene;
use serde_json::{Value, json};
use test_servers::{Page, Site};

fn run() -> Value {
    json!({
        "run": "r1", "estate": "app", "mode": "rehearse", "kind": "rehearsal", "status": "paused", "added": 1,
        "changes": {"add": 2, "change": 0, "destroy": 0, "import": 0, "invoke": 1},
        "has_changes": true, "plan": "p1", "plan_digest": "d1", "requested": 0, "author": "ada",
        "headline": {"what": "rehearse", "who": "ada", "team": "platform"},
        "commit": {"repository": "r", "sha": "abcdef0123", "branch": "main", "subject": "Add"},
        "ran_on": [{"step": "rehearse", "compute": "fargate"}],
        "options": {"destroy": true, "exclude": ["a.b"]},
        "cause": {"reason": "promoted", "estate": "staging", "run": "r0"},
        "trigger": "webhook",
        "blocked_by": {"estate": "staging", "run": "r0", "status": "paused", "code": null},
        "drifted_since_plan": true,
        "text": "The plan.\n",
    })
}

#[test]
fn unknown_fields_and_values_are_no_error() {
    let scene = Scene::new(&[]);
    let api = Site::start_plain();
    let entry =
        json!({"at": 0, "principal": "ada", "actions": ["destroy"], "options": run()["options"]});
    let resource = json!({"address": "a.b", "type": "a", "provider": "", "status": "on_hold"});
    for (path, body) in [
        ("/runs", json!({"runs": [run()]})),
        ("/runs/r1", run()),
        ("/runs/r1/approve", json!({"run": "r1", "decision": "queued"})),
        ("/estates/app/journal", json!({"estate": "app", "month": "1970-01", "entries": [entry]})),
        ("/estates/app/resources", json!({"run": "r1", "total": 1, "resources": [resource]})),
    ] {
        api.put(path, Page::json(body.to_string()));
    }
    let environment = [("PLUMB_REMOTE", &*api.url("")), ("PLUMB_TOKEN", "token")];
    let plumb =
        |line: &str| scene.run_with(&line.split(' ').collect::<Vec<_>>(), &environment, "yes\n");
    for (line, printed) in [
        ("-estate=app runs list", "rehearse  ada  paused"),
        ("-estate=app runs list", "abcdef0  2 to add"),
        ("runs show r1", "r1  rehearse, by ada: paused"),
        ("logs r1", "The plan."),
        ("approve r1", "Run r1 is queued."),
        ("-estate=app inspect journal", "-destroy"),
        ("-estate=app inspect resources", "a.b (on hold)"),
    ] {
        let output = plumb(line);
        assert!(
            output.code == 0 && output.stdout.contains(printed),
            "{line}: {}{}",
            output.stdout,
            output.stderr
        );
    }
    // It cannot know whether such a run has ended.
    plumb("logs -follow r1").assert_refused("unknown status");

    api.take_visits();
    plumb("approve -digest=d1 r1");
    let paths: Vec<_> = api.take_visits().into_iter().map(|visit| visit.path).collect();
    assert_eq!(paths, ["/runs/r1", "/runs/r1/approve"]);
}
