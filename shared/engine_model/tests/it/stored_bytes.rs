//! The exact bytes of facts that formats store in another shape than the working types have.

use engine_model::object::StoredObject;
use engine_model::plan::actions::{
    ActionInvocation, ActionOnFailure, Cause, TriggerEvent, Triggered,
};
use engine_model::record_format::body::{Claim, Doubt, DoubtDetails, ObjectBody};
use engine_model::saved_plan::UnverifiedPlan;
use engine_model::state::{InstanceState, State};
use engine_model::state_file;
use flate2::read::DeflateDecoder;
use records::Key;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use test_estates::plans::{file, plan};
use test_estates::{address, provider};
use values::{Marks, Value};

const PATHS: &str =
    r#""sensitive_paths":[[{"attribute":"id"}]],"concealed_paths":[[{"attribute":"name"}]],"#;
const KEPT: &str = r#""prevent_destroy":true,"skip_destroy":true,"#;

/// The JSON of an object with these further fields.
fn record(fields: &str) -> String {
    let provider = r#""provider":"provider[\"registry.terraform.io/hashicorp/test\"]""#;
    format!(r#"{{{provider},"schema_version":0,"values":{{"id":"i"}},{fields}"status":"ready"}}"#)
}

fn key() -> Key {
    Key::new("state/prod/r/i/x").unwrap()
}

fn body(fields: &str) -> ObjectBody {
    serde_json::from_str(&record(fields)).unwrap()
}

fn object(fields: &str) -> StoredObject {
    body(fields).into_object(&key()).unwrap()
}

fn json(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).unwrap()
}

fn written(object: &StoredObject) -> String {
    json(&ObjectBody::from_object(&key(), object).unwrap())
}

fn state(object: StoredObject) -> State {
    let instance = InstanceState { current: Some(object), ..InstanceState::default() };
    State { instances: [(address("test_thing.a"), Arc::new(instance))].into(), ..State::default() }
}

#[test]
fn a_record_has_fields_for_concealed_paths_and_for_a_kept_object() {
    let fields = format!("{PATHS}{KEPT}");
    let kept = object(&fields);
    assert!(kept.is_kept && !kept.is_protected());
    assert_eq!(written(&kept), record(&fields));
    assert!(!object(PATHS).is_kept);
    assert_eq!(written(&object(PATHS)), record(PATHS));
}

