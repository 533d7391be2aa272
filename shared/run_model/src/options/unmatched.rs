//! Finds the addresses in a run's options that match nothing. The engine ignores them, as Terraform
//! does.

use super::RunOptions;
use engine_model::plan::Plan;
use language::diagnostics::{Diagnostic, Diagnostics};
use std::collections::BTreeSet;
use values::remedy::PLUMB;

impl RunOptions {
    /// A warning for each `-target` and `-replace` that matches no instance.
    pub fn unmatched(&self, plan: &Plan) -> Diagnostics {
        if !plan.complete || self.targets.is_empty() && self.replace.is_empty() {
            return Diagnostics::new();
        }
        let mut known_addresses: BTreeSet<String> =
            plan.changes.resources.iter().map(|change| change.address.to_string()).collect();
        let mut warnings: Vec<_> = self
            .replace
            .iter()
            .filter(|address| !known_addresses.contains(*address))
            .map(|address| warning("replace", address))
            .collect();
        let recorded = plan.previous.instances.keys().chain(plan.prior.instances.keys());
        known_addresses.extend(recorded.chain(plan.refreshed.keys()).map(ToString::to_string));
        let targets = self.targets.iter().filter(|target| !matches_any(target, &known_addresses));
        warnings.extend(targets.map(|target| warning("target", target)));
        warnings.into_iter().collect()
    }
}

/// Whether the target is one of the addresses, or a resource or module that contains one.
fn matches_any(target: &str, addresses: &BTreeSet<String>) -> bool {
    addresses.contains(target)
        || [format!("{target}."), format!("{target}[")].into_iter().any(|prefix| {
            addresses
                .range(prefix.clone()..)
                .next()
                .is_some_and(|address| address.starts_with(&prefix))
        })
}

fn warning(flag: &str, address: &str) -> Diagnostic {
    Diagnostic::warning(
        format!("-{flag}={address} matches nothing"),
        format!(
            "This plan has no resource instance at that address. To list the estate's instances, run `{PLUMB} inspect resources`."
        ),
    )
}
