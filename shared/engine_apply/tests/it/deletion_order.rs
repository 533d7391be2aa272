//! The waits between deletions and other changes.

use crate::harness::{TestEstate, block};
use engine_apply::operation_graph::apply_graph;
use engine_model::operation_graph::OperationGraph;
use engine_model::plan::PlanMode;
use engine_model::plan::options::PlanOptions;
use std::collections::BTreeSet;

const OTHER_PROVIDER: &str = "provider \"terraform\" { alias = \"other\" }\n";

/// The graph that applies `after` to the objects of `before`.
async fn graph(before: &[String], after: &[String]) -> OperationGraph {
    graph_in(PlanMode::Normal, before, after).await
}

async fn graph_in(mode: PlanMode, before: &[String], after: &[String]) -> OperationGraph {
    let estate = TestEstate::new();
    estate.apply(&before.concat()).await;
    let (configuration, plan, diagnostics) =
        estate.plan_in(&[("main.tf", &after.concat())], &[], mode).await;
    assert!(!diagnostics.has_errors(), "{diagnostics:#?}");
    apply_graph(&configuration, &plan)
}

fn waits(graph: &OperationGraph, later: &str, earlier: &str) -> bool {
    let [later, earlier] = [later, earlier].map(|name| {
        graph.steps.iter().position(|step| step.name == format!("terraform_data.{name}")).unwrap()
    });
    let mut pending = vec![later];
    let mut seen = BTreeSet::new();
    while let Some(at) = pending.pop() {
        pending.extend(graph.steps[at].after.iter().filter(|on| seen.insert(**on)));
    }
    seen.contains(&earlier)
}

fn user(name: &str, of: &str, arguments: &str) -> String {
    block(name, &format!("depends_on = [terraform_data.{of}]; {arguments}"))
}

#[tokio::test]
async fn a_new_instance_does_not_have_the_recorded_dependencies_of_its_siblings() {
    let before = [block("old", ""), user("a", "old", "count = 1")];
    let graph = graph(&before, &[block("a", "count = 2; input = 1")]).await;
    assert!(waits(&graph, "a[0]", "old (destroy)"));
    assert!(!waits(&graph, "a[1]", "old (destroy)"));
}

#[tokio::test]
async fn a_removed_instance_does_not_have_the_configured_dependencies_of_its_siblings() {
    let after = [block("new", ""), user("a", "new", "count = 1; triggers_replace = 1")];
    let graph = graph(&[block("a", "count = 2")], &after).await;
    assert!(waits(&graph, "new", "a[0] (destroy)"));
    assert!(!waits(&graph, "new", "a[1] (destroy)"));
}

#[tokio::test]
async fn a_former_dependency_outlasts_the_replacement_of_a_kept_object() {
    let kept = "lifecycle { destroy = false }";
    let old = block("old", "lifecycle { create_before_destroy = true }");
    let after = [block("a", &format!("triggers_replace = 1; {kept}"))];
    let graph = graph(&[old, user("a", "old", kept)], &after).await;
    assert!(waits(&graph, "old (destroy)", "a"));
}

#[tokio::test]
async fn a_chain_is_either_recorded_or_configured() {
    let before = [block("old", ""), user("middle", "old", ""), user("former", "middle", "")];
    let after = [block("middle", ""), block("former", "input = 1"), user("new", "middle", "")];
    let graph = graph(&before, &after).await;
    assert!(waits(&graph, "former", "old (destroy)"));
    assert!(!waits(&graph, "new", "old (destroy)"));
}

#[tokio::test]
async fn an_object_keeps_an_indirect_dependency_until_it_is_brought_up_to_date() {
    let target = |name: &str| vec![format!("terraform_data.{name}").parse().unwrap()];
    let rest = block("base", "") + &user("upper", "lower", "");
    let before = rest.clone() + &user("lower", "base", "") + &user("top", "upper", "");
    let after = rest + &block("lower", "") + &user("top", "upper", "input = 1");
    for (name, is_kept) in [("lower", true), ("upper", true), ("top", false)] {
        let estate = TestEstate::new();
        estate.apply(&before).await;
        let options = PlanOptions { targets: target(name), ..PlanOptions::default() };
        estate.apply_with(&[("main.tf", &after)], &[], options).await;
        let (configuration, plan, _) =
            estate.plan_in(&[("main.tf", "")], &[], PlanMode::Normal).await;
        let graph = apply_graph(&configuration, &plan);
        assert_eq!(waits(&graph, "base (destroy)", "top (destroy)"), is_kept, "{name}");
    }
}

