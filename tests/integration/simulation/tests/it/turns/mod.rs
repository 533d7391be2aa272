//! Two applies that edit one parent take turns, in simulated time.

mod cloud;
mod scene;
mod table;

use cloud::{ATTACHMENT, FOREIGN, INTERFACE, THING, UNLISTED, UNLISTED_PARENT};
use engine_model::applied::Ending;
use engine_model::environment::stop::Stop;
use engine_model::turns::TurnPolicy::{self, Always, ByProviders, Never};
use engine_transaction::transaction::{Transaction, is_only_busy};
use scene::{Apply, Scene};
use std::sync::atomic::Ordering;
use std::time::Duration;

const ENI: &str = "resource \"aws_network_interface\" \"main\" { name = \"eni\" }\n";
const ON_ENI: &str = "network_interface_id = aws_network_interface.main.id";
const ON_OTHER: &str = "network_interface_id = \"other\"";

fn block(ty: &str, name: &str, arguments: &str) -> String {
    format!("resource \"{ty}\" \"{name}\" {{\nname = \"{name}\"\n{arguments}\n}}\n")
}

fn attached(name: &str) -> String {
    block(ATTACHMENT, name, ON_ENI)
}

/// Runs a test on an interface with the groups `base` and `old`. Its argument is Ada's plan to
/// detach `old`, which takes 20 seconds.
fn with_detach(policy: TurnPolicy, test: impl AsyncFnOnce(&Scene, Apply)) {
    let scene = Scene { policy, ..Scene::default() };
    scene.cloud.run(async {
        scene.cloud.state().groups.insert("base".into());
        scene.plan("setup", &[ENI, &attached("old")]).await.succeed().await;
        scene.shared.requests.lock().unwrap().clear();
        scene.takes("old", 20);
        test(&scene, scene.plan("ada", &[ENI]).await).await;
    });
}

/// Bob's plan to add blocks.
async fn adding(scene: &Scene, blocks: &[&str]) -> Apply {
    scene.plan("bob", &[ENI, &attached("old"), &blocks.concat()]).await
}

#[test]
fn both_applies_have_their_effects_however_the_parent_is_named() {
    let unknown = block(THING, "eni", "");
    for id in ["aws_network_interface.main.id", "sensitive(\"eni\")", "aws_thing.eni.id"] {
        with_detach(ByProviders, async |scene, detach| {
            let new = block(ATTACHMENT, "new", &format!("network_interface_id = {id}"));
            let attach = adding(scene, &[&unknown, &new]).await;
            let ((), turns) =
                tokio::join!(scene.both(&detach, &attach), scene.after(5, scene.shared.turns()));
            assert_eq!(scene.cloud.groups(), "base new", "{id}");
            assert_eq!(scene.between("old", "new"), 20);
            let holder = format!("run of-ada by ada (plan {})", detach.plan.id);
            let reason = format!("{holder} is changing the same remote object");
            assert_eq!(*scene.shared.waits.lock().unwrap(), [reason]);
            let (key, record) = &turns[0];
            assert!(!format!("{key}{}", String::from_utf8_lossy(&record.body)).contains("eni"));
        });
    }
}

#[test]
fn both_calls_of_a_replacement_take_turns() {
    for creates_first in [false, true] {
        with_detach(ByProviders, async |scene, _| {
            let lifecycle = format!("lifecycle {{ create_before_destroy = {creates_first} }}");
            let next = attached("old").replace("= \"old\"", &format!("= \"next\"\n{lifecycle}"));
            scene.takes("next", 20);
            scene.takes("new", 50);
            let replace = scene.plan("ada", &[ENI, &next]).await;
            scene.both(&replace, &adding(scene, &[&attached("new")]).await).await;
            assert_eq!(scene.cloud.groups(), "base new next");
        });
    }
}

#[test]
fn an_update_of_the_parent_starts_from_the_other_applys_result() {
    for is_saved in [true, false] {
        with_detach(ByProviders, async |scene, detach| {
            let renamed = block(INTERFACE, "main", "");
            let mut update = scene.plan("bob", &[&renamed, &attached("old")]).await;
            update.is_saved = is_saved;
            scene.both(&detach, &update).await;
            assert_eq!(scene.between("old", "main"), 20);
            assert_eq!(scene.cloud.groups(), "base");
        });
    }
}

#[test]
fn an_unreadable_parent_is_updated_only_if_no_other_apply_has_run() {
    for (has_other, groups) in [(true, "base"), (false, "base old")] {
        with_detach(ByProviders, async |scene, detach| {
            let renamed = block(INTERFACE, "main", "");
            let mut update = scene.plan("bob", &[&renamed, &attached("old")]).await;
            update.is_saved = false;
            if has_other {
                detach.succeed().await;
            }
            scene.cloud.state().fails_reads = true;
            assert_eq!(update.invoke().await.diagnostics.has_errors(), has_other);
            assert_eq!(scene.cloud.groups(), groups);
        });
    }
}

