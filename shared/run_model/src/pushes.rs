//! The pushes to a pull request that webhooks have reported. Hosts deliver them in any order, and
//! may lose or repeat one.

use serde::{Deserialize, Serialize};

/// The most pushes that are kept.
const MAX_PUSHES: usize = 50;

/// The latest pushes, in the order of their deliveries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pushes(Vec<Push>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Push {
    /// `None` if the pull request was opened, reopened or retargeted, and always at Gitea.
    before: Option<String>,
    after: String,
}

impl Pushes {
    /// Adds a delivery, unless it only repeats the last one.
    pub fn add(&mut self, before: Option<&str>, after: &str) {
        let push = Push { before: before.map(str::to_owned), after: after.to_owned() };
        let is_repeated = |last: &Push| *last == push || (before.is_none() && last.after == after);
        if !self.0.last().is_some_and(is_repeated) {
            self.0.push(push);
            self.0.drain(..self.0.len().saturating_sub(MAX_PUSHES));
        }
    }

    /// Whether each delivery has followed from the one before it and brought a new commit, so that
    /// none can be late.
    pub fn are_in_order(&self) -> bool {
        let follows = |pair: &[Push]| pair[1].before.as_ref() == Some(&pair[0].after);
        let is_new = |(at, push): (usize, &Push)| self.position(&push.after) == Some(at);
        self.0.windows(2).all(follows) && self.0.iter().enumerate().all(is_new)
    }

    /// How often the last delivery's push has happened before. A webhook that is only delivered
    /// again does not follow from the one before it. If the host names no previous commits, every
    /// return to a commit counts.
    pub fn repetition(&self) -> usize {
        let Some(last) = self.0.last() else { return 0 };
        let repetitions = (0..self.0.len()).filter(|at| self.0[*at] == *last);
        let follows = |previous: &Push| match &last.before {
            Some(before) => *before == previous.after,
            None => previous.before.is_none(),
        };
        repetitions.skip(1).filter(|at| follows(&self.0[at - 1])).count()
    }

    /// The position of a commit's last delivery.
    pub fn position(&self, commit: &str) -> Option<usize> {
        self.0.iter().rposition(|push| push.after == commit)
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Whether a commit is no longer the pull request's head. `head` is what the host says, if it
    /// does. It may lag behind its webhooks, and then names a commit that they have replaced.
    pub fn is_outdated(&self, commit: &str, head: Option<&str>) -> bool {
        match head {
            Some(head) => head != commit && (self.is_replaced(commit) || !self.is_replaced(head)),
            None => self.is_replaced(commit),
        }
    }

    /// Whether pushes have left a commit at least as often as they have led to it.
    fn is_replaced(&self, commit: &str) -> bool {
        let departures =
            self.0.iter().filter(|push| push.before.as_deref() == Some(commit)).count();
        let arrivals = self.0.iter().filter(|push| push.after == commit);
        let pushed = arrivals.clone().filter(|push| push.before.is_some()).count();
        let is_first = arrivals.take(1).any(|push| push.before.is_none());
        departures > 0 && departures >= pushed + usize::from(is_first)
    }
}
