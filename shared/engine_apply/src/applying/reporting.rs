//! Reports earlier failures and doubts at the end of an apply.

use super::ApplyWalk;
use engine_model::doubts::Doubts;
use language::diagnostics::{Cause, Diagnostic};
use std::collections::BTreeSet;
use values::address::ResourceInstance;
use values::remedy::PLUMB;

impl ApplyWalk {
    /// Reports all failures of earlier invocations in one error, and all doubts in another. They
    /// are combined because the user is shown only the first few of many errors.
    pub(super) fn report_failures_and_doubts(&self) {
        let (mut doubted, failed): (BTreeSet<_>, BTreeSet<_>) = self
            .members
            .earlier_failures()
            .into_iter()
            .partition(|address| self.in_doubt.contains(address));
        doubted.extend(self.members.doubts());
        if !failed.is_empty() {
            let detail = format!(
                "These resources failed in an earlier attempt of this apply, which reported the errors:\n{}\n\nThis \
                 plan does not retry them, and resources that depend on them were skipped. Run \"{PLUMB} plan\" to \
                 see what is left.",
                list(&failed)
            );
            self.context
                .report([Diagnostic::error("An earlier attempt of this apply failed", detail)]);
        }
        self.report_unchecked_creates();
        let doubts = doubted.into_iter().map(|address| {
            let candidates = self.recorder.candidates(&address);
            (address, candidates)
        });
        self.context.report_first(Doubts::new(doubts.collect()).to_error());
    }

    /// Adds a note to the first error of the failed creates whose objects could not be looked for.
    fn report_unchecked_creates(&self) {
        let addresses = self.creates.unchecked();
        if addresses.is_empty() {
            return;
        }
        let note = format!(
            "Plumbline could not check whether these failed creates left an object, because their \
             types could not be listed:\n{}\n\nIf a request may have arrived, as after a timeout or a \
             lost connection, an unrecorded object may exist. Look for it before you apply again, and \
             import or delete it.",
            list(&addresses)
        );
        let names: BTreeSet<String> = addresses.iter().map(ToString::to_string).collect();
        let mut diagnostics = Vec::from_iter(self.context.take_diagnostics());
        let first = diagnostics.iter_mut().find(|diagnostic| {
            diagnostic.is_error()
                && diagnostic.address.as_ref().is_some_and(|address| names.contains(address))
        });
        match first {
            Some(error) => {
                error.detail = format!("{}\n\n{note}", error.detail).trim_start().into();
                // A report of the store's failure cannot replace the note.
                error.cause.take_if(|cause| matches!(cause, Cause::StoreOutage | Cause::Provider));
            }
            None => diagnostics.push(Diagnostic::error("A failed create was not checked", note)),
        }
        self.context.report_first(diagnostics);
    }
}

fn list(addresses: &BTreeSet<ResourceInstance>) -> String {
    let lines: Vec<String> = addresses.iter().map(|address| format!("  - {address}")).collect();
    lines.join("\n")
}
