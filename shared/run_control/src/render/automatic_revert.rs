//! Decides whether the plan of an automatic drift revert is approved without a person.

use engine_model::environment::identifiers::RunId;
use engine_model::hiding::Masks;
use engine_model::saved_plan::SavedPlan;
use run_model::deployment::Deployment;
use run_model::reference::PlanReference;
use run_model::trigger::DriftTrigger;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::approval::{self, Decision};
use run_store::drift::{LIMIT as REVERT_LIMIT, objections};
use std::collections::BTreeSet;
use views::findings::{Finding, FindingKind, classify};
use views::run_report::{Message, StepReport};

/// The most reasons that a run lists.
const LISTED: usize = 20;

/// Whether a revert's plan needs a person. The run may also need one because of a hold.
pub(super) enum Revert {
    /// It only restores recorded values, for these findings.
    Safe(Vec<Finding>),
    /// An earlier attempt of this step has approved it.
    Approved,
    NeedsPerson,
}

impl Revert {
    /// Examines a plan, and adds any reasons why it needs a person to the run's output.
    pub(super) async fn examine(
        step: &mut Step<'_>,
        deployment: &Deployment,
        plan: &SavedPlan,
        masks: &Masks,
        reference: &PlanReference,
    ) -> Result<Revert, StepError> {
        let run = step.run.run.clone();
        // A retry of the step keeps the decision of the first attempt.
        let digest = &reference.plan_digest;
        if let Some(first) =
            approval::find_for(&step.states, &step.run.estate, &run, digest).await?
        {
            let is_approved = first.decision == Decision::Approved;
            return Ok(if is_approved { Revert::Approved } else { Revert::NeedsPerson });
        }
        let mut findings =
            classify(&SavedPlan { plan: masks.applied_to(&plan.plan), ..plan.clone() });
        findings.retain(|finding| finding.kind == FindingKind::Changed);
        let mut reasons = objections(plan);
        reasons.extend(exceptions(step, deployment, &run, &findings).await?);
        if reasons.is_empty() {
            return Ok(Revert::Safe(findings));
        }
        record_message(step, &refusal(&reasons)).await?;
        Ok(Revert::NeedsPerson)
    }

    /// Approves a safe plan without a person, and returns whether the plan is approved.
    pub(super) async fn approves(
        self,
        step: &mut Step<'_>,
        reference: &PlanReference,
    ) -> Result<bool, StepError> {
        let findings = match self {
            Revert::Safe(findings) => findings,
            Revert::Approved => return Ok(true),
            Revert::NeedsPerson => return Ok(false),
        };
        let estate = step.run.estate.clone();
        let run = step.run.run.clone();
        step.states.count_revert(&estate, &run, &findings).await?;
        let text = "Approved automatically, because this plan only restores recorded values.\n";
        step.store_note(text, None, |_| {}).await?;
        let approved = Decision::Approved;
        let by = DriftTrigger::AutoRevert.principal();
        let approval =
            approval::record(&step.states, &estate, &run, reference, approved, &by).await?;
        Ok(approval.plan_digest == reference.plan_digest)
    }
}

/// The reasons why these drift findings must not be reverted automatically, such as being muted or
/// acknowledged. The estate's stored findings come from steps that run providers, so they are used
/// only to add reasons, never to remove one.
async fn exceptions(
    step: &Step<'_>,
    deployment: &Deployment,
    revert: &RunId,
    findings: &[Finding],
) -> Result<Vec<String>, StepError> {
    let estate = &step.run.estate;
    let now = step.environment.clock.seconds();
    if !deployment.reverts_automatically(&estate.0) {
        return Ok(vec!["The estate no longer reverts drift automatically.".to_owned()]);
    }
    let mut reasons = Vec::new();
    let record = step.states.findings_record(estate).await?;
    let acknowledged: BTreeSet<&str> = record
        .findings()
        .filter(|finding| {
            finding
                .acknowledgement
                .as_ref()
                .is_some_and(|acknowledgement| acknowledgement.until > now)
        })
        .map(|finding| &*finding.id)
        .collect();
    for finding in findings {
        let reason = if deployment.drift.mutes(&estate.0, finding) {
            "is muted".to_owned()
        } else if acknowledged.contains(&*finding.id) {
            "is acknowledged".to_owned()
        } else if finding.configuration.as_ref().is_some_and(|edit| edit.sensitive) {
            "is sensitive, and may have been rotated because it leaked".to_owned()
        } else if record.reverts.is_exhausted(finding, revert, now) {
            format!("was already reverted {REVERT_LIMIT} times in 24 hours")
        } else {
            continue;
        };
        reasons.push(format!("It reverts {}, which {reason}.", finding.title()));
    }
    Ok(reasons)
}

fn refusal(reasons: &[String]) -> String {
    let mut text = "This automatic revert needs an approval:\n".to_owned();
    text.extend(reasons.iter().take(LISTED).map(|reason| format!("- {reason}\n")));
    if reasons.len() > LISTED {
        text.push_str(&format!("- There are {} more reasons.\n", reasons.len() - LISTED));
    }
    text
}

async fn record_message(step: &mut Step<'_>, text: &str) -> Result<(), StepError> {
    let messages = vec![Message { error: false, text: text.to_owned() }];
    let part = StepReport { messages, ..StepReport::new() };
    step.store_note(text, serde_json::to_vec(&part).ok(), |_| {}).await
}
