//! Data sources that are read during an apply have no estimates, and may be slow, fail or never
//! respond.

use super::limits::limit;
use super::{Fixture, INVOCATION, PAST_THE_FIRST_THIRD, chain, errors};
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

fn has_replacement(fixture: &Fixture) -> bool {
    fixture.world().things.contains_key("z/new")
}

/// Makes the next invocation hand over during its first call or read.
fn hand_over_at_once(fixture: &mut Fixture) {
    let stop = Stop::new();
    fixture.context.stop = stop.clone();
    fixture.world().meanwhile = Some(Box::new(move || stop.hand_over()));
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
        let mut fixture = Fixture::new(parallelism);
        fixture.apply(&replaced("old", "")).await;
        let text =
            reads_of("seed", 40) + between + &replaced("new", "parent = cloud_thing.between.id");
        let plan = fixture.plan(&text).await;
        limit(&mut fixture, "cloud_*", concurrency, 0);
        let outcome = fixture.invoke(&plan, 1).await;
        assert_eq!(errors(&outcome), "");
        assert!(has_replacement(&fixture), "{parallelism}");
    }
}

#[tokio::test]
async fn reads_that_use_up_every_invocation_need_a_longer_one() {
    let mut fixture = Fixture::new(1);
    let plan = fixture.plan(&reads_of("missing", 3)).await;
    for _ in 0..10 {
        hand_over_at_once(&mut fixture);
        let outcome = fixture.invoke(&plan, 1).await;
        if let Some(read) = outcome.long_calls.first() {
            assert!(read.to_string().starts_with("data.cloud_lookup.l["), "{read}");
            fixture.context.stop = Stop::new();
            let last = fixture.invoke(&plan, 1).await;
            return assert!(!last.is_to_be_continued() && errors(&last).contains("Not found"));
        }
    }
    panic!("the apply does not end");
}

#[tokio::test]
async fn an_invocation_that_abandons_a_read_reports_the_errors_before_it() {
    let mut fixture = Fixture::new(1);
    let failing = "resource \"cloud_thing\" \"failing\" { file = \"missing\" }\n";
    let plan = fixture.plan(&(reads_of("hanging", 1) + failing)).await;
    let outcome = fixture.invoke(&plan, 1).await;
    assert_eq!(fixture.world().calls, 2);
    assert!(outcome.is_to_be_continued());
    assert!(errors(&outcome).contains("No such file"), "{}", errors(&outcome));
}

#[tokio::test]
async fn a_replacement_that_a_read_has_split_is_finished_before_that_read() {
    for (parallelism, concurrency, file, invocations) in
        [(10, 1, "", 1), (1, 0, "", 1), (1, 0, FILE, 2)]
    {
        let mut fixture = Fixture::new(parallelism);
        fixture.apply(&replaced("old", "")).await;
        let text = reads_of("hanging", 1)
            + &chain(8, "depends_on = [cloud_thing.seed]")
            + &replaced("new", "parent = cloud_thing.t7.id")
            + file;
        let plan = fixture.plan(&text).await;
        limit(&mut fixture, "cloud_*", concurrency, 0);
        assert!(fixture.invoke(&plan, 1).await.is_to_be_continued());
        assert!(!has_replacement(&fixture) && !fixture.world().things.contains_key("z/old"));
        for _ in 0..invocations {
            fixture.context.stop = Stop::new();
            assert_eq!(errors(&fixture.invoke(&plan, 1).await), "");
        }
        assert!(has_replacement(&fixture), "{parallelism} {file}");
    }
}

#[tokio::test]
async fn a_replacement_that_has_failed_holds_back_no_read() {
    let mut fixture = Fixture::new(1);
    fixture.apply(&replaced("old", "")).await;
    let failing = "lifecycle {\nprecondition {\ncondition = cloud_thing.t0.id == \"\"\nerror_message = \"No.\"\n}\n}";
    let rest = r#"
        resource "cloud_thing" "skipped" { parent = cloud_thing.z.id }
        data "cloud_lookup" "l" {
          count = 15
          name  = cloud_thing.t3.id
        }
    "#;
    let plan = fixture.plan(&(chain(4, "") + &replaced("new", failing) + rest)).await;
    let outcome = fixture.invoke(&plan, 1).await;
    assert!(
        !outcome.is_to_be_continued() && errors(&outcome).contains("No."),
        "{}",
        errors(&outcome)
    );
}

