//! A run's plan as people see it. Only `report`, which runs no providers, can write these records
//! and the artifacts that they name.

use crate::document::Document;
use crate::json_record::encode;
use crate::states::{RunStateError, RunStates};
use crate::{approval, keys};
use engine_model::environment::identifiers::RunId;
use run_model::artifact::ArtifactReference;
use run_model::board;
use run_model::counts::{ChangeCounts, PlanCounts, RecordChanges};
use run_model::origin::Admission;
use run_model::person::Authorship;
use run_model::reference::{EstateReference, PlanReference};
use run_model::run::lifecycle::{self, Event};
use run_model::run::{Run, StoredRun};
use run_model::runner::StepName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The text and the page data of one plan, and which plan that is. It is withdrawn when the run
/// plans again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rendering {
    /// The signed plan. Its MAC was verified, and it matches the run's origin.
    pub plan: Option<PlanReference>,
    /// The result of a preview, which contains an unsigned plan. A preview has this instead of
    /// `plan`.
    pub preview: Option<ArtifactReference>,
    /// The plan's change digest. `None` if the plan failed or was rejected, or if the estate had no
    /// records.
    pub change_digest: Option<String>,
    /// The plan's counts.
    pub changes: ChangeCounts,
    /// The plan's counts of forgotten and moved objects.
    #[serde(default, skip_serializing_if = "RecordChanges::is_empty")]
    pub record_changes: RecordChanges,
    /// Whether the plan changes anything.
    pub has_changes: bool,
    /// Whether the run had to wait for an approval.
    pub needs_approval: bool,
    /// When it was rendered, in seconds since the epoch.
    pub rendered: i64,
    /// The plan as text. A run that applies an earlier run's plan does not repeat it.
    pub text: Option<ArtifactReference>,
    /// The plan in structured form, for pages and comments.
    pub part: ArtifactReference,
    /// How many of the run's stored step outputs (`RunProgress::notes`) are shown before the plan's
    /// text.
    pub notes_before: usize,
    /// The authors of the plan, if they matter for its approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authorship: Option<Authorship>,
    /// The pull request whose merge made the run's commit, if the authors were looked up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<u64>,
    /// The serial of the records that a signed plan was made from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<u64>,
    /// Set for the plan of a pull request, if a review can approve it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reviewable: Option<Reviewable>,
    /// The board's summary of a signed plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_board: Option<board::SavedPlan>,
    /// When a signed plan stops waiting, in seconds since the epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_until: Option<i64>,
    /// The providers of a signed plan, as a lock file. It serves only to warm workers.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub lock_file: String,
}

/// A withdrawn rendering is stored as `null`.
impl Document for Option<Rendering> {}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reviewable {
    /// The digest of the changes that a review approves.
    pub digest: String,
    /// The estates that have yet to produce values which those changes use.
    pub awaited: BTreeSet<EstateReference>,
}

impl Rendering {
    /// The rendering of a plan that has no text, changes nothing and needs no approval. The caller
    /// adds the rest.
    pub fn new(part: ArtifactReference, counts: PlanCounts, rendered: i64) -> Rendering {
        let (changes, record_changes) = PlanCounts::split(Some(counts));
        Rendering {
            plan: None,
            preview: None,
            change_digest: None,
            changes: changes.unwrap_or_default(),
            record_changes,
            has_changes: false,
            needs_approval: false,
            rendered,
            text: None,
            part,
            notes_before: 0,
            authorship: None,
            pull_request: None,
            serial: None,
            reviewable: None,
            on_board: None,
            waits_until: None,
            lock_file: String::new(),
        }
    }

    pub fn counts(&self) -> PlanCounts {
        PlanCounts::join(Some(self.changes), self.record_changes).unwrap_or_default()
    }
}

