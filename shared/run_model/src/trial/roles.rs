//! Compares the steps that could assume each role with those that should.

use super::probe::{Assumption, Probe, Purpose, StepLocation, TrialStep};
use std::collections::{BTreeMap, BTreeSet};

/// The result of checking one role in one setting. The role is set up correctly if `refused`,
/// `admitted` and `unchecked` are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoleVerdict {
    pub estates: BTreeSet<String>,
    /// The steps that need the role and cannot assume it.
    pub refused: BTreeSet<StepLocation>,
    /// The error, if assuming the role failed for a reason other than denied access.
    pub failure: Option<String>,
    /// The steps that can assume the role and should not.
    pub admitted: BTreeSet<StepLocation>,
    /// The plan roles through which a step that should not assume the role can do so.
    pub through: BTreeSet<String>,
    /// The steps that have no result, each with the reason.
    pub unchecked: BTreeMap<StepLocation, String>,
}

/// The verdicts, by role and setting. Every step must have tried a role in Lambda; the long runner
/// counts if it ran.
pub fn judge_roles(probes: &[Probe]) -> BTreeMap<(String, Purpose), RoleVerdict> {
    let mut verdicts = BTreeMap::<_, RoleVerdict>::new();
    let mut tried = BTreeSet::new();
    for Probe { place, roles, .. } in probes {
        for attempt in roles {
            tried.insert((&attempt.role, attempt.purpose, &attempt.estate, *place));
            let verdict = verdicts.entry((attempt.role.clone(), attempt.purpose)).or_default();
            verdict.estates.insert(attempt.estate.clone());
            match (&attempt.result, attempt.purpose.is_for(place.step)) {
                (Assumption::Assumed, true) | (Assumption::Denied, false) => {}
                (Assumption::Denied | Assumption::Through(_), true) => {
                    verdict.refused.insert(*place);
                }
                (Assumption::Assumed, false) => {
                    verdict.admitted.insert(*place);
                }
                (Assumption::Through(plan_role), false) => {
                    verdict.admitted.insert(*place);
                    verdict.through.insert(plan_role.clone());
                }
                (Assumption::Failed(reason), true) => {
                    verdict.refused.insert(*place);
                    verdict.failure = Some(reason.clone());
                }
                (Assumption::Failed(reason) | Assumption::Unknown(reason), _) => {
                    verdict.unchecked.insert(*place, reason.clone());
                }
            }
        }
    }
    let steps = [TrialStep::Preview, TrialStep::Plan, TrialStep::Validate, TrialStep::Apply];
    let in_lambda = steps.map(|step| StepLocation { on_long_runner: false, step });
    for ((role, purpose), verdict) in &mut verdicts {
        for place in in_lambda.into_iter().chain(probes.iter().map(|probe| probe.place)) {
            let was_tried = |estate| tried.contains(&(role, *purpose, estate, place));
            if !verdict.estates.iter().all(was_tried) {
                verdict.unchecked.insert(place, "the trial did not get that far".to_owned());
            }
        }
    }
    verdicts
}
