//! The resolver's answer: which estate, workspace, backend and store a command uses. Working
//! directories and saved plans keep a copy, to detect a change.

use crate::failure::Failure;
use backends::resolver::{Location, Resolution};
use engine_model::saved_plan::{Bundle, SavedPlan};
use engine_model::state::backend_location::BackendLocation;
use language::diagnostics::Diagnostic;
use serde::{Deserialize, Serialize};
use std::path::Path;
use values::remedy::PLUMB;

/// The answer's path among the files that a plan contains. Storing it there leaves the format of
/// plan files unchanged.
const BUNDLED_PATH: &str = ".terraform/plumb-state.json";

/// Which estate, workspace, backend and store a command used. It holds no secret.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Answer {
    /// The name that selects the estate, including the workspace.
    pub(super) estate: String,
    pub(super) workspace: String,
    pub(super) store: String,
    /// The estate's name in the store.
    pub(super) stored_as: String,
    /// `None` if the saved answer does not name it.
    #[serde(default)]
    pub(super) backend: Option<BackendLocation>,
}

impl Answer {
    pub(super) fn from_resolution(resolution: &Resolution) -> Result<Answer, Failure> {
        let Resolution { module, location } = resolution;
        Ok(Answer {
            estate: module.name()?.to_string(),
            workspace: module.workspace.to_string(),
            store: resolution.store(),
            stored_as: location.name().to_string(),
            backend: Some(module.backend.location()),
        })
    }

    /// Whether this answer names `location`. Paths of stores are relative to `checkout`.
    pub(super) fn is_at(&self, location: &Location, checkout: &Path) -> bool {
        self.store == location.describe(checkout) && self.stored_as == location.name().as_str()
    }

    pub(super) fn add_to(&self, bundle: &mut Bundle) {
        // Strings and maps of strings always serialize.
        let json = serde_json::to_vec(self).unwrap_or_default();
        bundle.files.insert(BUNDLED_PATH.into(), json.into());
    }

    /// The answer saved in a plan. The plan is not authenticated yet, so this may stop a command
    /// but must never choose a store.
    pub(super) fn from_plan(plan: &SavedPlan) -> Option<Answer> {
        serde_json::from_slice(plan.bundle.files.get(BUNDLED_PATH)?).ok()
    }

    /// An error if a plan made with this answer must not be used with the answer `now`.
    ///
    /// Omitting backend settings is not a mismatch. Neither is another store with the plan's
    /// lineage, as after `migrate-store` or in a checkout at another path. The lineage cannot vouch
    /// for the backend, because copies of a state share it.
    pub(super) fn mismatch(&self, now: &Answer, has_same_lineage: bool) -> Option<Diagnostic> {
        let backends = now.backend.as_ref().zip(self.backend.as_ref());
        let has_same_store = (&self.store, &self.stored_as) == (&now.store, &now.stored_as);
        if self.workspace == now.workspace
            && backends.is_none_or(|(now, planned)| now.may_be(planned))
            && (has_same_store || has_same_lineage)
        {
            return None;
        }
        let detail = format!(
            "The plan was made for {}. The settings here lead to {}.\n\nUse the same plumb.toml, -estate and workspace as the job that made the plan, and run `{PLUMB} init` with the same -backend-config options.",
            self.describe(),
            now.describe()
        );
        Some(Diagnostic::error("The plan is for another state", detail))
    }

    fn describe(&self) -> String {
        let backend = self.backend.clone().unwrap_or_default().to_string();
        let backend = backend.replace(char::is_control, " ");
        let Answer { store, stored_as, workspace, .. } = self;
        format!(
            "the records in {store:?} (estate {stored_as:?}), workspace {workspace:?} of {backend}"
        )
    }
}
