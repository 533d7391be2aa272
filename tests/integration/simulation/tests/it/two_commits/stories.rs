//! Pairs of plans that the search cannot generate, or reaches too rarely for its few fixed seeds.

use super::cloud::NextCall;
use super::estate::MemoryEstate;
use super::files::Files;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::{Assumptions, OutputDefinition};
use engine_model::verdict::RejectCode;
use simulation::dice::Dice;
use std::collections::BTreeMap;

/// Writes out the types `PLAIN`, `NAMED` and `DOCUMENT`, and adds a module with one object.
pub(super) fn files(root: &str) -> Files {
    let module = "resource PLAIN x {}\noutput id { value = PLAIN.x.id }";
    let expand = |text: &str| {
        text.replace("PLAIN", "aws_network_interface")
            .replace("NAMED", "aws_ecs_cluster")
            .replace("DOCUMENT", "aws_iam_policy_document")
    };
    [("main.tf".into(), expand(root)), ("m/main.tf".into(), expand(module))].into()
}

pub(super) fn block(header: &str, lines: &[&str]) -> String {
    format!("{header} {{\n{}\n}}\n", lines.join("\n"))
}

fn each(keys: &[&str]) -> String {
    format!("for_each = toset({keys:?})")
}

/// Whether the second plan applies after the first, and the first after the second.
async fn orders(base: &str, first: &str, second: &str) -> [bool; 2] {
    let estate = MemoryEstate::new(Dice::new(0));
    assert_eq!(estate.apply(&estate.plan(&files(base)).await).await, []);
    let plans = [estate.plan(&files(first)).await, estate.plan(&files(second)).await];
    let mut applies = [false; 2];
    for (index, applies) in applies.iter_mut().enumerate() {
        let estate = estate.copy(Dice::new(1)).await;
        assert_eq!(estate.apply(&plans[index]).await, []);
        let refusals = estate.apply(&plans[1 - index]).await;
        assert!(
            refusals.iter().all(|refusal| refusal.code == Some(RejectCode::Stale)),
            "{refusals:?}"
        );
        *applies = refusals.is_empty();
    }
    if applies == [false; 2] {
        let refusals = estate.apply_at_once(&plans).await;
        assert!(refusals.iter().any(|refusals| !refusals.is_empty()), "{first}\n{second}");
    }
    applies
}

/// The plan without the assumptions that release a992cdf4 did not record.
fn as_released(mut plan: SavedPlan) -> SavedPlan {
    let mut inputs = plan.inputs().unwrap();
    let Assumptions { mut outputs, aliases, removed, .. } = inputs.assumptions.take().unwrap();
    for OutputDefinition { recorded_with_data, planned_with_data, .. } in outputs.values_mut() {
        *recorded_with_data = None;
        *planned_with_data = None;
    }
    inputs.assumptions = Some(Assumptions { outputs, aliases, removed, ..Assumptions::default() });
    inputs.store(&mut plan.bundle);
    plan
}

#[tokio::test]
async fn a_rename_reserves_its_source_and_not_its_target() {
    let old = |keys: &[&str]| block("resource PLAIN old", &[&each(keys)]);
    let moved = block("moved", &["from = PLAIN.old", "to = PLAIN.new"]);
    let new = |keys: &[&str]| block("resource PLAIN new", &[&each(keys)]) + &moved;
    assert_eq!(orders(&old(&["a"]), &old(&["a", "b"]), &new(&["a"])).await, [false; 2]);
    assert_eq!(orders(&old(&[]), &old(&["b"]), &new(&["a"])).await, [false; 2]);
    assert_eq!(orders(&old(&[]), &new(&["b"]), &new(&["a"])).await, [true; 2]);
}

