//! Walks a graph concurrently, visiting each vertex after its dependencies.

use super::{Graph, VertexId};
use std::collections::VecDeque;
use std::future::Future;
use std::hash::Hash;
use std::sync::Arc;
use tokio::task::JoinSet;
use tracing::Instrument;
use values::remedy;

/// How the visit of one vertex ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Walked {
    /// Its dependents may be visited.
    Done,
    /// It or one of its dependencies failed or was deferred, so its dependents are skipped.
    Failed,
}

/// A boxed visit. Rust compiles an `async fn` in the crate that boxes or spawns it, and with that
/// crate's optimisation level. Plans and applies return this, so that their work is compiled once,
/// in this crate.
pub type Visit = futures::future::BoxFuture<'static, Walked>;

/// Scheduling rules for a vertex in addition to its edges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// No further rules.
    Works,
    /// The vertex is visited even if its dependencies failed.
    CleansUp,
    /// The vertex starts a provider process, which takes one of a limited number of slots. If the
    /// graph frees slots, it waits until one is free and it is the last thing that some other
    /// vertex waits for. If nothing else can run, it starts regardless.
    TakesSlot,
    /// The vertex stops a provider process and frees its slot. It is visited even if its
    /// dependencies failed.
    FreesSlot,
}

/// How many visits may be in flight.
#[derive(Clone, Copy)]
pub struct Width {
    pub(crate) parallelism: usize,
    /// The visits beyond `parallelism`, which need no permit or are waiting for one.
    pub(crate) waiting: usize,
}

impl Width {
    /// Makes room for more visits that wait without a permit.
    #[must_use]
    pub fn and_waiting(self, more: usize) -> Width {
        Width { waiting: self.waiting.saturating_add(more), ..self }
    }
}

/// Visits every vertex after its dependencies, passing `shared` to each visit. `visit` itself must
/// limit its work to `parallelism`, which is also the number of slots. Dependents of a failed
/// vertex are skipped, except those that clean up.
///
/// The graph must have no cycles. Returns when nothing is left to visit or in flight.
pub async fn walk<V, S, F>(
    graph: impl Into<Arc<Graph<V>>>,
    shared: &Arc<S>,
    Width { parallelism, waiting }: Width,
    visit: fn(Arc<S>, V) -> F,
    role: fn(&V) -> Role,
) where
    V: Clone + Eq + Hash + Send + Sync + 'static,
    S: Send + Sync + 'static,
    F: Future<Output = Walked> + Send + 'static,
{
    let graph: Arc<Graph<V>> = graph.into();
    let shared = shared.clone();
    // Schedule in a task, because the caller may be on a thread outside the runtime, which every
    // finished visit would have to wake.
    let mut scheduling = JoinSet::new();
    let audience = remedy::current();
    let scheduler = async move {
        let mut schedule = Schedule::new(&graph, parallelism, role);
        let mut running = JoinSet::new();
        let at_once = parallelism.saturating_add(waiting);
        loop {
            while running.len() < at_once
                && let Some(id) = schedule.next(running.is_empty())
            {
                let visited = visit(shared.clone(), graph.vertex(id).clone());
                let visited = remedy::scope(audience.clone(), visited);
                running.spawn(async move { (id, visited.await) }.in_current_span());
            }
            let Some((id, outcome)) = next_to_end(&mut running).await else { return };
            schedule.release(id, outcome);
        }
    };
    scheduling.spawn(scheduler.in_current_span());
    next_to_end(&mut scheduling).await;
}

/// `None` if no task is left or the runtime is shutting down.
async fn next_to_end<T: 'static>(tasks: &mut JoinSet<T>) -> Option<T> {
    match tasks.join_next().await? {
        Ok(result) => Some(result),
        // A panic in a visit is a bug, and must not look like a finished walk.
        Err(error) => std::panic::resume_unwind(error.try_into_panic().ok()?),
    }
}

/// Decides which vertex to visit next.
struct Schedule<'g, V> {
    graph: &'g Graph<V>,
    roles: Vec<Role>,
    dependents: Vec<Vec<VertexId>>,
    /// The number of unfinished dependencies of each vertex.
    waiting: Vec<usize>,
    failed: Vec<bool>,
    ready: VecDeque<VertexId>,
    slots: Option<Slots>,
}

