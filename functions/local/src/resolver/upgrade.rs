//! Finds the records that an unlisted directory got from an earlier release, which gave it the
//! workspace and the backend settings of the estate named `default`.

use crate::failure::Failure;
use crate::session::Session;
use backends::resolver::{Claim, Resolution, RootModule};
use backends::terraform::estate_backend;
use language::diagnostics::Diagnostic;
use language::files::Disk;
use values::quote::shell_word;
use values::remedy::PLUMB;

impl Session {
    /// The error for an unlisted directory without records, if it has some under the inherited
    /// settings.
    ///
    /// # Errors
    /// If a store cannot be read.
    pub(crate) async fn inherited_records(
        &self,
        Resolution { module, location }: &Resolution,
    ) -> Result<Option<Diagnostic>, Failure> {
        if module.table().is_some() {
            return Ok(None);
        }
        let Some(table) = module.project.estates.get(module.estate.as_str()) else {
            return Ok(None);
        };
        let files = Disk::new(&module.root);
        let Ok(settings) = estate_backend(table, Some(&module.backend.kind), &files) else {
            return Ok(None);
        };
        let workspace = if module.workspace.is_default() { table.workspace.clone() } else { None };
        let former = RootModule {
            backend: module.backend.clone().overridden_by(settings),
            ..module.in_workspace(workspace.clone().unwrap_or_else(|| module.workspace.clone()))
        };
        let former = Box::pin(self.resolver().resolve(former)).await?;
        if former.location.is_same_as(location)
            || self.resolver().origin(location).await?.is_some()
            || self.resolver().records(&former.location).await?.is_none()
            || self.require_owner(&former, Claim::BySettings).await.is_err()
        {
            return Ok(None);
        }
        let files =
            table.backend_files.iter().map(|file| module.root.join(file).display().to_string());
        let values = table.backend_config.keys().map(|name| format!("{name}=VALUE"));
        let options: String = files
            .chain(values)
            .map(|setting| format!(" -backend-config={}", shell_word(&setting)))
            .collect();
        let init = (!options.is_empty()).then(|| format!("\n  {PLUMB} init -reconfigure{options}"));
        let select = workspace.map(|name| format!("\n  {PLUMB} workspace select {name}"));
        let detail = format!(
            "This directory has records in {} (estate {}). They were made with the settings under [estates.default] in plumb.toml, which apply only to that estate's directory. To keep using the records, repeat those settings here:\n{}{}\n\nTo start without them, run `{PLUMB} init -new-estate`.",
            former.store(),
            former.location.name(),
            init.unwrap_or_default(),
            select.unwrap_or_default(),
        );
        Ok(Some(Diagnostic::error("State may exist elsewhere", detail)))
    }
}
