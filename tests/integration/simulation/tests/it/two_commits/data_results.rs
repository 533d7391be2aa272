//! Two plans that have read different values behind one output.

use super::cloud::{text, with};
use super::estate::MemoryEstate;
use super::stories::{block, files};
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::RejectCode;
use simulation::dice::Dice;
use values::Value;

/// Plans an output of `x`, `y`, `z` and the cloud's version. `x` reaches it through a data source,
/// which is read while planning unless `setting` defers it.
async fn plan(estate: &MemoryEstate, [x, y, z]: [u32; 3], setting: &str) -> SavedPlan {
    let value = "${data.DOCUMENT.d.a}${PLAIN.y.a}${PLAIN.z.a} v${data.DOCUMENT.d.version}";
    let root = format!(
        "resource PLAIN x {{ a = {x} }}\nresource PLAIN y {{ a = {y} }}\n\
         resource PLAIN z {{ a = {z} }}\nlocals {{ x = PLAIN.x.a }}\n\
         output o {{ value = {value:?} }}\n"
    );
    estate.plan(&files(&(root + &block("data DOCUMENT d", &["a = local.x", setting])))).await
}

async fn applied(setting: &str) -> MemoryEstate {
    let estate = MemoryEstate::new(Dice::new(0));
    assert_eq!(estate.apply(&plan(&estate, [1, 2, 3], setting).await).await, []);
    estate
}

async fn output(estate: &MemoryEstate) -> String {
    estate.state().await.outputs["o"].value.as_str().unwrap().to_owned()
}

/// Applies the plans one after the other, and the second during the first.
async fn assert_output(base: &MemoryEstate, [first, second]: [&SavedPlan; 2], expected: &str) {
    let estate = base.copy(Dice::new(1)).await;
    assert_eq!([estate.apply(first).await, estate.apply(second).await], [[], []]);
    assert_eq!(output(&estate).await, expected);
    let estate = base.copy(Dice::new(1)).await;
    assert_eq!(estate.apply_during(first, second).await, []);
    assert_eq!(output(&estate).await, expected);
}

#[tokio::test]
async fn a_change_reaches_an_output_through_a_data_source() {
    let estate = applied("").await;
    let x = plan(&estate, [7, 2, 3], "").await;
    let y = plan(&estate, [1, 8, 3], "").await;
    assert_output(&estate, [&x, &y], "783 v0").await;
    assert_output(&estate, [&y, &x], "783 v0").await;
}

#[tokio::test]
async fn a_result_for_new_arguments_outranks_a_new_result_for_the_old_ones() {
    let estate = applied("").await;
    estate.change_cloud(|cloud| cloud.version = 1);
    let x = plan(&estate, [7, 2, 3], "").await;
    let y = plan(&estate, [1, 8, 3], "").await;
    assert_output(&estate, [&y, &x], "783 v1").await;
}

#[tokio::test]
async fn a_new_result_reaches_an_output_unless_another_run_has_recorded_a_third() {
    for (version, expected) in [(0, "183 v1"), (2, "183 v2")] {
        let estate = applied("").await;
        estate.change_cloud(|cloud| cloud.version = version);
        let y = plan(&estate, [1, 8, 3], "").await;
        estate.change_cloud(|cloud| cloud.version = 1);
        let read = plan(&estate, [1, 2, 3], "").await;
        assert_eq!([estate.apply(&y).await, estate.apply(&read).await], [[], []]);
        assert_eq!(output(&estate).await, expected);
    }
}

#[tokio::test]
async fn an_outside_change_reaches_an_output_that_another_run_has_written() {
    let estate = applied("").await;
    let y = plan(&estate, [1, 8, 3], "").await;
    estate.change_cloud(|cloud| {
        let z =
            cloud.objects.values_mut().find(|object| text(object, "a").unwrap() == "3").unwrap();
        *z = with(z, "a", Value::string("9"));
    });
    assert_output(&estate, [&y, &plan(&estate, [1, 2, 9], "").await], "189 v0").await;
}

