//! `plumb query` with a real plugin, over both protocol versions.

use crate::estate::{Estate, PROTOCOLS, RunOutput};
use serde_json::{Value, json};

/// A list block of the test provider.
fn list(name: &str, extra_body: &str, config: &str) -> String {
    format!(
        "list \"test_thing\" {name:?} {{\n  provider = test\n{extra_body}\n  config {{\n    {config}\n  }}\n}}\n"
    )
}

/// An estate without records and with three remote objects. The first has a secret.
fn estate() -> Estate {
    let estate = Estate::new("");
    for (number, name) in ["apple", "avocado", "banana"].into_iter().enumerate() {
        let thing = json!({
            "id": format!("id-{number}"), "name": name, "size": number, "zone": "zone-a", "revision": 1,
            "tags": null,
            "kind": null,
            "password": null,
            "token": null,
            "slow_ms": null,
            "stubborn": null,
            "ripe_ms": null, "fail_on": null, "partial": null,
            "secret": if number == 0 { json!("canary") } else { Value::Null },
        });
        estate.write(&format!("world/test_thing/id-{number}.json"), &thing.to_string());
    }
    estate
}

#[track_caller]
fn query(estate: &Estate, protocol: &str, arguments: &[&str]) -> RunOutput {
    let arguments = [&["query"], arguments].concat();
    let output = estate.run_with(&arguments, &[("TEST_PROVIDER_PROTOCOL", protocol)]);
    assert_eq!(output.status.code(), Some(0), "{}", output.printed());
    output
}

/// The output lines that list results.
fn found(output: &RunOutput) -> Vec<&str> {
    output.stdout.lines().filter(|line| line.starts_with("list.")).collect()
}

#[test]
fn each_object_is_a_line_in_both_protocols() {
    for protocol in PROTOCOLS {
        let estate = estate();
        let queries = [
            "variable \"prefix\" {}\n\nlocals {\n  prefix = var.prefix\n}\n".to_owned(),
            list("some", "", "prefix = local.prefix"),
            list("many", "  for_each = toset([\"b\", \"x\"])", "prefix = each.key"),
            list("first", "  limit = 1", "prefix = \"a\""),
        ];
        estate.write("find.tfquery.hcl", &queries.concat());
        let output = query(&estate, protocol, &["-var", "prefix=a"]);
        let expected = [
            "list.test_thing.first   id=id-0   Thing apple",
            "list.test_thing.many[\"b\"]   id=id-2   Thing banana",
            "list.test_thing.some   id=id-0   Thing apple",
            "list.test_thing.some   id=id-1   Thing avocado",
        ];
        assert_eq!(found(&output), expected, "{}", output.printed());
        let nothing = "list block(s) [list.test_thing.many[\"x\"]] returned 0 results.";
        assert!(output.stdout.contains(nothing), "{}", output.printed());
        assert!(!estate.path().join(".plumb").exists(), "a query records nothing");
        estate.assert_no_process_is_left();
    }
}

#[test]
fn programs_get_messages_without_what_is_sensitive() {
    for protocol in PROTOCOLS {
        let estate = estate();
        let config = "prefix = \"a\"\n    credential = \"hush\"";
        let list_block = list("one", "  include_resource = true", config);
        estate.write("find.tfquery.hcl", &list_block);
        let output = query(&estate, protocol, &["-json"]);
        for secret in ["hush", "canary"] {
            assert!(!output.printed().contains(secret), "{}", output.printed());
        }
        let [start] = &output.messages("list_start")[..] else { panic!("{}", output.printed()) };
        assert_eq!(start["@message"], "list.test_thing.one: Starting query...");
        let expected = json!({
            "address": "list.test_thing.one",
            "resource_type": "test_thing",
            "input_config": {"credential": null, "fail_on": null, "prefix": "a"},
            "sensitive_attribute_paths": [".credential"],
        });
        assert_eq!(start["list_start"], expected);
        let results = output.messages("list_resource_found");
        assert_eq!(results.len(), 2, "{}", output.printed());
        assert_eq!(results[0]["@message"], "list.test_thing.one: Result found");
        let first = &results[0]["list_resource_found"];
        assert_eq!(first["address"], "list.test_thing.one");
        assert_eq!(first["display_name"], "Thing apple");
        assert_eq!(first["identity"], json!({"id": "id-0"}));
        assert_eq!(first["identity_version"], 0);
        assert_eq!(first["resource_type"], "test_thing");
        assert_eq!(first["resource_object"]["name"], "apple");
        assert_eq!(first["resource_object"]["secret"], Value::Null);
        assert_eq!(first["sensitive_object_paths"], json!([".secret"]));
        let [complete] = &output.messages("list_complete")[..] else {
            panic!("{}", output.printed())
        };
        let expected = json!({
            "address": "list.test_thing.one", "resource_type": "test_thing", "total": 2,
        });
        assert_eq!(complete["list_complete"], expected);

        estate.write("find.tfquery.hcl", &list("one", "", "prefix = \"a\""));
        let output = query(&estate, protocol, &["-json"]);
        for result in output.messages("list_resource_found") {
            assert_eq!(result["list_resource_found"].get("resource_object"), None, "{result}");
        }
    }
}

