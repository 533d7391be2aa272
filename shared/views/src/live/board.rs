//! Tracks running and remaining operations for the live display.

use crate::activity::Clock;
use crate::ephemeral::words;
use engine_model::environment::hooks::{EphemeralStep, Hook, HookAction, HookObject};
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::Value;
use values::address::{ConfigResource, ResourceInstance, ResourceMode, shown};

/// The maximum number of waiting instances whose dependencies are examined.
const MAX_EXAMINED_INSTANCES: usize = 50;
/// The maximum number of waiting instances that are shown.
const SHOWN: usize = 3;

/// The kind of work in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Refreshing and planning.
    Planning,
    /// Applying a plan.
    Applying,
}

/// One operation under way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Running {
    /// The instance's address, with the deposed key if there is one.
    pub name: String,
    /// The operation, such as `Creating...`.
    pub verb: String,
    /// When it began, in milliseconds since the epoch.
    pub since: i64,
}

/// An instance that waits for others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// The instance's address.
    pub name: String,
    /// The resources whose changes come first.
    pub on: Vec<String>,
}

/// A snapshot of the progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progressing {
    /// The kind of work.
    pub phase: Phase,
    /// When it began, in milliseconds since the epoch.
    pub since: i64,
    /// The running operations, oldest first.
    pub running: Vec<Running>,
    /// Some of the waiting instances.
    pub waiting: Vec<Waiting>,
    /// How many steps have not begun.
    pub to_begin: usize,
    /// How many steps have succeeded.
    pub done: usize,
    /// How many steps have failed.
    pub failed: usize,
    /// The total number of steps, if there is a plan. A replacement counts as two.
    pub total: Option<usize>,
}

/// A hook that tracks running operations.
pub struct Board {
    clock: Clock,
    inner: Mutex<Option<Work>>,
}

type Key = (ResourceInstance, Option<String>);

struct Work {
    phase: Phase,
    since: i64,
    running: HashMap<Key, Running>,
    to_do: Option<ToDo>,
    done: usize,
    failed: usize,
}

/// The remaining work of a plan.
#[derive(Default)]
struct ToDo {
    total: usize,
    /// Steps that are left, by instance.
    left: BTreeMap<ResourceInstance, usize>,
    /// The resources that each instance's change depends on.
    after: HashMap<ResourceInstance, Arc<[ConfigResource]>>,
    /// How many instances of a resource are left.
    unfinished: HashMap<ConfigResource, usize>,
    /// For each resource, those that must be deleted before it.
    dependents: HashMap<ConfigResource, BTreeSet<ConfigResource>>,
    /// Instances that are deleted without being replaced.
    deletions: BTreeSet<ResourceInstance>,
}

impl Board {
    /// An empty board.
    pub fn new(clock: Clock) -> Board {
        Board { clock, inner: Mutex::default() }
    }

    /// Starts to track the apply of `plan`, or planning if there is none.
    pub fn begin(&self, plan: Option<&Plan>) {
        let phase = match plan {
            Some(_) => Phase::Applying,
            None => Phase::Planning,
        };
        let work = Work {
            phase,
            since: self.now(),
            running: HashMap::new(),
            to_do: plan.map(ToDo::from_plan),
            done: 0,
            failed: 0,
        };
        *self.lock() = Some(work);
    }

    /// Stops tracking.
    pub fn end(&self) {
        *self.lock() = None;
    }

    /// The current progress, or `None` if no work is being tracked.
    pub fn progressing(&self) -> Option<Progressing> {
        let inner = self.lock();
        let work = inner.as_ref()?;
        let mut running: Vec<Running> = work.running.values().cloned().collect();
        running.sort_by(|a, b| a.since.cmp(&b.since).then_with(|| a.name.cmp(&b.name)));
        let is_running =
            |address: &ResourceInstance| work.running.keys().any(|(running, _)| running == address);
        let to_do = work.to_do.as_ref();
        let remaining = to_do.map_or(0, |to_do| to_do.left.values().sum());
        Some(Progressing {
            phase: work.phase,
            since: work.since,
            waiting: to_do.map(|to_do| to_do.waiting(is_running)).unwrap_or_default(),
            to_begin: usize::saturating_sub(remaining, running.len()),
            running,
            done: work.done,
            failed: work.failed,
            total: to_do.map(|to_do| to_do.total),
        })
    }

    fn now(&self) -> i64 {
        (self.clock)().as_millisecond()
    }

    fn lock(&self) -> MutexGuard<'_, Option<Work>> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn start(&self, object: &HookObject<'_>, verb: impl Into<String>) -> HookAction {
        let name = match object.deposed {
            Some(key) => format!("{} (deposed object {key})", object.address),
            None => shown(object.address),
        };
        let running = Running { name, verb: verb.into(), since: self.now() };
        if let Some(work) = &mut *self.lock() {
            work.running.insert(key(object), running);
        }
        HookAction::Continue
    }

    /// Changes the verb of a running operation, keeping its start time.
    fn change(&self, address: &ResourceInstance, verb: String) -> HookAction {
        if let Some(work) = &mut *self.lock()
            && let Some(running) = work.running.get_mut(&(address.clone(), None))
        {
            running.verb = verb;
        }
        HookAction::Continue
    }

    fn stop(&self, object: &HookObject<'_>, succeeded: bool) -> HookAction {
        if let Some(work) = &mut *self.lock()
            && work.running.remove(&key(object)).is_some()
        {
            if succeeded {
                work.done += 1;
            } else {
                work.failed += 1;
            }
            if let Some(to_do) = &mut work.to_do {
                to_do.finish(object.address, succeeded);
            }
        }
        HookAction::Continue
    }
}

