//! Collects the results of conditions from concurrent vertices.

use super::{CheckResult, CheckStatus};
use language::diagnostics::Checkable;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};
use values::address::ModuleInstance;

/// One condition of an object, by its index among those of its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    Validation(usize),
    Precondition(usize),
    Postcondition(usize),
    Assertion(usize),
}

/// The results so far for one object.
#[derive(Default)]
struct ObjectResults {
    rules: BTreeMap<Rule, (CheckStatus, Option<String>)>,
    /// Why the data source of a check block could not be read.
    unread: Vec<String>,
}

/// The results by module instance and object. If a condition is evaluated again, the last result
/// wins.
#[derive(Default)]
pub struct Collected(Mutex<HashMap<(ModuleInstance, Checkable), ObjectResults>>);

impl Collected {
    fn lock(&self) -> MutexGuard<'_, HashMap<(ModuleInstance, Checkable), ObjectResults>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the result of a condition.
    pub fn add(
        &self,
        module: &ModuleInstance,
        object: Checkable,
        rule: Rule,
        status: CheckStatus,
        problem: Option<String>,
    ) {
        let mut entries = self.lock();
        let entry = entries.entry((module.clone(), object)).or_default();
        entry.rules.insert(rule, (status, problem));
    }

    /// Moves in the results of `other` for objects that have none here.
    pub fn add_missing(&self, other: &Collected) {
        let mut entries = self.lock();
        for (object, entry) in std::mem::take(&mut *other.lock()) {
            entries.entry(object).or_insert(entry);
        }
    }

    /// Adds why the data source of a check block could not be read.
    pub fn add_unread(&self, module: &ModuleInstance, check: Checkable, problem: String) {
        let mut entries = self.lock();
        let entry = entries.entry((module.clone(), check)).or_default();
        if !entry.unread.contains(&problem) {
            entry.unread.push(problem);
        }
    }

    /// Whether a check block's data source could not be read, so that there is nothing to assert.
    pub fn is_unread(&self, module: &ModuleInstance, check: Checkable) -> bool {
        self.lock().get(&(module.clone(), check)).is_some_and(|entry| !entry.unread.is_empty())
    }

    /// The combined result of an object that has `rules` conditions. `None` if none was evaluated.
    pub fn result(
        &self,
        module: &ModuleInstance,
        object: Checkable,
        rules: usize,
    ) -> Option<CheckResult> {
        let entries = self.lock();
        let entry = entries.get(&(module.clone(), object))?;
        let mut result = CheckResult::default();
        if entry.rules.len() < rules {
            result.status = CheckStatus::Unknown;
        }
        if !entry.unread.is_empty() {
            result.status = CheckStatus::Fail;
            result.problems.extend(entry.unread.iter().cloned());
        }
        for (status, problem) in entry.rules.values() {
            result.status = result.status.max(*status);
            result.problems.extend(problem.clone());
        }
        result.problems.sort_unstable();
        Some(result)
    }
}
