//! Review once: an approving review of a pull request approves the changes that the pull request's
//! comment showed.
//!
//! All of this runs in the `report` Lambda function, which runs no providers. The pull request's
//! own plan is untrusted, but forging it gains nothing: the review counts only if the signed plan
//! after the merge has the same changes, and displays them in the same way.

mod authors;
mod change_set;
mod deciding;
mod differences;
pub(crate) mod early;
mod hash;
mod reviewer;
mod shown;

pub(crate) use authors::Contributions;
pub(crate) use deciding::{ReviewOutcome, decide};

use crate::notify::review_rules::is_enabled;
use crate::notify::{Report, comment};
use change_set::{DigestKey, PlanChanges};
use engine_model::environment::random::Random;
use engine_model::plan::Plan;
use engine_model::saved_plan::SavedPlan;
use run_model::deployment::Deployment;
use run_model::kind::RunKind;
use run_model::origin::Origin;
use run_model::run::Run;
use run_model::status::Status;
use run_store::states::{RunStateError, RunStates};
use shown::{Shown, ShownStore};
use views::run_report::NextStep;

/// A saved plan, together with the copy that is shown to people, in which values that contain
/// secrets are masked.
#[derive(Clone, Copy)]
pub(crate) struct RenderedPlan<'a> {
    pub(crate) saved: &'a SavedPlan,
    pub(crate) masked: &'a Plan,
}

/// Stores the hashed changes of a pull request's plan, for comparison with the plan after the
/// merge. Does nothing for other runs.
pub(crate) async fn remember(
    states: &RunStates,
    origin: &Origin,
    plan: RenderedPlan<'_>,
    random: &dyn Random,
) -> Result<(), RunStateError> {
    let is_proposed = origin.commit.as_ref().is_some_and(|commit| commit.pull_request.is_some());
    if is_proposed && let Some(shown) = shown_changes(origin, plan, random) {
        ShownStore { states, estate: &origin.estate }.add(&shown).await?;
    }
    Ok(())
}

/// Hashes the changes of a plan with a new random key, for comparison with a later plan.
fn shown_changes(origin: &Origin, plan: RenderedPlan<'_>, random: &dyn Random) -> Option<Shown> {
    let commit = origin.commit.clone()?;
    let changes = PlanChanges::from_plan(plan)?;
    let mut salt = [0; 32];
    random.fill(&mut salt);
    let key = DigestKey { salt: hex::encode(salt), has_lineage: plan.saved.lineage.is_some() };
    Some(Shown { run: origin.run.clone(), commit, changes: changes.keyed(&key), key })
}

/// If a review can approve this pull request's plan, adds a sentence with the plan's digest to the
/// report, and stores a hash of the resulting comment. The report must not change afterwards, or
/// the posted comment would not match that hash.
pub(crate) async fn prepare_comment(
    states: &RunStates,
    deployment: &Deployment,
    state: &Run,
    report: &mut Report,
) -> Result<(), RunStateError> {
    let is_planned = matches!(state.status(), Status::Told | Status::NothingToDo);
    if !is_enabled(deployment, &state.estate.0) || state.kind() != RunKind::Preview || !is_planned {
        return Ok(());
    }
    let details = report.details.as_mut().filter(|details| details.plan.is_some());
    let Some(details) = details else { return Ok(()) };
    let store = ShownStore { states, estate: &state.estate };
    let Some(shown) = store.for_run(&state.id).await? else { return Ok(()) };
    let mut sentence = format!(
        "An approving review of this commit, given after this comment, approves exactly these \
         changes (digest `{}`).",
        shown.changes.digest()
    );
    if state.request.overruled_hold.is_empty() {
        sentence += " If the plan after the merge has the same changes, it is applied without \
                     another approval.";
    }
    details.next = Some(NextStep { sentence, commands: Vec::new() });
    Ok(store.add_comment(&comment(report), &state.id).await?)
}
