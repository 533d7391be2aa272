//! The part of an estate that a drift check has covered although its plan has errors.

use engine_model::plan::Plan;
use std::collections::BTreeSet;
use values::address::ResourceMode;
use views::findings::Finding;

/// The maximum number of unchecked instances that a message names.
const MAX_NAMED: usize = 10;

/// The instances that an incomplete check has checked, and those that it has not.
pub struct Coverage {
    /// The instances and outputs that were planned. A read alone does not show whether a change
    /// needs attention.
    checked: BTreeSet<String>,
    /// The other recorded instances.
    unchecked: Vec<String>,
}

impl Coverage {
    /// `None` if no resource was planned.
    pub fn from_failed_plan(plan: &Plan) -> Option<Coverage> {
        let mut checked: BTreeSet<String> = plan
            .changes
            .resources
            .iter()
            .filter(|change| change.address.resource.mode == ResourceMode::Managed)
            .filter(|change| change.deposed.is_none())
            .map(|change| change.address.to_string())
            .collect();
        if checked.is_empty() {
            return None;
        }
        checked.extend(plan.changes.outputs.keys().map(|name| format!("output.{name}")));
        let unchecked = plan
            .prior
            .instances
            .keys()
            .filter(|address| address.resource.mode == ResourceMode::Managed)
            .map(ToString::to_string)
            .filter(|address| !checked.contains(address))
            .collect();
        Some(Coverage { checked, unchecked })
    }

    pub fn addresses(&self) -> &BTreeSet<String> {
        &self.checked
    }

    /// Drops the findings of instances that were read, but could not be planned.
    pub fn restrict(&self, findings: &mut Vec<Finding>) {
        findings.retain(|finding| self.checked.contains(&finding.address));
    }

    /// The message for an incomplete check, which names the unchecked instances.
    pub fn message(&self) -> String {
        let mut message =
            "This drift check is incomplete. Fix its errors, and check again.".to_owned();
        if !self.unchecked.is_empty() {
            let (named, others) = self.unchecked.split_at(self.unchecked.len().min(MAX_NAMED));
            let more = if others.is_empty() {
                String::new()
            } else {
                format!(" and {} more", others.len())
            };
            message += &format!(" Not checked: {}{more}.", named.join(", "));
        }
        message
    }
}