#[test]
fn lists_refer_to_each_other_and_to_what_is_planned() {
    let estate = estate();
    estate.configure("resource \"test_thing\" \"new\" {\n  name = \"av\"\n}\n");
    let queries = [
        list("by_name", "", "prefix = test_thing.new.name"),
        list("first", "  include_resource = true\n  limit = 2", "prefix = \"a\""),
        list(
            "again",
            "  for_each = toset([for r in list.test_thing.first.data : r.state.name])\n  limit = length(list.test_thing.first.data)",
            "prefix = each.value",
        ),
    ];
    estate.write("find.tfquery.hcl", &queries.concat());
    let output = query(&estate, "6", &[]);
    let expected = [
        "list.test_thing.again[\"apple\"]   id=id-0   Thing apple",
        "list.test_thing.again[\"avocado\"]   id=id-1   Thing avocado",
        "list.test_thing.by_name   id=id-1   Thing avocado",
        "list.test_thing.first   id=id-0   Thing apple",
        "list.test_thing.first   id=id-1   Thing avocado",
    ];
    assert_eq!(found(&output), expected, "{}", output.printed());
    assert_eq!(estate.names(), ["apple", "avocado", "banana"], "nothing is made");
}

#[test]
fn what_is_found_can_be_written_as_configuration() {
    for protocol in PROTOCOLS {
        let estate = estate();
        let queries = [
            list("one", "", "prefix = \"avo\""),
            list("many", "  for_each = toset([\"app\", \"ban\"])", "prefix = each.key"),
        ];
        estate.write("find.tfquery.hcl", &queries.concat());
        let output = query(&estate, protocol, &["-generate-config-out=found.tf"]);
        assert_eq!(found(&output).len(), 3, "{}", output.printed());
        let written = std::fs::read_to_string(estate.path().join("found.tf")).unwrap();
        let blocks = "resource \"test_thing\" \"one_0\" {\n  provider = test\n";
        assert!(written.contains(blocks), "{written}");
        let import = "import {\n  to       = test_thing.one_0\n  provider = test\n  identity = {\n    id = \"id-1\"\n  }\n}\n";
        assert!(written.contains(import), "{written}");
        for name in ["many_0_0", "many_1_0"] {
            assert!(written.contains(&format!("\"test_thing\" {name:?}")), "{written}");
        }
        assert!(written.contains("= null # sensitive"), "{written}");
        assert!(!written.contains("canary"), "{written}");
        assert!(written.contains("\"zone-a\""), "{written}");
        // An existing file is not overwritten.
        let again = estate.run(&["query", "-generate-config-out=found.tf"]);
        again.assert_failed(&["Target generated file already exists"]);
        assert_eq!(std::fs::read_to_string(estate.path().join("found.tf")).unwrap(), written);

        let says = ("TEST_PROVIDER_GENERATES_CONFIGURATION", "1");
        let environment = [("TEST_PROVIDER_PROTOCOL", protocol), says];
        estate.write("find.tfquery.hcl", &list("one", "", "prefix = \"avo\""));
        std::fs::remove_file(estate.path().join("found.tf")).unwrap();
        let output =
            estate.run_with(&["query", "-json", "-generate-config-out=found.tf"], &environment);
        assert_eq!(output.status.code(), Some(0), "{}", output.printed());
        let results = output.messages("list_resource_found");
        let config = results[0]["list_resource_found"]["config"].as_str().unwrap();
        assert!(!config.contains("zone-a"), "the provider leaves it out: {config}");
        let import_config = results[0]["list_resource_found"]["import_config"].as_str().unwrap();
        assert!(import_config.starts_with("import {"), "{import_config}");
        let written = std::fs::read_to_string(estate.path().join("found.tf")).unwrap();
        assert!(written.contains(config) && written.contains(import_config), "{written}");
    }
}

