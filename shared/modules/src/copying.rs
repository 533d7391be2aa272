//! Copies a module to start a new root module, for `init -from-module`.

use super::address::{describe_source_error, masked};
use super::walk::Walk;
use super::{ModuleInstallObserver, ModuleInstaller, folder};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{LoadInputs, ModuleCall, ModuleManifest, ModuleSource};
use language::source::{Sources, Span};

/// The module's name while it is fetched.
const NAME: &str = "root";

impl ModuleInstaller<'_> {
    /// Copies the module at an address into the root module's folder, without its hidden files.
    pub async fn copy_to_root(
        &self,
        address: &str,
        sources: &Sources,
        observer: &mut dyn ModuleInstallObserver,
    ) -> Diagnostics {
        let shown = masked(address);
        let failed = |problem: String| {
            let detail = format!("The module {shown:?} could not be copied: {problem}.");
            Diagnostic::error("Failed to copy root module", detail)
        };
        let source = match ModuleSource::parse(address) {
            Ok(source) => source,
            Err(error) => return failed(describe_source_error(&error)).into(),
        };
        let span = Span::new(sources.add("-from-module", shown.as_bytes()), 0, 0);
        let call = ModuleCall::without_arguments(NAME.into(), source, span);
        let inputs = LoadInputs::new(self.files);
        let walk = Walk::new(self, sources, &inputs, ModuleManifest::default(), observer);
        let (directory, mut diagnostics) = walk.install_one(&call).await;
        let Some(directory) = directory else { return diagnostics };
        match folder::copy_visible(&self.root.join(directory), self.root, self.packages.bounds) {
            Ok(links) => diagnostics.extend(links.iter().map(|link| {
                let detail = format!(
                    "The symbolic link {link} was skipped, because its target is missing or outside the module."
                );
                Diagnostic::warning("Symbolic link skipped", detail)
            })),
            Err(error) => diagnostics.push(failed(error.to_string())),
        }
        // No manifest refers to the package, so a leftover is harmless.
        let _ = folder::remove(&self.root.join(self.directory).join(NAME));
        diagnostics
    }
}
