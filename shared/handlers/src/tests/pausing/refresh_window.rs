//! A plan starts as many refreshes as the last one found to be quick.

use super::validation_reads::AS_AWS;
use super::{Fixture, chain};
use providers::limited;
use providers::limits::{CallLimits, RefreshConcurrency};
use records::MemoryArtifacts;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Barrier;

/// Twice the parallelism.
const THINGS: usize = 20;

#[tokio::test]
async fn the_window_outlasts_a_plan_and_one_that_may_not_grow_it() {
    let mut fixture = Fixture::new(THINGS / 2);
    let artifacts = Arc::new(MemoryArtifacts::default());
    fixture.context.estate = fixture.context.estate.clone().with_artifacts(artifacts);
    let configuration = AS_AWS.to_owned() + &chain(THINGS, "");
    fixture.apply(&configuration).await;
    for (refreshes, at_once) in [
        (RefreshConcurrency::Adaptive, 1),
        (RefreshConcurrency::OnlyFewer, 1),
        (RefreshConcurrency::Adaptive, THINGS),
    ] {
        let limits = CallLimits { refreshes, ..CallLimits::default() };
        fixture.context.environment.providers =
            limited(Arc::new(fixture.cloud.providers()), limits);
        fixture.world().read_barrier = Some(Arc::new(Barrier::new(at_once)));
        let planning = tokio::time::timeout(Duration::from_secs(300), fixture.plan(&configuration));
        planning.await.expect("the reads wait for each other");
    }
}
