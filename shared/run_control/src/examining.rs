//! Asks the Git host how a branch has moved, and adds that to its log.

use crate::lease::Leased;
use crate::size_limits::SizeLimits;
use engine_model::environment::identifiers::hexadecimal;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::branch_log::{BranchLog, LoggedCommit, Move};
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::settings_change::SettingsChange;
use run_step::error::StepError;
use run_store::history::branch::Branch;
use run_store::history::log::StoredLog;
use run_store::states::RunStates;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use vcs::commits::RangeCommit;
use vcs::range::{CommitOrder, CommitRange};
use vcs::repository::{RefKind, Repository, read_file};

/// The most commits of one stretch that are compared singly. Older ones share a move for each push.
const MAX_SPLIT_COMMITS: usize = 50;
const AT_ONCE: usize = 8;
const PAUSE_STEP: Duration = Duration::from_millis(50);
const POLLS: u32 = 20;
/// For how many seconds after a move a host may still report the earlier head.
const LAG: i64 = 60;
const ATTEMPTS: u32 = 4;

/// Others wait for the function that examines a branch. Pushes write the log too, so its lease is
/// taken and released as part of `change_log`, which retries conflicts.
impl Leased for StoredLog {
    type Holder = Option<String>;
    const SECONDS: i64 = 10;

    fn lease(&self) -> Option<(&Option<String>, i64)> {
        Some((&self.holder, self.busy_until))
    }

    fn set_lease(&mut self, holder: Option<String>, expires: i64) {
        self.holder = holder;
        self.busy_until = expires;
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Examiner<'a> {
    pub(crate) states: &'a RunStates,
    pub(crate) repository: &'a dyn Repository,
    pub(crate) branch: &'a Branch,
    pub(crate) limits: SizeLimits,
}

impl Examiner<'_> {
    /// Brings the log up to the head of the branch. If the host has no such branch, a commit that
    /// was `pushed` to it is taken for the head.
    pub(crate) async fn update(&self, pushed: Option<&str>) -> Result<BranchLog, StepError> {
        let Examiner { states, repository, branch, .. } = *self;
        for _ in 0..ATTEMPTS {
            // In the other order, the log could be newer than the head, as if after a force push.
            let stored = states.stored_log(branch).await?;
            let head = match (repository.commit_at(RefKind::Branch, &branch.name).await, pushed) {
                (Err(error), Some(pushed)) if error.kind == HostErrorKind::Absent => {
                    match &stored {
                        Some(stored) if stored.log.since(pushed).is_some() => {
                            stored.log.head().to_owned()
                        }
                        Some(stored) => {
                            // A host also has no such branch if the token has lost its access.
                            let old_head = repository.describe(stored.log.head()).await;
                            old_head.map_err(RepositoryError::from)?;
                            pushed.to_owned()
                        }
                        None => pushed.to_owned(),
                    }
                }
                (head, _) => head.map_err(RepositoryError::from)?,
            };
            let log = match stored {
                None => states.change_log(branch, &head, |_| {}).await?.log,
                Some(stored) if stored.log.head() == head => stored.log,
                Some(stored)
                    if self.now() - stored.moved < LAG && stored.log.may_be_ahead_of(&head) =>
                {
                    stored.log
                }
                Some(stored) => self.advance(stored.log.head(), &head).await?,
            };
            if log.keeps(&head) {
                return Ok(log);
            }
        }
        let problem = format!("keeps moving the branch {}", branch.name);
        let host = branch.repository.clone();
        let kind = HostErrorKind::Transient;
        Err(RepositoryError::from(HostError { host, problem, kind }).into())
    }

    /// Adds the moves from `base` to `head`, unless another function moves the log first.
    async fn advance(&self, base: &str, head: &str) -> Result<BranchLog, StepError> {
        let log = self.wait_for_turn(base).await?;
        if log.head() != base {
            return Ok(log);
        }
        let moves_result = self.moves(&log, base, head, |_| true).await;
        let moves = moves_result.as_ref().ok();
        let now = self.now();
        let add = |stored: &mut StoredLog| {
            stored.set_lease(None, 0);
            if stored.log.head() != base {
                return;
            }
            match moves {
                Some(Some(moves)) => stored.log.append(moves.clone()),
                // Each estate then asks about its own position, which the host may still know.
                Some(None) => stored.log.restart(head),
                None => return,
            }
            stored.moved = now;
        };
        let stored = self.states.change_log(self.branch, base, add).await?;
        moves_result.map(|_| stored.log)
    }