fn key(object: &HookObject<'_>) -> Key {
    (object.address.clone(), object.deposed.map(ToString::to_string))
}

fn current(address: &ResourceInstance) -> HookObject<'_> {
    HookObject { address, deposed: None }
}

impl ToDo {
    fn from_plan(plan: &Plan) -> ToDo {
        let mut to_do = ToDo::default();
        let changes = plan.changes.resources.iter();
        for change in changes.filter(|change| steps(change) > 0) {
            let resource = change.address.config();
            to_do.total += steps(change);
            let remaining = to_do.left.entry(change.address.clone()).or_default();
            if *remaining == 0 {
                *to_do.unfinished.entry(resource.clone()).or_default() += 1;
            }
            *remaining += steps(change);
            if change.action == Action::Delete {
                if change.deposed.is_none() {
                    to_do.deletions.insert(change.address.clone());
                }
                for dependency in change.dependencies.iter().filter(|other| **other != resource) {
                    let dependents = to_do.dependents.entry(dependency.clone()).or_default();
                    dependents.insert(resource.clone());
                }
            } else {
                to_do.after.insert(change.address.clone(), change.dependencies.clone());
            }
        }
        to_do
    }

    fn finish(&mut self, address: &ResourceInstance, succeeded: bool) {
        let Some(remaining) = self.left.get_mut(address) else { return };
        *remaining = if succeeded {
            remaining.saturating_sub(1)
        } else {
            // After a failure, the instance's remaining steps are not tried.
            0
        };
        if *remaining == 0 {
            self.left.remove(address);
            if let Some(unfinished) = self.unfinished.get_mut(&address.config()) {
                *unfinished = unfinished.saturating_sub(1);
            }
        }
    }

    fn waiting(&self, is_running: impl Fn(&ResourceInstance) -> bool) -> Vec<Waiting> {
        let unfinished = |resource: &&ConfigResource| {
            self.unfinished.get(*resource).is_some_and(|instances| *instances > 0)
        };
        let begin =
            self.left.keys().filter(|address| !is_running(address)).take(MAX_EXAMINED_INSTANCES);
        let waiting = begin.filter_map(|address| {
            let own_block = address.config();
            let on: Vec<String> = if self.deletions.contains(address) {
                self.dependents
                    .get(&own_block)
                    .into_iter()
                    .flatten()
                    .filter(unfinished)
                    .map(ToString::to_string)
                    .collect()
            } else {
                let others = self
                    .after
                    .get(address)
                    .into_iter()
                    .flat_map(|after| after.iter())
                    .filter(|other| **other != own_block);
                others.filter(unfinished).map(ToString::to_string).collect()
            };
            (!on.is_empty()).then(|| Waiting { name: shown(address), on })
        });
        waiting.take(SHOWN).collect()
    }
}

/// How many provider calls a change takes.
fn steps(change: &ResourceInstanceChange) -> usize {
    match change.action {
        Action::NoOp => 0,
        Action::Delete if change.address.resource.mode != ResourceMode::Managed => 0,
        Action::Create | Action::Read | Action::Update | Action::Delete | Action::Forget => 1,
        Action::DeleteThenCreate | Action::CreateThenDelete => 2,
    }
}

impl Hook for Board {
    fn pre_refresh(&self, object: &HookObject<'_>, _before: &Value) -> HookAction {
        self.start(object, "Refreshing state...")
    }
    fn post_refresh(&self, object: &HookObject<'_>, _before: &Value, _after: &Value) -> HookAction {
        self.stop(object, true)
    }
    fn pre_read(&self, address: &ResourceInstance) -> HookAction {
        self.start(&current(address), "Reading...")
    }
    fn post_read(&self, address: &ResourceInstance, result: Result<&Value, &str>) -> HookAction {
        self.stop(&current(address), result.is_ok())
    }
    fn pre_apply(
        &self,
        object: &HookObject<'_>,
        action: Action,
        _before: &Value,
        _after: &Value,
    ) -> HookAction {
        let verb = match action {
            Action::Update => "Modifying...",
            Action::Delete => "Destroying...",
            Action::Read => "Reading...",
            Action::Forget => "Forgetting...",
            _ => "Creating...",
        };
        self.start(object, verb)
    }
    fn post_apply(
        &self,
        object: &HookObject<'_>,
        _action: Action,
        _after: &Value,
        error: Option<&str>,
    ) -> HookAction {
        self.stop(object, error.is_none())
    }
    fn pre_provision(&self, address: &ResourceInstance, kind: &str) -> HookAction {
        self.change(address, format!("Provisioning with '{kind}'..."))
    }
    fn pre_ephemeral(&self, address: &ResourceInstance, step: EphemeralStep) -> HookAction {
        self.start(&current(address), format!("{}...", words(step).start))
    }
    fn post_ephemeral(
        &self,
        address: &ResourceInstance,
        _step: EphemeralStep,
        error: Option<&str>,
    ) -> HookAction {
        self.stop(&current(address), error.is_none())
    }
}
