use crate::{describe, failure};
use simulation::Simulation;
use simulation::situation::Situation;
use std::sync::Mutex;

/// How many seeds are tried by default. `scripts/soak` tries many more.
const MIN_SEEDS: u64 = 20;
const MAX_SEEDS: u64 = 500;

/// If the environment selects the seeds, each situation must be reached once for each this many
/// seeds, up to five times.
const SEEDS_PER_SITUATION: u64 = 400;

#[test]
fn the_same_seed_takes_the_same_course() {
    let seeds = if std::env::var_os("PLUMB_TEST_SOAK").is_some() { 30 } else { 4 };
    for seed in 0..seeds {
        let run = || Simulation::new(seed).run().unwrap();
        let first = run();
        let other = run();
        assert_eq!(first.steps, other.steps, "seed {seed}");
        assert_eq!(first.trace.fingerprint(), other.trace.fingerprint(), "seed {seed}");
    }
}

#[test]
fn an_invocation_that_is_taken_over_before_it_reads_records_no_move_again() {
    assert_eq!(failure(9_033_621, None), None);
}

#[test]
fn an_update_that_was_never_begun_leaves_the_dependencies_as_they_are() {
    assert_eq!(failure(20_070_965, None), None);
}

#[test]
fn the_source_of_a_move_that_was_left_half_done_may_be_created_anew() {
    assert_eq!(failure(20_055_515, None), None);
}

#[test]
fn a_doubt_can_be_decided_while_a_dead_transaction_claims_another_instance() {
    assert_eq!(failure(2_423_120_032, None), None);
}

/// Checks these seeds, until `is_enough` says that the situations reached so far suffice. Returns
/// those situations.
fn check(
    seeds: impl Iterator<Item = u64> + Send,
    reached: Vec<Situation>,
    is_enough: fn(&[Situation]) -> bool,
) -> Vec<Situation> {
    let seeds = Mutex::new(seeds);
    let failures = Mutex::new(Vec::new());
    let reached = Mutex::new(reached);
    let work = || {
        while failures.lock().unwrap().len() < 5 && !is_enough(&reached.lock().unwrap()) {
            let Some(seed) = seeds.lock().unwrap().next() else { break };
            let report = Simulation::new(seed).run().unwrap();
            failures.lock().unwrap().extend(describe(seed, None, &report));
            reached.lock().unwrap().extend(report.reached);
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(work);
        }
    });
    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    reached.into_inner().unwrap()
}

/// Checks the first seeds, and then more until every situation is reached.
fn check_until_all_are_reached() -> Vec<Situation> {
    let reached = check(1..=MIN_SEEDS, Vec::new(), |_| false);
    let mut extra_seeds = Vec::from_iter(MIN_SEEDS + 1..=MAX_SEEDS);
    // Every fourth seed is about names, as most situations are.
    extra_seeds.sort_by_key(|seed| !seed.is_multiple_of(4));
    check(extra_seeds.into_iter(), reached, |reached| {
        Situation::ALL.iter().all(|situation| reached.contains(situation))
    })
}

#[test]
fn what_must_always_hold_holds_for_every_seed() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse().ok());
    let (reached, required) = match (number("SIMULATION_FIRST"), number("SIMULATION_SEEDS")) {
        (None, None) => (check_until_all_are_reached(), 1),
        (first, seeds) => {
            let first = first.unwrap_or(1);
            let seeds = seeds.unwrap_or(MAX_SEEDS);
            (
                check(first..first + seeds, Vec::new(), |_| false),
                (seeds / SEEDS_PER_SITUATION).min(5),
            )
        }
    };
    for situation in Situation::ALL {
        let count = reached.iter().filter(|other| **other == situation).count() as u64;
        assert!(count >= required, "only {count} seeds reach {situation:?}");
    }
}
