//! Checks that an estate uses the workspace and the environment that `plumb.toml` defines for it.

use crate::failure::Failure;
use crate::session::Session;
use backends::resolver::Resolution;
use language::diagnostics::Diagnostic;
use project_settings::EstateTable;
use values::remedy::PLUMB;

impl Session {
    /// Refuses another workspace than the estate's own, which would be planned with this estate's variables.
    pub(super) fn require_defined_workspace(&self, table: &EstateTable) -> Result<(), Failure> {
        let Some(defined) = table.workspace.as_ref().filter(|it| **it != self.workspace) else {
            return Ok(());
        };
        let (cause, remedy) = match self.workspace_is_overridden {
            true => ("TF_WORKSPACE", "Unset the variable".to_owned()),
            false => ("this directory", format!("Run `{PLUMB} workspace select {defined}`")),
        };
        let detail = format!(
            "plumb.toml gives the estate {} the workspace {defined:?}, but {cause} selects {:?}. {remedy}, or select another estate with -estate=NAME.",
            table.name, self.workspace
        );
        Err(Failure::error("The estate has another workspace", detail))
    }

    /// The error for an environment or a defined workspace that has neither records nor a state. Renaming a file is enough to get one,
    /// so it is not assumed to be new.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub(crate) async fn undeclared_environment(
        &self,
        resolution: &Resolution,
    ) -> Result<Option<Diagnostic>, Failure> {
        let EstateTable { name, environment, workspace, .. } = self.default_project()?.table();
        if environment.is_none() && workspace.is_none()
            || self.resolver().origin(&resolution.location).await?.is_some()
        {
            return Ok(None);
        }
        let detail = format!(
            "The estate {name} has no records and no Terraform state, so a plan would create everything. If its files or its workspace were renamed, restore the old name: records are kept under it. If it has no infrastructure yet, run `{PLUMB} init -new-estate`."
        );
        Ok(Some(Diagnostic::error("The environment has no state", detail)))
    }
}
