//! Renders the plan that a run makes while it waits for other estates.

use super::{rendering, review};
use crate::notify::annotations::{downstream_warning, rollback_warning};
use crate::order::downstream::{self, Timing};
use crate::order::objections::read_problems;
use crate::origin::{hold_by_commands, hold_of, overruled_hold};
use crate::review::{RenderedPlan, early};
use crate::usage;
use engine_model::verdict::Outcome;
use run_model::deployment::Deployment;
use run_model::hold::{HoldReason, HoldReasons, Problem};
use run_model::ledger::Ledger;
use run_model::ordering;
use run_model::reference::{Answer, EstateReference, Invocation, Mode, RunReference};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::preview_result::{self, Ending, PreviewResult, unusable};
use run_step::step::{Step, step};
use run_store::early_plan::EarlyPlan;
use run_store::states::RunStates;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeSet;
use vcs::host::RepositoryHosts;
use views::run_report::{Message, StepReport};

const MAX_MESSAGES: usize = 20;
/// The length limit of a message, in characters.
const MAX_MESSAGE_LENGTH: usize = 4_000;

const UNFINISHED: &str = "Its early plan did not finish in one invocation.";
const FAILED: &str =
    "Its early plan has failed. It may need the changes of the runs that it waits for.";
const HELD: &str = "Its estate is on hold, so it cannot be approved early.";
const REJECTED: &str = "Its early plan was rejected.";
const UNCOVERED: &str = "Its apply would build an archive or read a file that the plan has not seen, so it cannot be approved early.";

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EarlyRenderInvocation {
    #[serde(rename = "render_early")]
    pub run: RunReference,
    /// The response of the `plan` Lambda function. It is untrusted, because that function runs the
    /// configuration's providers.
    pub response: Value,
}

/// Whether a run that waits for another estate should plan now, so that it can be approved with the
/// rest of its rollout.
pub(crate) async fn is_wanted(
    states: &RunStates,
    hosts: &RepositoryHosts,
    RunReference { estate, run, .. }: &RunReference,
) -> Result<bool, StepError> {
    let state = states.read_run(estate, run).await?;
    let Some(origin) = state.origin() else { return Ok(false) };
    let deployment = &hosts.deployment;
    // Do not plan early while waiting for an apply of the same estate, which would make the plan
    // stale.
    let waits = state.progress.waiting_for.as_ref().is_some_and(|other| other.estate != *estate);
    let may_apply = deployment.estate(&estate.0).is_ok_and(|settings| !settings.read_only);
    if !(waits && may_apply && origin.options.is_empty() && origin.kind().plans_and_applies()) {
        return Ok(false);
    }
    let needs_person = origin.needs_approval(deployment.approvals(&estate.0));
    Ok(needs_person && states.early_plan(estate, run).await?.is_none())
}

/// Stores the plan that a run made while waiting for other estates, or the reason why it made none.
/// The run keeps waiting either way.
pub(crate) async fn render_early(
    environment: &FunctionEnvironment,
    EarlyRenderInvocation { run, response }: EarlyRenderInvocation,
    hosts: &RepositoryHosts,
) -> Result<Answer, StepError> {
    step(environment, Invocation { run }, async |step| {
        usage::after_plan(step).await?;
        let plan = match response["result"].as_str() {
            None => without_plan(UNFINISHED.to_owned()),
            Some(digest) => match Box::pin(render_result(step, digest, hosts)).await {
                Ok(plan) => plan,
                Err(error) if error.is_retryable() => return Err(error),
                Err(error) => without_plan(format!("Its early plan cannot be used: {error}.")),
            },
        };
        step.states.record_early_plan(&step.run.estate, &step.run.run, &plan).await?;
        Ok(Answer::Success { run: step.run.clone() })
    })
    .await
}

fn without_plan(problem: String) -> EarlyPlan {
    EarlyPlan { problem: Some(problem), ..EarlyPlan::default() }
}

