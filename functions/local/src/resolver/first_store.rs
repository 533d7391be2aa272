//! Keeps the first records of a shared backend out of a store that only one checkout has.

use crate::failure::Failure;
use crate::reporter::to_stderr;
use crate::session::Session;
use crate::working_directory::STORE;
use backends::resolver::Resolution;
use language::diagnostics::Diagnostic;
use values::remedy::Remedy;

impl Session {
    /// The error for an estate of a shared backend whose first records would be in this checkout
    /// only, although `plumb.toml` does not ask for that. If it already has records there, prints a
    /// warning instead.
    pub(crate) async fn missing_store(&self, resolution: &Resolution) -> Option<Diagnostic> {
        if !resolution.is_private() {
            return None;
        }
        let problem = |verb: &str| {
            format!(
                "Terraform shares this state through the {:?} backend, but the records {verb} in {STORE}/ in this checkout. Another checkout would not find them, and could create the same objects again.",
                resolution.module.backend.kind
            )
        };
        let shared = "Set a shared store in plumb.toml, such as [store.s3] or [store.kubernetes]";
        let checkout_advice =
            "To keep the records in this checkout, add an empty [store.dir] table.";
        // A damaged estate has records, and must stay repairable.
        let origin = self.resolver().origin(&resolution.location).await;
        if origin.is_ok_and(|origin| origin.is_none_or(|origin| !origin.has_history)) {
            let detail = format!("{}\n\n{shared}. {checkout_advice}", problem("would be"));
            return Some(Diagnostic::error("No shared store for the records", detail));
        }
        to_stderr(&format!(
            "Warning: The records are only in this checkout. {} {shared}, and run `{} migrate-store -from={STORE}`. {checkout_advice}\n",
            problem("are"),
            Remedy::Program
        ));
        None
    }

    /// Fails with the error of [`Session::missing_store`], if there is one.
    pub(crate) async fn require_store(&self, resolution: &Resolution) -> Result<(), Failure> {
        self.missing_store(resolution).await.map_or(Ok(()), |error| Err(error.into()))
    }
}