/// A program that does not know `skip_destroy` must refuse to delete the object.
#[test]
fn a_kept_object_is_always_stored_with_prevent_destroy() {
    let kept = StoredObject { prevent_destroy: false, ..object(KEPT) };
    assert_eq!(written(&kept), record(KEPT));
    assert_eq!(json(&body(r#""skip_destroy":true,"#)), record(KEPT));
}

#[test]
fn an_object_that_is_too_large_loses_its_paths_and_stays_kept() {
    let expected = record(KEPT).replace(r#"{"id":"i"}"#, "null").replace("ready", "incomplete");
    assert_eq!(json(&body(&format!("{PATHS}{KEPT}")).minimal()), expected);
}

#[test]
fn a_claim_and_its_doubt_store_the_mark_as_the_last_sensitive_path() {
    let paths = r#""sensitive_paths":[[{"attribute":"id"}],[{"attribute":"(kept)"}]]"#;
    let start = r#""transaction":"p","attempt":1,"object":"current","action":"create""#;
    let stored = format!(r#"{{{start},"state":"applying",{paths},"started":5}}"#);
    let claim: Claim = serde_json::from_str(&stored).unwrap();
    assert_eq!(json(&claim), stored);

    let stored = format!(r#"{{"transaction":"p","object":"current","since":6,{paths}}}"#);
    assert_eq!(json(&Doubt::about(&claim, 6)), stored);

    let doubt: Doubt = serde_json::from_str(&stored).unwrap();
    let mut adopted = body("");
    doubt.complete(&mut adopted);
    let expected = record(&format!(r#""sensitive_paths":[[{{"attribute":"id"}}]],{KEPT}"#));
    assert_eq!(json(&adopted), expected);

    // A program that does not know the mark copies it to the object's paths.
    let copied = format!("{paths},");
    assert!(object(&copied).is_kept);
    assert_eq!(json(&body(&copied)), expected);
}

#[test]
fn the_details_of_a_doubt_open_with_a_reservation() {
    let stored = r#"{"transaction":"p","candidates":[{"reason":"r"}],"reserved_until":9}"#;
    serde_json::from_str::<DoubtDetails>(stored).unwrap();
}

#[test]
fn a_state_file_has_skip_destroy_and_only_the_sensitive_paths() {
    let file = state_file::write(&state(object(&format!("{PATHS}{KEPT}"))), "1.11.4").unwrap();
    let document: serde_json::Value = serde_json::from_slice(&file).unwrap();
    let instance = &document["resources"][0]["instances"][0];
    assert_eq!(instance["skip_destroy"], true);
    assert_eq!(
        instance["sensitive_attributes"],
        serde_json::json!([[{"type": "get_attr", "value": "id"}]])
    );
    let read = state_file::read(&file).unwrap();
    let read = read.instances[&address("test_thing.a")].current.as_ref().unwrap();
    assert!(read.is_kept && read.prevent_destroy);
}

fn causes() -> Vec<Cause> {
    let mut causes =
        vec![Cause::Command { caller: None }, Cause::Command { caller: Some(address("a_b.c")) }];
    for (event, on_failure, is_conditional) in [
        (TriggerEvent::BeforeDestroy, ActionOnFailure::Halt, false),
        (TriggerEvent::BeforeUpdate, ActionOnFailure::Halt, true),
        (TriggerEvent::AfterDestroy, ActionOnFailure::Continue, true),
        (TriggerEvent::AfterCreate, ActionOnFailure::Taint, false),
    ] {
        let resource = address("test_thing.a");
        let triggered = Triggered {
            resource,
            event,
            block: 1,
            position: 2,
            on_failure,
            is_conditional,
            owed: None,
        };
        causes.push(Cause::Change(triggered));
    }
    causes
}

/// The digest of a plan file's MessagePack, which does not depend on the compressor.
fn content_digest(file: &[u8]) -> String {
    let header_length = u32::from_be_bytes(file[10..14].try_into().unwrap()) as usize;
    let mut content = Vec::new();
    std::io::copy(&mut DeflateDecoder::new(&file[14 + header_length..]), &mut content).unwrap();
    hex::encode(Sha256::digest(content))
}

#[tokio::test]
async fn a_saved_plan_keeps_its_bytes_for_marks_and_for_the_causes_of_actions() {
    let mut saved = plan();
    saved.engine = "0.1.4".into();
    saved.plan.previous = Arc::new(state(object(&format!("{PATHS}{KEPT}"))));
    let marked = [Value::string("c").with_marks(Marks::CONCEALED), Value::string("s").sensitive()];
    for cause in causes() {
        saved.plan.changes.actions.all.push(ActionInvocation {
            address: "action.test_act.a".parse().unwrap(),
            provider: provider(),
            cause,
            config: Value::tuple(marked.clone()),
        });
    }
    let stored = file(&saved).await;
    let ids: Vec<_> = saved.plan.changes.actions.all.iter().map(ActionInvocation::id).collect();
    assert_eq!(
        ids,
        [
            "action.test_act.a",
            "action.test_act.a for a_b.c",
            "action.test_act.a before_destroy test_thing.a 1.2",
            "action.test_act.a before_update test_thing.a 1.2",
            "action.test_act.a after_destroy test_thing.a 1.2",
            "action.test_act.a after_create test_thing.a 1.2",
        ]
    );

    let parsed = UnverifiedPlan::parse(&stored).unwrap();
    let read = parsed.contents_for_showing();
    assert_eq!(read.plan.previous.instances, saved.plan.previous.instances);
    assert_eq!(read.plan.changes.actions, saved.plan.changes.actions);
    assert_eq!(file(read).await, stored);
    assert_eq!(
        content_digest(&stored),
        "469f40dfd6059951891b103d7f0fa7c2d3e568bb160e0ccebcbf7005178054b8"
    );
}