#[tokio::test]
async fn a_provider_block_that_uses_up_every_invocation_needs_a_longer_one() {
    let mut fixture = Fixture::new(1);
    let login = "data \"cloud_lookup\" \"login\" { name = \"login\" }\nprovider \"cloud\" {\nalias = \"b\"\ntoken = data.cloud_lookup.login.id\n}\n";
    let plan = fixture.plan(&(chain(2, "provider = cloud.b") + login)).await;
    assert!(fixture.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    for attempts_left in (0..fixture.context.terms.attempts_without_progress).rev() {
        hand_over_at_once(&mut fixture);
        let outcome = fixture.invoke(&plan, 1).await;
        assert_eq!(outcome.long_calls.is_empty(), attempts_left > 0);
    }
    fixture.context.stop = Stop::new();
    assert_eq!(errors(&fixture.invoke(&plan, 1).await), "");
    assert_eq!(fixture.world().things.len(), 2);
}

#[tokio::test]
async fn a_read_that_fails_with_time_to_spare_is_not_blamed_on_the_deadline() {
    let mut fixture = Fixture::new(1);
    let login = "ephemeral \"cloud_password\" \"p\" { name = \"p\" }\nprovider \"cloud\" {\nalias = \"b\"\ntoken = ephemeral.cloud_password.p.id\n}\n";
    let plan =
        fixture.plan(&(reads_of("missing", 1) + &chain(2, "provider = cloud.b") + login)).await;
    assert!(fixture.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    fixture.world().refuses_passwords = true;
    for _ in 0..fixture.context.terms.attempts_without_progress + 2 {
        let outcome = fixture.invoke(&plan, 1).await;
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
    let mut fixture = Fixture::new(1);
    fixture.apply(&(replaced("old", "") + &other("old"))).await;
    let plan = fixture.plan(&(replaced("new", "") + &other("new") + failing)).await;
    assert!(fixture.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    assert!(has_replacement(&fixture) && fixture.world().things.contains_key("zz/old"));
    fixture.invoke(&plan, 1).await;
    let last = fixture.invoke(&plan, 1).await;
    assert!(!last.is_to_be_continued() && fixture.world().things.contains_key("zz/new"));
}

#[tokio::test]
async fn an_instant_replacement_that_is_always_late_needs_a_longer_invocation() {
    let first = "lifecycle { create_before_destroy = true }\n";
    let mut fixture = Fixture { estimate: 0, ..Fixture::new(1) };
    fixture.apply(&replaced("old", first)).await;
    let last_read = "data \"cloud_lookup\" \"m\" { name = \"${cloud_thing.seed.id}!\" }\n";
    let replacement = replaced("new", &format!("{first}parent = data.cloud_lookup.m.id"));
    let plan = fixture.plan(&(reads_of("missing", 11) + last_read + &replacement)).await;
    for _ in 0..10 {
        let outcome = fixture.invoke(&plan, 1).await;
        assert!(outcome.is_to_be_continued() && !has_replacement(&fixture));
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
        let mut fixture = Fixture::new(1);
        fixture.apply(&(replaced("old", "") + &other("old"))).await;
        let text = chain(4, "") + &replaced("new", "parent = cloud_thing.t3.id") + &other("new");
        let plan = fixture.plan(&(text + file)).await;
        assert!(fixture.invoke(&plan, INVOCATION - 30).await.is_to_be_continued());
        assert!(fixture.world().things.keys().eq(["zz/old"]));
        fixture.context.stop = Stop::new();
        assert_eq!(errors(&fixture.invoke(&plan, 1).await), "");
        let position =
            |id: &str| fixture.world().changed.iter().position(|changed| changed == id).unwrap();
        assert_eq!(position("z/new") < position("zz/new"), is_delayed);
    }
}