#[tokio::test]
async fn a_loop_over_a_module_reads_its_set_of_instances() {
    let call = |keys: &[&str]| block("module m", &["source = \"./m\"", &each(keys)]);
    let base = call(&["a", "b"]);
    let user = |a: &str| base.clone() + &block("resource PLAIN user", &[a]);
    for other in [call(&["a", "b", "c"]), call(&["a"])] {
        assert!(!orders(&base, &other, &user("a = length(module.m)")).await[0], "{other}");
        assert!(orders(&base, &other, &user("a = module.m[\"a\"].id")).await[0], "{other}");
    }
    let chained = block("resource PLAIN user", &["for_each = module.m", "a = each.value.id"]);
    let [base, one, other] = [call(&["a"]), base, call(&["a", "c"])].map(|call| call + &chained);
    assert_eq!(orders(&base, &one, &other).await, [true; 2]);
}

#[tokio::test]
async fn a_replacement_conflicts_with_every_new_use_of_its_object() {
    let config_with = |generation: u32| {
        block("resource PLAIN key", &[&format!("generation = {generation}")])
            + &block("resource PLAIN carrier", &["a = PLAIN.key.id"])
            + &block("data DOCUMENT first", &["a = PLAIN.key.generation"])
            + &block("data DOCUMENT second", &["a = data.DOCUMENT.first.json"])
    };
    for (value, are_independent) in [
        ("data.DOCUMENT.second.json", false),
        ("PLAIN.carrier.a", false),
        ("jsonencode([\"object-0001/*\"])", false),
        ("PLAIN.carrier.id", true),
    ] {
        for (header, name) in [("resource PLAIN user", "a"), ("output user", "value")] {
            let user = config_with(1) + &block(header, &[&format!("{name} = {value}")]);
            assert_eq!(
                orders(&config_with(1), &config_with(2), &user).await,
                [are_independent; 2],
                "{user}"
            );
        }
    }
}

#[tokio::test]
async fn a_new_output_follows_a_removal_only_if_it_loops_over_the_resource() {
    let config_with = |keys: &[&str]| block("resource PLAIN x", &[&each(keys)]);
    for (value, expected) in [
        ("value = [for it in PLAIN.x : it.id]", [true, false]),
        ("value = PLAIN.x[lower(\"B\")].id", [false, false]),
        ("value = PLAIN.x[\"a\"].id", [true, true]),
    ] {
        let base = config_with(&["a", "b"]);
        let output = block("output o", &[value]);
        let outcomes = orders(&base, &config_with(&["a"]), &(base.clone() + &output)).await;
        assert_eq!(outcomes, expected, "{value}");
    }
}

#[tokio::test]
async fn a_key_has_one_record_in_each_destination() {
    let named_block = |label: &str, name: &str, region: &str| {
        block("provider aws", &[&format!("alias = {label:?}"), &format!("region = {region:?}")])
            + &block(
                &format!("resource NAMED {label}"),
                &[&format!("provider = aws.{label}"), &format!("name = {name:?}")],
            )
    };
    let one = named_block("one", "x", "north");
    let other = named_block("other", "x", "north");
    assert_eq!(orders("", &one, &other).await, [false; 2]);
    assert_eq!(orders("", &one, &named_block("other", "x", "south")).await, [true; 2]);
    let before = named_block("one", "y", "north");
    assert_eq!(orders(&before, &one, &(other + &before)).await, [false; 2]);
}

#[tokio::test]
async fn without_a_known_key_objects_are_compared_by_name_and_arguments() {
    let one = block("resource PLAIN one", &["name = \"x\"", "a = 1"]);
    for (a, differs) in [("a = 1", false), ("a = 2", true)] {
        let other = block("resource PLAIN other", &["name = \"x\"", a]);
        assert_eq!(orders("", &one, &other).await, [differs; 2]);
    }
}

#[tokio::test]
async fn a_key_is_recognised_in_the_record_of_an_earlier_release() {
    let estate = MemoryEstate::new(Dice::new(0));
    let one = estate.plan(&files("resource NAMED one { name = \"x\" }")).await;
    let other = estate.plan(&files("resource NAMED other { name = \"x\" }")).await;
    assert_eq!(estate.apply(&as_released(one)).await, []);
    assert_eq!(estate.apply(&other).await[0].address.as_deref(), Some("aws_ecs_cluster.one"));
}

