use crate::failure;
use simulation::breakage::Breakage;
use std::sync::Mutex;

/// Each deliberate bug must be detected within this many seeds.
const SEEDS: u64 = 200;

/// Seeds that are tried first, to save time. A change in the engine can alter what a seed does:
/// then run the test with `--nocapture`, and paste its output here.
const LIKELY: &[(Breakage, u64)] = &[
    (Breakage::AdoptSlowTypes, 16),
    (Breakage::ClearClaimWithResult, 1),
    (Breakage::ForgetDoubt, 11),
    (Breakage::IgnoreCreationTime, 10),
    (Breakage::SettleWithinMargin, 70),
    (Breakage::SkipDependentsCheck, 107),
    (Breakage::SkipLeaseCheck, 46),
    (Breakage::TakeOverLiveLease, 39),
    (Breakage::WriteUnconditionally, 2),
];

#[test]
fn rules_that_are_taken_away_are_missed() {
    let unnoticed = Mutex::new(Vec::new());
    let look = |breakage: Breakage| {
        let likely = LIKELY
            .iter()
            .filter(|(likely_breakage, _)| *likely_breakage == breakage)
            .map(|(_, seed)| *seed);
        match likely.chain(1..=SEEDS).find(|seed| failure(*seed, Some(breakage)).is_some()) {
            Some(seed) => println!("(Breakage::{breakage:?}, {seed}),"),
            None => unnoticed.lock().unwrap().push(breakage),
        }
    };
    std::thread::scope(|scope| {
        for breakage in Breakage::ALL.into_iter().filter(|breakage| breakage.is_noticed()) {
            let look = &look;
            scope.spawn(move || look(breakage));
        }
    });
    assert_eq!(unnoticed.into_inner().unwrap(), []);
}
