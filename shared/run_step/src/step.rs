//! The steps of a run, one per Lambda function. Their inputs and outputs are references to stored
//! data.
//!
//! A step returns an [`Answer`], from which the state machine chooses the next state. Output for
//! people goes into a note: an artifact with sensitive values masked. A transient failure is
//! returned as an error instead, so that the state machine retries the step.

use crate::environment::checkout_folder;
use crate::environment::child_environment::{self, Inherit, Variables};
use crate::environment::estate_inputs::{EstateInputs, Session, SessionName};
use crate::environment::function::{
    FunctionEnvironment, FunctionEnvironmentError, OpenBundle, find_estate,
};
use crate::error::StepError;
use crate::logging;
use crate::output::{FinishedProgress, StepOutput};
use crate::preview_result::Draft;
use crate::run_settings::{Phase, RunSettings};
use crate::workload::{self, Workload};
use backends::stores::Stores;
use engine_model::environment::clock::Clock;
use engine_model::environment::identifiers::RunId;
use engine_model::source::Source;
use jiff::Timestamp;
use language::diagnostics::Diagnostics;
use modules::bundle::{ArchiveLayout, Bounds, BundleFiles};
use records::CountingStore;
use redaction::Redactor;
use run_model::advice;
use run_model::artifact::ArtifactReference;
use run_model::author::Author;
use run_model::deployment::{AccessTable, DeployedEstate, Deployment};
use run_model::kind::RunKind;
use run_model::options::RunOptions;
use run_model::origin::{Origin, OriginError};
use run_model::progress::ProgressLog;
use run_model::reference::{Answer, EstateReference, Invocation, PlanReference, RunReference};
use run_model::run::lifecycle::{self, Event};
use run_model::run::{Run, StoredRun};
use run_model::runner::StepLocation;
use run_model::source::RunSource;
use run_model::state::{BEGINS_WITHIN, NewRun};
use run_model::status::Status;
use run_store::artifact;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use std::collections::BTreeSet;
use std::future::Future;
use std::path::Path;
use std::sync::Arc;
use values::remedy::{self, Audience};

/// The shortest wait before retrying a busy estate, in seconds.
const BUSY_RETRY_SECONDS: i64 = 60;

/// The run that a step works on, and where its output goes.
#[derive(Clone)]
pub struct StepCall {
    pub run: RunReference,
    pub draft: Option<Draft>,
}

impl From<Invocation> for StepCall {
    fn from(Invocation { run }: Invocation) -> StepCall {
        StepCall { run, draft: None }
    }
}

/// The context of a running step.
pub struct Step<'a> {
    pub environment: &'a FunctionEnvironment,
    pub states: RunStates,

    pub state: Run,
    pub stores: Stores,
    pub run: RunReference,
    /// Removes secrets from the step's output.
    pub redactor: Redactor,
    /// Where the step runs. Every write of the run state records it.
    pub location: Option<StepLocation>,
    /// Collects the output of a preview, which can write neither notes nor the run's state.
    pub draft: Option<Draft>,
    /// The progress that the next note stores. It replaces the lines that were published while the
    /// engine worked.
    pub progress: Option<FinishedProgress>,
}

impl<'a> Step<'a> {
    /// Begins a [dry run](crate::dry_run). `states` and `stores` must not write to the deployment.
    pub async fn begin_dry_run(
        environment: &'a FunctionEnvironment,
        states: RunStates,
        stores: Stores,
        (estate, source): (EstateReference, RunSource),
    ) -> Result<Step<'a>, StepError> {
        // Use a drift check, because it fetches exactly the given source and ignores the board
        // and the changed paths.
        let run = RunId::new(&*environment.random);
        let new = NewRun {
            run,
            estate,
            kind: RunKind::ScheduledCheck,
            source,
            before: None,
            author: Author::Schedule,
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        };
        states.begin_run(states.new_origin(&new)).await?;
        let call = StepCall { run: new.reference(), draft: None };
        open_in(environment, states, call, async { Ok(stores) }).await
    }
}

