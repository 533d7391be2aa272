//! The size of a team, and its share of the quotas.

/// The number of estates for which the quotas have their real values.
pub(super) const FULL: usize = 1_000;

#[derive(Clone, Copy, Debug)]
pub(super) struct Size {
    pub(super) estates: usize,
    pub(super) hours: usize,
    /// The number of equal stages of a rollout. With 0, there are none.
    pub(super) stages: usize,
}

impl Size {
    /// The number of pull requests that change one estate. Each has three pushes, with its merge.
    pub(super) fn pull_requests(self) -> usize {
        (50 * self.hours * self.estates / FULL / 3).max(2)
    }

    /// The team's share of a quota. It is at least a tenth, because even one estate needs requests.
    pub(super) fn share(self, quota: usize) -> usize {
        quota * self.estates.max(FULL / 10) / FULL
    }
}
