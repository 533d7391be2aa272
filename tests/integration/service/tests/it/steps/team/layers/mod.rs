//! A seeded search for faults in the order of estates. Its world has up to two stages of three
//! layers, each of which reads the output of the one before.
//!
//! A seed selects a [`variant`] and the team's [`actions`], and the [`oracle`] names each promise
//! that the service breaks. `LAYER_SEEDS=FIRST..END` runs other seeds, and `LAYER_HISTORY=1` prints
//! the history of those that pass too.

mod actions;
mod content;
mod edits;
mod objects;
mod observation;
mod oracle;
mod people;
mod rest;
mod search;
mod variant;

use super::service::Service;
use content::Content;
use oracle::{Oracle, Run, Violation};
use run_model::deployment::HostKind;
use run_model::reference::RunReference;
use std::collections::BTreeMap;
use variant::Variant;

struct World {
    service: Service,
    variant: Variant,
    oracle: Oracle,
    /// The runs whose commit is known, by their IDs.
    runs: BTreeMap<String, Run>,
    /// The runs whose last plan was empty, and that have not ended.
    empty_plans: Vec<RunReference>,
    /// The runs that have failed or were declined, and that nobody has retried.
    unsuccessful: Vec<RunReference>,
    /// The first violation of each kind.
    violations: BTreeMap<Violation, String>,
}

impl World {
    fn from_seed(seed: u64) -> World {
        // The simulated state machine cannot start the six runs of one GitLab webhook.
        let host = if seed.is_multiple_of(6) { HostKind::GitLab } else { HostKind::GitHub };
        let stages = if seed.is_multiple_of(2) { 1 } else { 2 };
        // Neighbouring seeds would otherwise begin with similar choices.
        let service = Service::new(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15), host);
        let variant = Variant::random(&service, host, stages);
        service.log_event(format!("{variant:?}"));
        service.host.lock().git.commits[0].files = Some(Content::default().files(&variant));
        service.upload(&variant.settings(None));
        World {
            service,
            oracle: Oracle::new(&variant),
            variant,
            runs: BTreeMap::new(),
            empty_plans: Vec::new(),
            unsuccessful: Vec::new(),
            violations: BTreeMap::new(),
        }
    }

    /// Adds a line to the history, after the violations that the oracle has found since the last.
    fn log(&mut self, line: String) {
        for (violation, details) in std::mem::take(&mut self.oracle.violations) {
            self.service.log_event(format!("VIOLATION {violation:?}: {details}"));
            self.violations.entry(violation).or_insert(details);
        }
        self.service.log_event(line);
    }

    fn one_in(&self, chances: usize) -> bool {
        self.service.pick(chances) == 0
    }

    fn one_of<T: Clone>(&self, choices: &[T]) -> Option<T> {
        if choices.is_empty() {
            return None;
        }
        Some(choices[self.service.pick(choices.len())].clone())
    }

    fn shuffled<T>(&self, mut items: Vec<T>) -> Vec<T> {
        for end in (1..items.len()).rev() {
            items.swap(end, self.service.pick(end + 1));
        }
        items
    }
}