impl Step<'_> {
    /// The run's origin. Only `validate` and `apply` accept a run without one.
    pub fn origin(&self) -> Result<&Origin, OriginError> {
        self.state.origin().ok_or(OriginError::Missing)
    }

    /// Changes the run's stored origin, and with it the request in `self.state`. Functions that run
    /// providers have no permission to do this.
    pub async fn change_origin(
        &mut self,
        change: impl Fn(&mut Origin) + Send + Sync,
    ) -> Result<(), StepError> {
        self.state.request =
            self.states.change_origin(&self.run.estate, &self.run.run, change).await?;
        Ok(())
    }

    /// The options in the run's origin. A run without an origin has none.
    pub fn options(&self) -> RunOptions {
        self.state.origin().map(|origin| origin.options.clone()).unwrap_or_default()
    }

    /// The run's fetched source archive.
    pub fn bundle_reference(&self) -> Result<&ArtifactReference, StepError> {
        self.run.bundle.as_ref().ok_or(StepError::MissingReference { what: "bundle" })
    }

    /// Downloads and unpacks the source archive. Every step does, because providers write there.
    pub async fn bundle(&self, settings: &DeployedEstate) -> Result<OpenBundle, StepError> {
        let archive = artifact::get(&*self.stores.artifacts, self.bundle_reference()?).await?;
        let files = BundleFiles::from_archive(&*archive, ArchiveLayout::Stored, Bounds::default())?;
        let root = checkout_folder::unpack(self.environment, settings, &files)?;
        Ok(find_estate(root, &self.run.estate.0)?)
    }

    /// The environment that a child process starts from. `checkout` is the top of the repository.
    pub fn child_environment(&self, checkout: &Path, inherit: Inherit<'_>) -> Variables {
        let estate = &self.run.estate.0;
        child_environment::build(self.environment, inherit, estate, self.state.commit(), checkout)
    }

    /// The deployment's settings for the run's estate.
    pub fn settings<'d>(
        &self,
        deployment: &'d Deployment,
    ) -> Result<&'d DeployedEstate, FunctionEnvironmentError> {
        Ok(deployment.estate(&self.run.estate.0)?)
    }

    /// The settings of the run's estate before the apply, from `deployment.toml` and the source
    /// archive.
    pub async fn run_settings(&self, bundle: &OpenBundle) -> Result<RunSettings, StepError> {
        let deployment = self.environment.deployment().await?;
        Ok(RunSettings::new(&deployment, bundle, &self.run.estate.0, Phase::Plan)?)
    }

    /// Reads the estate's inputs from the deployment, and redacts their secrets from here on.
    pub async fn inputs(
        &mut self,
        settings: &DeployedEstate,
        access: &AccessTable,
    ) -> Result<EstateInputs, StepError> {
        self.inputs_in_session(settings, access, SessionName::OfRun).await
    }

    pub async fn inputs_in_session(
        &mut self,
        settings: &DeployedEstate,
        access: &AccessTable,
        session: SessionName,
    ) -> Result<EstateInputs, StepError> {
        let environment = self.environment;
        let run = &self.run;
        let session = Session { name: session, run: &run.run, estate: Some(&run.estate.0) };
        let checkout = checkout_folder::root(environment, settings);
        let inherited = self.child_environment(&checkout, Inherit::All);
        let mut inputs =
            EstateInputs::read(environment, settings, access, session, inherited).await?;
        let long_runner = self.location.as_ref().filter(|location| location.compute.is_long());
        if !access.profiles.is_empty() {
            let profiles = session.assume_profiles(environment, access).await?;
            let used = inputs.use_profiles(environment, profiles).await;
            let what = "the files of the estate's AWS profiles";
            used.map_err(|source| StepError::Machine { what, source })?;
        } else if let Some(location) = long_runner {
            let served = inputs.serve_credentials(&location.compute, &*environment.random).await;
            let what = "the loopback endpoint for the estate's AWS credentials";
            served.map_err(|source| StepError::Machine { what, source })?;
        }
        if let Some(origin) = self.state.origin() {
            inputs.set_variables(&origin.released.values);
            inputs.set_variables(&origin.options.variables);
        }
        self.redact(&inputs);
        Ok(inputs)
    }

    /// Redacts the estate's secrets from here on. Call it again after providers ran, because they
    /// may have renewed credentials.
    pub fn redact(&mut self, inputs: &EstateInputs) {
        for secret in &inputs.secrets() {
            self.redactor.of_secret(secret);
        }
    }

    pub fn plan(&self) -> Result<&PlanReference, StepError> {
        self.run.plan.as_ref().ok_or(StepError::MissingReference { what: "plan" })
    }

    /// Stores the step's output, and applies `change` to the run's state in the same write that
    /// lists it.
    pub async fn note(
        &mut self,
        step_output: StepOutput,
        change: impl Fn(&mut StoredRun) + Send + Sync,
    ) -> Result<(), StepError> {
        let (text, part) = step_output.into_parts();
        let part = part.map(|part| self.redactor.conceal_report(&part));
        match &self.draft {
            Some(draft) => {
                if let Some(progress) = self.progress.take() {
                    draft.set_progress(self.redactor.conceal(&progress.text));
                }
                draft.add(&self.redactor.conceal(&text), part.as_deref(), self.location.as_ref());
                Ok(())
            }
            None => self.store_note(&text, part, change).await,
        }
    }

    /// Stores the step's output, and moves the run on in the same write.
    pub async fn advance(&mut self, output: StepOutput, event: Event) -> Result<(), StepError> {
        self.note(output, |state| *state = lifecycle::handle(state.clone(), &event).state).await
    }

    /// Stores a text and a redacted part of the report, and adds them to the run's state together
    /// with `change`.
    pub async fn store_note(
        &mut self,
        text: &str,
        part: Option<Vec<u8>>,
        change: impl Fn(&mut StoredRun) + Send + Sync,
    ) -> Result<(), StepError> {
        let note =
            async { if text.is_empty() { Ok(None) } else { self.kept(text).await.map(Some) } };
        let part = async {
            let Some(part) = part else { return Ok(None) };
            let artifacts = &*self.stores.artifacts;
            artifact::put_by_digest(artifacts, &keys::notes(), part.into()).await.map(Some)
        };
        let (note, part, progress) = tokio::join!(note, part, self.store_progress());
        let note = note?;
        let part = part?;
        let changed = self.states.change_run(&self.run.estate, &self.run.run, |state| {
            if let Some((log, position)) = &progress {
                log.put(&mut state.progress.logs, *position);
            }
            // A retried step must not add the same note twice.
            if let Some(note) = note.as_ref().filter(|note| !state.progress.notes.contains(note)) {
                state.progress.notes.push(note.clone());
            }
            state.progress.held_up = None;
            if let Some(part) = part.as_ref().filter(|part| !state.progress.parts.contains(part)) {
                state.progress.parts.push(part.clone());
            }
            if let Some(location) =
                self.location.as_ref().filter(|at| !state.progress.ran_on.contains(at))
            {
                state.progress.ran_on.push(location.clone());
            }
            change(state);
        });
        self.state = changed.await?.verify(self.state.origin().cloned());
        self.progress = None;
        Ok(())
    }

    /// Stores the text of the finished progress, and returns its log and position. If that fails,
    /// the published lines remain.
    async fn store_progress(&self) -> Option<(ProgressLog, usize)> {
        let progress = self.progress.as_ref().filter(|progress| !progress.text.is_empty())?;
        let mut log = ProgressLog::new(progress.step, self.state.progress.notes.len());
        log.parts.push(
            self.kept(&progress.text)
                .await
                .inspect_err(|error| tracing::warn!(%error, "cannot store the step's progress"))
                .ok()?,
        );
        Some((log, progress.position))
    }

    /// An error, with its remedy for the reader of this run.
    pub fn describe(&self, error: &StepError) -> String {
        remedy::with(self.audience(), || format!("Error: {error}"))
    }

    fn audience(&self) -> Option<Arc<dyn Audience>> {
        advice::audience(&self.state, self.environment.api_address())
    }

    /// Stores a transient error until the step finishes, so that the report can show it if every
    /// retry fails.
    async fn held_up(&self, text: &str) -> Result<(), StepError> {
        if self.draft.is_some() {
            return Ok(());
        }
        let note = self.kept(text).await?;
        let progress = self.store_progress().await;
        let change = |state: &mut StoredRun| {
            state.progress.held_up = Some(note.clone());
            if let Some((log, position)) = &progress {
                log.put(&mut state.progress.logs, *position);
            }
        };
        self.states.change_run(&self.run.estate, &self.run.run, change).await?;
        Ok(())
    }

    /// Redacts a text and stores it as a note.
    async fn kept(&self, text: &str) -> Result<ArtifactReference, StepError> {
        let text = self.redactor.conceal(text).into_bytes().into();
        Ok(artifact::put_by_digest(&*self.stores.artifacts, &keys::notes(), text).await?)
    }

    /// Fails the run with diagnostics about its configuration or variables.
    pub async fn misconfigured(
        &mut self,
        diagnostics: &Diagnostics,
        source: &Source,
    ) -> Result<Answer, StepError> {
        let sources = &source.configuration.sources;
        let step_output =
            StepOutput::default().diagnostics(diagnostics, sources, &self.redactor)?;
        self.failed("configuration", step_output).await
    }

    /// Stores the output and the code, and returns the response that fails the run.
    pub async fn failed(
        &mut self,
        code: &str,
        step_output: StepOutput,
    ) -> Result<Answer, StepError> {
        self.note(step_output, |state| state.progress.code = Some(code.to_owned())).await?;
        Ok(Answer::Failed { run: self.run.clone(), code: code.to_owned() })
    }
}

