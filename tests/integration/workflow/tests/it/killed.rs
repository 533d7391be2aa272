//! Kills an apply at each possible point, and then makes a new plan.

use crate::deaths::{Death, die_everywhere};
use crate::estate::{Estate, RunOutput};
use crate::soak;
use serde_json::json;
use std::collections::BTreeSet;

/// Recovers from a kill: plans and applies again, until nothing is left to do. A create that was in
/// flight is in doubt, and blocks all changes until a person resolves it.
fn go_on(death: Death, estate: &Estate) -> RunOutput {
    let in_flight = estate.creates_in_flight();
    if !in_flight.is_empty() {
        let before = estate.things();
        let refused = estate.run(&["apply", "-auto-approve"]);
        refused.assert_failed(&["may have created an unrecorded object"]);
        for address in &in_flight {
            assert!(refused.flat().contains(address), "{death:?}: {address} {}", refused.printed());
        }
        assert_eq!(estate.things(), before, "{death:?}");
        assert_eq!(estate.in_doubt(), in_flight, "{death:?}");
        for address in &in_flight {
            estate.dismiss(address);
        }
    }
    let output = estate.run(&["apply", "-auto-approve", "-json"]);
    assert_eq!(output.status.code(), Some(0), "{death:?} {}", output.printed());
    let plan = estate.run(&["plan", "-detailed-exitcode"]);
    assert_eq!(plan.status.code(), Some(0), "{death:?} {}", plan.printed());
    output
}

fn set(changes: impl IntoIterator<Item = (String, &'static str)>) -> BTreeSet<(String, String)> {
    changes.into_iter().map(|(address, action)| (address, action.to_owned())).collect()
}

/// The number of resources that are created first, and the number that depend on those.
fn bases_and_leaves() -> (usize, usize) {
    (soak::or(4, 2), soak::or(16, 4))
}

/// The addresses of the resources, which are also their objects' names.
fn created() -> BTreeSet<String> {
    let (bases, leaves) = bases_and_leaves();
    let base = (0..bases).map(|n| format!("test_thing.base[{n}]"));
    base.chain((0..leaves).map(|n| format!("test_thing.leaf[{n}]"))).collect()
}

/// Checks that the next plan creates exactly the unrecorded resources. An object that was created
/// but not recorded is reported as in doubt, and remains as a duplicate once that is dismissed.
/// There are at most `in_flight` of those.
fn check_creates(death: Death, estate: &Estate, in_flight: usize) {
    let recorded = estate.recorded();
    let existing: BTreeSet<String> = estate.names().into_iter().collect();
    assert!(recorded.is_subset(&existing), "{death:?}: recorded and not there");
    let orphans: Vec<String> = existing.difference(&recorded).cloned().collect();
    assert!(orphans.len() <= in_flight, "{death:?}: {orphans:?}");
    let unfinished = estate.creates_in_flight();
    assert!(
        orphans.iter().all(|orphan| unfinished.contains(orphan)),
        "{death:?}: {orphans:?} {unfinished:?}"
    );
    if let ([orphan], 1) = (&*orphans, in_flight) {
        let creates = estate.calls().into_iter().rfind(|call| call.call == "create");
        assert_eq!(creates.unwrap().object.as_ref(), Some(orphan), "{death:?}");
    }
    let planned = go_on(death, estate).planned();
    let missing = created().into_iter().filter(|address| !recorded.contains(address));
    assert_eq!(planned, set(missing.map(|address| (address, "create"))), "{death:?}");
    let mut expected: Vec<String> = created().into_iter().chain(orphans).collect();
    expected.sort();
    assert_eq!(estate.names(), expected, "{death:?}");
}

fn to_create() -> Estate {
    let (bases, leaves) = bases_and_leaves();
    let estate = Estate::new(&format!(
        r#"
resource "test_thing" "base" {{
  count = {bases}
  name  = "test_thing.base[${{count.index}}]"
}}

resource "test_thing" "leaf" {{
  count = {leaves}
  name  = "test_thing.leaf[${{count.index}}]"
  tags = {{
    base = test_thing.base[count.index % {bases}].id
  }}
}}

output "ids" {{
  value = test_thing.leaf[*].id
}}
"#
    ));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate
}

#[test]
fn creates_killed_after_any_write() {
    let check = |death, estate: &Estate| check_creates(death, estate, 1);
    let writes = die_everywhere(&to_create(), 1, &[], Death::Write, check);
    let things = created().len();
    // Three writes of a first apply record the owner and the pointer, and two are for the turn.
    assert!((things..=3 * things + 1 + 10 + 3 + 2).contains(&writes), "{writes} writes");
}

#[test]
fn creates_killed_after_any_call() {
    let check = |death, estate: &Estate| check_creates(death, estate, 1);
    let calls = die_everywhere(&to_create(), 1, &[], Death::Call, check);
    assert!(calls > 2 * created().len() - 2, "{calls} calls");
}

#[test]
fn creates_beside_each_other_killed_after_any_write() {
    let check = |death, estate: &Estate| check_creates(death, estate, 10);
    die_everywhere(&to_create(), 10, &[], Death::Write, check);
}

/// The number of pairs of resources that are updated. The same number is removed.
fn changed_pairs() -> usize {
    soak::or(5, 2)
}

fn to_change() -> Estate {
    let configuration = |size: u32, of: usize| {
        format!(
            r#"
resource "test_thing" "base" {{
  count = {of}
  name  = "test_thing.base[${{count.index}}]"
  size  = {size}
}}

resource "test_thing" "leaf" {{
  count = {of}
  name  = "test_thing.leaf[${{count.index}}]"
  size  = {size}
  tags = {{
    base = test_thing.base[count.index].id
  }}
}}
"#
        )
    };
    let estate = Estate::new(&configuration(1, 2 * changed_pairs()));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&configuration(2, changed_pairs()));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate
}

