//! An update starts from the object as it is now. The test provider writes the whole object, as
//! many real ones do.

use super::{SIZE, assert_holds, assert_refused, save_plan};
use crate::estate::Estate;
use serde_json::{Value, json};

/// An estate with a thing `server` that has these arguments, and a saved plan that changes its
/// size.
fn resizing(arguments: &str, flags: &[&str]) -> Estate {
    let estate = Estate::new(&server(arguments));
    estate.succeed(&["apply", "-auto-approve"]);
    save_plan(&estate, &[&["-var=size=2"], flags].concat());
    estate
}

fn server(arguments: &str) -> String {
    format!(
        "{SIZE}resource \"test_thing\" \"server\" {{\nname = \"server\"\nsize = var.size\n{arguments}\n}}\n"
    )
}

fn recorded(estate: &Estate, name: &str) -> Value {
    estate.shown().into_iter().find(|shown| shown["name"] == name).unwrap()
}

#[test]
fn ignored_and_unset_values_are_not_written_back() {
    let arguments = r#"
secret = "planted-1"
tags   = sensitive({ team = var.size, owner = "planted-2" })
lifecycle { ignore_changes = [secret, tags["owner"], tags["added"]] }"#;
    for flags in [&[][..], &["-refresh=false"]] {
        let estate = resizing(arguments, flags);
        estate.drift("server", "secret", json!("planted-3"));
        estate.drift("server", "zone", json!("zone-z"));
        estate.drift("server", "tags", json!({"team": "1", "added": "planted-4"}));
        let applied = estate.succeed(&["apply", "plan.bin"]);
        assert!(!applied.printed().contains("planted"), "{}", applied.printed());
        let record = recorded(&estate, "server");
        for object in [&estate.thing("server"), &record["values"]] {
            assert_eq!(&object["size"], &json!(2));
            assert_eq!(&object["zone"], &json!("zone-z"));
            assert_eq!(object["secret"], "planted-3");
            assert_eq!(object["tags"], json!({"team": "2", "added": "planted-4"}));
        }
        assert_eq!(record["sensitive_values"]["tags"], true);
    }
}

#[test]
fn an_ignored_key_may_be_the_only_one_of_its_map() {
    let estate = resizing("lifecycle { ignore_changes = [tags[\"owner\"]] }", &[]);
    for (tags, size) in [(json!({"owner": "a"}), 3), (json!(null), 4)] {
        save_plan(&estate, &[&format!("-var=size={size}")]);
        estate.drift("server", "tags", tags.clone());
        estate.succeed(&["apply", "plan.bin"]);
        assert_eq!(estate.thing("server")["tags"], tags);
    }
}

#[test]
fn a_value_that_is_configured_or_would_be_lost_still_refuses_the_plan() {
    for (arguments, flags, attribute, value) in [
        ("zone = \"zone-a\"", &[][..], "zone", "zone-z"),
        ("", &[], "token", "added"),
        ("", &["-replace=test_thing.server"], "token", "added"),
        ("", &["-destroy"], "token", "added"),
    ] {
        let estate = resizing(arguments, flags);
        estate.drift("server", attribute, json!(value));
        assert_refused(&estate, &format!("test_thing.server.{attribute}"), "has changed");
    }
}

#[test]
fn accepted_drift_is_reverted_but_unset_values_stay() {
    let estate = resizing("", &[]);
    estate.drift("server", "token", json!("added"));
    estate.drift("server", "zone", json!("zone-z"));
    estate.succeed(&["apply", "-accept-drift=test_thing.server", "plan.bin"]);
    let server = estate.thing("server");
    assert_eq!(&server["token"], &json!(null));
    assert_eq!(&server["zone"], &json!("zone-z"));
}

#[test]
fn an_unset_value_refuses_the_plan_if_another_change_uses_it() {
    let estate = resizing("", &[]);
    let disk =
        "resource \"test_thing\" \"disk\" {\nname = \"disk\"\nzone = test_thing.server.zone\n}\n";
    estate.configure(&(server("") + disk));
    save_plan(&estate, &["-var=size=2"]);
    estate.drift("server", "zone", json!("zone-z"));
    assert_refused(&estate, "test_thing.server.zone", "a different value for test_thing.disk.zone");
    estate.succeed(&["apply", "-accept-drift=test_thing.server.zone", "plan.bin"]);
    assert_eq!(estate.thing("disk")["zone"], "zone-a");
    assert_eq!(estate.thing("server")["zone"], "zone-z");
    assert_eq!(recorded(&estate, "server")["values"]["zone"], "zone-z");
}

#[test]
fn unset_attributes_of_nested_blocks_stay() {
    let blocks = "single { value = var.size }\nlist { value = 1 }\nset { value = 1 }\nmap \"k\" { value = 1 }";
    let estate = Estate::new(&format!("{SIZE}resource \"test_nested\" \"n\" {{\n{blocks}\n}}\n"));
    estate.succeed(&["apply", "-auto-approve"]);
    save_plan(&estate, &["-var=size=2"]);
    let file = estate.world().file("test_nested", &estate.world().ids("test_nested").unwrap()[0]);
    let read = || serde_json::from_slice::<Value>(&std::fs::read(&file).unwrap()).unwrap();
    let mut object = read();
    for block in ["/single", "/list/0", "/set/0", "/map/k"] {
        object.pointer_mut(block).unwrap()["computed"] = json!("newer");
    }
    std::fs::write(&file, object.to_string()).unwrap();
    assert_eq!(assert_holds(&estate, &[]).len(), 4);
    estate.succeed(&["apply", "plan.bin"]);
    object["single"]["value"] = json!("2");
    assert_eq!(read(), object);
}