/// Runs a step. Transient failures are returned as errors, and all others as [`Answer::Failed`].
pub async fn step<'a>(
    environment: &'a FunctionEnvironment,
    call: impl Into<StepCall>,
    work: impl AsyncFnOnce(&mut Step<'a>) -> Result<Answer, StepError>,
) -> Result<Answer, StepError> {
    let call: StepCall = call.into();
    let run = call.run.clone();
    let (error, step) =
        match open(environment, call.clone(), environment.stores(&run.estate.0)).await {
            Ok(mut step) => match attempt(&mut step, work).await {
                Ok(answer) => return Ok(answer),
                // Use this step to store the error, because it knows the secrets that the error may
                // contain.
                Err(error) => (error, Ok(step)),
            },
            Err(error) => {
                let stores = environment.stores_for_notes(&run.estate.0);
                (error, open(environment, call, stores).await)
            }
        };
    // A failure to store the note must not hide the original error.
    if error.is_retryable() {
        let noted = match step {
            Ok(step) => step.held_up(&format!("{}\n", step.describe(&error))).await,
            Err(unopened) => Err(unopened),
        };
        log_lost_note(noted);
        return Err(error);
    }
    let code = error.code();
    logging::log_failure(&error, step.as_ref().ok().map(|step| &step.redactor));
    let noted = match step {
        Ok(mut step) => step.failed(&code, StepOutput::error(step.describe(&error))).await,
        Err(unopened) => Err(unopened),
    };
    log_lost_note(noted);
    Ok(Answer::Failed { run, code })
}

