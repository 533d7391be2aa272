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

fn reset_to_merge(log: &mut BranchLog) {
    log.append(vec![Move {
        added: Vec::new(),
        removed: Some(["later".to_owned()].into()),
        files: [format!("{ESTATE}/main.tf")].iter().collect(),
        ..Move::unknown("later", "merge")
    }]);
}

fn authors_of_reset(mut ledger: Ledger, log: &BranchLog) -> Vec<String> {
    let run = plan(&mut ledger, ESTATE, log, "merge");
    let contributions = ledger.contributions(&run).into_iter();
    let authors: BTreeSet<String> =
        contributions.flat_map(|contribution| contribution.authors).collect();
    authors.into_iter().collect()
}

#[test]
fn a_merger_is_no_author_of_a_reset() {
    for is_merge_late in [false, true] {
        for is_reset_late in [false, true] {
            let log = &mut BranchLog::starting_at("start");
            let ledger = deployed(log);
            if !is_merge_late {
                deliver(log, "grace", "start", "merge");
            }
            if !is_reset_late {
                deliver(log, "carol", "later", "merge");
            }
            reset_to_merge(log);
            deliver(log, "grace", "start", "merge");
            deliver(log, "carol", "later", "merge");
            assert_eq!(authors_of_reset(ledger, log), ["carol"]);
        }
    }
}

#[test]
fn a_reset_in_two_quick_pushes_has_its_pusher() {
    // The second push can look like the merge itself.
    for detour in ["start", "unseen"] {
        let log = &mut BranchLog::starting_at("start");
        let ledger = deployed(log);
        deliver(log, "grace", "start", "merge");
        deliver(log, "carol", "later", detour);
        deliver(log, "carol", detour, "merge");
        reset_to_merge(log);
        assert_eq!(authors_of_reset(ledger, log), ["carol"], "{detour}");
    }
}
