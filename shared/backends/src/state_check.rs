//! The check of whether Terraform has applied since its state was migrated.

use crate::RunError;
use crate::error::StateSourceError;
use crate::pointer::Pointer;
use crate::state_comparison::{
    Comparison, compare, has_lineage_of, is_superseded, lacks_settings, require_own_pointer,
};
use crate::state_content::has_content;
use crate::terraform::{BackendError, BackendState};
use engine_transaction::estate::{Estate, EstateHeader};
use language::diagnostics::Diagnostic;
use values::remedy::PLUMB;

/// A reason to doubt that the records are current, which does not stop a command. Callers must show
/// it.
pub(crate) enum Caveat {
    /// The state could not be read.
    Unchecked(BackendError),
    /// Terraform's state has objects, but it was neither migrated to these records nor written from
    /// them.
    OtherLineage { place: String },
    /// The records are current, but the marker in Terraform's state that names them is missing or
    /// outdated.
    PointerOutdated { place: String },
}

/// Compares records with the result of reading the state that they replaced.
///
/// # Errors
/// If the state has changes that the records lack, or points to other records.
pub(crate) async fn check(
    estate: &Estate,
    header: &EstateHeader,
    state: Result<BackendState, BackendError>,
) -> Result<Option<Caveat>, RunError> {
    let (place, file) = match state {
        Ok(BackendState { place, file: Some(file) }) => (place, file),
        // There is no state. That may be due to missing settings: without its `prefix`, a `gcs`
        // backend is valid but names another object.
        Ok(BackendState { place, .. }) => {
            if !header.has_written_pointer() || !lacks_settings(estate, header).await? {
                return Ok(None);
            }
            let problem =
                "there is no state, and the backend lacks settings that it had at the migration"
                    .to_owned();
            return Ok(Some(Caveat::Unchecked(BackendError::Refused { place, problem })));
        }
        Err(error) => return Ok(Some(Caveat::Unchecked(error))),
    };
    // Another apply may have left the first pointer since `header` was read.
    let is_behind = header.handover().is_none() && Pointer::find(&file).is_some();
    let current = if is_behind { estate.read_header().await? } else { None };
    let header = current.as_ref().unwrap_or(header);
    require_own_pointer(Some(header), &place, &file)?;
    let is_pointer_outdated = || {
        header.has_written_pointer()
            && (Pointer::find(&file).is_none() || !has_lineage_of(header, &file))
    };
    match compare(estate, header, &file).await? {
        Comparison::Changed { serial } => Err(StateSourceError::Diverged { place, serial }.into()),
        Comparison::Unrelated if has_content(&file) && !is_superseded(header, &file) => {
            Ok(Some(Caveat::OtherLineage { place }))
        }
        _ if is_pointer_outdated() => Ok(Some(Caveat::PointerOutdated { place })),
        Comparison::Accounted | Comparison::Unrelated => Ok(None),
    }
}

impl Caveat {
    /// The warning for a command on the estate itself.
    pub(crate) fn for_owner(&self) -> Diagnostic {
        let detail = match self {
            Caveat::Unchecked(error) => {
                let advice = match error {
                    BackendError::Unknown(_) | BackendError::Credentials { .. } => {
                        " If Terraform is no longer used, remove the block."
                    }
                    BackendError::Setting { .. } => {
                        " Correct the backend's settings: in its block, with -backend-config, or with backend_config in deployment.toml."
                    }
                    _ => "",
                };
                format!(
                    "Plumbline could not check whether Terraform has applied changes that the records lack: {error}.{advice}"
                )
            }
            Caveat::OtherLineage { place } => format!(
                "{place} holds a state with another lineage than this estate's records. Plumbline \
                 uses only the records, so it does not see the objects in that state. If that is \
                 intended, run `{PLUMB} init -keep-records`."
            ),
            Caveat::PointerOutdated { place } => format!(
                "Terraform has rewritten or moved {place}, so a second migration or later changes \
                 by Terraform could go unnoticed. First import any objects that only that state \
                 has. To renew the pointer to the records, run `{PLUMB} migrate`. To return to \
                 Terraform, run `{PLUMB} migrate -back`."
            ),
        };
        Diagnostic::warning(self.summary(), detail)
    }

    /// The detail of the warning for a reader of the estate's outputs, if they may be out of date.
    pub(crate) fn for_reader(&self, estate: &Estate) -> Option<String> {
        let problem = match self {
            Caveat::Unchecked(error) => format!(
                "Plumbline could not check whether Terraform has applied changes that those records lack: {error}."
            ),
            Caveat::OtherLineage { place } => format!(
                "{place} holds a state with another lineage, whose outputs are ignored. If that is \
                 intended, run `{PLUMB} init -keep-records` for that estate."
            ),
            Caveat::PointerOutdated { .. } => return None,
        };
        let store = estate.location();
        let name = estate.name();
        Some(format!("The outputs come from the records in {store} (estate {name}). {problem}"))
    }

    pub(crate) fn summary(&self) -> &'static str {
        match self {
            Caveat::Unchecked(_) => "Terraform's state was not checked",
            Caveat::OtherLineage { .. } => "Terraform keeps a different state",
            Caveat::PointerOutdated { .. } => "The pointer to the records is missing or outdated",
        }
    }
}
