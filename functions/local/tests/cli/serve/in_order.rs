//! Estates that depend on each other are applied in order.

use super::rollouts::plumb;
use super::team::{Team, assert_says, waits_for};
use crate::force_release::store_table;
use test_servers::BucketServer;

pub(super) fn network(vpc: &str, note: &str) -> String {
    format!(
        "resource \"terraform_data\" \"it\" {{ input = {vpc:?} }}\n\
         output \"id\" {{ value = terraform_data.it.output }}\noutput \"note\" {{ value = {note:?} }}\n"
    )
}

pub(super) fn reader(name: &str, upstream: &str) -> String {
    format!(
        r#"
data "terraform_remote_state" "up" {{
  backend = "local"
  config  = {{ path = "../{upstream}/terraform.tfstate" }}
}}
resource "terraform_data" "it" {{ input = "{name} in ${{data.terraform_remote_state.up.outputs.id}}" }}
output "id" {{ value = terraform_data.it.output }}
"#
    )
}

#[test]
fn a_first_push_and_later_ones_are_applied_in_order() {
    let team = Team::new(&[
        ("network", "", ""),
        ("database", "", ""),
        ("service", "depends_on = [\"database\"]", ""),
    ]);
    // Nothing declares that database depends on network, and no plan has read it yet.
    let database = reader("db", "network");
    let service = reader("one", "database");
    team.push(&[("network", &network("old", "a")), ("database", &database), ("service", &service)]);
    assert_says(&team.run_where("database", waits_for("network")), "Waiting for run");
    for estate in ["network", "database", "service"] {
        team.apply(estate);
        assert_eq!(team.runs(estate).len(), 1, "{estate}");
    }
    let shown = team.succeed("grace", "database", &["inspect", "dependencies"]).stdout;
    // The entry for service may not say "remote state" yet: that is recorded just after its run
    // ends.
    let known = "upstream    network  (remote state)\ndownstream  service  (depends_on";
    assert!(shown.starts_with(known), "{shown}");

    // The push does not touch database, which lies between the two.
    team.push(&[("network", &network("new", "a")), ("service", &reader("two", "database"))]);
    team.run_where("service", waits_for("network"));
    team.apply("network");
    team.run_where("service", waits_for("database"));
    assert_says(&team.apply("database"), "changed an output that this estate uses");
    team.apply("service");
    assert_eq!(
        team.succeed("grace", "service", &["output", "-raw", "id"]).stdout,
        "two in db in new"
    );

    // No estate uses this output, so only the pushed estates are planned.
    team.push(&[("network", &network("new", "b")), ("service", &reader("three", "database"))]);
    team.apply("network");
    team.apply("service");
    assert_eq!(team.runs("database").len(), 2);
    assert_eq!(team.runs("service").len(), 3);
}

#[test]
fn a_rollback_waits_for_an_estate_that_only_follows_it() {
    let team = Team::new(&[("network", "", ""), ("database", "", ""), ("service", "", "")]);
    let apply_all = || ["network", "database", "service"].map(|estate| team.apply(estate));
    let database = reader("db", "network");
    let service = reader("one", "database");
    team.push(&[("network", &network("old", "a")), ("database", &database), ("service", &service)]);
    apply_all();
    team.push(&[("network", &network("new", "a")), ("service", &reader("two", "database"))]);
    apply_all();

    assert_eq!(plumb(&team, "olga", &["rollback", "-to=HEAD~1"], "yes\n").code, 0);
    team.apply("network");
    team.run_where("service", |run| run["status"] == "fetched" && waits_for("database")(run));
    team.apply("database");
    team.apply("service");
    let output = team.succeed("grace", "service", &["output", "-raw", "id"]).stdout;
    assert_eq!(output, "one in db in old");
    assert_eq!(team.runs("service").len(), 3);
}

#[test]
fn a_run_names_what_it_waits_for_and_can_be_cancelled_meanwhile() {
    let after = "depends_on = [\"network\"]";
    let team = Team::new(&[("network", "", ""), ("service", after, ""), ("batch", after, "")]);
    let own = network("own", "");
    team.push(&[("network", &network("old", "")), ("service", &own), ("batch", &own)]);
    let batch = team.run_where("batch", waits_for("network"));
    team.plumb("grace", "batch", &["approve", batch["run"].as_str().unwrap()])
        .assert_refused("of the estate network");
    team.succeed("grace", "batch", &["cancel", batch["run"].as_str().unwrap()]);
    team.run_where("batch", |run| run["status"] == "cancelled");

    let declined = team.decide(&team.waiting("network"), "reject", "declined");
    let queued = team.run_where("service", |run| run["waiting_for"]["run"] == declined["run"]);
    assert_says(&queued, "the upstream estate network");

    team.succeed("olga", "network", &["retry", declined["run"].as_str().unwrap()]);
    team.apply("network");
    assert_eq!(team.apply("service")["run"], queued["run"]);
}

#[test]
fn a_new_estate_has_no_records_until_its_first_apply() {
    let team = Team::new(&[("network", "", "")]);
    let records = team.laptop.scene.path().join(".plumb/records/network");
    team.push(&[("network", &network("old", ""))]);
    team.waiting("network");
    assert!(!records.exists());
    team.apply("network");
    assert!(records.exists());
}

#[test]
fn a_first_plan_checks_the_store_before_it_asks_for_approval() {
    let server = BucketServer::start();
    server.unset("versioning");
    let team = Team::with_store(&store_table(&server), &[("network", "", "")]);
    team.push(&[("network", &network("old", ""))]);
    let ended = team.run_where("network", |run| {
        run["status"] == "failed" || run["status"] == "waiting_for_approval"
    });
    assert_eq!(ended["code"], "contract", "{ended:#}");
}

#[test]
fn a_stale_plan_is_made_again() {
    let team = Team::new(&[("network", "", "")]);
    team.push(&[("network", &network("old", ""))]);
    team.apply("network");
    team.push(&[("network", &network("new", ""))]);
    let stale = team.waiting("network");
    team.laptop.scene.write("network/main.tf", network("by hand", "").as_bytes());
    team.succeed("grace", "network", &["apply", "-auto-approve"]);
    assert_eq!(team.decide(&stale, "approve", "rejected")["code"], "stale");
    let again = team.apply("network");
    assert_says(&again, "had become stale");
    assert_says(&again, "\"by hand\" -> \"new\"");
}

#[test]
fn the_approver_of_a_destroy_sees_the_estates_downstream() {
    let team = Team::new(&[
        ("network", "", ""),
        ("database", "depends_on = [\"network\"]", ""),
        ("service", "depends_on = [\"database\"]", ""),
    ]);
    team.push(&[("network", &network("old", ""))]);
    team.apply("network");
    team.succeed("olga", "network", &["submit", "-apply", "-destroy"]);
    let run = team.waiting("network");
    let warning = "downstream of this one: database, service.";
    assert_says(&run, warning);
    let page =
        team.succeed("grace", "network", &["runs", "show", "-html", run["run"].as_str().unwrap()]);
    assert!(page.stdout.contains(warning), "{}", page.stdout);
}
