//! The objects that `-target` plans, applies and destroys besides its targets.

use crate::cloud::Cloud;
use crate::harness::{TestEstate, actions, block};
use engine_apply::applying::{TimeBudget, skipped_changes_warning};
use engine_model::durations::Estimator;
use engine_model::plan::options::PlanOptions;
use engine_model::plan::{Plan, PlanMode};
use providers::limits::CallLimits;
use std::time::Duration;

type Files<'a> = [(&'a str, &'a str)];

fn only(target: &str) -> PlanOptions {
    PlanOptions { targets: vec![target.parse().unwrap()], ..PlanOptions::default() }
}

fn destroying(target: &str) -> PlanOptions {
    PlanOptions { mode: PlanMode::Destroy, ..only(target) }
}

async fn created(files: &Files<'_>) -> TestEstate {
    let estate = TestEstate::new();
    estate.apply_with(files, &[], PlanOptions::default()).await;
    estate
}

async fn planned(estate: &TestEstate, files: &Files<'_>, options: PlanOptions) -> Plan {
    let (_, plan, diagnostics) = estate.plan_with(files, &[], options).await;
    assert!(!diagnostics.has_errors(), "{diagnostics:#?}");
    plan
}

/// The numbers of added, changed and destroyed objects.
async fn applied(estate: &TestEstate, files: &Files<'_>, options: PlanOptions) -> [usize; 3] {
    let summary = estate.apply_with(files, &[], options).await.summary;
    [summary.add, summary.change, summary.destroy]
}

#[tokio::test]
async fn a_dependency_is_changed_only_if_a_target_waits_for_it() {
    let user = block("user", "input = terraform_data.a[0].output");
    for (arguments, shown, expected) in [
        // The user refers to one instance.
        ("count = 2; input = 1", 3, [0, 2, 0]),
        // Only a change waits for a deletion.
        ("count = 1", 1, [0, 0, 0]),
        ("count = 1; input = 1", 3, [0, 2, 1]),
        // The user waits for both deletions, and each brings its creation with it.
        ("count = 2; input = 1; triggers_replace = 1", 3, [2, 1, 2]),
    ] {
        let estate = created(&[("main.tf", &(block("a", "count = 2") + &user))]).await;
        let text = block("a", arguments) + &user;
        let files = [("main.tf", &*text)];
        let options = only("terraform_data.user");
        assert_eq!(actions(&planned(&estate, &files, options.clone()).await).len(), shown);
        assert_eq!(applied(&estate, &files, options).await, expected, "{arguments}");
    }
}

#[tokio::test]
async fn the_changes_that_an_apply_will_skip_are_listed() {
    let user = block("user", "input = terraform_data.a[0].id");
    for (arguments, skipped) in [
        ("count = 2", "terraform_data.a[1]"),
        (
            "count = 1; triggers_replace = 1; lifecycle { create_before_destroy = true }",
            "terraform_data.a[0] (destroy the replaced object)",
        ),
    ] {
        let estate = created(&[("main.tf", &block("a", "count = 1"))]).await;
        let text = block("a", &format!("input = 1; {arguments}")) + &user;
        let options = only("terraform_data.user");
        let (configuration, plan, _) =
            estate.plan_with(&[("main.tf", &text)], &[], options.clone()).await;
        let warning = skipped_changes_warning(&configuration, &plan, &options.targets).unwrap();
        let list = format!("waits for them:\n  - {skipped}\n\n");
        assert!(warning.detail.contains(&list), "{warning:#?}");
    }
}

#[tokio::test]
async fn a_skipped_change_does_not_count_against_a_deadline() {
    let text = block("a", "count = 2; provisioner \"local-exec\" { command = \"true\" }")
        + &block("user", "input = terraform_data.a[0].id");
    let options = only("terraform_data.user");
    let (configuration, plan, _) =
        TestEstate::new().plan_with(&[("main.tf", &text)], &[], options.clone()).await;
    let budget = TimeBudget::with_length(Duration::ZERO, 1);
    let estimator = Estimator::default();
    let long = budget.exceeded_by(&configuration, &plan, &options.targets, &estimator, &[], &[]);
    assert!(long.iter().any(|call| call.address == "terraform_data.a[0]"), "{long:?}");
    assert!(long.iter().all(|call| call.address != "terraform_data.a[1]"), "{long:?}");
}

const CALL: &str = "module \"m\" {\n source = \"./m\"\n count = 2\n}\n";

#[tokio::test]
async fn a_removed_module_instance_is_planned_but_not_deleted() {
    let module = block("x", "");
    let estate = created(&[("main.tf", CALL), ("m/main.tf", &module)]).await;
    let root = CALL.replace('2', "1");
    let files = [("main.tf", &*root), ("m/main.tf", &*module)];
    assert_eq!(
        actions(&planned(&estate, &files, only("module.m[0]")).await),
        ["module.m[1].terraform_data.x Delete (delete_because_no_module)"]
    );
    assert_eq!(applied(&estate, &files, only("module.m[0]")).await, [0, 0, 0]);
}