#[tokio::test]
async fn a_new_result_waits_for_a_deferred_read_and_then_replaces_its_record() {
    let setting = "depends_on = [PLAIN.y]";
    let estate = applied(setting).await;
    let x = plan(&estate, [7, 2, 3], setting).await;
    let y = plan(&estate, [1, 8, 3], setting).await;
    let z = plan(&estate, [1, 2, 9], setting).await;
    assert_output(&estate, [&y, &z], "189 v0").await;
    let codes =
        Vec::from_iter(estate.apply_during(&y, &x).await.into_iter().map(|verdict| verdict.code));
    assert_eq!(codes, [Some(RejectCode::Busy)], "{}", output(&estate).await);
    assert_eq!([estate.apply(&x).await, estate.apply(&z).await], [[], []]);
    assert_eq!(output(&estate).await, "789 v0");
}

#[tokio::test]
async fn renaming_a_data_source_does_not_undo_a_change_of_its_input() {
    let commit = |x: u32, data: &str, other: &str| {
        let moved = if other == "y" { "" } else { "moved {\nfrom = PLAIN.y\nto = PLAIN.z\n}" };
        files(&format!(
            "resource PLAIN x {{ a = {x} }}\nresource PLAIN {other} {{ a = 2 }}\n{moved}\n\
             locals {{ x = PLAIN.x.a }}\ndata DOCUMENT {data} {{ a = local.x }}\n\
             output o {{ value = \"${{data.DOCUMENT.{data}.a}}${{PLAIN.{other}.a}}\" }}\n"
        ))
    };
    let estate = MemoryEstate::new(Dice::new(0));
    assert_eq!(estate.apply(&estate.plan(&commit(1, "d", "y")).await).await, []);
    let input = estate.plan(&commit(7, "d", "y")).await;
    for other in ["y", "z"] {
        let rename = estate.plan(&commit(1, "e", other)).await;
        for [first, second] in [[&input, &rename], [&rename, &input]] {
            let estate = estate.copy(Dice::new(1)).await;
            assert_eq!(estate.apply(first).await, []);
            // An empty plan is made again, and then has a change.
            assert_eq!(estate.apply(second).await.is_empty(), second.has_changes());
            assert_eq!(output(&estate).await, "72");
        }
    }
}

#[tokio::test]
async fn a_new_result_does_not_hide_an_output_that_two_plans_change_only_together() {
    let commit = |x: u32, y: u32| {
        files(&format!(
            "resource PLAIN x {{ a = {x} }}\nresource PLAIN y {{ a = {y} }}\n\
             data DOCUMENT d {{ a = 1 }}\n\
             output o {{ value = \"${{data.DOCUMENT.d.a}}${{min(PLAIN.x.a, PLAIN.y.a)}}\" }}\n"
        ))
    };
    let estate = MemoryEstate::new(Dice::new(0));
    assert_eq!(estate.apply(&estate.plan(&commit(2, 2)).await).await, []);
    estate.change_cloud(|cloud| cloud.version = 1);
    let x = estate.plan(&commit(7, 2)).await;
    let y = estate.plan(&commit(2, 8)).await;
    assert_eq!([estate.apply(&x).await, estate.apply(&y).await], [[], []]);
    assert_eq!(output(&estate).await, "17");
}

#[tokio::test]
async fn a_new_output_takes_results_for_changed_resources_but_not_for_another_configuration() {
    let commit = |x: u32, count: u32, output: &str| {
        files(&format!(
            "resource PLAIN x {{ a = {x} }}\nlocals {{ x = PLAIN.x.a }}\n\
             data DOCUMENT d {{ a = local.x }}\ndata DOCUMENT e {{ a = data.DOCUMENT.d.a }}\n\
             data DOCUMENT f {{\ncount = {count}\na = {count}\n}}\n{output}\n"
        ))
    };
    let estate = MemoryEstate::new(Dice::new(0));
    assert_eq!(estate.apply(&estate.plan(&commit(1, 3, "")).await).await, []);
    let definition = r#"output o { value = join("", [data.DOCUMENT.e.a], data.DOCUMENT.f[*].a) }"#;
    let edits = estate.plan(&commit(7, 2, "")).await;
    let adds = estate.plan(&commit(1, 3, definition)).await;
    assert_eq!([estate.apply(&edits).await, estate.apply(&adds).await], [[], []]);
    assert_eq!(output(&estate).await, "7333");
}