#[tokio::test]
async fn a_destroy_follows_a_chain_through_a_block_without_recorded_dependencies() {
    let before = [block("a", ""), user("user", "a", "")];
    let after = [block("a", ""), user("new", "a", ""), user("user", "new", "")];
    let graph = graph_in(PlanMode::Destroy, &before, &after).await;
    assert!(waits(&graph, "a (destroy)", "user (destroy)"));
}

#[tokio::test]
async fn a_removed_user_of_another_provider_is_deleted_before_a_replaced_object() {
    let settings = "provider = terraform.other; lifecycle { create_before_destroy = true }";
    let before = [block("a", "") + OTHER_PROVIDER, user("user", "a", settings)];
    let graph = graph(&before, &[block("a", "triggers_replace = 1") + OTHER_PROVIDER]).await;
    assert!(waits(&graph, "a (destroy)", "user (destroy)"));
}

#[tokio::test]
async fn a_cycle_of_one_instance_does_not_drop_the_wait_of_its_sibling() {
    let moved = "moved {\nfrom = terraform_data.user\nto = terraform_data.a[1]\n}\n";
    let before = [block("a", "count = 1"), user("user", "a", "")];
    let graph = graph(&before, &[block("a", "count = 2; triggers_replace = 1") + moved]).await;
    assert!(waits(&graph, "a[0] (destroy)", "a[1] (destroy)"));
}

#[tokio::test]
async fn a_cycle_in_the_records_does_not_hide_a_user() {
    let depends_on_both = "depends_on = [terraform_data.a, terraform_data.b]";
    let before = [
        block("a", ""),
        block("b", "count = 1"),
        block("second", depends_on_both),
        block("user", &format!("{depends_on_both}; provider = terraform.other")) + OTHER_PROVIDER,
    ];
    let moved = "moved {\nfrom = terraform_data.second\nto = terraform_data.b[1]\n}\n";
    let after = block("b", "count = 2; triggers_replace = 1") + moved + OTHER_PROVIDER;
    let graph = graph(&before, &[after]).await;
    for used in ["a", "b[0]"] {
        assert!(waits(&graph, &format!("{used} (destroy)"), "user (destroy)"), "{used}");
    }
}

#[tokio::test]
async fn a_cycle_drops_only_the_wait_that_closes_it() {
    let before = [block("a", ""), user("b", "a", ""), block("c", "")];
    let replaced = "triggers_replace = 1";
    let after = [block("b", replaced), user("a", "b", replaced), user("c", "b", replaced)];
    let graph = graph(&before, &after).await;
    assert!(waits(&graph, "a (destroy)", "b (destroy)"));
    assert!(waits(&graph, "b (destroy)", "c (destroy)"));
}

#[tokio::test]
async fn a_new_sibling_does_not_let_an_object_in_use_be_deleted() {
    let estate = TestEstate::new();
    let used = user("a", "b", "lifecycle { create_before_destroy = true }");
    estate.apply(&[block("b", ""), used, user("user", "a", "count = 1")].concat()).await;
    let after = block("b", "triggers_replace = 1") + &user("user", "b", "count = 2; input = 1");
    let errors = estate.errors(&after).await;
    assert!(errors.iter().any(|error| error.starts_with("Cycle: ")), "{errors:?}");
}

#[tokio::test]
async fn deletions_along_a_chain_of_updates_take_a_linear_number_of_edges() {
    let mut edges = Vec::new();
    for length in [40, 80] {
        let chain = |input: &str| -> Vec<String> {
            (1..length)
                .map(|n| user(&format!("n{n}"), &format!("n{}", n - 1), input))
                .chain([block("n0", input)])
                .collect()
        };
        let mut before = chain("");
        before.extend((0..length).map(|n| user(&format!("leaf{n}"), &format!("n{n}"), "")));
        let graph = graph(&before, &chain("input = 1")).await;
        assert!(waits(&graph, "n0", "leaf39 (destroy)"));
        edges.push(graph.steps.iter().map(|step| step.after.len()).sum::<usize>());
    }
    assert!(edges[1] < edges[0] * 21 / 10, "{edges:?}");
}
