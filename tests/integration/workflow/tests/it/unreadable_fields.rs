//! A stored field that has the wrong type never counts as absent unnoticed.

use crate::estate::{Estate, two_things};
use serde_json::{Value, json};

const OWN: &str = "estate";
const INSTANCE: &str = "r/i/test_5fthing.first";

fn applied() -> Estate {
    let estate = Estate::new(&(two_things(1, 1) + "output \"x\" { value = 1 }\n"));
    estate.succeed(&["apply", "-auto-approve"]);
    estate
}

fn set(estate: &Estate, key: &str, field: &str, value: Option<Value>) {
    let file = estate.path().join(format!(".plumb/records/default/{key}.record"));
    let mut record: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    let fields = record.as_object_mut().unwrap();
    fields.remove(field);
    fields.extend(value.map(|value| (field.to_owned(), value)));
    std::fs::write(file, record.to_string()).unwrap();
}

#[test]
fn an_essential_field_stops_plans_until_it_is_repaired_as_the_error_says() {
    let estate = applied();
    for (key, field) in [
        (OWN, "owner"),
        (OWN, "output_definitions"),
        (OWN, "unaccepted_changes"),
        (OWN, "history"),
        (INSTANCE, "aliases"),
        (INSTANCE, "last_revision"),
        ("r/o/x", "concealed"),
    ] {
        set(&estate, key, field, Some(json!([["planted secret"]])));
        let output = estate.run(&["plan"]);
        output.assert_failed(&[
            key,
            &format!("\"{field}\" has the wrong type"),
            "remove the field",
        ]);
        assert!(!output.flat().contains("planted secret"));
        set(&estate, key, field, None);
    }
    estate.assert_settled();
}

#[test]
fn the_details_of_a_call_are_essential_and_a_restore_repairs_the_record() {
    let estate = applied();
    let claim = json!({
        "transaction": "p", "attempt": 1, "object": "current", "action": "update",
        "state": "applying", "import_identity": {"$destination": 7},
    });
    set(&estate, INSTANCE, "claim", Some(claim));
    estate.run(&["plan"]).assert_failed(&["\"$destination\" has the wrong type"]);
    estate.succeed(&["state", "restore", "-to=latest", "-auto-approve"]);
    estate.assert_settled();
}

#[test]
fn an_optional_field_warns_and_an_undeclared_one_does_not() {
    let estate = applied();
    set(&estate, OWN, "from_the_future", Some(json!(7)));
    assert!(!estate.succeed(&["plan"]).flat().contains("from_the_future"));
    for (key, field) in [(OWN, "durations"), (INSTANCE, "updating")] {
        set(&estate, key, field, Some(json!(7)));
        let printed = estate.succeed(&["plan"]).flat();
        assert!(printed.contains(&format!("The field \"{field}\" in the record of")), "{printed}");
        set(&estate, key, field, None);
    }
}