#[tokio::test]
async fn definitions_of_an_earlier_release_stay_comparable() {
    let config_with = |x: u32, y: u32, image: u32| {
        files(&format!(
            "resource PLAIN x {{ a = {x} }}\nresource PLAIN y {{ a = {y} }}\n\
             data DOCUMENT image {{ a = {image} }}\n\
             output o {{ value = \"${{PLAIN.x.a}}${{PLAIN.y.a}}${{data.DOCUMENT.image.a}}\" }}"
        ))
    };
    let base = MemoryEstate::new(Dice::new(0));
    assert_eq!(base.apply(&as_released(base.plan(&config_with(1, 1, 1)).await)).await, []);
    let released = as_released(base.plan(&config_with(2, 1, 1)).await);
    let current = base.plan(&config_with(1, 2, 1)).await;
    let images = [base.plan(&config_with(1, 1, 2)).await, base.plan(&config_with(1, 1, 3)).await];
    for (first, second, refusals, value) in [
        (&released, &current, 0, "221"),
        (&current, &released, 0, "221"),
        (&images[0], &images[1], 1, "112"),
    ] {
        let estate = base.copy(Dice::new(1)).await;
        assert_eq!(estate.apply(first).await, []);
        assert_eq!(estate.apply(second).await.len(), refusals);
        assert_eq!(estate.state().await.outputs["o"].value.as_str(), Some(value));
    }
}

#[tokio::test]
async fn a_stored_key_does_not_depend_on_a_secret() {
    let estate = MemoryEstate::new(Dice::new(0));
    let mut keys = Vec::new();
    for secret in ["a = sensitive(\"one\")", "a = sensitive(\"other\")"] {
        let plan = estate.plan(&files(&block("resource PLAIN x", &["name = \"x\"", secret]))).await;
        keys.extend(
            plan.assumptions()
                .unwrap()
                .footprints
                .into_values()
                .filter_map(|footprint| footprint.key),
        );
    }
    assert_eq!(keys[0], keys[1]);
}

#[tokio::test]
async fn different_contents_do_not_make_different_objects() {
    let one = block("resource PLAIN one", &["name = \"x\"", "content = 1"]);
    for content in ["content = 2", "content = PLAIN.new.id"] {
        let other = block("resource PLAIN other", &["name = \"x\"", content])
            + &block("resource PLAIN new", &[]);
        assert_eq!(orders("", &one, &other).await, [false; 2], "{content}");
    }
}

#[tokio::test]
async fn a_refused_update_neither_hides_a_use_nor_adds_one() {
    let key = |generation: u32| format!("resource PLAIN key {{ generation = {generation} }}\n");
    let config_with = |a: &str, b: &str, input: u32| {
        let user = block("resource PLAIN user", &[&format!("a = {a:?}"), &format!("b = {b}")]);
        files(&format!("{}{user}resource PLAIN input {{ a = {input} }}", key(1)))
    };
    for (recorded, refused, applies) in [("object-0001", "x", false), ("x", "object-0001", true)] {
        let estate = MemoryEstate::new(Dice::new(0));
        assert_eq!(estate.apply(&estate.plan(&files(&key(1))).await).await, []);
        let replacement = estate.plan(&files(&key(2))).await;
        assert_eq!(estate.apply(&estate.plan(&config_with(recorded, "1", 1)).await).await, []);
        let update = estate.plan(&config_with(refused, "PLAIN.input.a", 1)).await;
        assert_eq!(estate.apply(&estate.plan(&config_with(recorded, "1", 2)).await).await, []);
        assert!(!estate.apply(&update).await.is_empty());
        assert_eq!(estate.apply(&replacement).await.is_empty(), applies, "{recorded}");
    }
}

