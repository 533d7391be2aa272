//! Tries every sequence of a family's actions, shortest first.

use crate::oracle::Violation;
use crate::repository::Stage;
use crate::service::{Action, Fault, Service};
use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};

#[derive(Clone, Copy)]
pub(crate) struct Family {
    /// The estates that require approvals.
    pub(crate) approvals: &'static [Stage],
    /// What happens before the search begins.
    pub(crate) opening: &'static [Action],
    pub(crate) actions: &'static [Action],
    pub(crate) depth: usize,
}

impl Family {
    /// The shortest history that breaks each rule. A history ends at its first violation.
    #[expect(clippy::print_stdout, reason = "shown with --nocapture")]
    pub(crate) fn search(&self, fault: Option<Fault>) -> BTreeMap<Violation, Vec<Action>> {
        let mut start = Service::new(self.approvals, fault);
        for action in self.opening {
            start.act(*action).expect("a possible opening");
        }
        let hasher = RandomState::new();
        let mut seen = HashSet::new();
        let mut violations = BTreeMap::new();
        let mut level = vec![(start, self.opening.to_vec())];
        for depth in 1..=self.depth {
            for (before, history) in std::mem::take(&mut level) {
                for &action in self.actions {
                    let mut service = before.clone();
                    if service.act(action).is_none() || !seen.insert(hasher.hash_one(&service)) {
                        continue;
                    }
                    let history = [&history[..], &[action]].concat();
                    match service.oracle.violation.or_else(|| service.violation_at_rest()) {
                        Some(violation) => {
                            violations.entry(violation).or_insert(history);
                        }
                        None if depth < self.depth => level.push((service, history)),
                        None => {}
                    }
                }
            }
        }
        println!("{} states to depth {}", seen.len(), self.depth);
        violations
    }

    pub(crate) fn check(mut self) {
        self.depth += usize::from(std::env::var_os("PLUMB_TEST_SOAK").is_some());
        let violations = self.search(None);
        let lines: Vec<_> =
            violations.iter().map(|(rule, history)| format!("{rule:?}: {history:?}")).collect();
        assert!(violations.is_empty(), "{}", lines.join("\n"));
    }
}
