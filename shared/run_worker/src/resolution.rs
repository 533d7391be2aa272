//! Adopts or dismisses an unresolved change in a run.
//!
//! The run has a saved plan like any other, so that it can be approved, but that plan changes
//! nothing. It holds the version of the instance's record, and the run is refused as stale if the
//! record has changed since.

use crate::inventory;
use backends::RunError;
use engine_model::environment::identifiers::Principal;
use engine_model::plan::options::Variables;
use engine_model::plan::reads::LookedAt;
use engine_model::saved_plan::{SavedPlan, SetMember, UnverifiedPlan};
use engine_model::source::Source;
use engine_model::verdict::RejectCode;
use engine_transaction::estate::{AdoptionError, EstateReading};
use handlers::OperationContext;
use handlers::state_edits::adopt::{self, ObjectRequest};
use handlers::state_edits::dismiss;
use language::diagnostics::Diagnostics;
use run_model::options::{RunOptions, Unresolved};
use run_model::reference::Answer;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use values::address::ResourceInstance;

/// For a run with `-adopt` or `-dismiss`, strips the plan of all changes and keeps only the version
/// of the instance's record. Does nothing for other runs.
pub(crate) async fn plan(
    options: &RunOptions,
    context: &OperationContext,
    saved: &mut SavedPlan,
) -> Result<(), StepError> {
    let Some(unresolved) = options.unresolved() else { return Ok(()) };
    let address = unresolved.instance()?;
    let reading = context.estate.read().await.map_err(RunError::from)?;
    if unresolved.id.is_some() {
        context.estate.check_doubtful(&address).await.map_err(RunError::from)?;
    }
    let boxed = || Box::new(address.clone());
    if !is_open(&reading, &address, unresolved) {
        return Err(RunError::from(AdoptionError::NothingOpen { address: boxed() }).into());
    }
    let has_result = reading.strays.iter().any(|stray| stray.address == address);
    if options.adopt.is_some() && unresolved.id.is_none() && !has_result {
        return Err(RunError::from(AdoptionError::IdentityNeeded { address: boxed() }).into());
    }
    let (version, revision) = reading.version_and_revision(&address);
    saved.plan.changes = Default::default();
    saved.plan.drift.clear();
    saved.plan.imports.clear();
    saved.write_set.clear();
    saved.read_set =
        [(address, SetMember { version, revision, looked_at: LookedAt::Whole })].into();
    Ok(())
}

/// An approved adoption or dismissal.
pub(crate) struct Resolution<'a> {
    pub(crate) context: &'a OperationContext,
    pub(crate) source: &'a Source,
    pub(crate) variables: &'a Variables,
    pub(crate) approved_by: Option<Principal>,
    /// Whether an earlier invocation may already have made the adoption or dismissal.
    pub(crate) has_begun: bool,
}

impl Resolution<'_> {
    pub(crate) async fn apply(
        self,
        step: &mut Step<'_>,
        unresolved: &Unresolved,
        plan_file: &[u8],
    ) -> Result<Answer, StepError> {
        // The approval names the plan's digest, and `report` verified its MAC before anyone could
        // approve it.
        let file = UnverifiedPlan::parse(plan_file).map_err(RunError::from)?;
        let saved = file.contents_for_showing();
        let address = unresolved.instance()?;
        let estate = &self.context.estate;
        let reading = estate.read().await.map_err(RunError::from)?;
        let planned = saved.read_set.get(&address).map(|member| &member.version);
        let is_done = self.has_begun && !is_open(&reading, &address, unresolved);
        if !is_done && planned != Some(&reading.version_and_revision(&address).0) {
            let text = format!(
                "Error: the record of {address} changed after the plan was made. Nothing was changed."
            );
            let code = RejectCode::Stale.as_str().to_owned();
            step.note(StepOutput::error(text), |state| state.progress.code = Some(code.clone()))
                .await?;
            return Ok(Answer::Rejected { run: step.run.clone(), code });
        }
        let adopts = step.origin()?.options.adopt.is_some();
        let diagnostics = if is_done {
            Diagnostics::new()
        } else {
            self.carry_out(step, &address, unresolved).await?
        };
        let sources = &self.source.configuration.sources;
        let step_output =
            StepOutput::default().diagnostics(&diagnostics, sources, &step.redactor)?;
        if diagnostics.has_errors() {
            return step.failed("apply", step_output).await;
        }
        inventory::publish(step, estate, &saved.plan).await;
        let done = if adopts {
            format!("Adopted {address}.")
        } else {
            format!("Dismissed the unresolved changes of {address}.")
        };
        step.note(step_output.applied(&done, None), |_| {}).await?;
        Ok(Answer::Success { run: step.run.clone() })
    }

    async fn carry_out(
        &self,
        step: &Step<'_>,
        address: &ResourceInstance,
        Unresolved { id, run, .. }: &Unresolved,
    ) -> Result<Diagnostics, StepError> {
        let estate = &self.context.estate;
        let by = self.principal(step);
        match (id, &step.origin()?.options.adopt) {
            (Some(id), _) => {
                let source = self.source.clone();
                let variables = self.variables.clone();
                let request =
                    ObjectRequest { source, variables, address: address.clone(), id: id.clone() };
                return Ok(Box::pin(adopt::adopt_object(self.context, request, &by)).await?.1);
            }
            (None, Some(_)) => {
                adopt::adopt_stray(estate, address, run.as_ref(), &by).await?;
            }
            (None, None) => {
                dismiss::dismiss(estate, address, run.as_ref(), &by, &self.context.terms).await?;
            }
        }
        Ok(Diagnostics::new())
    }

    /// The principal for the journal. The entry has no other field for the approver and the run, so
    /// this names them too.
    fn principal(&self, step: &Step<'_>) -> Principal {
        let author = step.state.request.author.principal();
        let run = &step.run.run;
        match &self.approved_by {
            Some(by) => Principal::from_stored(format!("{author} (run {run}, approved by {by})")),
            None => author,
        }
    }
}

fn is_open(reading: &EstateReading, address: &ResourceInstance, unresolved: &Unresolved) -> bool {
    let run = unresolved.run.as_ref();
    let has_doubt = reading.records.get(address).is_some_and(|facts| facts.doubt.is_some());
    let mut strays = reading.strays.iter().filter(|stray| stray.address == *address);
    has_doubt && run.is_none()
        || unresolved.id.is_none()
            && strays.any(|stray| run.is_none_or(|run| *run == stray.written_by.run))
}
