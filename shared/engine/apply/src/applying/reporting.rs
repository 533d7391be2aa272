//! Reports earlier failures and doubts at the end of an apply.

use super::ApplyWalk;
use engine_transaction::recorder::Recorder;
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use values::address::ResourceInstance;
use values::remedy::{PLUMB, Remedy};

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
        self.context.report_first(in_doubt(&doubted, &*self.recorder));
    }
}

fn list(addresses: &BTreeSet<ResourceInstance>) -> String {
    let lines: Vec<String> = addresses.iter().map(|address| format!("  - {address}")).collect();
    lines.join("\n")
}

/// The error for creates that may have made an object, with the candidates that were found.
fn in_doubt(addresses: &BTreeSet<ResourceInstance>, recorder: &dyn Recorder) -> Option<Diagnostic> {
    let example = addresses.first()?;
    let entry = |address: &ResourceInstance| {
        let advice = recorder
            .candidates(address)
            .into_iter()
            .map(|candidate| format!("\n    {}", candidate.advice(address)));
        format!("  - {address}{}", advice.collect::<String>())
    };
    let detail = format!(
        "The creation of these resources was interrupted or failed, and may have left an object:\n{}\n\nTo \
         avoid duplicates, they are not created again, and plans that affect them are rejected. Check whether each \
         create made an object. If it did, run \"{PLUMB} adopt ADDRESS ID\"; if not, run \"{PLUMB} dismiss ADDRESS\" (\"{}\").",
        addresses.iter().map(entry).collect::<Vec<_>>().join("\n"),
        Remedy::Dismiss(example)
    );
    let error = Diagnostic::error("An unrecorded object may exist", detail);
    Some(match addresses.len() {
        1 => error.for_address(example.to_string()),
        _ => error,
    })
}
