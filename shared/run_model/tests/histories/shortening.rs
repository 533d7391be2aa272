//! The log of a branch stays small. The search's histories are too short to show that.

use run_model::branch_log::{BranchLog, Move};

fn log_of(pushes: usize, commits_each: usize) -> BranchLog {
    let mut log = BranchLog::starting_at("0");
    for end in (1..=pushes).map(|push| push * commits_each) {
        let step = |before: usize| Move {
            push: end.to_string(),
            ..Move::unknown(&before.to_string(), &(before + 1).to_string())
        };
        log.append((end - commits_each..end).map(step).collect());
    }
    log
}

#[test]
fn a_small_log_and_the_last_push_are_kept() {
    for log in [log_of(100, 1), log_of(1, 1_000)] {
        assert_eq!(log.shortened(), log);
    }
}

#[test]
fn a_large_log_loses_its_oldest_pushes_whole() {
    let mut log = log_of(100, 7);
    let kept = log.shortened();
    assert_eq!(kept.since("0"), None);
    assert_eq!(log.since(kept.start()), Some(kept.moves()));
    assert!(kept.pushes().count() > 1 && kept.pushes().all(|push| push.len() == 7));
    assert_eq!(kept.shortened(), kept);
    for _ in 0..2 {
        log.drop_until(kept.start());
        assert_eq!(log, kept);
    }
}

#[test]
fn a_log_that_is_never_checked_stays_bounded() {
    let log = log_of(100, 50);
    assert_eq!(log.head(), "5000");
    assert!(log.moves().len() < 2_000);
}

#[test]
fn a_shortened_log_extends_back_to_a_dropped_position() {
    let log = log_of(100, 7);
    let kept = log.shortened();
    let extended = kept.extended(log.between("7", kept.start()).unwrap().to_vec());
    assert_eq!(extended.since("7").map(<[Move]>::len), Some(693));
}