#[tokio::test]
async fn a_removed_target_is_deleted_with_its_removed_dependents() {
    let text = block("a", "")
        + &block("b", "input = terraform_data.a.id")
        + &block("stays", "depends_on = [terraform_data.b]")
        + &block("d", "depends_on = [terraform_data.stays]")
        + &block("unrelated", "");
    let after = block("stays", "");
    // OpenTofu deletes only the target.
    for (file, destroyed) in [("main.tf", 3), ("main.tofu", 1)] {
        let estate = created(&[(file, &text)]).await;
        let counts = applied(&estate, &[(file, &after)], only("terraform_data.a")).await;
        assert_eq!(counts, [0, 0, destroyed], "{file}");
    }
}

#[tokio::test]
async fn a_removed_target_spares_other_instances_of_its_module() {
    let module = block("a", "") + &block("b", "input = terraform_data.a.id");
    let estate = created(&[("main.tf", CALL), ("m/main.tf", &module)]).await;
    let options = only("module.m[0].terraform_data.a");
    let mut changes = actions(&planned(&estate, &[("main.tf", "")], options).await);
    changes.sort();
    assert_eq!(changes.len(), 2, "{changes:?}");
    assert!(changes[1].starts_with("module.m[0].terraform_data.b Delete"), "{changes:?}");
}

#[tokio::test]
async fn a_changed_target_brings_the_forgetting_of_its_dependencies() {
    let kept = "lifecycle { destroy = false }";
    let root = |count: usize, input: usize| {
        let user = format!("input = {input}; depends_on = [terraform_data.a, module.m]");
        block("a", &format!("count = {count}; {kept}")) + &block("user", &user) + CALL
    };
    // The records are those of `user`, two instances of `a`, and two of `old`.
    for (input, remaining) in [(0, 5), (1, 2)] {
        let module = block("old", kept);
        let estate = created(&[("main.tofu", &root(2, 0)), ("m/main.tf", &module)]).await;
        let text = root(1, input);
        let files = [("main.tofu", &*text), ("m/main.tf", "output \"one\" { value = 1 }")];
        applied(&estate, &files, only("terraform_data.user")).await;
        assert_eq!(estate.state().instances.len(), remaining, "{input}");
    }
}

#[tokio::test]
async fn a_deposed_object_is_deleted_with_those_of_its_dependents() {
    let text = block("key", "triggers_replace = 1")
        + &block(
            "certificate",
            "triggers_replace = terraform_data.key.id; input = 3; lifecycle { create_before_destroy = true }",
        )
        + &block("listener", "input = terraform_data.certificate.id");
    let estate = created(&[("main.tf", &text)]).await;
    let text = text.replace('1', "2");
    assert_eq!(
        applied(&estate, &[("main.tf", &text)], only("terraform_data.listener")).await,
        [2, 1, 0]
    );
    let text = text.replace('3', "4");
    assert_eq!(
        applied(&estate, &[("main.tf", &text)], only("terraform_data.key")).await,
        [0, 0, 2]
    );
    assert_eq!(actions(&estate.plan(&text).await), ["terraform_data.certificate Update"]);
}

#[tokio::test]
async fn a_destroy_ignores_the_obsolete_dependency_of_an_unchanged_object() {
    let text = block("a", "") + &block("b", "depends_on = [terraform_data.a]");
    let estate = created(&[("main.tf", &text)]).await;
    let reversed = block("a", "depends_on = [terraform_data.b]") + &block("b", "");
    let plan = planned(&estate, &[("main.tf", &reversed)], destroying("terraform_data.a")).await;
    assert_eq!(actions(&plan), ["terraform_data.a Delete"]);
}

#[test]
fn a_destroy_refreshes_its_targets_and_their_dependencies() {
    let text = r#"
        resource "aws_s3_thing" "a" { name = "a" }
        resource "aws_s3_thing" "b" { name = "${aws_s3_thing.a.name}b" }
        resource "aws_s3_thing" "c" { name = "${aws_s3_thing.b.name}c" }
    "#;
    // A vanished target takes no dependents with it, and a vanished dependent is still deleted.
    for (gone, destroyed, remaining) in [("a", 2, 0), ("ab", 0, 2), ("abc", 2, 1)] {
        let cloud = Cloud::default();
        let estate = cloud.estate(CallLimits::default());
        cloud.run(estate.apply(text));
        cloud.state().gone.insert(gone.into());
        let counts =
            cloud.run(applied(&estate, &[("main.tf", text)], destroying("aws_s3_thing.b")));
        assert_eq!(counts[2], destroyed, "{gone}");
        assert_eq!(estate.state().instances.len(), remaining, "{gone}");
    }
}

#[test]
fn the_record_of_a_removed_data_source_is_dropped_if_it_is_planned() {
    let cloud = Cloud::default();
    let estate = cloud.estate(CallLimits::default());
    let text = "data \"aws_lookup\" \"d\" {\n count = 2\n name = \"d\"\n}";
    cloud.run(estate.apply(text));
    cloud.run(applied(
        &estate,
        &[("main.tf", &text.replace('2', "0"))],
        only("data.aws_lookup.d[1]"),
    ));
    assert_eq!(estate.state().instances.len(), 1);
}
