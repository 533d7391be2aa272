//! Checks that an estate uses the workspace that `plumb.toml` defines for it.

use crate::failure::Failure;
use crate::session::Session;
use project_settings::EstateTable;
use values::remedy::PLUMB;

impl Session {
    /// Refuses another workspace than the estate's own, which would be planned with this estate's
    /// variables.
    pub(super) fn require_defined_workspace(&self, table: &EstateTable) -> Result<(), Failure> {
        let Some(defined) =
            table.workspace.as_ref().filter(|workspace| **workspace != self.workspace)
        else {
            return Ok(());
        };
        let (cause, remedy) = if self.workspace_is_overridden {
            ("TF_WORKSPACE", "Unset the variable".to_owned())
        } else {
            ("this directory", format!("Run `{PLUMB} workspace select {defined}`"))
        };
        let detail = format!(
            "plumb.toml gives the estate {} the workspace {defined:?}, but {cause} selects {:?}. {remedy}, or select another estate with -estate=NAME.",
            table.name, self.workspace
        );
        Err(Failure::error("The estate has another workspace", detail))
    }
}