async fn render_result(
    step: &mut Step<'_>,
    digest: &str,
    hosts: &RepositoryHosts,
) -> Result<EarlyPlan, StepError> {
    let reference = preview_result::reference(&step.run, digest)?;
    let PreviewResult { header, plan } =
        preview_result::read(&*step.stores.artifacts, &reference).await?;
    if (&header.run, &header.estate, Mode::Deploy)
        != (&step.run.run, &step.run.estate, step.run.mode)
    {
        return Err(unusable("it belongs to another run"));
    }
    let masks = &header.output.masks;
    let messages = messages(&header.output.part);
    let plan = match (header.ending, &plan) {
        (Ending::Planned, Some(plan)) => plan.contents_for_showing(),
        (Ending::Rejected { .. }, _) => {
            return Ok(EarlyPlan { messages, ..without_plan(REJECTED.to_owned()) });
        }
        _ => {
            let read = &header.output.dependencies.read;
            let awaited = unapplied_upstream(step, &hosts.deployment, read).await?;
            if awaited.is_empty() {
                return Ok(EarlyPlan { messages, ..without_plan(FAILED.to_owned()) });
            }
            // The errors are about outputs that are about to change. Any other returns in its turn.
            let awaited = awaited.join(", ");
            return Ok(without_plan(format!(
                "It is planned after {awaited}, whose outputs it needs."
            )));
        }
    };
    step.origin()?.check_planned_as_requested(plan)?;
    let mut rendering = rendering(step, plan, masks).await?;
    let mut digest = None;
    let mut problem = None;
    let ledger = step.states.ledger(&step.state).await?;
    Box::pin(crate::run_changes::record(step, &ledger, None)).await?;
    let mut hold = lasting_hold(step, &hosts.deployment, &ledger).await?;
    hold.extend(hold_by_commands(step.origin()?, plan).iter().cloned());
    let overruled = overruled_hold(step.origin()?, &ledger);
    let hold_warning = (!hold.is_empty()).then(|| hold.warning(None));
    let reminder = (!overruled.is_empty()).then(|| overruled.reminder());
    let left_behind =
        downstream::left_behind(&step.states, &step.state, &plan.plan, Timing::Early).await?;
    let endangered = downstream::endangered(&step.state, &plan.plan, &left_behind);
    let messages = rollback_warning(&step.state)
        .into_iter()
        .chain(hold_warning)
        .chain(reminder)
        .chain(downstream_warning(&step.state, &endangered, Some(rendering.counts())))
        .map(|text| Message { error: false, text })
        .chain(messages)
        .collect();
    if rendering.has_changes && !hold.is_empty() {
        problem = Some(HELD.to_owned());
    } else if rendering.has_changes {
        let policy = hosts.deployment.approvals(&step.run.estate.0);
        if !policy.author_may_approve {
            let contributions = review::contributions(step, Some(hosts), &ledger, policy).await?;
            rendering.authorship = Some(contributions.authorship(&step.state));
        }
        let plan = RenderedPlan { saved: plan, masked: &masks.applied_to(&plan.plan) };
        let random = &*step.environment.random;
        digest = early::remember(&step.states, step.origin()?, plan, random).await?;
        problem = digest.is_none().then(|| UNCOVERED.to_owned());
    }
    let rollback = step.state.request.rollback.clone();
    Ok(EarlyPlan { rendering: Some(rendering), digest, problem, messages, rollback, left_behind })
}

/// The names of the estates that a plan has read, and that have a run to finish first.
async fn unapplied_upstream(
    step: &Step<'_>,
    deployment: &Deployment,
    read: &BTreeSet<EstateReference>,
) -> Result<Vec<String>, StepError> {
    let awaited = step.state.progress.waiting_for.as_ref().map(|run| &run.estate);
    let mut names = Vec::new();
    for estate in read.iter().filter(|estate| deployment.estates.contains_key(estate.0.as_str())) {
        let ledger = step.states.stored_ledger(estate).await?;
        if awaited == Some(estate) || ledger.is_some_and(|ledger| !ledger.runs().is_empty()) {
            names.push(estate.0.to_string());
        }
    }
    Ok(names)
}

/// The hold on a run, without the earlier estates that it merely waits for.
async fn lasting_hold(
    step: &Step<'_>,
    deployment: &Deployment,
    ledger: &Ledger,
) -> Result<HoldReasons, StepError> {
    let earlier =
        Box::pin(read_problems(&step.states, deployment, &step.run.estate, ledger)).await?;
    let mut objections = ordering::objections(&step.state.facts(), ledger, &earlier);
    objections.hold.retain(
        |reason| !matches!(reason, HoldReason::Earlier(earlier) if earlier.problem == Problem::Unapplied),
    );
    let mut hold = hold_of(step.origin()?, ledger);
    hold.extend(objections.hold.iter().cloned());
    Ok(hold)
}

/// The errors, warnings and policy violations in a step's report, limited in number and length so
/// that they fit into one stored record.
fn messages(part: &StepReport) -> Vec<Message> {
    let objections = part
        .verdicts
        .iter()
        .filter(|verdict| matches!(verdict.outcome, Outcome::Warn | Outcome::Reject))
        .map(|verdict| (verdict.is_reject(), &verdict.message));
    let all_messages =
        objections.chain(part.messages.iter().map(|message| (message.error, &message.text)));
    let shorten = |(error, text): (bool, &String)| Message {
        error,
        text: text.chars().take(MAX_MESSAGE_LENGTH).collect(),
    };
    all_messages.take(MAX_MESSAGES).map(shorten).collect()
}