#[test]
fn a_slow_create_delays_no_other_apply() {
    with_detach(ByProviders, async |scene, _| {
        scene.takes("slow", 600);
        scene.takes("old", 1);
        let slow = scene.plan("ada", &[ENI, &block(ATTACHMENT, "slow", ON_OTHER)]).await;
        let quick = adding(scene, &[&attached("new"), &block(THING, "thing", "")]).await;
        scene.both(&slow, &quick).await;
        assert_eq!([scene.between("slow", "new"), scene.between("slow", "thing")], [2, 2]);
        assert!(scene.shared.waits.lock().unwrap().is_empty());
    });
}

#[test]
fn many_waiting_calls_poll_once_and_delay_no_other_call() {
    with_detach(ByProviders, async |scene, detach| {
        let many = block(ATTACHMENT, "new", &format!("{ON_ENI}\ncount = 100"));
        let last = block(THING, "last", "depends_on = [aws_thing.first]");
        let attach = adding(scene, &[&many, &block(THING, "first", ""), &last]).await;
        scene.both(&detach, &attach).await;
        assert_eq!(scene.between("old", "last"), 3);
        let requests = scene.shared.requests.lock().unwrap();
        assert!(requests.len() < 40, "{requests:?}");
    });
}

#[test]
fn only_calls_that_edit_a_parent_make_requests_for_turns() {
    with_detach(ByProviders, async |scene, detach| {
        let others = block(THING, "thing", "") + &block(INTERFACE, "second", "");
        adding(scene, &[&others]).await.succeed().await;
        assert!(scene.shared.requests.lock().unwrap().is_empty());
        detach.succeed().await;
        assert_eq!(*scene.shared.requests.lock().unwrap(), ["put", "delete", "list"]);
    });
}

#[test]
fn a_dead_holder_loses_its_turn_and_can_still_resume() {
    for policy in [ByProviders, Always] {
        with_detach(policy, async |scene, detach| {
            let attach = adding(scene, &[&attached("new")]).await;
            tokio::select! {
                _ = detach.succeed() => panic!("the apply ended before its crash"),
                () = scene.after(2, async {}) => {}
            }
            let transaction = || Transaction::find(&detach.context.estate, &detach.plan.id);
            let before = transaction().await.unwrap();
            attach.succeed().await;
            assert_eq!(scene.between("old", "new"), 96, "the lease, the margin and the skew");
            assert_ne!(transaction().await.unwrap(), before, "a late heartbeat must conflict");
            detach.succeed().await;
            assert_eq!(scene.cloud.groups(), "base new");
            assert!(scene.shared.turns().await.is_empty());
        });
    }
}

#[test]
fn an_unanswered_call_keeps_its_turn_for_the_margin_only() {
    with_detach(ByProviders, async |scene, _| {
        scene.cloud.state().unanswered = Some("old");
        scene.takes("slow", 600);
        let detach = scene.plan("ada", &[ENI, &block(THING, "slow", "")]).await;
        let attach = adding(scene, &[&attached("new")]).await;
        tokio::join!(detach.invoke(), scene.after(2, attach.succeed()));
        assert_eq!(scene.between("old", "new"), 36);
        assert_eq!(scene.cloud.groups(), "base new");
    });
}

#[test]
fn failed_releases_cause_no_deadlock() {
    with_detach(ByProviders, async |scene, _| {
        let then = |name: &str, on: &str, first: &str| {
            block(ATTACHMENT, name, &format!("{on}\ndepends_on = [{ATTACHMENT}.{first}]"))
        };
        let blocks = [ENI, &attached("old"), &attached("a"), &then("b", ON_OTHER, "a")];
        let first = scene.plan("ada", &blocks).await;
        let other =
            adding(scene, &[&block(ATTACHMENT, "c", ON_OTHER), &then("d", ON_ENI, "c")]).await;
        scene.takes("a", 10);
        scene.shared.failing_deletes.store(2, Ordering::SeqCst);
        scene.both(&first, &other).await;
        assert_eq!(scene.cloud.groups(), "a base d old");
    });
}

#[test]
fn an_interrupt_ends_the_wait_and_leaves_no_doubt() {
    with_detach(ByProviders, async |scene, detach| {
        let attach = adding(scene, &[&attached("new")]).await;
        let interrupted = async {
            let outcome = attach.invoke().await;
            assert_eq!(outcome.applied.unwrap().ending, Ending::Interrupted);
            assert!(outcome.in_doubt.is_empty() && outcome.header.is_some());
            assert_eq!(scene.cloud.groups(), "base old", "the other call is still running");
        };
        let interrupt = scene.after(5, async { attach.context.stop.request() });
        tokio::join!(detach.succeed(), scene.after(2, interrupted), interrupt);
        assert!(!scene.cloud.state().began.contains_key("new"));
    });
}