    /// Waits until no other function examines the branch, or one has moved the log from `base`.
    async fn wait_for_turn(&self, base: &str) -> Result<BranchLog, StepError> {
        let mut polls = 0;
        loop {
            let now = self.now();
            let must_wait = AtomicBool::new(false);
            let take = |stored: &mut StoredLog| {
                let is_needed = stored.log.head() == base;
                let is_busy = stored.is_held(now);
                must_wait.store(is_needed && is_busy, Ordering::Relaxed);
                if is_needed && !is_busy {
                    stored.grant(Some(hexadecimal(self.states.random())), now);
                }
            };
            let stored = self.states.change_log(self.branch, base, take).await?;
            if !must_wait.into_inner() || polls == POLLS {
                return Ok(stored.log);
            }
            polls += 1;
            self.states.clock().sleep(PAUSE_STEP * polls).await;
        }
    }

    /// The log, extended backwards to a commit that it lacks.
    pub(crate) async fn extend(
        &self,
        log: &BranchLog,
        commit: &str,
        matters: impl Fn(&Move) -> bool + Send,
    ) -> Result<BranchLog, StepError> {
        let joint = log.move_with(commit).unwrap_or(log.start());
        let moves = self.moves(log, commit, joint, matters).await?;
        Ok(log.extended(moves.unwrap_or_else(|| vec![Move::unknown(commit, joint)])))
    }

    /// The moves from `base` to `head`, or `None` if the host cannot compare the two. Their commits
    /// are told apart only if the stretch as a whole `matters`.
    pub(crate) async fn moves(
        &self,
        log: &BranchLog,
        base: &str,
        head: &str,
        matters: impl Fn(&Move) -> bool + Send,
    ) -> Result<Option<Vec<Move>>, StepError> {
        let Some(range) = self.compare(base, head).await? else { return Ok(None) };
        let boundaries = log.push_boundaries();
        let mut stops = stops(range.added.as_deref().unwrap_or_default(), head, log);
        // Only a whole force push shows which of the removed changes it keeps.
        if range.order == CommitOrder::Diverged {
            let end =
                stops.iter().position(|stop| stop == head || boundaries.contains(stop.as_str()));
            stops.drain(..end.unwrap_or(0));
        }
        let whole_move = self.describe(base, head, range).await?;
        if stops.len() < 2 || !matters(&whole_move) {
            return Ok(Some(vec![whole_move]));
        }
        let ranges: Vec<_> = [base]
            .into_iter()
            .chain(stops.iter().map(String::as_str))
            .zip(&stops)
            .map(|(base, stop)| self.compare(base, stop))
            .collect();
        let ranges: Vec<_> = iter(ranges).buffered(AT_ONCE).try_collect().await?;
        let mut moves = Vec::<Move>::new();
        let mut before = base;
        let mut has_skipped = false;
        for (stop, mut range) in stops.iter().zip(ranges) {
            if has_skipped {
                range = self.compare(before, stop).await?;
            }
            // A commit that lacks the one before it has never been the head, and lands with a
            // merge.
            let removed =
                if moves.is_empty() { whole_move.removed.clone() } else { Some([].into()) };
            let range = range.filter(|range| removed_by(range) == removed);
            has_skipped = range.is_none();
            if let Some(range) = range {
                moves.push(self.describe(before, stop, range).await?);
                before = stop;
            }
        }
        let mut push = head.to_owned();
        for step in moves.iter_mut().rev() {
            if boundaries.contains(&*step.after) {
                push.clone_from(&step.after);
            }
            step.push.clone_from(&push);
        }
        Ok(Some(if has_skipped { vec![whole_move] } else { moves }))
    }

