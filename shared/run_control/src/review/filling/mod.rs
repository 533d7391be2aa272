//! Extends a review to the values that an upstream estate of the same pull request had yet to
//! produce.
//!
//! An unknown value hides how it is computed, so it is not enough that the later plan fits the
//! reviewed one. The unknown outputs must be all that is new: the plan has the same
//! [inputs](inputs) otherwise, and they come from an apply that [the same review](upstream) has
//! approved. The [changes](changes) are compared as well, because the reviewed plan is untrusted.

mod changes;
mod inputs;
mod matching;
mod upstream;

use super::RenderedPlan;
use super::shown::Shown;
use engine_model::environment::identifiers::RunId;
use engine_model::saved_plan::UnverifiedPlan;
use records::ArtifactStore;
use run_model::reference::EstateReference;
use run_step::error::StepError;
use run_step::preview_result::{self, PreviewResult};
use run_step::upstream_reads::UpstreamReads;
use run_store::states::{RunStateError, RunStates};
use std::collections::{BTreeMap, BTreeSet};

/// How far the upstream outputs explain the differences between two plans.
pub(super) enum Filling {
    /// The names of the reviewed changes that differ at most by those outputs.
    Covers(BTreeSet<String>),
    /// Why the review does not cover the outputs, as a part of a sentence.
    Refused(String),
}

/// A reviewed preview of one estate.
pub(super) struct ReviewedPreview<'a> {
    pub(super) states: &'a RunStates,
    pub(super) artifacts: &'a dyn ArtifactStore,
    pub(super) estate: &'a EstateReference,
    pub(super) shown: &'a Shown,
    /// All previews that the reviewed comment showed, by estate.
    pub(super) previews: &'a BTreeMap<String, RunId>,
}

impl ReviewedPreview<'_> {
    pub(super) async fn fill(&self, planned: RenderedPlan<'_>) -> Result<Filling, RunStateError> {
        let rendering = self.states.rendering(self.estate, &self.shown.run).await?;
        let awaits = rendering.and_then(|rendering| rendering.reviewable.zip(rendering.preview));
        let Some((_, result)) = awaits.filter(|(reviewable, _)| !reviewable.awaited.is_empty())
        else {
            return Ok(Filling::Covers(BTreeSet::new()));
        };
        let PreviewResult { header, plan } =
            match preview_result::read(self.artifacts, &result).await {
                Ok(result) => result,
                Err(error) => return Ok(unreadable(&error)),
            };
        let Some(saved) = plan.as_ref().map(UnverifiedPlan::contents_for_showing) else {
            return Ok(unreadable(&preview_result::unusable("it has no plan")));
        };
        let before = UpstreamReads::from_plan(saved);
        let now = UpstreamReads::from_plan(planned.saved);
        for estate in before.awaited() {
            let outputs = upstream::Outputs {
                estate: &estate,
                preview: self.previews.get(estate.0.as_str()),
                serial: now.serials.get(&estate).copied(),
            };
            if let Some(problem) = outputs.problem(self.states).await? {
                return Ok(refused(&problem));
            }
        }
        if let Some(problem) = inputs::difference(saved, planned.saved, &before) {
            return Ok(refused(&problem));
        }
        let reviewed = RenderedPlan { saved, masked: &header.output.masks.applied_to(&saved.plan) };
        Ok(Filling::Covers(changes::covered(reviewed, planned)))
    }
}

fn refused(problem: &str) -> Filling {
    Filling::Refused(format!("it uses values that were unknown in the review, and {problem}"))
}

fn unreadable(error: &StepError) -> Filling {
    tracing::warn!(%error, "cannot read a reviewed plan, so its run waits for an approval");
    refused("the reviewed plan has expired or cannot be read")
}
