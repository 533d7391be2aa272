//! If an input changes after a plan was saved, either the plan is refused before any change, or its
//! apply sends providers exactly what it would have sent otherwise. Only credentials may have their
//! new values.

use super::property_flows::{Flow, Reach, Source};
use super::property_trials::{COVERING_SEEDS, Planned, Received, for_seeds, try_to_apply};
use crate::soak;

const SOURCES: &[Source] = &[
    Source::File,
    Source::Template,
    Source::FileName,
    Source::Data,
    Source::Data,
    Source::Upstream,
];
const STALE: i32 = 3;
const DRIFTED: i32 = 4;

/// Whether the plan was accepted after these inputs changed.
fn is_accepted(planned: &Planned, flows: &[&Flow]) -> bool {
    let (estate, case) = planned.edited(flows);
    let things = estate.things();
    let applied = try_to_apply(&estate);
    let received = Received::from_apply(&estate, &applied);
    let reach = flows[0].reach;
    if applied.status.success() {
        received.assert_same(&planned.received.with_fresh_credentials(flows), &case);
        assert_ne!(reach, Reach::Change, "accepted, but a new plan would differ: {case}");
        return true;
    }
    let case = format!("{case}{}", applied.printed());
    assert!(matches!(applied.status.code(), Some(STALE | DRIFTED)), "failed: {case}");
    assert!(received.is_empty() && estate.things() == things, "refused too late: {case}");
    assert!(!matches!(reach, Reach::Nothing | Reach::Credential), "refused needlessly: {case}");
    false
}

#[test]
fn a_changed_input_refuses_the_plan_or_changes_nothing_that_is_applied() {
    let accepted = for_seeds(soak::or(180, COVERING_SEEDS), |seed| {
        let planned = Planned::generate(seed, SOURCES);
        planned.edits().iter().map(|flows| is_accepted(&planned, flows)).collect()
    });
    assert!(accepted.contains(&true) && accepted.contains(&false), "{accepted:?}");
}