impl RunStates {
    /// The rendering of a run's plan, if it has one yet.
    ///
    /// # Errors
    /// If the store fails, or the record cannot be read.
    pub async fn rendering(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<Rendering>, RunStateError> {
        Ok(self.document::<Option<Rendering>>(&keys::rendering(estate, run)?).await?.flatten())
    }

    /// Like [`RunStates::rendering`], as this invocation has last seen it.
    pub async fn recall_rendering(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<Rendering>, RunStateError> {
        let stored = self.recall_json(&keys::rendering(estate, run)?).await?;
        Ok(stored.and_then(|(rendering, _)| rendering))
    }

    /// Stores a rendering, and returns the one that was stored first.
    pub async fn record_rendering(
        &self,
        estate: &EstateReference,
        run: &RunId,
        rendering: Rendering,
    ) -> Result<Rendering, RunStateError> {
        if self.create_record(&keys::rendering(estate, run)?, encode(&rendering)).await? {
            return Ok(rendering);
        }
        let add = |stored: &mut Option<Option<Rendering>>| {
            let first = stored.get_or_insert_default();
            // A repeated step may have found that the same plan needs an approval after all.
            if first
                .as_ref()
                .is_none_or(|first| first.plan.is_some() && first.plan == rendering.plan)
            {
                *first = Some(rendering.clone());
            }
        };
        let first = self.change_document(&keys::rendering(estate, run)?, add).await?;
        first.flatten().ok_or_else(|| RunStateError::Contended { run: run.clone() })
    }

    /// Changes or withdraws a run's rendering, if it has one. Returns the result.
    pub async fn change_rendering(
        &self,
        estate: &EstateReference,
        run: &RunId,
        change: impl Fn(&mut Option<Rendering>) + Send + Sync,
    ) -> Result<Option<Rendering>, RunStateError> {
        let change = |stored: &mut Option<Option<Rendering>>| stored.iter_mut().for_each(&change);
        Ok(self.change_document(&keys::rendering(estate, run)?, change).await?.flatten())
    }

    /// Reads a run's state and passes it through [`RunStates::with_rendering`].
    pub async fn read_with_rendering(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Run, RunStateError> {
        self.with_rendering(self.stored_run(estate, run).await?).await
    }

    /// Makes a run safe to show to an approver. The request is taken from its trusted `Origin`, and
    /// the plan's digest, counts and text from its [`Rendering`]. A run without an `Origin` keeps
    /// its stored values.
    pub async fn with_rendering(&self, mut state: StoredRun) -> Result<Run, RunStateError> {
        // Keep only references to step output in the `notes` folder. A forged one could name a plan
        // file, which this role can read but must not show.
        let is_note =
            |note: &ArtifactReference| note.key == format!("{}/{}", keys::notes(), note.digest);
        state.progress.notes.retain(is_note);
        state.progress.parts.retain(is_note);
        state.progress.held_up = state.progress.held_up.filter(is_note);
        for log in &mut state.progress.logs {
            log.parts.retain(is_note);
        }
        let estate = &state.estate;
        let run = &state.id;
        let (origin, rendering) =
            futures::try_join!(self.origin(estate, run), self.rendering(estate, run))?;
        let Some(origin) = origin else { return Ok(state.verify(None)) };
        let Some(rendering) = rendering else {
            state.progress.plan.clone_from(&origin.plan);
            let state = lifecycle::handle(state, &Event::RenderingMissing).state;
            return Ok(state.verify(Some(origin)));
        };
        let counts = rendering.counts();
        let mut position = rendering.notes_before.min(state.progress.notes.len());
        let is_undecided = rendering.needs_approval
            && match origin.admission {
                Admission::Pending => true,
                Admission::Plan(_) => false,
                Admission::BeforeBoard => {
                    !matches!(approval::find(self, &state.estate, &state.id).await, Ok(Some(_)))
                }
            };
        if is_undecided {
            // A step's output can imitate a plan, so put the real plan last, where an approver
            // reads it.
            state.progress.notes.extend(state.progress.held_up.take());
            position = state.progress.notes.len();
        }
        for log in &mut state.progress.logs {
            log.notes_before = if is_undecided || log.step == StepName::Plan {
                log.notes_before.min(position)
            } else {
                log.notes_before.max(position).saturating_add(rendering.text.iter().len())
            };
        }
        state.progress.notes.splice(position..position, rendering.text);
        state.progress.parts.push(rendering.part);
        // A preview that failed shows its incomplete plan, but no counts.
        if rendering.plan.is_some() || state.progress.changes.is_some() {
            state.progress.changes = Some(counts);
            state.progress.has_changes = rendering.has_changes;
        }
        state.progress.plan = rendering.plan;
        Ok(state.verify(Some(origin)))
    }
}

/// Whether an artifact that a verified run state refers to is the rendered plan, as opposed to a
/// step's own output.
pub fn is_rendered(artifact: &ArtifactReference) -> bool {
    artifact.key.starts_with(&keys::rendered_plans())
}
