//! What the differences in a plan's write set and read set do to its changes.

use super::change_difference::overlap;
use crate::planner::Readers;
use engine_model::plan::Plan;
use engine_model::saved_plan::ChangeKey;
use engine_model::upstream_secrets::UpstreamSecrets;
use engine_model::waiver::Waiver;
use std::collections::{BTreeMap, BTreeSet};
use values::Path;
use values::address::ResourceInstance;

/// What planning again has shown about each difference.
#[derive(Default)]
pub struct Effects {
    /// By instance, the paths behind a change that differs, each with a clause that says how it
    /// differs.
    consequences: BTreeMap<ResourceInstance, Vec<(Path, String)>>,
    volatile: Vec<Waiver>,
    skipped: BTreeSet<ResourceInstance>,
    pub(super) readers: Readers,
    pub(super) secrets: UpstreamSecrets,
}

impl Effects {
    pub(super) fn new(
        plan: &Plan,
        volatile: &[Waiver],
        skipped: &BTreeSet<ResourceInstance>,
    ) -> Self {
        Effects {
            volatile: volatile.to_vec(),
            skipped: skipped.clone(),
            secrets: UpstreamSecrets::of(plan),
            ..Effects::default()
        }
    }

    pub(super) fn add(&mut self, address: &ResourceInstance, path: &Path, consequence: String) {
        self.consequences.entry(address.clone()).or_default().push((path.clone(), consequence));
    }

    /// How a change differs because of the difference at this path; `None` if none does.
    pub(super) fn consequence(&self, address: &ResourceInstance, path: &Path) -> Option<&str> {
        self.consequences
            .get(address)?
            .iter()
            .find(|(cause, _)| overlap(cause, path))
            .map(|(_, consequence)| &**consequence)
    }

    /// Whether the value differs on every read, and the planned one is applied.
    pub(super) fn is_volatile(&self, address: &ResourceInstance, path: &Path) -> bool {
        self.volatile.iter().any(|kept| kept.accepts(address, Some(path)))
    }

    /// Whether the instance was not read because of another finding.
    pub(super) fn is_skipped(&self, address: &ResourceInstance) -> bool {
        self.skipped.contains(address)
    }

    /// A change that reads the instance.
    pub(super) fn reader(&self, address: &ResourceInstance) -> Option<&ChangeKey> {
        self.readers.get(address)?.first().map(|(_, key)| key)
    }
}
