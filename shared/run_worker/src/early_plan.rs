//! The handler of the `plan` function, which also plans runs that still wait for other estates.
//!
//! An early plan lets people approve a whole rollout at once. Like a preview, it is not signed and
//! stores only its result, so its failure does not affect the run.

use crate::long_runner::restartable_step;
use crate::plan::{make_plan, plan_on};
use crate::preview::{PreviewAnswer, store_result};
use run_model::origin::OriginError;
use run_model::reference::{Answer, Invocation, RunReference};
use run_model::runner::{Runner, StepAnswer, StepName};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::preview_result::Draft;
use run_step::step::StepCall;
use serde::Deserialize;

/// The input of the `plan` function.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanInvocation {
    pub run: RunReference,
    #[serde(default)]
    pub early: bool,
}

impl From<Invocation> for PlanInvocation {
    fn from(Invocation { run }: Invocation) -> PlanInvocation {
        PlanInvocation { run, early: false }
    }
}

impl AsRef<RunReference> for PlanInvocation {
    fn as_ref(&self) -> &RunReference {
        &self.run
    }
}

/// Makes a run's final plan, or an early plan while the run still waits for other estates. Only the
/// response for an early plan has a `result`.
pub async fn plan_early_or_finally(
    environment: &FunctionEnvironment,
    PlanInvocation { run, early }: PlanInvocation,
    runner: &Runner,
) -> Result<PreviewAnswer, StepError> {
    if !early {
        let answer = Box::pin(plan_on(environment, Invocation { run }, runner)).await?;
        return Ok(PreviewAnswer { answer, result: None });
    }
    let draft = Draft::default();
    let call = StepCall { run: run.clone(), draft: Some(draft.clone()) };
    let planning = restartable_step(environment, call, StepName::Plan, runner, async |step| {
        if !step.origin()?.kind().plans_and_applies() {
            return Err(OriginError::Mismatch { what: "function" }.into());
        }
        step.origin()?.check_trusted_source()?;
        make_plan(step, runner).await
    });
    let stored = store_result(environment, &draft, Box::pin(planning).await?).await?;
    // Always report success: the run continues even if its early plan fails.
    Ok(PreviewAnswer { answer: StepAnswer::Other(Answer::Success { run }), ..stored })
}
