//! Tries every sequence of a family's actions, shortest first.

use crate::layout::{Estate, Layout};
use crate::oracle::Violation;
use crate::service::{Action, Fault, Service};
use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};

#[derive(Clone, Copy)]
pub(crate) struct Family {
    pub(crate) layout: Layout,
    /// The estates that require approvals.
    pub(crate) approvals: &'static [Estate],
    /// What happens before the search begins.
    pub(crate) opening: &'static [Action],
    pub(crate) actions: &'static [Action],
    pub(crate) depth: usize,
}

fn is_soak() -> bool {
    std::env::var_os("PLUMB_TEST_SOAK").is_some()
}

impl Family {
    /// The shortest history that breaks each rule. A history ends at its first violation.
    #[expect(clippy::print_stdout, reason = "shown with --nocapture")]
    pub(crate) fn search(&self, fault: Option<Fault>) -> BTreeMap<Violation, Vec<Action>> {
        let mut start = Service::new(self.layout, self.approvals, fault);
        for action in self.opening {
            start.act(*action).expect("a possible opening");
        }
        let hasher = RandomState::new();
        let mut seen = HashSet::new();
        let mut violations = BTreeMap::new();
        if let Some(violation) = start.violation(true) {
            return [(violation, self.opening.to_vec())].into();
        }
        let mut level = vec![(start, self.opening.to_vec())];
        for depth in 1..=self.depth {
            for (before, history) in std::mem::take(&mut level) {
                for &action in self.actions {
                    let mut service = before.clone();
                    if service.act(action).is_none() || !seen.insert(hasher.hash_one(&service)) {
                        continue;
                    }
                    let history = [&history[..], &[action]].concat();
                    // Going on to the head takes several more actions.
                    let goes_to_head = depth < self.depth || is_soak();
                    match service.violation(goes_to_head) {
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

    /// Checks that a planted fault breaks this rule.
    pub(crate) fn finds(&self, fault: Fault, violation: Violation) {
        let violations = self.search(Some(fault));
        assert!(violations.contains_key(&violation), "{fault:?}: {violations:?}");
    }

    pub(crate) fn check(mut self) {
        self.depth += usize::from(is_soak());
        let violations = self.search(None);
        let lines: Vec<_> =
            violations.iter().map(|(rule, history)| format!("{rule:?}: {history:?}")).collect();
        assert!(violations.is_empty(), "{}", lines.join("\n"));
    }
}
