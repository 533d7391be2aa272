//! Who counts as the pusher when a commit is the head more than once.

use crate::merges::{apply, plan, push};
use run_model::branch_log::{BranchLog, Delivery, Move};
use run_model::ledger::Ledger;
use std::collections::BTreeSet;

const ESTATE: &str = "app";

fn deliver(log: &mut BranchLog, pusher: &str, before: &str, after: &str) {
    log.deliver(&Delivery {
        before: Some(before.to_owned()),
        after: after.to_owned(),
        pusher: pusher.to_owned(),
        authors: [].into(),
    });
}

/// The estate has applied `merge`, and then `later`.
fn deployed(log: &mut BranchLog) -> Ledger {
    let mut ledger = Ledger::default();
    apply(&mut ledger, ESTATE, log, "start");
    push(log, "merge", &[ESTATE]);
    push(log, "later", &[ESTATE]);
    apply(&mut ledger, ESTATE, log, "later");
    ledger
}

fn force_push(log: &BranchLog, commit: &str, removed: &[&str]) -> Move {
    Move {
        removed: Some(removed.iter().map(ToString::to_string).collect()),
        files: [format!("{ESTATE}/main.tf")].iter().collect(),
        ..Move::unknown(log.head(), commit)
    }
}

fn reset(log: &mut BranchLog, commit: &str, removed: &[&str]) {
    log.append(vec![Move { added: Vec::new(), ..force_push(log, commit, removed) }]);
}

fn authors_of_head(mut ledger: Ledger, log: &BranchLog) -> Vec<String> {
    let run = plan(&mut ledger, ESTATE, log, log.head());
    let contributions = ledger.contributions(&run).into_iter();
    let authors: BTreeSet<String> =
        contributions.flat_map(|contribution| contribution.authors).collect();
    authors.into_iter().collect()
}

#[test]
fn a_merger_is_no_author_of_a_reset() {
    // The reset may follow a push that was never examined.
    for before in ["later", "unseen"] {
        for is_merge_late in [false, true] {
            let log = &mut BranchLog::starting_at("start");
            let ledger = deployed(log);
            if !is_merge_late {
                deliver(log, "grace", "start", "merge");
            }
            deliver(log, "carol", before, "merge");
            reset(log, "merge", &["later"]);
            deliver(log, "grace", "start", "merge");
            assert_eq!(authors_of_head(ledger, log), ["carol"]);
        }
    }
}

#[test]
fn a_reset_in_two_quick_pushes_has_its_pusher() {
    // The second push looks like the merge itself.
    for merger in ["grace", "carol"] {
        let log = &mut BranchLog::starting_at("start");
        let ledger = deployed(log);
        deliver(log, merger, "start", "merge");
        deliver(log, "bob", "later", "start");
        deliver(log, "carol", "start", "merge");
        reset(log, "merge", &["later"]);
        assert!(authors_of_head(ledger, log).contains(&"carol".to_owned()), "{merger}");
    }
}

#[test]
fn an_undone_reset_adds_no_author() {
    let log = &mut BranchLog::starting_at("start");
    let ledger = deployed(log);
    deliver(log, "carol", "later", "merge");
    deliver(log, "carol", "merge", "later");
    deliver(log, "ada", "later", "next");
    push(log, "next", &[ESTATE]);
    assert_eq!(authors_of_head(ledger, log), ["ada"]);
}

#[test]
fn a_restored_commit_keeps_its_first_pusher() {
    let log = &mut BranchLog::starting_at("start");
    let mut ledger = deployed(log);
    deliver(log, "ada", "later", "first");
    push(log, "first", &[ESTATE]);
    log.append(vec![force_push(log, "other", &["first"])]);
    apply(&mut ledger, ESTATE, log, "other");
    deliver(log, "grace", "other", "first");
    log.append(vec![force_push(log, "first", &["other"])]);
    assert_eq!(authors_of_head(ledger, log), ["ada", "grace"]);
}

#[test]
fn restoring_several_pushes_counts_for_each() {
    let log = &mut BranchLog::starting_at("start");
    let ledger = deployed(log);
    let push_both = |log: &mut BranchLog| {
        push(log, "first", &[ESTATE]);
        push(log, "second", &["web"]);
    };
    deliver(log, "ada", "later", "first");
    deliver(log, "ada", "first", "second");
    push_both(log);
    reset(log, "later", &["first", "second"]);
    push_both(log);
    deliver(log, "carol", "later", "second");
    assert_eq!(authors_of_head(ledger, log), ["ada", "carol"]);
}
