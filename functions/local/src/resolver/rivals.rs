//! Finds the estates of `plumb.toml` whose settings lead to one Terraform state. It loads their
//! configurations, so it is only for a state or records that name no owner.

use crate::session::Session;
use crate::survey::EstateSurvey;
use crate::working_directory::BackendNote;
use backends::resolver::RootModule;
use backends::terraform::BackendSettings;
use engine_model::record_format::key::EstateName;
use project_settings::workspace::WorkspaceName;
use project_settings::{EstateTable, Project};
use std::path::Path;

/// The other estates that lead to the module's state.
pub(super) fn find(session: &Session, module: &RootModule) -> Vec<String> {
    let Some(own_digest) = module.backend.state_digest(&module.workspace, &module.directory) else {
        return Vec::new();
    };
    // A workspace that `plumb.toml` gives this estate is not selected for the others.
    let selected =
        module.table().is_none_or(|table| table.workspace.is_none()).then_some(&module.workspace);
    let leads_here = |table: &EstateTable| {
        let workspace = table.workspace.as_ref().or(selected).cloned().unwrap_or_default();
        state_of(session, &module.root, &module.project, table, &workspace).as_ref()
            == Some(&own_digest)
    };
    module
        .others()
        .filter(|(_, table)| leads_here(table))
        .map(|(name, _)| name.to_owned())
        .collect()
}

/// The digest of an estate's state, as far as its files and what `init` has saved determine it.
pub(crate) fn state_of(
    session: &Session,
    root: &Path,
    project: &Project,
    table: &EstateTable,
    workspace: &WorkspaceName,
) -> Option<String> {
    let EstateSurvey { directory, mut backend, .. } =
        EstateSurvey::read(root, table, project.language.dialect);
    let mut notes = vec![BackendNote::Plumb(EstateName::new(&table.name).ok()?)];
    if !project.shares_directory(&table.directory) && !table.configures_backend() {
        notes.push(BackendNote::Terraform);
    }
    if let Ok(Some((_, text))) = session.directory.other(directory.clone()).backend_note(notes)
        && let Ok(Some(saved)) = BackendSettings::of_note(&text)
        && saved.kind == backend.kind
    {
        backend = backend.overridden_by(saved);
    }
    let variable = |name: &str| session.environment.get(name).map(str::to_owned);
    backend.with_variables(variable).state_digest(workspace, &directory)
}
