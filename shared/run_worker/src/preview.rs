//! Previewing: plans a source that may be unreviewed, and stores nothing but one result.
//!
//! The function's role can write nothing else, and the configuration can use that role. Readers of
//! a result must not trust it.

use crate::long_runner::restartable_step;
use crate::plan;
use run_model::origin::OriginError;
use run_model::reference::{Answer, Invocation};
use run_model::runner::{Runner, StepAnswer, StepName};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::preview_result::{self, Draft, Ending, Header};
use run_step::step::StepCall;
use run_store::artifact;
use serde::Serialize;
use std::borrow::Borrow;

/// The response of [`preview_on`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PreviewAnswer {
    /// How the step ended. The state machine only looks at whether it moves to the long runner.
    #[serde(flatten)]
    pub answer: StepAnswer,
    /// The digest of the result. Another preview can overwrite the object, but cannot match the
    /// digest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<String>,
}

impl Borrow<StepAnswer> for PreviewAnswer {
    fn borrow(&self) -> &StepAnswer {
        &self.answer
    }
}

/// Plans a run in mode `plan`, and stores the result for the render step. A preview that does not
/// finish in time moves to the long runner.
///
/// # Errors
/// If a retry may succeed, or the result cannot be stored. Everything else is in the result.
pub async fn preview_on(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    runner: &Runner,
) -> Result<PreviewAnswer, StepError> {
    let draft = Draft::default();
    let call = StepCall { run: invocation.run, draft: Some(draft.clone()) };
    let answer = restartable_step(environment, call, StepName::Plan, runner, async |step| {
        if !step.origin()?.kind().is_preview() {
            return Err(OriginError::Mismatch { what: "function" }.into());
        }
        plan::make_plan(step, runner).await
    })
    .await?;
    store_result(environment, &draft, answer).await
}

/// Stores the output and the unsigned plan of a step, unless the step moves to the long runner.
pub(crate) async fn store_result(
    environment: &FunctionEnvironment,
    draft: &Draft,
    answer: StepAnswer,
) -> Result<PreviewAnswer, StepError> {
    let (run, ending) = match answer.clone() {
        StepAnswer::LongRunner { .. } => return Ok(PreviewAnswer { answer, result: None }),
        StepAnswer::Other(Answer::Rejected { run, code }) => (run, Ending::Rejected { code }),
        StepAnswer::Other(Answer::Failed { run, code }) => (run, Ending::Failed { code }),
        StepAnswer::Other(other) => (other.run().clone(), Ending::Planned),
    };
    let stores = environment.stores_for_notes(&run.estate.0).await?;
    let (output, plan) = std::mem::take(&mut *draft.lock());
    let folder = preview_result::folder(&run);
    let header = Header { run: run.run, estate: run.estate, ending, output };
    // Plain data always has a JSON form, and that has no line breaks.
    let mut result = serde_json::to_vec(&header).unwrap_or_default();
    result.push(b'\n');
    result.extend_from_slice(&plan);
    let stored = artifact::put_by_digest(&*stores.artifacts, &folder, result.into()).await?;
    Ok(PreviewAnswer { answer, result: Some(stored.digest) })
}
