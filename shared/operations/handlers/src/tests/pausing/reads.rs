//! Data sources that are read during an apply have no estimates, and may be slow, fail or never
//! respond.

use super::limits::limit;
use super::{INVOCATION, PAST_THE_FIRST_THIRD, Scene, chain, errors};
use engine_model::environment::stop::Stop;

fn replaced(kind: &str, arguments: &str) -> String {
    format!("resource \"cloud_thing\" \"z\" {{\nname = \"z\"\nkind = \"{kind}\"\n{arguments}\n}}\n")
}

/// A file that waits for the replacement.
const FILE: &str = "resource \"local_file\" \"f\" { name = cloud_thing.z.id }\noutput \"f\" { value = local_file.f.id }\n";

/// A second replacement.
fn other(kind: &str) -> String {
    replaced(kind, "").replace("\"z\"", "\"zz\"")
}

fn has_replacement(scene: &Scene) -> bool {
    scene.world().things.contains_key("z/new")
}

/// Makes the next invocation hand over during its first call or read.
fn hand_over_at_once(scene: &mut Scene) {
    let stop = Stop::new();
    scene.context.stop = stop.clone();
    scene.world().meanwhile = Some(Box::new(move || stop.hand_over()));
}

/// A thing, and data sources that are read after it has been created.
fn reads_of(name: &str, count: usize) -> String {
    format!(
        r#"
        resource "cloud_thing" "seed" {{ name = "{name}" }}
        data "cloud_lookup" "l" {{
          count = {count}
          name  = cloud_thing.seed.id
        }}
        "#
    )
}

#[tokio::test]
async fn slow_reads_do_not_keep_a_replacement_from_finishing() {
    let between = "resource \"cloud_thing\" \"between\" { parent = cloud_thing.seed.id }\n";
    for (parallelism, concurrency) in [(10, 1), (1, 0)] {
        let mut scene = Scene::new(parallelism);
        scene.apply(&replaced("old", "")).await;
        let text =
            reads_of("seed", 40) + between + &replaced("new", "parent = cloud_thing.between.id");
        let plan = scene.plan(&text).await;
        limit(&mut scene, "cloud_*", concurrency, 0);
        let outcome = scene.invoke(&plan, 1).await;
        assert_eq!(errors(&outcome), "");
        assert!(has_replacement(&scene), "{parallelism}");
    }
}

#[tokio::test]
async fn reads_that_use_up_every_invocation_need_a_longer_one() {
    let mut scene = Scene::new(1);
    let plan = scene.plan(&reads_of("missing", 3)).await;
    for _ in 0..10 {
        hand_over_at_once(&mut scene);
        let outcome = scene.invoke(&plan, 1).await;
        if let Some(read) = outcome.long_calls.first() {
            assert!(read.to_string().starts_with("data.cloud_lookup.l["), "{read}");
            scene.context.stop = Stop::new();
            let last = scene.invoke(&plan, 1).await;
            return assert!(!last.is_to_be_continued() && errors(&last).contains("Not found"));
        }
    }
    panic!("the apply does not end");
}

#[tokio::test]
async fn an_invocation_that_abandons_a_read_reports_the_errors_before_it() {
    let mut scene = Scene::new(1);
    let failing = "resource \"cloud_thing\" \"failing\" { file = \"missing\" }\n";
    let plan = scene.plan(&(reads_of("hanging", 1) + failing)).await;
    let outcome = scene.invoke(&plan, 1).await;
    assert_eq!(scene.world().calls, 2);
    assert!(outcome.is_to_be_continued());
    assert!(errors(&outcome).contains("No such file"), "{}", errors(&outcome));
}

#[tokio::test]
async fn a_replacement_that_a_read_has_split_is_finished_before_that_read() {
    for (parallelism, concurrency, file, invocations) in
        [(10, 1, "", 1), (1, 0, "", 1), (1, 0, FILE, 2)]
    {
        let mut scene = Scene::new(parallelism);
        scene.apply(&replaced("old", "")).await;
        let text = reads_of("hanging", 1)
            + &chain(8, "depends_on = [cloud_thing.seed]")
            + &replaced("new", "parent = cloud_thing.t7.id")
            + file;
        let plan = scene.plan(&text).await;
        limit(&mut scene, "cloud_*", concurrency, 0);
        assert!(scene.invoke(&plan, 1).await.is_to_be_continued());
        assert!(!has_replacement(&scene) && !scene.world().things.contains_key("z/old"));
        for _ in 0..invocations {
            scene.context.stop = Stop::new();
            assert_eq!(errors(&scene.invoke(&plan, 1).await), "");
        }
        assert!(has_replacement(&scene), "{parallelism} {file}");
    }
}

