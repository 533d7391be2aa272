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
    let lookups = counts.for_unit(Unit::HostRequests)["Fetch deploy: GET git/ref/heads/main"];
    assert!(lookups < counts.for_unit(Unit::Invocations)["Fetch deploy"], "runs share no lookup");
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

#[test]
#[ignore = "scripts/soak runs it"]
fn the_runs_of_a_later_stage_do_not_each_read_every_earlier_ledger() {
    let size = Size { estates: 96, hours: 1, stages: 2 };
    let counts = Team::simulate(size);
    println!("\n{counts}");
    assert_went_well(size, &counts);
    let reads = counts.for_unit(Unit::StoreReads)["Report check: runs/~ledger/estates"];
    let pairs = (size.estates / 2).pow(2);
    assert!(reads < pairs * 2 / 3, "{reads} reads for {pairs} pairs of estates");
}
