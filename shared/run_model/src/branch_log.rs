//! The recent history of a branch, examined once for all its estates.
//!
//! The log lists the branch's moves in the order in which they happened, force pushes included. A
//! position in it is a commit, and means the last time that this commit was the head. Commits are
//! named by their full hashes.

use crate::changed_paths::ChangedPaths;
use crate::settings_change::SettingsChange;
use crate::title::Title;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

const MAX_DELIVERIES: usize = 100;
/// The [size](Move::size) to which a log is shortened, once it has twice as much.
const KEPT_SIZE: usize = 4_000;
/// The size from which a log is shortened even if estates still lack pushes in the dropped part.
const MAX_LOG_SIZE: usize = 10 * KEPT_SIZE;
/// The size of a move without its lists.
const SIZE_OF_MOVE: usize = 25;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BranchLog {
    /// The head before the first move.
    start: String,
    moves: Vec<Move>,
    /// The last pushes that webhooks have reported, in the order of their arrival.
    deliveries: Vec<Delivery>,
}

/// A step of the branch: one commit, one merge, or several commits that were not told apart.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Move {
    pub before: String,
    pub after: String,
    /// The last commit of its push. Pushes that were found together without webhooks count as one.
    pub push: String,
    /// The title of the commit `after`, if the move adds it and the title is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<Title>,
    /// The commits that it adds, oldest first.
    pub added: Vec<LoggedCommit>,
    /// The commits that a force push removes. `None` if the host cannot say.
    pub removed: Option<BTreeSet<String>>,
    pub files: ChangedPaths,
    #[serde(default, skip_serializing_if = "SettingsChange::is_empty")]
    pub settings: SettingsChange,
    /// Who pushed it, and any authors whom only the webhook names. Empty until that arrives.
    pub pushers: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LoggedCommit {
    pub sha: String,
    /// Logins and addresses.
    pub authors: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_merge: bool,
}

/// A push, as its webhook reports it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Delivery {
    /// `None` if the push has created the branch.
    pub before: Option<String>,
    pub after: String,
    pub pusher: String,
    #[serde(default)]
    pub authors: BTreeSet<String>,
}

impl Move {
    /// A move about which the host can say nothing. It affects every estate.
    pub fn unknown(before: &str, after: &str) -> Move {
        let last = LoggedCommit { sha: after.to_owned(), authors: [].into(), is_merge: false };
        Move {
            before: before.to_owned(),
            after: after.to_owned(),
            push: after.to_owned(),
            title: None,
            added: vec![last],
            removed: None,
            files: ChangedPaths::everything(),
            settings: SettingsChange::default(),
            pushers: BTreeSet::new(),
        }
    }

    /// A change of which only the files are known, as a webhook or a pull request lists them.
    pub fn from_files(files: &[String]) -> Move {
        let files = files.iter().collect();
        let settings = SettingsChange::unknown();
        Move { files, settings, ..Move::unknown("", "") }
    }

    pub fn removes(&self, commit: &str) -> bool {
        self.removed.as_ref().is_some_and(|removed| removed.contains(commit))
    }

    /// Whether it takes the branch back to an earlier commit.
    pub(crate) fn is_reset(&self) -> bool {
        self.added.is_empty()
    }

    fn is_fast_forward(&self) -> bool {
        self.removed.as_ref().is_some_and(BTreeSet::is_empty)
    }

    fn adds(&self, commit: &str) -> bool {
        self.added.iter().any(|added| added.sha == commit)
    }

    /// Roughly, the number of paths and hashes that it takes to store.
    fn size(&self) -> usize {
        let removed = self.removed.as_ref().map_or(0, BTreeSet::len);
        SIZE_OF_MOVE + self.files.len() + self.added.len() + removed
    }
}

impl BranchLog {
    pub fn starting_at(commit: &str) -> BranchLog {
        let start = commit.to_owned();
        BranchLog { start, moves: Vec::new(), deliveries: Vec::new() }
    }

    pub fn start(&self) -> &str {
        &self.start
    }

    pub fn head(&self) -> &str {
        self.moves.last().map_or(&self.start, |last| &last.after)
    }

    pub fn moves(&self) -> &[Move] {
        &self.moves
    }

    /// The moves after a position. `None` if the log does not have that position.
    pub fn since(&self, commit: &str) -> Option<&[Move]> {
        match self.moves.iter().rposition(|step| step.after == commit) {
            Some(index) => Some(&self.moves[index + 1..]),
            None => (self.start == commit).then_some(&self.moves),
        }
    }

