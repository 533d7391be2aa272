//! How long the calls at each vertex of the apply graph take, and how much they delay other calls.

use engine_evaluate::graph::VertexId;
use engine_model::plan::changes::ResourceInstanceChange;
use providers::limits::CallLimit;
use std::time::Duration;

#[derive(Clone, Copy, Default)]
pub(in crate::applying) struct Cost {
    pub(in crate::applying) duration: Duration,
    /// The sum of this over any calls, divided by the parallelism, is how long they take together.
    /// It exceeds `duration` if a user's limit lets fewer of them run.
    pub(in crate::applying) work: Duration,
    /// Whether a user's limit has raised either of these.
    pub(in crate::applying) is_limited: bool,
}

/// The cost of each vertex, in the graph's order.
pub(in crate::applying) struct Costs<'a> {
    pub(super) parallelism: usize,
    limits: &'a [CallLimit],
    by_vertex: Vec<Cost>,
}

impl<'a> Costs<'a> {
    pub(in crate::applying) fn new(parallelism: usize, limits: &'a [CallLimit]) -> Costs<'a> {
        Costs { parallelism: parallelism.max(1), limits, by_vertex: Vec::new() }
    }

    /// Adds the next vertex. `change` is set if it changes an object or reads a data source.
    pub(in crate::applying) fn push(
        &mut self,
        duration: Duration,
        change: Option<&ResourceInstanceChange>,
    ) {
        let mut cost = Cost { duration, work: duration, is_limited: false };
        let applies = |limit: &&CallLimit| {
            change.is_some_and(|change| {
                limit.applies_to(&change.provider.provider, &change.address.resource.ty)
            })
        };
        let parallelism = saturated(self.parallelism);
        for limit in self.limits.iter().filter(applies) {
            if let Some(most) = limit.concurrency {
                cost.work =
                    cost.work.max(duration.saturating_mul(parallelism) / saturated(most.get()));
            }
            if let Some(interval) = limit.interval() {
                cost.duration = cost.duration.max(interval);
                cost.work = cost.work.max(interval.saturating_mul(parallelism));
            }
        }
        cost.is_limited = cost.work > duration;
        self.by_vertex.push(cost);
    }

    pub(in crate::applying) fn for_vertex(&self, id: VertexId) -> Cost {
        self.by_vertex[id.index()]
    }

    /// How long a limited call keeps the next one from starting. `None` if no limit slows it.
    pub(super) fn spacing(&self, id: VertexId) -> Option<Duration> {
        let Cost { duration, work, .. } = self.for_vertex(id);
        (work > duration).then(|| work / saturated(self.parallelism))
    }
}

fn saturated(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
