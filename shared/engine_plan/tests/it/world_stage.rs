//! The stage that compares remote objects with the values that a plan read, and its waivers.

use crate::stages::{one, rejects};
use engine_model::object::DeposedKey;
use engine_model::plan::RefreshedInstance;
use engine_model::plan::changes::Action;
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::{Outcome, RejectCode, Verdict};
use engine_model::waiver::Waiver;
use engine_plan::validation::{RemoteObjects, check_resources};
use std::collections::BTreeMap;
use test_estates::address;
use test_estates::plans::{change, looked_at, plan, refreshed, rule, thing};
use values::address::ResourceInstance;
use values::{Type, Value};

type Read = BTreeMap<ResourceInstance, RefreshedInstance>;

/// The stage's verdicts if `test_thing.a` had the values `planned` during planning and has `actual`
/// now.
fn resources(planned: &[(&str, Value)], actual: &[(&str, Value)]) -> Vec<Verdict> {
    let mut saved = plan();
    let a = address("test_thing.a");
    saved.plan.refreshed.insert(a.clone(), refreshed(Some(thing(planned))));
    let mut world: Read = saved.plan.refreshed.clone();
    world.insert(a, refreshed(Some(thing(actual))));
    check_resources(&saved, RemoteObjects::Read(&world), &[])
}

fn passes(verdicts: Vec<Verdict>) {
    assert_eq!(one(verdicts).outcome, Outcome::Pass);
}

fn tags(team: &str) -> Value {
    Value::map(Type::String, [("team", Value::string(team))])
}

#[test]
fn the_world_as_planned_passes_and_a_change_names_attribute_and_values() {
    passes(resources(&[("tags", tags("a"))], &[("tags", tags("a"))]));
    let verdict = one(resources(&[("tags", tags("a"))], &[("tags", tags("b"))]));
    rejects(&verdict, RejectCode::Drifted, "-accept-drift='test_thing.a.tags[\"team\"]'");
    assert_eq!(verdict.path.as_deref(), Some(".tags[\"team\"]"));
    assert_eq!(verdict.planned.as_deref(), Some("\"a\""));
    assert_eq!(verdict.actual.as_deref(), Some("\"b\""));
    let ports =
        |n: &[i64]| Value::list(Type::Number, n.iter().map(|&n| Value::number(n)).collect());
    // Ignored by the configuration.
    passes(resources(&[("ports", ports(&[1]))], &[("ports", ports(&[1, 2]))]));
}

#[test]
fn sets_have_no_order_and_write_only_attributes_are_left_out() {
    let set = |rules: &[Value]| {
        let ty = rule(1, None).ty();
        ("rule", Value::set(ty, rules.to_vec()))
    };
    passes(resources(
        &[set(&[rule(1, None), rule(2, None)]), ("token", Value::string("x"))],
        &[set(&[rule(2, Some("k")), rule(1, None)])],
    ));
    let verdict = one(resources(&[set(&[rule(1, None)])], &[set(&[rule(3, None)])]));
    assert_eq!(verdict.path.as_deref(), Some(".rule"));
    assert!(verdict.planned.as_deref().is_some_and(|planned| planned.contains('1')), "{verdict}");
    let disks = |size: i64, hidden: &str| {
        let disk =
            Value::object([("size", Value::number(size)), ("hidden", Value::string(hidden))]);
        ("disks", Value::map(disk.ty(), [("root", disk)]))
    };
    passes(resources(&[disks(1, "a")], &[disks(1, "b")]));
    let verdict = one(resources(&[disks(1, "a")], &[disks(2, "b")]));
    assert_eq!(verdict.path.as_deref(), Some(".disks[\"root\"].size"));
}

#[test]
fn sensitive_values_are_compared_and_never_printed() {
    let password = |text: &str| [("password", Value::string(text))];
    passes(resources(&password("s3cret"), &password("s3cret")));
    for verdict in [
        one(resources(&password("s3cret"), &password("0ther"))),
        one(resources(
            &[("tags", tags("s3cret").sensitive())],
            &[("tags", tags("0ther").sensitive())],
        )),
    ] {
        assert_eq!(verdict.outcome, Outcome::Reject);
        let text = format!("{verdict} {} {verdict:?}", serde_json::to_string(&verdict).unwrap());
        assert!(!text.contains("s3cret") && !text.contains("0ther"), "{text}");
        assert_eq!(verdict.actual.as_deref(), Some("(sensitive value)"));
    }
}

