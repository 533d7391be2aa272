//! Decides which of an estate's commands a plan runs. Planning stores them in the plan, and the
//! apply checks that the settings still lead to the same ones.

use backends::RunError;
use engine_model::record_format::body::fields::{Unfinished, UnfinishedCommand};
use engine_model::saved_plan::{PlannedCommand, PlannedCommands, SavedPlan};
use engine_model::verdict::{PLAN_AGAIN, RejectCode, Stage, Verdict};
use engine_transaction::transaction::CommandsReading;
use handlers::OperationContext;
use language::diagnostics::{Diagnostic, Diagnostics};
use run_model::deployment::{Deployment, apply_commands};
use run_model::kind::RunKind;
use run_model::run_changes::RunChanges;
use run_step::error::StepError;
use run_step::step::Step;
use std::collections::BTreeSet;
use views::PlanView;

const WITHOUT_LIST: &str = "No resource changes, but a command may read any file. To run the commands \
                            only for some changes, list the files that they read in the estate's \
                            `paths` in deployment.toml.";

/// Stores the commands in a new plan. Returns warnings about those that it leaves out, and about
/// those that it might not need.
pub(crate) async fn add_to_plan(
    step: &Step<'_>,
    deployment: &Deployment,
    context: &OperationContext,
    plan: &mut SavedPlan,
) -> Result<Diagnostics, StepError> {
    let listed = listed(step, deployment)?;
    if step.state.request.skips_commands {
        return Ok(skipped_warning(&listed).into_iter().collect());
    }
    // Read the list after the records. An apply writes it before its first change, so a plan that
    // has seen that change also sees what is owed for it.
    let unfinished =
        if listed.is_empty() { Vec::new() } else { read_unfinished(step, context).await? };
    let is_dropped = |left: &&UnfinishedCommand| {
        left.is_owed() && listed.iter().all(|command| command.id != left.id)
    };
    let mut warnings: Diagnostics =
        unfinished.iter().filter(is_dropped).map(dropped_warning).collect();
    let follow_files = !listed.is_empty()
        && !PlanView::new(&plan.plan).is_applyable()
        && may_change_files(step, &unfinished).await?;
    if follow_files && step.settings(deployment)?.paths.listed().is_empty() {
        warnings.extend([Diagnostic::warning("Only the commands will run", WITHOUT_LIST)]);
    }
    let mut planned =
        PlannedCommands { follow_files, unfinished, ..PlannedCommands::from_plan(plan) };
    planned.commands = select(listed, plan, &planned);
    planned.store(&mut plan.bundle);
    Ok(warnings)
}

/// Whether the commands' files may differ from those with which they last ran. A run that repeats a
/// commit whose last commands are owed has the same ones.
async fn may_change_files(
    step: &Step<'_>,
    unfinished: &[UnfinishedCommand],
) -> Result<bool, StepError> {
    let origin = &step.state.request;
    if origin.kind().is_preview() {
        return Ok(origin.kind() == RunKind::Preview && origin.unrelated_files.is_none());
    }
    let owing: BTreeSet<_> =
        unfinished.iter().filter(|left| left.is_owed()).map(|left| &left.run).collect();
    for run in owing {
        let earlier = step.states.origin(&origin.estate, run).await?;
        let commits = earlier.and_then(|earlier| earlier.commit).zip(origin.commit.as_ref());
        if commits.is_some_and(|(earlier, own)| earlier.sha == own.sha) {
            return Ok(false);
        }
    }
    // A hold shows that the estate may come from another source, such as an upload or a branch.
    Ok(!origin.hold.is_empty()
        || origin.changes.as_ref().is_none_or(RunChanges::has_push_or_release))
}

/// The estate's unfinished commands. One that another apply is running is not in doubt. If it ends
/// in doubt, the estate's list differs from this one, so the plan is stale.
async fn read_unfinished(
    step: &Step<'_>,
    context: &OperationContext,
) -> Result<Vec<UnfinishedCommand>, RunError> {
    let CommandsReading { mut unfinished, running } =
        CommandsReading::read(&context.estate, &context.terms).await?;
    let Some(running) = running else { return Ok(unfinished) };
    // A preview or an early plan stands for a plan that is made after that apply.
    if step.draft.is_some() {
        return Ok(Vec::new());
    }
    unfinished.retain(|entry| entry.run != running || entry.is_owed());
    for entry in &mut unfinished {
        if entry.run == running {
            entry.standing = Unfinished::Owed;
        }
    }
    Ok(unfinished)
}

/// The refusal of a plan whose commands are not those that a new plan with its changes would get.
pub(crate) fn refusal(
    step: &Step<'_>,
    deployment: &Deployment,
    plan: &SavedPlan,
) -> Result<Option<Verdict>, StepError> {
    let planned = PlannedCommands::from_plan(plan);
    let current = select(listed(step, deployment)?, plan, &planned);
    if step.state.request.skips_commands || current == planned.commands {
        return Ok(None);
    }
    let mut both = planned.commands.iter().chain(&current);
    let differing =
        both.find(|command| !current.contains(command) || !planned.commands.contains(command));
    let subject = match differing {
        Some(command) => format!("the command {}", command.id),
        None => "the order of the commands".to_owned(),
    };
    let message = format!("{subject} has changed in deployment.toml since the plan was made");
    Ok(Some(Verdict::reject(Stage::Policy, RejectCode::Stale, message).remedy(PLAN_AGAIN)))
}

/// The estate's commands, if the run applies its whole configuration or previews such a run.
fn listed(step: &Step<'_>, deployment: &Deployment) -> Result<Vec<PlannedCommand>, StepError> {
    let settings = step.settings(deployment)?;
    let kind = step.state.kind();
    let is_full = !kind.is_check() && !kind.has_chosen_targets() && !step.options().is_partial();
    Ok(if is_full && !settings.read_only {
        apply_commands(deployment, settings)
    } else {
        Vec::new()
    })
}

/// All listed commands if the plan has changes or their files may have, and otherwise those that
/// are owed.
fn select(
    mut listed: Vec<PlannedCommand>,
    plan: &SavedPlan,
    PlannedCommands { follow_files, unfinished, .. }: &PlannedCommands,
) -> Vec<PlannedCommand> {
    if !listed.is_empty() && !follow_files && !PlanView::new(&plan.plan).is_applyable() {
        listed.retain(|command| {
            unfinished.iter().any(|left| left.is_owed() && left.id == command.id)
        });
    }
    listed
}

fn skipped_warning(listed: &[PlannedCommand]) -> Option<Diagnostic> {
    let names: Vec<String> = listed.iter().map(|command| command.id.to_string()).collect();
    let detail = format!(
        "The rollback to this commit was requested with -skip-commands, so these do not run: {}. Nothing undoes what they have done for a later commit, and the next push runs them again. So keep a migration's files when you revert its commit, or take the migration back first.",
        names.join(", ")
    );
    (!names.is_empty()).then(|| Diagnostic::warning("This run skips the commands", detail))
}

fn dropped_warning(left: &UnfinishedCommand) -> Diagnostic {
    let detail = format!(
        "Run {} has left the command {} unfinished, but the estate's `after_apply` no longer lists it, so it does not run. If it is still needed, list it again in deployment.toml.",
        left.run, left.id.name
    );
    Diagnostic::warning("An owed command was removed", detail)
}