#[test]
fn a_wait_outlasts_many_deadlines() {
    with_detach(ByProviders, async |scene, detach| {
        scene.takes("old", 2000);
        let mut attach = adding(scene, &[&attached("new")]).await;
        attach.time_limit = Some(Duration::from_secs(300));
        let (_, pauses) = tokio::join!(detach.succeed(), scene.after(2, attach.succeed()));
        assert_eq!(pauses, 8, "the turn comes too late in the eighth invocation");
        assert_eq!(scene.cloud.groups(), "base new");
    });
}

#[test]
fn only_the_setting_protects_an_unlisted_type_of_an_exempt_provider() {
    for (policy, groups) in [(ByProviders, "base"), (Always, "base new")] {
        with_detach(policy, async |scene, detach| {
            scene.both(&detach, &adding(scene, &[&block(UNLISTED, "new", ON_ENI)]).await).await;
            assert_eq!(scene.cloud.groups(), groups);
        });
    }
}

#[test]
fn the_applies_of_an_unknown_provider_take_turns_unless_the_setting_declines() {
    for (policy, groups) in [(ByProviders, "a b base old"), (Never, "a base old")] {
        with_detach(policy, async |scene, _| {
            scene.takes("a", 20);
            let first = adding(scene, &[&block(FOREIGN, "a", ON_ENI)]).await;
            scene.both(&first, &adding(scene, &[&block(FOREIGN, "b", ON_ENI)]).await).await;
            assert_eq!(scene.cloud.groups(), groups);
        });
    }
}

#[test]
fn a_plan_that_changes_only_exempt_providers_waits_for_no_apply() {
    with_detach(ByProviders, async |scene, _| {
        let unchanged = block(FOREIGN, "unchanged", ON_ENI);
        adding(scene, &[&unchanged]).await.succeed().await;
        scene.takes("slow", 600);
        let slow = adding(scene, &[&unchanged, &block(FOREIGN, "slow", ON_ENI)]).await;
        let quick = adding(scene, &[&unchanged, &block(THING, "thing", "")]).await;
        scene.both(&slow, &quick).await;
        assert_eq!(scene.between("slow", "thing"), 2);
    });
}

#[test]
fn with_the_setting_a_run_is_busy_even_while_the_other_is_paused() {
    with_detach(Always, async |scene, _| {
        scene.takes("slow", 150);
        let blocks =
            block(THING, "slow", "") + &block(THING, "last", "depends_on = [aws_thing.slow]");
        let mut first = scene.plan("ada", &[ENI, &blocks]).await;
        let mut second = adding(scene, &[&block(THING, "thing", "")]).await;
        [first.time_limit, second.time_limit] = [Some(Duration::from_secs(300)); 2];
        assert!(first.invoke().await.is_to_be_continued());
        assert!(is_only_busy(&second.invoke().await.verdicts));
        first.succeed().await;
        second.succeed().await;
        assert_eq!([scene.between("slow", "last"), scene.between("last", "thing")], [150, 1]);
    });
}

#[test]
fn an_interrupted_wait_for_the_estate_gives_no_verdict_and_leaves_the_plan_usable() {
    with_detach(Always, async |scene, detach| {
        let mut attach = adding(scene, &[&attached("new")]).await;
        let interrupt = scene.after(5, async { attach.context.stop.request() });
        let (_, outcome, _) =
            tokio::join!(detach.succeed(), scene.after(2, attach.invoke()), interrupt);
        assert!(outcome.verdicts.is_empty(), "{:?}", outcome.verdicts);
        assert!(outcome.applied.is_none() && outcome.diagnostics.has_errors());
        attach.context.stop = Stop::new();
        attach.succeed().await;
        assert_eq!(scene.cloud.groups(), "base new");
    });
}

#[test]
fn with_the_setting_an_update_keeps_the_effect_of_an_apply_that_ended_during_planning() {
    with_detach(Always, async |scene, detach| {
        let parent = block(UNLISTED_PARENT, "first", "");
        scene.plan("eve", &[ENI, &attached("old"), &parent]).await.succeed().await;
        let mut update = adding(scene, &[&parent.replace("= \"first\"", "= \"next\"")]).await;
        update.is_saved = false;
        detach.succeed().await;
        update.succeed().await;
        assert_eq!(scene.between("old", "next"), 20);
        assert_eq!(scene.cloud.groups(), "base");
    });
}
