//! A plan is stale only for the attributes that it read of a record, and for the identity of its
//! object.

use crate::estate::{Estate, RunOutput, eventually};
use serde_json::json;

const APPLY: &[&str] = &["apply", "-auto-approve"];

fn network(arguments: &str) -> String {
    format!("resource \"test_thing\" \"network\" {{\nname = \"network\"\n{arguments}\n}}\n")
}

fn subnet(arguments: &str) -> String {
    format!("resource \"test_thing\" \"subnet\" {{\nname = \"subnet\"\n{arguments}\n}}\n")
}

const BEFORE: &str = "size = 1\ntags = { env = \"prod\" }";
const TAGGED: &str = "size = 1\ntags = { env = \"prod\", team = \"web\" }";
const RESIZED: &str = "size = 2\ntags = { env = \"prod\" }";
const OUTPUT: &str = "output \"tags\" { value = test_thing.network.tags }\n";

/// An estate with the network and a saved plan that adds `rest`. Its configuration then gives the
/// network `theirs`.
fn planned(rest: &str, theirs: &str) -> Estate {
    let estate = Estate::new(&(network(BEFORE) + OUTPUT));
    estate.succeed(APPLY);
    estate.configure(&(network(BEFORE) + OUTPUT + rest));
    estate.succeed(&["plan", "-out=plan"]);
    estate.configure(&(network(theirs) + OUTPUT));
    estate
}

#[test]
fn an_update_of_other_attributes_refuses_nothing_and_stays() {
    for read in ["id", "size", "tags.env"] {
        let subnet = subnet(&format!("kind = test_thing.network.{read}"));
        let estate = planned(&subnet, TAGGED);
        estate.succeed(APPLY);
        estate.succeed(&["validate", "-plan=plan"]);
        estate.succeed(&["apply", "plan"]);
        estate.configure(&(network(TAGGED) + OUTPUT + &subnet));
        estate.succeed(&["plan", "-refresh=false", "-detailed-exitcode"]);
    }
}

#[test]
fn a_long_list_of_ids_does_not_read_other_attributes() {
    let many = |input: u32| {
        format!(
            "resource \"terraform_data\" \"many\" {{\ncount = 70\ninput = count.index == 3 ? {input} : 0\n}}\n"
        )
    };
    let estate = Estate::new(&many(1));
    estate.succeed(APPLY);
    for attribute in ["id", "input"] {
        let list = format!(
            "resource \"terraform_data\" \"{attribute}\" {{ input = terraform_data.many[*].{attribute} }}"
        );
        estate.configure(&(many(1) + &list));
        estate.succeed(&["plan", &format!("-out={attribute}")]);
    }
    estate.configure(&many(2));
    estate.succeed(APPLY);
    estate.succeed(&["apply", "id"]);
    estate.run(&["apply", "input"]).assert_failed(&["(stale)", "terraform_data.many[3].input"]);
}

#[test]
fn a_change_of_what_was_read_is_stale() {
    let provisioner = "kind = test_thing.network.id\nprovisioner \"local-exec\" { command = \"echo ${test_thing.network.size}\" }";
    let hidden = BEFORE.replace("size = 1", "size = sensitive(1)");
    for (arguments, theirs, says) in [
        ("size = test_thing.network.size", RESIZED, "test_thing.network.size"),
        ("size = length(test_thing.network.tags)", TAGGED, "test_thing.network.tags"),
        ("kind = try(test_thing.network.tags.team, null)", TAGGED, "test_thing.network.tags"),
        ("kind = md5(jsonencode(test_thing.network))", TAGGED, "test_thing.network"),
        ("size = test_thing.network.size", &hidden, "test_thing.network.size"),
        (provisioner, RESIZED, "test_thing.network.size"),
    ] {
        let estate = planned(&subnet(arguments), theirs);
        estate.succeed(APPLY);
        estate.run(&["apply", "plan"]).assert_failed(&["(stale)", says, "changed by"]);
    }
}

#[test]
fn an_attribute_that_only_configures_a_provider_is_read() {
    let provider = "provider \"test\" {\nalias = \"inside\"\nworld = test_thing.network.size == 1 ? \"world\" : \"other\"\n}\n";
    let rest = subnet("provider = test.inside\nkind = test_thing.network.id") + provider;
    let estate = planned(&rest, RESIZED);
    estate.succeed(APPLY);
    estate.run(&["apply", "plan"]).assert_failed(&["(stale)", "test_thing.network.size"]);
}

#[test]
fn a_replacement_is_stale_although_the_attributes_that_were_read_stay() {
    let estate = planned(&subnet("kind = test_thing.network.name"), BEFORE);
    estate.succeed(&["apply", "-auto-approve", "-replace=test_thing.network"]);
    estate.run(&["apply", "plan"]).assert_failed(&["(stale)", "test_thing.network"]);
}

#[test]
fn two_plans_do_not_make_two_objects_depend_on_each_other() {
    let estate = Estate::new(&(network("") + &subnet("")));
    estate.succeed(APPLY);
    estate.configure(&(network("") + &subnet("tags = { of = test_thing.network.id }")));
    estate.succeed(&["plan", "-out=plan"]);
    estate.configure(&(network("tags = { of = test_thing.subnet.id }") + &subnet("")));
    estate.succeed(APPLY);
    estate.run(&["apply", "plan"]).assert_failed(&["(stale)", "would form a cycle"]);
}

#[test]
fn an_update_that_failed_is_stale_for_all_attributes() {
    let failing = format!("{TAGGED}\nfail_on = \"update\"\npartial = true");
    let estate = planned(&subnet("size = test_thing.network.size"), &failing);
    estate.run(APPLY).assert_failed(&[]);
    estate.run(&["apply", "plan"]).assert_failed(&["(stale)", "test_thing.network"]);
}

#[test]
fn an_update_in_flight_is_in_the_way_only_if_it_changes_what_was_read() {
    let estate = planned(&subnet("kind = test_thing.network.tags.env"), TAGGED).without_turns();
    estate.succeed(&["plan", "-out=tags"]);
    estate.configure(&(network(BEFORE) + OUTPUT + &subnet("size = test_thing.network.revision")));
    estate.succeed(&["plan", "-out=revision"]);
    let held = estate.world().hold("network").unwrap();
    let tags = estate.start(&["apply", "tags"]);
    eventually("the update has begun", || estate.updates_in_flight().len() == 1);
    estate.run(&["apply", "revision"]).assert_failed(&["is changing it"]);
    estate.succeed(&["apply", "plan"]);
    drop(held);
    let tags = RunOutput::from_child(tags);
    assert!(tags.status.success(), "{}", tags.printed());
    assert_eq!(estate.thing("subnet")["kind"], json!("prod"));
}

#[test]
fn a_plan_that_saw_an_update_in_flight_does_not_write_over_its_claim() {
    let estate = planned("", TAGGED).without_turns();
    let held = estate.world().hold("network").unwrap();
    estate.succeed(&["plan", "-out=tags"]);
    let tags = estate.start(&["apply", "tags"]);
    eventually("the object is updated", || estate.thing("network")["tags"]["team"] == "web");
    estate.configure(&(network(TAGGED) + OUTPUT + &subnet("kind = test_thing.network.id")));
    estate.succeed(APPLY);
    drop(held);
    let tags = RunOutput::from_child(tags);
    assert!(tags.status.success(), "{}", tags.printed());
    estate.assert_settled();
}
