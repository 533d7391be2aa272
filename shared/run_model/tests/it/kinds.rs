//! The kind of a run that an earlier release has stored without one.

use run_model::kind::RunKind;
use run_model::origin::Origin;
use run_model::state::RunState;
use serde_json::{Value, json};

fn merged(mut record: Value, fields: &Value) -> Value {
    record.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    record
}

/// Model-written requests of each kind, in the form of release 0.1.5.
fn released_requests() -> Vec<(RunKind, Value, Value)> {
    let commit = json!({"commit": {"repository": "r", "sha": "1a2b", "branch": "main"}});
    let head = json!({"revision": {"repository": "r", "branch": "main", "name": {"ref": "main"}}});
    let upload = json!({"bundle": {"key": "~uploads/a", "digest": "a"}});
    let pusher = json!({"login": "ada"});
    let person = json!({"principal": "ada"});
    let schedule = json!("schedule");
    let cause = json!({"reason": "stale", "estate": "app", "run": "r0", "rollout": "r0"});
    let none = json!({});
    let caused = json!({"cause": cause});
    let cases = [
        (RunKind::Preview, "plan", &commit, &pusher, &none),
        (RunKind::Preview, "plan", &commit, &pusher, &caused),
        (RunKind::RequestedPreview, "plan", &head, &person, &none),
        (RunKind::RequestedPreview, "plan", &upload, &person, &none),
        (RunKind::Push, "deploy", &commit, &pusher, &none),
        (RunKind::Push, "deploy", &commit, &schedule, &none),
        (RunKind::Submitted, "deploy", &head, &person, &none),
        (RunKind::Submitted, "deploy", &upload, &person, &none),
        (RunKind::FollowUp, "deploy", &head, &person, &caused),
        (RunKind::FollowUp, "deploy", &commit, &pusher, &caused),
        (
            RunKind::RepeatedRequest,
            "deploy",
            &commit,
            &person,
            &json!({"cause": cause, "repeats_request": true}),
        ),
        (RunKind::SavedPlan, "apply", &commit, &person, &none),
        (
            RunKind::AutomaticRevert,
            "deploy",
            &head,
            &person,
            &json!({"cause": cause, "trigger": "auto_revert"}),
        ),
        (RunKind::ScheduledCheck, "drift", &head, &schedule, &none),
        (RunKind::RequestedCheck, "drift", &head, &person, &none),
        (RunKind::EventCheck, "drift", &head, &person, &json!({"trigger": "events"})),
        (
            RunKind::RepairCheck,
            "drift",
            &head,
            &person,
            &json!({"cause": cause, "trigger": "repair"}),
        ),
    ];
    let mut requests = Vec::new();
    for (kind, mode, source, author, flags) in cases {
        let request = json!({
            "run": "r1", "estate": "app", "mode": mode, "source": source, "author": author,
            "authors": [], "requested": 0,
        });
        requests.push((kind, request, flags.clone()));
    }
    requests
}

#[test]
fn a_released_origin_gets_its_kind_and_keeps_it_when_it_is_written_again() {
    for (kind, request, flags) in released_requests() {
        let released = merged(merged(request, &flags), &json!({"on_branch": true}));
        let mut origin: Origin = serde_json::from_value(released.clone()).unwrap();
        assert_eq!(origin.kind(), kind, "{released}");
        assert_eq!(json!(origin.mode()), released["mode"]);
        assert_eq!(json!(kind.drift_trigger()), released["trigger"]);
        origin.cause = None;
        assert_eq!(serde_json::from_value::<Origin>(json!(origin)).unwrap(), origin);
    }
}

#[test]
fn a_released_state_gets_the_kind_that_the_api_has_shown() {
    for (kind, request, mut order) in released_requests() {
        // Only origins had this field.
        order.as_object_mut().unwrap().remove("repeats_request");
        let progress = json!({"format": 1, "write_id": "w", "status": "applied", "updated": 0, "order": order});
        let released = merged(request, &progress);
        let state: RunState = serde_json::from_value(released.clone()).unwrap();
        assert_eq!(state.kind.shown(), kind.shown(), "{released}");
        assert_eq!(serde_json::from_value::<RunState>(json!(state)).unwrap(), state);
    }
}

#[test]
fn an_origin_with_an_unknown_field_is_still_refused() {
    let (_, request, _) = released_requests().remove(0);
    let newer = merged(request, &json!({"on_branch": true, "needs_two_approvals": true}));
    let error = serde_json::from_value::<Origin>(newer).unwrap_err();
    assert!(error.to_string().contains("needs_two_approvals"), "{error}");
}