fn log_lost_note<T>(noted: Result<T, StepError>) {
    if let Err(error) = noted {
        tracing::warn!(
            error = logging::loggable(&error),
            "cannot add the error to the run's output"
        );
    }
}

/// Runs `work` unless the run is stopped or expired, and counts its requests to the record store.
async fn attempt<'a>(
    step: &mut Step<'a>,
    work: impl AsyncFnOnce(&mut Step<'a>) -> Result<Answer, StepError>,
) -> Result<Answer, StepError> {
    if step.state.origin().is_some_and(|origin| origin.mode() != step.run.mode) {
        return Err(OriginError::Mismatch { what: "invocation's mode" }.into());
    }
    refuse_stopped(&step.state)?;
    refuse_late(&step.state, &*step.environment.clock)?;
    let records = Arc::new(CountingStore::new(step.stores.records.clone()));
    step.stores.records = records.clone();
    // The scope also boxes the future. It is large, and every caller would hold copies of it on its
    // stack.
    let answer = remedy::scope(step.audience(), work(step)).await;
    workload::note(|so_far| Workload { store_trips: records.counts().total(), ..so_far });
    answer
}

/// Fails if the run was cancelled or superseded.
pub fn refuse_stopped<R>(state: &Run<R>) -> Result<(), StepError> {
    match (state.cancelled_by(), state.superseded_by()) {
        (Some(by), _) => Err(StepError::Cancelled { by: by.clone() }),
        (None, Some(by)) => Err(StepError::Superseded { by: by.clone() }),
        (None, None) => Ok(()),
    }
}

/// Fails if the run did not start within [`BEGINS_WITHIN`] of its request.
fn refuse_late(state: &Run, clock: &dyn Clock) -> Result<(), StepError> {
    let late = || clock.seconds() - state.request.requested > BEGINS_WITHIN;
    if state.status() == Status::Requested && late() { Err(StepError::Late) } else { Ok(()) }
}

async fn open(
    environment: &FunctionEnvironment,
    call: StepCall,
    stores: impl Future<Output = Result<Stores, FunctionEnvironmentError>>,
) -> Result<Step<'_>, StepError> {
    let opening = open_in(environment, environment.run_states().await?, call, stores);
    // Every step needs the settings. If they cannot be read, it fails when it asks for them.
    let (step, _) = tokio::join!(opening, environment.deployment());
    step
}

async fn open_in(
    environment: &FunctionEnvironment,
    states: RunStates,
    StepCall { run, draft }: StepCall,
    stores: impl Future<Output = Result<Stores, FunctionEnvironmentError>>,
) -> Result<Step<'_>, StepError> {
    let (state, stores) = tokio::join!(states.recall_run(&run.estate, &run.run), stores);
    let state = state?;
    if state.status().is_final() {
        let run = run.run;
        let status = state.status();
        return Err(RunStateError::Ended { run, status }.into());
    }
    let stores = stores?;
    Ok(Step {
        environment,
        states,
        state,
        stores,
        run,
        redactor: Redactor::default(),
        location: None,
        draft,
        progress: None,
    })
}

/// When to retry if it is not known how long the estate will be busy.
///
/// The plan must expire before the execution reaches its limit on history events, which allows a
/// retry each minute for one day. If plans last longer, an older run therefore retries less often.
pub async fn retry_at(step: &Step<'_>) -> Result<String, StepError> {
    let longest = BUSY_RETRY_SECONDS * step.environment.deployment().await?.plan_expiry().days();
    let now = step.environment.clock.seconds();
    let age = now - step.state.request.requested;
    Ok(instant(now + (age / 100).clamp(BUSY_RETRY_SECONDS, longest)))
}

/// Formats seconds since the epoch for the state machine's `Wait` state.
pub fn instant(seconds: i64) -> String {
    Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX).to_string()
}
