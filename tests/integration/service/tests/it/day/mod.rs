//! A day of a large team, with the real state machine and handlers in simulated time.
//!
//! At full size the team has 1 000 estates and 50 pushes an hour. A smaller team is a scale model:
//! its pushes and its quotas at GitHub and Lambda shrink with its estates.

mod bucket;
mod github;
mod meter;
mod repository;
mod size;
mod stack;
mod team;

use meter::{Counts, Unit};
use size::{FULL, Size};
use stack::Function;
use team::Team;

fn size_or(estates: usize, hours: usize) -> Size {
    let variable =
        |name, default| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    Size {
        estates: variable("DAY_ESTATES", estates),
        hours: variable("DAY_HOURS", hours),
        stages: variable("DAY_STAGES", 0),
    }
}

fn assert_went_well(size: Size, counts: &Counts) {
    assert!(counts.problems.is_empty(), "{size:?}: {:#?}", counts.problems);
    assert_eq!(counts.for_unit(Unit::Runs)["drift planned"], size.estates);
    assert!(counts.total(Unit::Throttles) > 0, "the day never reaches Lambda's quota");
    // A small team would stay within GitHub's limits even if each run asked for the branch's head.
    let lookups = counts.for_unit(Unit::HostRequests)["Report begin: GET git/ref/heads/main"];
    assert!(lookups < counts.for_unit(Unit::Invocations)["Report begin"], "runs share no lookup");
}

#[test]
fn no_run_fails_and_no_request_is_refused() {
    let size = size_or(6, 1);
    let counts = Team::simulate(size);
    println!("\n{counts}");
    assert_went_well(size, &counts);
}

/// Estates and pushes both double, so a count that grows with their product would quadruple.
#[test]
#[ignore = "scripts/soak runs it"]
fn twice_the_team_makes_twice_the_requests() {
    let size = size_or(FULL / 10, 24);
    let half = Size { estates: size.estates / 2, ..size };
    let small = Team::simulate(half);
    let large = Team::simulate(size);
    println!("\n{half:?}\n{small}\n{size:?}\n{large}");
    assert_went_well(half, &small);
    assert_went_well(size, &large);
    for unit in [
        Unit::Runs,
        Unit::Executions,
        Unit::Transitions,
        Unit::Invocations,
        Unit::Milliseconds,
        Unit::SecretReads,
        Unit::HostRequests,
        Unit::StoreReads,
        Unit::StoreWrites,
        Unit::Listings,
    ] {
        // Each subject is compared by itself, so that constant counts cannot hide a quadratic one.
        let before = small.for_unit(unit);
        let mut excess = large.for_unit(unit);
        for (subject, count) in &mut excess {
            *count = count.saturating_sub(2 * before.get(subject).unwrap_or(&0));
        }
        excess.retain(|_, count| *count > 0);
        let is_linear = excess.values().sum::<usize>() <= large.total(unit) / 33;
        assert!(is_linear, "{unit:?} more than double, by {excess:#?}");
    }
    let before = small.for_unit(Unit::PeakMilliseconds);
    for (step, time) in large.for_unit(Unit::PeakMilliseconds) {
        // An approval ends in time by itself, and names the plans that it has not reached.
        if step.starts_with("Api") && step != "Api approval" {
            let growth = time.saturating_sub(before[&step]);
            let full = time + growth * FULL.saturating_sub(size.estates) / half.estates;
            let limit = usize::try_from(Function::Api.timeout().as_millis()).unwrap();
            assert!(full < limit, "{step} would take {full} ms for {FULL} estates");
        }
    }
}

/// One merge changes every estate, in two stages. Each estate reads the first one's state.
#[test]
#[ignore = "scripts/soak runs it"]
fn a_merge_to_500_estates_ends_with_requests_in_proportion() {
    let size = Size { stages: 2, ..size_or(500, 1) };
    let part = Size { estates: size.estates / 5, ..size };
    let small = Team::simulate_merge(part);
    let large = Team::simulate_merge(size);
    println!("\n{part:?}\n{small}\n{size:?}\n{large}");
    for (size, counts) in [(part, &small), (size, &large)] {
        assert!(counts.problems.is_empty(), "{size:?}: {:#?}", counts.problems);
        assert_eq!(counts.for_unit(Unit::Runs)["deploy applied"], size.estates);
    }
    for unit in [
        Unit::Executions,
        Unit::Invocations,
        Unit::HostRequests,
        Unit::StoreReads,
        Unit::StoreWrites,
        Unit::Listings,
    ] {
        // A count that grows with the pairs of estates would be 25 times as high.
        let few = small.total(unit);
        let many = large.total(unit);
        assert!(many <= 6 * few, "{unit:?}: {few} and {many}");
    }
}

/// The push changes one estate, which needs no approval. Its apply waits for all requests for the
/// board, except those of its report.
#[test]
fn ordering_costs_a_push_at_most_six_serial_requests() {
    let counts = Team::simulate_push(size_or(6, 1));
    assert!(counts.problems.is_empty(), "{:#?}", counts.problems);
    assert_eq!(counts.for_unit(Unit::Runs)["deploy applied"], 1);
    let mut before_apply = 0;
    let mut after_apply = 0;
    for unit in [Unit::StoreReads, Unit::StoreWrites, Unit::Listings] {
        for (subject, count) in counts.for_unit(unit) {
            if subject.starts_with("Report outcome: runs/~board") {
                after_apply += count;
            } else if subject.contains("runs/~board") {
                before_apply += count;
            }
        }
    }
    assert!(before_apply <= 6 && after_apply <= 3, "{counts}");
}

/// The push changes one estate, which needs no approval.
#[test]
fn a_push_waits_for_few_requests() {
    let counts = Team::simulate_push(size_or(6, 1));
    assert!(counts.problems.is_empty(), "{:#?}", counts.problems);
    let requests: usize = [Unit::StoreReads, Unit::StoreWrites, Unit::Listings]
        .map(|unit| counts.total(unit))
        .iter()
        .sum();
    let round_trips = counts.total(Unit::SerialRoundTrips);
    assert!(requests <= 224 && round_trips <= 164, "{requests} and {round_trips}:\n{counts}");
}