#[test]
fn a_computed_attribute_that_is_newly_filled_is_reported() {
    let verdicts = resources(&[], &[("id", Value::string("i-1"))]);
    assert_eq!(verdicts[0].outcome, Outcome::Warn, "{verdicts:?}");
    assert_eq!(verdicts[0].path.as_deref(), Some(".id"));
    assert!(!verdicts.iter().any(Verdict::is_reject));
    // An ignored attribute still counts if the plan read it.
    let mut saved = plan();
    let mut world: Read = saved.plan.refreshed.clone();
    let b = address("test_thing.b");
    world.insert(b.clone(), refreshed(Some(thing(&[("id", Value::string("i-1"))]))));
    passes(check_resources(&saved, RemoteObjects::Read(&world), &[]));
    saved.read_set.get_mut(&b).unwrap().looked_at = looked_at("id");
    rejects(
        &one(check_resources(&saved, RemoteObjects::Read(&world), &[])),
        RejectCode::Drifted,
        ".id",
    );
}

#[test]
fn what_is_gone_or_appeared_or_was_not_read_rejects() {
    let mut saved = plan();
    let a = address("test_thing.a");
    let key = DeposedKey::new([9; 4]);
    let mut world: Read = saved.plan.refreshed.clone();
    world.get_mut(&a).unwrap().current = None;
    let check = |saved: &SavedPlan, world: &Read| {
        one(check_resources(saved, RemoteObjects::Read(world), &[]))
    };
    rejects(&check(&saved, &world), RejectCode::Drifted, "no longer exists");
    world = saved.plan.refreshed.clone();
    world.get_mut(&a).unwrap().deposed.remove(&key);
    rejects(&check(&saved, &world), RejectCode::Drifted, "the deposed object 09090909");
    world = saved.plan.refreshed.clone();
    saved.plan.refreshed.get_mut(&a).unwrap().current = None;
    rejects(&check(&saved, &world), RejectCode::Drifted, "exists now");
    world.remove(&a);
    rejects(&check(&saved, &world), RejectCode::Drifted, "could not be read again");
    let verdict = one(check_resources(&saved, RemoteObjects::NotRead, &[]));
    assert_eq!(verdict.outcome, Outcome::NotChecked);
}

#[test]
fn a_waiver_accepts_one_finding_and_never_a_delete_of_something_unseen() {
    let mut saved = plan();
    let a = address("test_thing.a");
    let mut world: Read = saved.plan.refreshed.clone();
    world.get_mut(&a).unwrap().current = Some(thing(&[("id", "i-1".into()), ("tags", tags("b"))]));
    let waiver = |path: Option<&str>| {
        [Waiver { address: a.clone(), path: path.map(str::to_owned), principal: None }]
    };
    let check = |saved: &SavedPlan, world: &Read, waivers: &[Waiver]| {
        check_resources(saved, RemoteObjects::Read(world), waivers).iter().any(Verdict::is_reject)
    };
    assert!(check(&saved, &world, &[]));
    assert!(check(&saved, &world, &waiver(Some(".name"))));
    assert!(!check(&saved, &world, &waiver(Some(".tags"))));
    assert!(!check(&saved, &world, &waiver(None)));
    saved.plan.refreshed.get_mut(&a).unwrap().current = None;
    assert!(!check(&saved, &world, &waiver(None)));
    saved.plan.changes.resources =
        vec![change("test_thing.a", Action::Delete, Value::empty_object(), Value::dynamic_null())];
    assert!(check(&saved, &world, &waiver(None)));
}

#[test]
fn a_waiver_names_an_instance_or_an_attribute_of_it() {
    let waiver = |text: &str| text.parse::<Waiver>().unwrap();
    let path = |text: &str| waiver(text).path;
    assert_eq!(path("test_thing.a"), None);
    assert_eq!(path("module.m[\"x.y\"].test_thing.a[0]"), None);
    assert_eq!(path("test_thing.a.size").unwrap(), ".size");
    let deep = waiver("module.m.test_thing.a[\"k\"].tags[\"team\"]");
    assert_eq!(deep.address.to_string(), "module.m.test_thing.a[\"k\"]");
    assert_eq!(deep.path.unwrap(), ".tags[\"team\"]");
    assert!("nonsense".parse::<Waiver>().is_err());
}