    /// `None` if the host will never compare the two commits.
    pub(crate) async fn compare(
        &self,
        base: &str,
        head: &str,
    ) -> Result<Option<CommitRange>, StepError> {
        unless_impossible(CommitRange::exact(self.repository, base, head).await)
    }

    async fn describe(
        &self,
        base: &str,
        head: &str,
        range: CommitRange,
    ) -> Result<Move, StepError> {
        let mut step = Move { removed: removed_by(&range), ..Move::unknown(base, head) };
        if let Some(added) = range.added {
            let last = added.iter().find(|commit| commit.sha == head);
            step.title = last.and_then(|commit| commit.title.clone());
            let logged = |RangeCommit { sha, authors, is_merge, .. }| LoggedCommit {
                sha,
                authors,
                is_merge,
            };
            step.added = added.into_iter().map(logged).collect();
            step.added.sort_by_key(|commit| commit.sha == head);
        }
        if let Some(paths) = range.paths {
            step.files = paths.into_iter().collect();
        }
        if step.files.lists(project_settings::FILE) {
            step.settings = match futures::try_join!(self.settings(base), self.settings(head))? {
                (Some(before), Some(after)) => SettingsChange::between(&before, &after),
                _ => SettingsChange::unknown(),
            };
        }
        Ok(step)
    }

    /// The text of a commit's `plumb.toml`, which is empty if it has none.
    async fn settings(&self, commit: &str) -> Result<Option<String>, StepError> {
        let file =
            read_file(self.repository, commit, project_settings::FILE, self.limits.archive()).await;
        Ok(unless_impossible(file)?
            .and_then(|content| String::from_utf8(content.unwrap_or_default().into()).ok()))
    }

    fn now(&self) -> i64 {
        self.states.clock().seconds()
    }
}

fn removed_by(range: &CommitRange) -> Option<BTreeSet<String>> {
    match range.order {
        CommitOrder::Identical | CommitOrder::Ahead => Some(BTreeSet::new()),
        _ => Some(range.removed.as_ref()?.iter().map(|commit| commit.sha.clone()).collect()),
    }
}

/// The commits at which a stretch is split, oldest first: the newest first parents of `head`, and
/// the ends of pushes.
fn stops(added: &[RangeCommit], head: &str, log: &BranchLog) -> Vec<String> {
    let boundaries = log.push_boundaries();
    let positions: BTreeMap<&str, usize> =
        added.iter().map(|commit| &*commit.sha).zip(0..).collect();
    let mut stops = Vec::new();
    let mut next = positions.get(head).copied();
    for age in 0..added.len() {
        let Some(index) = next else { break };
        let sha = &added[index].sha;
        if age <= MAX_SPLIT_COMMITS || boundaries.contains(sha.as_str()) {
            stops.push(sha.clone());
        }
        // After `git pull`, the branch's last head is the second parent of the merge.
        let last_head = log.pushed_onto(sha).and_then(|before| positions.get(before).copied());
        let mut line = successors(Some(index), |child| first_parent(added, &positions, *child))
            .take(added.len());
        next = match last_head {
            Some(last_head) if !line.any(|ancestor| ancestor == last_head) => Some(last_head),
            _ => first_parent(added, &positions, index),
        };
    }
    stops.reverse();
    stops
}

/// The position of a commit's first parent in `added`. If the host has not named the parent, the
/// commit before it is taken.
fn first_parent(
    added: &[RangeCommit],
    positions: &BTreeMap<&str, usize>,
    index: usize,
) -> Option<usize> {
    match &added[index].parent {
        Some(parent) => positions.get(&**parent).copied(),
        None => index.checked_sub(1),
    }
}

/// An outage or a denied token stays an error, so that no such response is stored.
fn unless_impossible<T>(response: Result<T, HostError>) -> Result<Option<T>, StepError> {
    match response {
        Err(error) if matches!(error.kind, HostErrorKind::Transient | HostErrorKind::Forbidden) => {
            Err(RepositoryError::from(error).into())
        }
        response => Ok(response.ok()),
    }
}