struct Slots {
    limit: usize,
    taken: usize,
    /// Vertices whose dependencies are done, and that wait only until another provider process may
    /// start.
    queued: VecDeque<VertexId>,
    /// For each unfinished vertex, whether it is the last dependency of some other vertex.
    needed: Vec<bool>,
}

impl<'g, V: Clone + Eq + Hash> Schedule<'g, V> {
    fn new(graph: &'g Graph<V>, limit: usize, role: impl Fn(&V) -> Role) -> Self {
        let roles: Vec<Role> = graph.ids().map(|id| role(graph.vertex(id))).collect();
        let slots =
            || Slots { limit, taken: 0, queued: VecDeque::new(), needed: vec![false; graph.len()] };
        let mut schedule = Schedule {
            graph,
            dependents: graph.dependents(),
            waiting: graph.ids().map(|id| graph.dependencies(id).count()).collect(),
            failed: vec![false; graph.len()],
            ready: VecDeque::new(),
            slots: roles.contains(&Role::FreesSlot).then(slots),
            roles,
        };
        for id in graph.ids() {
            schedule.consider(id);
        }
        schedule
    }

    /// Updates a vertex's readiness. Called whenever its number of unfinished dependencies drops.
    fn consider(&mut self, id: VertexId) {
        match (self.waiting[id.index()], self.roles[id.index()], &mut self.slots) {
            (0, Role::TakesSlot, Some(slots)) => slots.queued.push_back(id),
            (0, ..) => self.ready.push_back(id),
            (1, _, Some(slots)) => {
                for on in self.graph.dependencies(id) {
                    slots.needed[on.index()] = true;
                }
            }
            _ => {}
        }
    }

    /// `idle` is true if no visit is in flight.
    fn next(&mut self, idle: bool) -> Option<VertexId> {
        loop {
            let id = self.ready.pop_front().or_else(|| self.slots.as_mut()?.take(idle))?;
            let cleans_up = matches!(self.roles[id.index()], Role::CleansUp | Role::FreesSlot);
            if cleans_up || !self.failed[id.index()] {
                return Some(id);
            }
            self.release(id, Walked::Failed);
        }
    }

    fn release(&mut self, id: VertexId, outcome: Walked) {
        if let (Role::FreesSlot, Some(slots)) = (self.roles[id.index()], &mut self.slots) {
            slots.taken = slots.taken.saturating_sub(1);
        }
        for dependent in std::mem::take(&mut self.dependents[id.index()]) {
            self.failed[dependent.index()] |= outcome == Walked::Failed;
            self.waiting[dependent.index()] -= 1;
            self.consider(dependent);
        }
    }
}

impl Slots {
    fn take(&mut self, idle: bool) -> Option<VertexId> {
        if self.taken >= self.limit && !idle {
            return None;
        }
        let needed = self.queued.iter().position(|id| self.needed[id.index()]);
        let id = self.queued.remove(needed.or(idle.then_some(0))?)?;
        self.taken += 1;
        Some(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;

    #[tokio::test]
    async fn order_is_kept_and_dependents_of_failures_are_skipped() {
        let mut g = Graph::new();
        let a = g.add("a");
        let b = g.add("b");
        let c = g.add("c");
        let d = g.add("d");
        g.connect(b, a);
        g.connect(c, b);
        g.connect(d, a);
        let close = g.add("close");
        g.connect(close, c);
        let seen = Arc::new(Mutex::new(Vec::new()));
        let visit = |seen: Arc<Mutex<Vec<&'static str>>>, v| async move {
            seen.lock().unwrap().push(v);
            if v == "b" { Walked::Failed } else { Walked::Done }
        };
        walk(g, &seen, Width { parallelism: 10, waiting: 0 }, visit, |v| {
            if *v == "close" { Role::CleansUp } else { Role::Works }
        })
        .await;
        let mut seen = seen.lock().unwrap().clone();
        assert_eq!(seen[0], "a");
        seen.sort();
        assert_eq!(seen, ["a", "b", "close", "d"]);
    }
}