    /// The moves from one position to a later one.
    pub fn between(&self, before: &str, after: &str) -> Option<&[Move]> {
        let moves = &self.moves[..=self.moves.iter().rposition(|step| step.after == after)?];
        Some(&moves[moves.iter().rposition(|step| step.before == before)?..])
    }

    /// The moves of each push, oldest first.
    pub fn pushes(&self) -> impl DoubleEndedIterator<Item = &[Move]> {
        self.moves.chunk_by(|previous, next| previous.push == next.push)
    }

    /// The end of the move that has added a commit, unless the commit is a position itself.
    pub fn move_with(&self, commit: &str) -> Option<&str> {
        if self.since(commit).is_some() {
            return None;
        }
        self.moves.iter().rfind(|step| step.adds(commit)).map(|step| &*step.after)
    }

    /// Whether a commit is a position that no force push can have removed.
    pub fn keeps(&self, commit: &str) -> bool {
        let is_kept = |step: &Move| step.removed.is_some() && !step.removes(commit);
        self.since(commit).is_some_and(|moves| moves.iter().all(is_kept))
    }

    /// The positions whose hashes start with a prefix.
    pub fn positions_with(&self, prefix: &str) -> BTreeSet<&str> {
        let heads = self.moves.iter().map(|step| step.after.as_str());
        heads.chain([self.start()]).filter(|sha| sha.starts_with(prefix)).collect()
    }

    /// The head before the push that ends with a commit, or else before that commit's own move.
    pub fn head_before(&self, commit: &str) -> Option<&str> {
        let push = self.pushes().rfind(|push| push.iter().any(|step| step.after == commit))?;
        let first = push.iter().find(|step| step.push == commit || step.after == commit)?;
        Some(&first.before)
    }

    /// The heads of the moves that come wholly after a commit. An unknown one precedes them all.
    pub fn heads_after(&self, commit: &str) -> BTreeSet<String> {
        let moves = self.since(self.move_with(commit).unwrap_or(commit)).unwrap_or(&self.moves);
        moves.iter().map(|step| step.after.clone()).collect()
    }

    /// Whether a force push has removed a commit from the branch.
    pub fn has_removed(&self, commit: &str) -> bool {
        let is_back = |step: &Move| step.adds(commit) || step.after == commit;
        let last = self.moves.iter().rfind(|step| step.removes(commit) || is_back(step));
        last.is_some_and(|step| step.removes(commit))
    }

    /// The commits at which pushes are known to begin or end.
    pub fn push_boundaries(&self) -> BTreeSet<&str> {
        self.deliveries
            .iter()
            .flat_map(|delivery| delivery.before.iter().chain([&delivery.after]))
            .map(|sha| &**sha)
            .collect()
    }

    /// The head before the push of a commit, if its webhook has arrived.
    pub fn pushed_onto(&self, commit: &str) -> Option<&str> {
        self.deliveries.iter().find(|delivery| delivery.after == commit)?.before.as_deref()
    }

    /// The pushers and authors that webhooks have named for the push of a commit.
    pub fn people_of(&self, commit: &str) -> BTreeSet<String> {
        let deliveries = self.deliveries.iter().filter(|delivery| delivery.after == commit);
        let people =
            deliveries.flat_map(|delivery| delivery.authors.iter().chain([&delivery.pusher]));
        people.cloned().collect()
    }

    /// Whether a host that reports this head may only lag: the branch has gone past it, and no
    /// webhook has reported a reset to it.
    pub fn may_be_ahead_of(&self, head: &str) -> bool {
        let mut arrivals = self.deliveries.iter().filter(|delivery| delivery.after == head);
        let is_logged = |before: &str| self.between(before, head).is_some();
        let is_reported =
            arrivals.any(|delivery| !delivery.before.as_deref().is_none_or(is_logged));
        let is_left =
            self.deliveries.iter().any(|delivery| delivery.before.as_deref() == Some(self.head()));
        !self.deliveries.is_empty() && self.keeps(head) && !is_reported && !is_left
    }

    /// Whether a webhook shows that an earlier one was lost or is late.
    pub fn has_gap_before(&self, Delivery { before, after, .. }: &Delivery) -> bool {
        before.as_deref().is_some_and(|before| {
            before != self.head()
                && self.since(after).is_none()
                && self.deliveries.iter().all(|other| other.after != before)
        })
    }

    /// Notes a webhook. Repeating it changes nothing.
    pub fn deliver(&mut self, delivery: &Delivery) {
        if !self.deliveries.contains(delivery) {
            name_pusher(&mut self.moves, delivery, &self.deliveries);
            self.deliveries.push(delivery.clone());
            self.deliveries.drain(..self.deliveries.len().saturating_sub(MAX_DELIVERIES));
        }
    }

