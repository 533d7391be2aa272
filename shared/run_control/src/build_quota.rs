//! Decides whether a run keeps waiting after CodeBuild has refused to start its build. The state
//! machine asks every two minutes.

use run_model::artifact;
use run_model::codes::BUILD_QUOTA;
use run_model::reference::{Answer, Invocation, RunReference};
use run_model::runner::{StepAnswer, StepName};
use run_model::status::Status;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::{Step, step};
use serde::Deserialize;

/// How long a run waits for other builds to end, in seconds. CodeBuild's own queue has the same
/// limit.
const MAX_WAIT: i64 = 8 * 60 * 60;
const COMPUTE_TYPE_VARIABLE: &str = "PLUMB_LONG_RUNNER_COMPUTE_TYPE";

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RefusalInvocation {
    pub run: RunReference,
    /// The step of the run, such as plan or apply, that the refused CodeBuild build was meant to
    /// execute.
    pub step: StepName,
    /// The message of CodeBuild's `AccountLimitExceededException`.
    pub refusal: String,
}

/// Handles CodeBuild's refusal to start a build: responds with [`StepAnswer::LongRunner`] to
/// request the build again, or fails the run. An apply that a person has stopped is sent back to
/// Lambda instead: only `apply` can end its transaction, and that needs no build.
///
/// # Errors
/// If a retry may succeed.
pub async fn after_refusal(
    environment: &FunctionEnvironment,
    RefusalInvocation { run, step: name, refusal }: RefusalInvocation,
) -> Result<StepAnswer, StepError> {
    let mut is_stopped = false;
    let decide = async |step: &mut Step<'_>| {
        is_stopped = name == StepName::Apply && step.state.request.stopped_by.is_some();
        if is_stopped {
            Ok(Answer::Continue { run: step.run.clone() })
        } else {
            decide(step, name, &refusal).await
        }
    };
    let answer = step(environment, Invocation { run }, decide).await?;
    Ok(match answer {
        Answer::Continue { run } if !is_stopped => StepAnswer::LongRunner { run },
        answer => StepAnswer::Other(answer),
    })
}

async fn decide(step: &mut Step<'_>, name: StepName, refusal: &str) -> Result<Answer, StepError> {
    let quota = quota_name(step.environment);
    if allowed_builds(refusal).is_none_or(|builds| builds == 0) {
        let cause = format!("CodeBuild refuses to start a build for the {name} step");
        return fail(step, &cause, &quota).await;
    }
    let waiting = StepOutput::default().line(&format!(
        "The {name} step waits for other builds to end, because the account has reached the CodeBuild quota \"{quota}\"."
    ));
    let digest = artifact::digest(waiting.clone().into_parts().0.as_bytes());
    // Only the first refusal is written to the run's state, so the time since the state's last
    // update is the length of the wait.
    if !step.state.progress.notes.iter().any(|note| note.digest == digest) {
        step.note(waiting, |_| {}).await?;
    } else if step.environment.clock.seconds() - step.state.progress.updated >= MAX_WAIT {
        let hours = MAX_WAIT / (60 * 60);
        let cause = format!("the {name} step has waited {hours} hours for other builds to end");
        return fail(step, &cause, &quota).await;
    }
    Ok(Answer::Continue { run: step.run.clone() })
}

async fn fail(step: &mut Step<'_>, cause: &str, quota: &str) -> Result<Answer, StepError> {
    let changes = match step.state.status() {
        Status::Applying => "The changes that were made so far are recorded",
        _ => "Nothing was changed",
    };
    let text = format!(
        "Error: {cause}. {changes}. In Service Quotas, raise the CodeBuild quota \"{quota}\" for \
         this region. If that shows a value above 0 and no builds are running, ask AWS Support to \
         enable builds for the account. Then plan again."
    );
    step.failed(BUILD_QUOTA, StepOutput::error(text)).await
}

/// The number in "Cannot have more than 1 builds in queue for the account". Only the message
/// distinguishes an account that is busy from one that may run no builds.
fn allowed_builds(refusal: &str) -> Option<u32> {
    refusal.split_once("more than ")?.1.split(' ').next()?.parse().ok()
}

/// The name in Service Quotas of CodeBuild's limit on concurrent builds. The name depends on the
/// builds' CPU architecture, which is the same as that of this Lambda function.
fn quota_name(environment: &FunctionEnvironment) -> String {
    let platform = if cfg!(target_arch = "aarch64") { "ARM" } else { "Linux" };
    let size = match environment.variables.get(COMPUTE_TYPE_VARIABLE).map(String::as_str) {
        Some("BUILD_GENERAL1_LARGE") => "Large",
        Some("BUILD_GENERAL1_MEDIUM") => "Medium",
        _ => "Small",
    };
    format!("Concurrently running builds for {platform}/{size} environment")
}