#[test]
fn what_a_provider_says_of_a_search_is_told() {
    let cases = [
        ("validate", 1, "The world refuses to be searched so"),
        ("list", 1, "The world refuses to be searched"),
        ("identity", 1, "missing identity data in ListResource event for test_thing"),
        ("warn", 0, "Warning: It looks odd"),
    ];
    for (fail_on, code, says) in cases {
        let estate = estate();
        let failing = list("one", "", &format!("prefix = \"a\"\n    fail_on = {fail_on:?}"));
        estate.write("find.tfquery.hcl", &(failing + &list("two", "", "prefix = \"b\"")));
        let output = estate.run(&["query"]);
        assert_eq!(output.status.code(), Some(code), "{fail_on}: {}", output.printed());
        assert!(output.flat().contains(says), "{fail_on}: {}", output.printed());
        assert!(
            output.flat().contains("with list.test_thing.one"),
            "{fail_on}: {}",
            output.printed()
        );
        let shown = match fail_on {
            // No list call is made until the whole configuration is valid.
            "validate" => 0,
            // The results of other blocks are still shown.
            "warn" => 3,
            _ => 1,
        };
        assert_eq!(found(&output).len(), shown, "{fail_on}: {}", output.printed());
        estate.assert_no_process_is_left();
    }
    let estate = estate();
    let nothing = list("one", "", "prefix = \"a\"\n    fail_on = \"object\"");
    estate.write("find.tfquery.hcl", &nothing);
    let output = query(&estate, "6", &["-generate-config-out=found.tf"]);
    assert!(output.flat().contains("Configuration cannot be generated"), "{}", output.printed());
    assert!(!estate.path().join("found.tf").exists());
}