fn stays(name: &str) -> bool {
    (0..changed_pairs()).any(|index| name.ends_with(&format!("[{index}]")))
}

/// Checks that the next plan has exactly the remaining changes. Its refresh finds the finished
/// updates and deletes, whether they were recorded or not.
fn check_changes(death: Death, estate: &Estate) {
    estate.recorded();
    let outstanding = estate.things().into_iter().filter_map(|thing| {
        let name = thing["name"].as_str()?.to_owned();
        if stays(&name) {
            (thing["size"] != json!(2)).then_some((name, "update"))
        } else {
            Some((name, "delete"))
        }
    });
    let outstanding = set(outstanding);
    let planned = go_on(death, estate).planned();
    assert_eq!(planned, outstanding, "{death:?}");
    let things = estate.things();
    assert_eq!(things.len(), 2 * changed_pairs(), "{death:?}");
    for thing in things {
        // Each object was updated exactly once.
        assert_eq!(&thing["size"], &json!(2), "{death:?}");
        assert_eq!(&thing["revision"], &json!(2), "{death:?}");
        assert!(stays(thing["name"].as_str().unwrap()), "{death:?}");
    }
    assert_eq!(estate.recorded().len(), 2 * changed_pairs(), "{death:?}");
}

#[test]
fn updates_and_deletes_killed_after_any_write() {
    let writes = die_everywhere(&to_change(), 1, &[], Death::Write, check_changes);
    let things = 4 * changed_pairs();
    assert!((things..=3 * things + 10).contains(&writes), "{writes} writes");
}

#[test]
fn updates_and_deletes_killed_after_any_call() {
    let calls = die_everywhere(&to_change(), 1, &[], Death::Call, check_changes);
    let things = 4 * changed_pairs();
    assert!(calls > 2 * things - 2, "{calls} calls");
}

/// An estate with three resources that are replaced by deleting first, and three by creating first.
fn to_replace() -> Estate {
    let configuration = |kind: &str| {
        format!(
            r#"
resource "test_thing" "delete_first" {{
  count = 3
  name  = "test_thing.delete_first[${{count.index}}]"
  kind  = "{kind}"
}}

resource "test_thing" "create_first" {{
  count = 3
  name  = "test_thing.create_first[${{count.index}}]"
  kind  = "{kind}"
  lifecycle {{
    create_before_destroy = true
  }}
}}
"#
        )
    };
    let estate = Estate::new(&configuration("old"));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&configuration("new"));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate
}

/// The names of the recorded objects, without what marks one as deposed.
fn recorded_names(estate: &Estate) -> BTreeSet<String> {
    let recorded = estate.recorded();
    recorded.iter().map(|entry| entry.split(" (").next().unwrap_or_default().to_owned()).collect()
}

/// Checks that every object was replaced and none was lost. Only the one in flight may exist twice.
fn check_replacements(death: Death, estate: &Estate) {
    let before = recorded_names(estate);
    for name in estate.names() {
        // The create in flight may be the replacement of a deleted object.
        let in_flight = estate
            .calls()
            .into_iter()
            .rfind(|call| call.call == "create")
            .and_then(|call| call.object);
        assert!(before.contains(&name) || in_flight.as_ref() == Some(&name), "{death:?}: {name}");
    }
    go_on(death, estate);
    assert_eq!(recorded_names(estate).len(), 6, "{death:?}");
    let things = estate.things();
    assert!(things.iter().all(|thing| thing["kind"] == "new"), "{death:?}: {things:?}");
    let names: BTreeSet<String> = estate.names().into_iter().collect();
    assert_eq!(names, recorded_names(estate), "{death:?}");
    assert!(things.len() <= 7, "{death:?}: {:?}", estate.names());
}

#[test]
fn replacements_killed_after_any_write() {
    let writes = die_everywhere(&to_replace(), 1, &[], Death::Write, check_replacements);
    assert!((12 + 1..=6 + 2 * 12 + 10).contains(&writes), "{writes} writes");
}

#[test]
fn replacements_killed_after_any_call() {
    let calls = die_everywhere(&to_replace(), 1, &[], Death::Call, check_replacements);
    assert!(calls > 6 + 10, "{calls} calls");
}
