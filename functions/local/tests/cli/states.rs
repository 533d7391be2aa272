//! The search of states: random stories in which teams migrate, clone, copy, rename and move
//! estates. The [cloud] judges every command. Ordinary work must not be refused, and the first
//! [advice] of any other refusal must end it.
//!
//! `STATES_SEEDS=FIRST..END` selects the seeds. With a single seed, the story is always printed.

mod actions;
mod advice;
pub(crate) mod backends;
mod changes;
mod checkouts;
mod cloud;
mod files;
mod released;
mod service;
mod story;
mod terraform;
mod work;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use story::Story;

/// The number of actions in a story.
const LENGTH: usize = 4;
/// The seeds of the gate. Their stories have half the length.
const GATE: std::ops::Range<u64> = 0..20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    CreatedTwice,
    ChangedByAnotherEstate,
    /// An apply succeeded, but its estate has too few or too many objects.
    WrongObjects,
    /// An output is out of date, or another estate's.
    WrongOutput,
    /// A second estate was applied with the first one's key.
    SharedState,
    OrdinaryWorkRefused,
    /// A refusal has no command or known edit that applies to the story.
    NoAdvice,
    /// The advised command failed, or the refusal came back.
    AdviceFailed,
    /// A refusal or warning is missing or wrong.
    WrongMessage,
    /// A migrated state has no pointer, or one that went back still has it.
    WrongPointer,
    /// A command has added objects to a state file that Git tracks.
    SecretsInGit,
    Crash,
}

type Verdict<T = ()> = Result<T, Fault>;

fn require(holds: bool, otherwise: Fault) -> Verdict {
    if holds { Ok(()) } else { Err(otherwise) }
}

#[test]
fn every_object_is_created_once_and_has_one_estate() {
    let seeds = std::env::var("STATES_SEEDS").map_or(GATE, |range| {
        let (first, end) = range.split_once("..").unwrap();
        first.parse::<u64>().unwrap()..end.parse().unwrap()
    });
    let mut faults = BTreeMap::<String, Vec<u64>>::new();
    let mut counts = BTreeMap::<_, usize>::new();
    for seed in seeds.clone() {
        let mut story = Story::new(seed);
        let verdict =
            catch_unwind(AssertUnwindSafe(|| story.play(seed))).unwrap_or(Err(Fault::Crash));
        if verdict.is_err() || seeds.end - seeds.start == 1 {
            println!("== seed {seed}: {verdict:?}\n{}", story.transcript());
        }
        if let Err(fault) = verdict {
            let action =
                story.actions.last().map_or("the start".to_owned(), |action| format!("{action:?}"));
            faults.entry(format!("{fault:?} after {action}")).or_default().push(seed);
        }
        for action in story.actions {
            *counts.entry(action).or_default() += 1;
        }
    }
    println!("== actions: {counts:?}");
    let faults = Vec::from_iter(faults.iter().map(|(kind, seeds)| format!("{kind}: {seeds:?}")));
    assert!(faults.is_empty(), "failing seeds:\n{}", faults.join("\n"));
}
