//! Ends the run of an estate that its commit's `plumb.toml` lacks.
//!
//! Without records the estate is not enabled yet, and otherwise the run fails. A worker decides
//! that, because `fetch` cannot read records. No code of the repository runs.

use backends::RunError;
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::{Estate, EstateError};
use language::diagnostics::Diagnostic;
use language::source::Sources;
use project_settings::Project;
use project_settings::workspace::WorkspaceName;
use records::RecordStore;
use run_model::codes::NOT_ENABLED;
use run_model::kind::RunKind;
use run_model::reference::Answer;
use run_step::environment::function::FunctionEnvironmentError;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::retiring;
use run_step::step::Step;
use run_store::inventory;
use std::sync::Arc;

pub(crate) async fn conclude(step: &mut Step<'_>) -> Result<Answer, StepError> {
    let environment = step.environment;
    let estate = step.run.estate.0.to_string();
    let store_of = |name: EstateName| async move {
        environment.stores(&name).await.map(|stores| stores.records)
    };
    if has_records(step, store_of).await? {
        let text = format!(
            "plumb.toml does not define estate {estate:?}, but the estate has records. If \
             its table or its files were renamed or deleted by mistake, restore them. {}",
            retiring::advice()
        );
        let error = Diagnostic::error("The estate is missing from the commit", text).into();
        let output =
            StepOutput::default().diagnostics(&error, &Sources::default(), &step.redactor)?;
        return step.failed("configuration", output).await;
    }
    let text = format!(
        "The estate is not enabled yet: plumb.toml does not define estate {estate:?}, and it has \
         no records. To enable it, add [estates.{}] to plumb.toml and commit it. If it is \
         retired, remove it from deployment.toml.",
        run_model::toml_text::key(&estate)
    );
    // A person or script that has requested a plan must notice that there is none.
    let is_submitted = matches!(step.state.kind(), RunKind::Submitted | RunKind::RequestedPreview);
    if is_submitted {
        return step.failed(NOT_ENABLED, StepOutput::error(format!("Error: {text}"))).await;
    }
    let output = StepOutput::default().message(text);
    step.note(output, |state| state.progress.code = Some(NOT_ENABLED.to_owned())).await?;
    Ok(Answer::NothingToDo { run: step.run.clone() })
}

/// Whether any workspace of the step's estate has an object, a doubt, an output or an apply in
/// progress. `store_of` opens the store of a workspace, because in a cluster each has its own.
pub async fn has_records<F>(
    step: &Step<'_>,
    store_of: impl Fn(EstateName) -> F,
) -> Result<bool, StepError>
where
    F: Future<Output = Result<Arc<dyn RecordStore>, FunctionEnvironmentError>>,
{
    let environment = step.environment;
    let name = &step.run.estate.0;
    let default = open(step, step.stores.records.clone(), name.clone())?;
    let mut workspaces = default.workspaces().await.map_err(RunError::from)?;
    let deployment = environment.deployment().await?;
    workspaces.extend(step.settings(&deployment)?.workspace.clone());
    let mut estates = vec![default];
    for workspace in workspaces {
        let name = WorkspaceName::new(&workspace)
            .and_then(|workspace| workspace.estate(name, &Project::default()))
            .map_err(FunctionEnvironmentError::from)?;
        let store = store_of(name.clone()).await?;
        estates.push(open(step, store, name)?);
    }
    for estate in estates {
        let reading = estate.read().await.map_err(RunError::from)?;
        if reading.header.as_ref().is_some_and(|header| !header.under_way.is_empty())
            || !reading.state.outputs.is_empty()
            || !inventory::statuses(&reading).is_empty()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

fn open(
    step: &Step<'_>,
    store: Arc<dyn RecordStore>,
    name: EstateName,
) -> Result<Estate, RunError> {
    let clock = step.environment.clock.clone();
    let random = step.environment.random.clone();
    Ok(Estate::open(store, "", name, clock, random).map_err(EstateError::from)?)
}
