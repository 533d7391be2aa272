//! The validation of a saved plan reads objects early, and its verdicts are the same.

use super::Fixture;
use super::property::Dice;
use crate::validate::validate;
use engine_model::plan::options::Variables;
use providers::limited;
use providers::limits::{CallLimits, RefreshConcurrency};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Barrier;

const THINGS: usize = 8;
/// Only the objects of some providers are read early.
pub(super) const AS_AWS: &str =
    "terraform {\nrequired_providers {\ncloud = { source = \"hashicorp/aws\" }\n}\n}\n";

/// Each thing after the first refers to its entry of `parents`.
fn things(parents: &[usize], mut note: impl FnMut() -> usize) -> String {
    let thing = |n: usize| {
        let parent = n
            .checked_sub(1)
            .map(|at| format!("parent = cloud_thing.t{}.id", parents[at]))
            .unwrap_or_default();
        let note = note();
        format!(
            "resource \"cloud_thing\" \"t{n}\" {{\nname = \"t{n}\"\nnote = {note}\n{parent}\n}}\n"
        )
    };
    AS_AWS.to_owned() + &(0..THINGS).map(thing).collect::<String>()
}

/// Whether the plan passes, its verdicts, and the objects that were read.
async fn validated(fixture: &Fixture, plan: &[u8]) -> (bool, String, Vec<String>) {
    fixture.world().read.clear();

    let outcome = Box::pin(validate(&fixture.context, plan, &fixture.key, Variables::new(), &[]));
    let outcome = outcome.await.unwrap();
    let mut read = fixture.world().read.clone();
    read.sort();
    (outcome.passes, format!("{:#?}", outcome.verdicts), read)
}

#[tokio::test]
async fn a_chain_is_read_at_once() {
    let mut fixture = Fixture::new(10);
    let chain = Vec::from_iter(0..THINGS);
    fixture.apply(&things(&chain, || 0)).await;
    let plan = fixture.plan(&things(&chain, || 1)).await;
    fixture.world().read_barrier = Some(Arc::new(Barrier::new(THINGS)));
    let result = tokio::time::timeout(Duration::from_secs(300), validated(&fixture, &plan)).await;
    assert!(result.expect("the reads wait for each other").0);
}

/// With a parallelism of 1, the walk makes every read itself.
#[tokio::test]
async fn verdicts_and_reads_are_the_same_with_and_without_early_reads() {
    let mut results = Vec::new();
    for seed in 0..40 {
        let mut dice = Dice(seed);
        let mut fixture = Fixture::new(1);
        let parents: Vec<_> = (1..THINGS).map(|n| dice.below(n)).collect();
        fixture.apply(&things(&parents, || 0)).await;
        let plan = fixture.plan(&things(&parents, || usize::from(dice.below(3) == 0))).await;
        // Someone deletes objects, which also changes the `children` of their parents.
        fixture.world().things.retain(|_, _| dice.below(8) > 0);
        let baseline = validated(&fixture, &plan).await;
        let refreshes = [RefreshConcurrency::Fixed, RefreshConcurrency::Adaptive][dice.below(2)];
        let limits = CallLimits { refreshes, ..CallLimits::default() };
        fixture.context.environment.providers =
            limited(Arc::new(fixture.cloud.providers()), limits);
        fixture.context.environment.parallelism = 2 + dice.below(20);
        assert_eq!(validated(&fixture, &plan).await, baseline, "seed {seed}");
        results.push(baseline.0);
    }
    assert!(results.contains(&true) && results.contains(&false));
}