#[test]
fn what_is_wrong_in_query_files_is_said_in_terraforms_words() {
    let list_with = |extra_body: &str| list("one", extra_body, "prefix = \"a\"");
    let cases = [
        (
            "list \"test_thing\" \"one\" {\n  config {\n    prefix = \"a\"\n  }\n}\n".to_owned(),
            "Missing \"provider\" attribute",
        ),
        (
            "list \"test_thing\" \"one\" {\n  provider = test\n}\n".to_owned(),
            "Missing config block",
        ),
        (list_with("  config {}\n"), "Duplicate config block"),
        (list_with("  size = 1"), "Unsupported argument"),
        (list_with("  lifecycle {}"), "Unsupported block type"),
        (
            list_with("  count = 1\n  for_each = {}"),
            "Invalid combination of \"count\" and \"for_each\"",
        ),
        (list_with("") + &list_with(""), "Duplicate list \"test_thing\" configuration"),
        ("output \"x\" {\n  value = 1\n}\n".to_owned(), "Unsupported block type"),
        (list_with("").replace("\"one\"", "\"9\""), "Invalid list block name"),
        (list_with("").replace(" \"one\"", ""), "Missing name for list"),
        (list_with("").replace("prefix", "prefiks"), "Missing required argument"),
        (
            list_with("").replace("\"test_thing\"", "\"test_nested\""),
            "The provider plumbline/test does not support list resource \"test_nested\"",
        ),
        (list_with("  limit = -1"), "Invalid limit argument"),
        (list_with("  limit = 1.5"), "Invalid \"limit\" argument"),
        (
            list_with("  limit = null"),
            "The given \"limit\" argument value is null. A number is required.",
        ),
        (list_with("  limit = \"x\""), "Incorrect value type"),
        (list_with("  include_resource = null"), "Invalid \"include_resource\" argument"),
        (
            list_with("").replace("\"a\"", "list.test_thing.two.data[0].identity.id"),
            "A list resource \"test_thing\" \"two\" has not been declared in the root module.",
        ),
        (
            list_with("").replace("\"a\"", "list.test_thing.one.data[0].identity.id"),
            "Configuration for list.test_thing.one may not refer to itself.",
        ),
        (
            list_with("").replace("\"a\"", "list.test_thing"),
            "The \"list\" object must be followed by two attribute names",
        ),
        (
            list_with("") + &list("two", "", "prefix = list.test_thing.one.datum"),
            "Invalid list resource traversal",
        ),
        (
            list("one", "", "prefix = list.test_thing.two.data[0].identity.id")
                + &list("two", "", "prefix = list.test_thing.one.data[0].identity.id"),
            "Cycle: list.test_thing.",
        ),
        ("locals {\n  x = 1\n}\n".to_owned(), "No resources to query"),
        ("variable \"needed\" {}\n".to_owned() + &list_with(""), "No value for required variable"),
    ];
    let estate = estate();
    for (text, says) in cases {
        estate.write("find.tfquery.hcl", &text);
        let output = estate.run(&["query"]);
        assert_eq!(output.status.code(), Some(1), "{text}\n{}", output.printed());
        assert!(
            output.flat().contains(says),
            "{says:?} is missing for\n{text}\n{}",
            output.printed()
        );
    }
}

#[test]
fn what_is_known_only_after_an_apply_cannot_be_asked_for() {
    let estate = estate();
    estate.configure("resource \"test_thing\" \"new\" {\n  name = \"new\"\n}\n");
    let cases = [
        (list("one", "", "prefix = test_thing.new.id"), "config is not known"),
        (
            list("one", "  limit = test_thing.new.revision", "prefix = \"a\""),
            "The given \"limit\" argument value is unknown. A known number is required.",
        ),
    ];
    for (text, says) in cases {
        estate.write("find.tfquery.hcl", &text);
        estate.run(&["query"]).assert_failed(&[says]);
    }
}

#[test]
fn query_files_are_nobody_elses_concern() {
    let estate = estate();
    let before = estate.succeed(&["plan"]).stdout;
    estate.write("find.tfquery.hcl", "list \"test_thing\" \"one\" {");
    assert_eq!(estate.succeed(&["plan"]).stdout, before);
    estate.succeed(&["validate"]);
    estate.run(&["validate", "-query"]).assert_failed(&["Unclosed configuration block"]);
    estate.run(&["query"]).assert_failed(&["Unclosed configuration block"]);
    let invalid = list("one", "", "prefix = \"a\"\n    fail_on = \"validate\"");
    estate.write("find.tfquery.hcl", &invalid);
    estate.run(&["validate", "-query"]).assert_failed(&["The world refuses to be searched so"]);
    estate.write("find.tfquery.hcl", &list("one", "  limit = 0", "prefix = \"a\""));
    estate.succeed(&["validate", "-query"]);
    let searched = estate.calls().iter().filter(|call| call.call == "list").count();
    assert_eq!(searched, 0, "validation asks for nothing");
    let output = query(&estate, "6", &[]);
    assert!(
        output.stdout.contains("[list.test_thing.one] returned 0 results."),
        "{}",
        output.printed()
    );
    std::fs::remove_file(estate.path().join("find.tfquery.hcl")).unwrap();
    estate.run(&["query"]).assert_failed(&["No resources to query"]);
    let json =
        json!({"list": {"test_thing": {"one": {"provider": "test", "config": {"prefix": "b"}}}}});
    estate.write("find.tfquery.json", &json.to_string());
    assert_eq!(found(&query(&estate, "6", &[])), ["list.test_thing.one   id=id-2   Thing banana"]);
    estate.run(&["query", "x"]).assert_failed(&["Too many command line arguments"]);
}