#[tokio::test]
async fn a_replacement_that_has_failed_holds_back_no_read() {
    let mut scene = Scene::new(1);
    scene.apply(&replaced("old", "")).await;
    let failing = "lifecycle {\nprecondition {\ncondition = cloud_thing.t0.id == \"\"\nerror_message = \"No.\"\n}\n}";
    let rest = r#"
        resource "cloud_thing" "skipped" { parent = cloud_thing.z.id }
        data "cloud_lookup" "l" {
          count = 15
          name  = cloud_thing.t3.id
        }
    "#;
    let plan = scene.plan(&(chain(4, "") + &replaced("new", failing) + rest)).await;
    let outcome = scene.invoke(&plan, 1).await;
    assert!(
        !outcome.is_to_be_continued() && errors(&outcome).contains("No."),
        "{}",
        errors(&outcome)
    );
}

#[tokio::test]
async fn a_provider_block_that_uses_up_every_invocation_needs_a_longer_one() {
    let mut scene = Scene::new(1);
    let login = "data \"cloud_lookup\" \"login\" { name = \"login\" }\nprovider \"cloud\" {\nalias = \"b\"\ntoken = data.cloud_lookup.login.id\n}\n";
    let plan = scene.plan(&(chain(2, "provider = cloud.b") + login)).await;
    assert!(scene.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    for attempts_left in (0..scene.context.terms.attempts_without_progress).rev() {
        hand_over_at_once(&mut scene);
        let outcome = scene.invoke(&plan, 1).await;
        assert_eq!(outcome.long_calls.is_empty(), attempts_left > 0);
    }
    scene.context.stop = Stop::new();
    assert_eq!(errors(&scene.invoke(&plan, 1).await), "");
    assert_eq!(scene.world().things.len(), 2);
}

#[tokio::test]
async fn a_read_that_fails_with_time_to_spare_is_not_blamed_on_the_deadline() {
    let mut scene = Scene::new(1);
    let login = "ephemeral \"cloud_password\" \"p\" { name = \"p\" }\nprovider \"cloud\" {\nalias = \"b\"\ntoken = ephemeral.cloud_password.p.id\n}\n";
    let plan =
        scene.plan(&(reads_of("missing", 1) + &chain(2, "provider = cloud.b") + login)).await;
    assert!(scene.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    scene.world().refuses_passwords = true;
    for _ in 0..scene.context.terms.attempts_without_progress + 2 {
        let outcome = scene.invoke(&plan, 1).await;
        assert!(outcome.is_to_be_continued() && errors(&outcome).contains("Expired"));
        assert_eq!(outcome.long_calls, []);
    }
}

#[tokio::test]
async fn a_split_replacement_that_keeps_failing_lets_another_have_its_turn() {
    let failing = r#"
        resource "cloud_thing" "seed" {
          name   = "missing"
          parent = cloud_thing.z.id
        }
        data "cloud_lookup" "l" {
          count = 11
          name  = cloud_thing.seed.id
        }
        resource "cloud_thing" "skipped" { parent = data.cloud_lookup.l[0].id }
    "#;
    let mut scene = Scene::new(1);
    scene.apply(&(replaced("old", "") + &other("old"))).await;
    let plan = scene.plan(&(replaced("new", "") + &other("new") + failing)).await;
    assert!(scene.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    assert!(has_replacement(&scene) && scene.world().things.contains_key("zz/old"));
    scene.invoke(&plan, 1).await;
    let last = scene.invoke(&plan, 1).await;
    assert!(!last.is_to_be_continued() && scene.world().things.contains_key("zz/new"));
}

#[tokio::test]
async fn an_instant_replacement_that_is_always_late_needs_a_longer_invocation() {
    let first = "lifecycle { create_before_destroy = true }\n";
    let mut scene = Scene { estimate: 0, ..Scene::new(1) };
    scene.apply(&replaced("old", first)).await;
    let last_read = "data \"cloud_lookup\" \"m\" { name = \"${cloud_thing.seed.id}!\" }\n";
    let replacement = replaced("new", &format!("{first}parent = data.cloud_lookup.m.id"));
    let plan = scene.plan(&(reads_of("missing", 11) + last_read + &replacement)).await;
    for _ in 0..10 {
        let outcome = scene.invoke(&plan, 1).await;
        assert!(outcome.is_to_be_continued() && !has_replacement(&scene));
        if !outcome.long_calls.is_empty() {
            return;
        }
    }
    panic!("the apply does not end");
}

/// Calls that were held back would overrun the estimate by which the file is written.
#[tokio::test]
async fn a_split_replacement_delays_no_other_if_the_plan_writes_files() {
    for (file, is_delayed) in [("", true), (FILE, false)] {
        let mut scene = Scene::new(1);
        scene.apply(&(replaced("old", "") + &other("old"))).await;
        let text = chain(4, "") + &replaced("new", "parent = cloud_thing.t3.id") + &other("new");
        let plan = scene.plan(&(text + file)).await;
        assert!(scene.invoke(&plan, INVOCATION - 30).await.is_to_be_continued());
        assert!(scene.world().things.keys().eq(["zz/old"]));
        scene.context.stop = Stop::new();
        assert_eq!(errors(&scene.invoke(&plan, 1).await), "");
        let position =
            |id: &str| scene.world().changed.iter().position(|changed| changed == id).unwrap();
        assert_eq!(position("z/new") < position("zz/new"), is_delayed);
    }
}