    /// Appends consecutive moves, unless the head is no longer where they begin.
    pub fn append(&mut self, moves: Vec<Move>) {
        if moves.first().is_some_and(|first| first.before == self.head()) {
            self.drop_first(self.surplus(MAX_LOG_SIZE));
            self.moves.extend(moves);
            for delivery in &self.deliveries {
                name_pusher(&mut self.moves, delivery, &self.deliveries);
            }
        }
    }

    /// Restarts the log at a head that the host cannot compare with the last one.
    pub fn restart(&mut self, head: &str) {
        self.start = head.to_owned();
        self.moves = Vec::new();
    }

    /// The log extended backwards by `earlier`, whose last move ends at one of its positions.
    #[must_use]
    pub fn extended(&self, mut earlier: Vec<Move>) -> BranchLog {
        let mut log = self.clone();
        if let Some((first, last)) = earlier.first().zip(earlier.last())
            && let Some(later) = self.since(&last.after)
        {
            log.start.clone_from(&first.before);
            for delivery in &self.deliveries {
                name_pusher(&mut earlier, delivery, &self.deliveries);
            }
            log.moves = [&earlier[..], later].concat();
        }
        log
    }

    /// Drops the older part of a large log, but no move from the commit `needed` on.
    pub fn shorten(&mut self, needed: Option<&str>) {
        let first_needed = self.moves.iter().position(|step| Some(&*step.before) == needed);
        self.drop_first(self.surplus(2 * KEPT_SIZE).min(first_needed.unwrap_or(usize::MAX)));
    }

    /// The number of moves to drop if the log exceeds `limit`. The last push always stays.
    fn surplus(&self, limit: usize) -> usize {
        let size = |moves: &[Move]| moves.iter().map(Move::size).sum::<usize>();
        let mut remaining_size = size(&self.moves);
        let mut count = 0;
        if remaining_size > limit {
            for push in self.pushes() {
                if remaining_size <= KEPT_SIZE || count + push.len() == self.moves.len() {
                    break;
                }
                remaining_size -= size(push);
                count += push.len();
            }
        }
        count
    }

    fn drop_first(&mut self, count: usize) {
        if let Some(last) = self.moves.drain(..count).next_back() {
            self.start = last.after;
        }
    }
}

/// Whether a webhook can only be that of a reset, and not that of an earlier push of its commit.
fn reports_reset(moves: &[Move], delivery: &Delivery, reset: &Move) -> bool {
    let Some(before) = &delivery.before else { return false };
    let is_logged = moves.iter().any(|step| step.before == *before);
    delivery.after == reset.after && (*before == reset.before || !is_logged)
}

/// The moves of the push that a webhook reports: the last that lead to its commit, except for a
/// reset that one of the `others` reports.
fn reported_moves(
    moves: &[Move],
    delivery: &Delivery,
    others: &[Delivery],
) -> Option<RangeInclusive<usize>> {
    let ends = |step: &Move| step.after == delivery.after || step.adds(&delivery.after);
    let is_other_reset = |step: &Move| {
        step.is_reset()
            && !reports_reset(moves, delivery, step)
            && others.iter().any(|other| reports_reset(moves, other, step))
    };
    let last = moves.iter().rposition(|step| ends(step) && !is_other_reset(step))?;
    let before = delivery.before.as_deref().unwrap_or_default();
    let begins = |step: &Move| step.before == before || step.adds(before);
    // A push that restores removed commits spans all the pushes that they first came with.
    let first = moves[..=last].iter().rposition(|step| begins(step) || !step.is_fast_forward());
    if let Some(first) = first.filter(|first| begins(&moves[*first])) {
        return Some(first..=last);
    }
    let earlier = moves[..last].iter().rposition(|step| step.push != moves[last].push);
    Some(earlier.map_or(0, |earlier| earlier + 1)..=last)
}

/// Adds a webhook's people to the moves of its push.
fn name_pusher(moves: &mut [Move], delivery: &Delivery, others: &[Delivery]) {
    let Some(push) = reported_moves(moves, delivery, others) else { return };
    let moves = &mut moves[push];
    let mut people = delivery.authors.clone();
    for author in moves.iter().flat_map(|step| &step.added).flat_map(|commit| &commit.authors) {
        people.remove(author);
    }
    people.insert(delivery.pusher.clone());
    for step in moves {
        step.pushers.extend(people.iter().cloned());
    }
}