#[tokio::test]
async fn a_use_follows_its_record_through_state_mv() {
    let key = |generation: u32| format!("resource PLAIN key {{ generation = {generation} }}\n");
    let estate = MemoryEstate::new(Dice::new(0));
    assert_eq!(estate.apply(&estate.plan(&files(&key(1))).await).await, []);
    let replacement = estate.plan(&files(&key(2))).await;
    let user = key(1) + "resource PLAIN user { a = \"object-0001\" }";
    assert_eq!(estate.apply(&estate.plan(&files(&user)).await).await, []);
    estate.move_instance("aws_network_interface.user", "aws_network_interface.moved").await;
    let refused =
        Vec::from_iter(estate.apply(&replacement).await.into_iter().map(|verdict| verdict.address));
    assert_eq!(refused, [Some("aws_network_interface.moved".into())]);
}

#[tokio::test]
async fn a_key_that_was_unknown_is_compared_before_its_create() {
    let named_block = |label: &str, name: &str| {
        let after = format!("depends_on = [PLAIN.{label}]");
        block(&format!("data DOCUMENT {label}"), &[&format!("a = {name:?}"), &after])
            + &format!("resource PLAIN {label} {{}}\n")
            + &format!("resource NAMED {label} {{ name = data.DOCUMENT.{label}.json }}\n")
    };
    for (name, is_taken) in [("x", true), ("y", false)] {
        let estate = MemoryEstate::new(Dice::new(0));
        let other = estate.plan(&files(&named_block("other", name))).await;
        assert_eq!(estate.apply(&estate.plan(&files(&named_block("one", "x"))).await).await, []);
        let errors = format!("{:?}", estate.try_apply(&other).await.diagnostics);
        assert_eq!(errors.contains("aws_ecs_cluster.one"), is_taken, "{errors}");
        let address = "aws_ecs_cluster.other".parse().unwrap();
        assert_eq!(estate.state().await.instances.contains_key(&address), !is_taken);
    }
}

#[tokio::test]
async fn the_uses_of_many_wide_outputs_are_bounded_and_still_protect() {
    const SIZE: usize = 150;
    let config_with = |count: usize| format!("resource PLAIN x {{ count = {count} }}\n");
    let outputs = (0..SIZE).map(|at| format!("output o{at} {{ value = local.ids[{at}] }}\n"));
    let wide =
        config_with(SIZE) + "locals { ids = sort(PLAIN.x[*].id) }\n" + &String::from_iter(outputs);
    let estate = MemoryEstate::new(Dice::new(0));
    assert_eq!(estate.apply(&estate.plan(&files(&config_with(SIZE))).await).await, []);
    let wide = estate.plan(&files(&wide)).await;
    let uses: usize = wide.assumptions().unwrap().output_uses.values().map(BTreeMap::len).sum();
    assert!(uses < SIZE * SIZE * 3 / 4, "{uses}");
    assert_eq!(estate.copy(Dice::new(1)).await.apply(&wide).await, []);
    assert_eq!(estate.apply(&estate.plan(&files(&config_with(SIZE - 1))).await).await, []);
    assert_eq!(estate.apply(&wide).await[0].code, Some(RejectCode::Stale));
}

#[tokio::test]
async fn only_a_successful_update_ends_a_use() {
    let key = |generation: u32| format!("resource PLAIN key {{ generation = {generation} }}\n");
    let config_with = |a: &str| files(&format!("{}resource PLAIN user {{ a = {a:?} }}", key(1)));
    for (next, fails) in [(NextCall::Passes, false), (NextCall::Fails, true)] {
        let estate = MemoryEstate::new(Dice::new(0));
        assert_eq!(estate.apply(&estate.plan(&files(&key(1))).await).await, []);
        let replacement = estate.plan(&files(&key(2))).await;
        assert_eq!(estate.apply(&estate.plan(&config_with("object-0001")).await).await, []);
        estate.change_cloud(|cloud| cloud.next_change = next);
        let update = estate.try_apply(&estate.plan(&config_with("x")).await).await;
        assert_eq!(update.diagnostics.has_errors(), fails);
        assert_eq!(estate.apply(&replacement).await.len(), usize::from(fails));
    }
}
