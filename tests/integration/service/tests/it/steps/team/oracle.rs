//! The test's own record of who wrote, reviewed and approved what, and the rules of the
//! documentation in those terms.
//!
//! It reads no board, authorship or approval of the deployment. From a run it takes only the
//! subject: see [`Run`]. Further rules are in [`approvals`], [`contents`], [`earlier`], [`holds`],
//! [`reviews`] and [`unrelated`]. [`pages`], [`statuses`] and [`titles`] check what people see.

mod approvals;
mod contents;
mod earlier;
mod holds;
mod pages;
mod reviews;
mod statuses;
mod titles;
mod unrelated;

pub(super) use contents::Upstream;
pub(super) use pages::ShownRow;

use super::git::{ESTATES, GUARDED, Inputs, Person, REVIEWED};
use super::host::Host;
use super::{PLANNER, Setup};
use contents::Contents;
use earlier::{Problem, Setbacks};
use holds::Holds;
use statuses::Endings;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use unrelated::Knowledge;

/// In a longer stretch of commits, the deployment tells only the newest apart.
const MAX_DISTINCT_COMMITS: usize = 50;

#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) id: String,
    pub(super) estate: usize,
    pub(super) commit: usize,
    /// Whether the run plans the whole estate, without options such as targets.
    pub(super) is_full: bool,
    pub(super) is_destroy: bool,
    pub(super) has_targets: bool,
    /// Whether another run has caused it: one upstream, or one whose plan was stale.
    pub(super) has_cause: bool,
    /// Whether a person has submitted or retried it, or the stale run that it repeats.
    pub(super) is_requested: bool,
    /// The person who has submitted it, or the run that has caused it.
    pub(super) requester: Option<Person>,
}

/// A position in the order of all events. Zero stands for never.
type Moment = usize;

/// A move of the branch, whether or not its webhook arrives.
struct Move {
    pusher: Person,
    before: usize,
    after: usize,
    /// Whether every execution was waiting or had ended.
    was_quiet: bool,
}

/// A push whose webhook has arrived.
struct Push {
    pusher: Person,
    commits: Vec<usize>,
    /// The executions that may have yet to fetch this push. The pusher counts as an author once
    /// none is left.
    unfetched: BTreeSet<String>,
}

/// The events of one run.
#[derive(Default)]
struct RunHistory {
    /// When it took its first step.
    started: Moment,
    /// The branch's head at that time.
    head_at_start: usize,
    /// Whether its commit is known.
    has_begun: bool,
    /// When it became known as a rollback.
    rollback_requested: Option<Moment>,
    /// When it was last allowed to plan.
    admitted: Moment,
    /// When its last plan was first checked for holds.
    rendered: Moment,
    /// When a person last approved its final plan.
    approved: Moment,
    /// When its successful plan or apply was last reported.
    reported: Moment,
    /// The last commit that was reported as applied when it began.
    fetched_after: usize,
    /// The estate's applied commit when the plan was made.
    base: usize,
    /// The commit that it has rolled back.
    undone: Option<usize>,
    /// The output of `guarded` that its last plan has read, if it reads one.
    read_output: Option<u64>,
    /// When its last plan was made.
    presented: Option<i64>,
    planned_early: Option<i64>,

    /// Whether a person who may approve it has done so, or has tried to when `api` died.
    is_approved: bool,
    is_applied: bool,
    is_reviewed: bool,
    is_rejected: bool,
    may_be_rejected: bool,
    /// Whether a person has cancelled it, or stopped it before its apply.
    is_cancelled: bool,
    /// Whether the estate had its commit when a person turned it down, which declines no commit.
    is_declined_rollback: bool,
    is_overridden: bool,
    /// The person who has approved its early plan, or has tried to when `api` died.
    early_approver: Option<Person>,
}

#[derive(Default)]
struct EstateHistory {
    /// The last commit that was applied in full. The first commit is never applied, and stands for
    /// none.
    applied: usize,
    /// If `applied` only had an empty plan: that run, and the commit that was applied before it.
    empty_plan: Option<(String, usize)>,
    /// The commits that were applied, or whose plan had no changes.
    settled: BTreeSet<usize>,
    /// The runs that people have declined or cancelled.
    rejected: Vec<Run>,
    /// Whether a person has requested the last apply.
    is_submitted: bool,
    /// The runs that people have stopped since the last full apply.
    stopped: Vec<Run>,
    /// The commits that targeted runs have applied in part since then, and when.
    parts: Vec<(usize, Moment)>,
    /// Whether it was ever rolled back, destroyed, stopped, renamed or force-pushed.
    has_left_branch: bool,
    /// The inputs of the branch when a person last requested a rollback.
    rollback_request: Option<Inputs>,
    contents: Contents,
    holds: Holds,
    knowledge: Knowledge,
    setbacks: Setbacks,
    endings: Endings,
}

pub(super) struct Oracle {
    host: Arc<Host>,
    pub(super) setup: Setup,
    estates: [EstateHistory; 3],
    runs: BTreeMap<String, RunHistory>,
    pushes: Vec<Push>,
    /// The merges whose reviews have approved an apply.
    used_reviews: BTreeSet<usize>,
    /// The commits that a force push has removed from the branch, or has made its head again.
    rewritten: BTreeSet<usize>,
    moves: Vec<Move>,
    /// The commits whose run has begun while they were the head. Each is sure to end a push.
    examined: BTreeSet<usize>,
    now: Moment,
    /// How often each situation was reached.
    pub(super) counts: BTreeMap<&'static str, usize>,
}

impl Oracle {
    pub(super) fn new(host: Arc<Host>, setup: Setup) -> Oracle {
        let (estates, runs, pushes, used_reviews, rewritten, counts) = Default::default();
        let (moves, examined, now) = Default::default();
        Oracle {
            host,
            setup,
            estates,
            runs,
            pushes,
            used_reviews,
            rewritten,
            moves,
            examined,
            now,
            counts,
        }
    }

    fn tick(&mut self) -> Moment {
        self.now += 1;
        self.now
    }

    pub(super) fn count(&mut self, situation: &'static str) {
        *self.counts.entry(situation).or_default() += 1;
    }

    fn history(&mut self, run: &str) -> &mut RunHistory {
        self.runs.entry(run.to_owned()).or_default()
    }

    /// The branch has moved from `before` to its head.
    pub(super) fn pushed(&mut self, pusher: Person, before: usize, was_quiet: bool) {
        let host = self.host.clone();
        let git = &host.lock().git;
        self.moves.push(Move { pusher, before, after: git.head, was_quiet });
        let removed = git.added(git.head, before);
        if !removed.is_empty() {
            self.examined.retain(|commit| !removed.contains(commit));
            self.rewritten.extend(removed.into_iter().chain([git.head]));
            for estate in 0..ESTATES.len() {
                self.left_branch(estate);
            }
        }
        for (estate, history) in self.estates.iter_mut().enumerate() {
            history.holds.pushed(git.tree(git.head)[estate]);
            history.knowledge.pushed(git, estate, before);
        }
    }

    fn left_branch(&mut self, estate: usize) {
        self.estates[estate].has_left_branch = true;
        self.allow_hold(estate);
    }

    pub(super) fn started(&mut self, run: &str) {
        if self.history(run).started == 0 {
            self.history(run).started = self.tick();
            let head = self.host.lock().git.head;
            self.history(run).head_at_start = head;
        }
    }

    pub(super) fn begun(&mut self, run: &Run) {
        if std::mem::replace(&mut self.history(&run.id).has_begun, true) {
            return;
        }
        self.history(&run.id).fetched_after = self.estates[run.estate].knowledge.applied;
        if !run.is_requested && run.commit == self.host.lock().git.head {
            self.examined.insert(run.commit);
        }
        if run.is_requested && run.is_full {
            let before = self.now;
            self.requested(run.estate, run.commit);
            self.history(&run.id).rollback_requested = (self.now > before).then_some(self.now);
        }
    }

    /// A request for an older commit is a rollback from then on, even if it is never applied.
    pub(super) fn requested(&mut self, estate: usize, commit: usize) {
        let hosted = self.host.lock();
        let git = &hosted.git;
        let knowledge = &self.estates[estate].knowledge;
        let mut later = git.added(commit, git.head).into_iter();
        let is_rollback = later.any(|later| knowledge.may_affect(git, estate, later));
        let head_inputs = git.tree(git.head)[estate];
        drop(hosted);
        if is_rollback {
            self.left_branch(estate);
            self.allow_later_holds(estate, Problem::RolledBack);
            self.estates[estate].rollback_request = Some(head_inputs);
            self.may_lack_rollback(estate);
        }
    }

    pub(super) fn push_delivered(
        &mut self,
        pusher: Person,
        before: usize,
        after: usize,
        unfetched: BTreeSet<String>,
    ) {
        let commits = self.host.lock().git.added(before, after);
        self.pushes.push(Push { pusher, commits, unfetched });
    }

    /// An execution has taken a step, which has changed the set of those that have yet to fetch.
    pub(super) fn stepped(
        &mut self,
        name: &str,
        before: &BTreeSet<String>,
        now: &BTreeSet<String>,
    ) {
        for push in self.pushes.iter_mut().filter(|push| push.unfetched.contains(name)) {
            push.unfetched.extend(now.difference(before).cloned());
            push.unfetched.retain(|estate| now.contains(estate));
        }
    }

    /// The deployment now has the estate for the first time or under a new name, with no records
    /// and no runs.
    pub(super) fn renamed(&mut self, estate: usize) {
        let history = &mut self.estates[estate];
        let head = self.host.lock().git.head;
        history.applied = head;
        history.empty_plan = None;
        history.stopped.clear();
        history.rejected.clear();
        history.contents.renamed();
        history.holds = Holds::default();
        history.setbacks = Setbacks::default();
        history.endings.is_uncertain = true;
        self.left_branch(estate);
        self.allow_later_holds(estate, Problem::Declined);
    }

    /// The deployment no longer has the records that say which commits an estate lacks.
    pub(super) fn lost_order(&mut self, estate: usize) {
        self.estates[estate].endings.is_uncertain = true;
        self.allow_hold(estate);
    }

    pub(super) fn admitted(&mut self, run: &Run) {
        self.history(&run.id).admitted = self.tick();
    }

    pub(super) fn overridden(&mut self, run: &Run) {
        self.history(&run.id).is_overridden = true;
    }

    /// An approval stands only if the run's next plan has the same changes.
    pub(super) fn planned(&mut self, run: &Run, now: i64) {
        self.check_planned(run);
        let hosted = self.host.lock();
        let git = &hosted.git;
        let reads = run.is_full && git.reads_upstream && git.downstream == run.estate;
        let output = reads.then(|| git.tree(self.estates[GUARDED].applied)[GUARDED][0]);
        drop(hosted);
        let history = self.history(&run.id);
        history.is_approved &= history.read_output == output;
        history.read_output = output;
        history.presented = Some(now);
    }

    /// A rejected push is not planned again by itself, unless a declined rollback returns to it.
    fn check_planned(&mut self, run: &Run) {
        let estate = &self.estates[run.estate];
        let is_pushed = |other: &Run| {
            !other.is_requested && !other.has_cause && !self.rewritten.contains(&other.commit)
        };
        // A run that was cancelled while it planned finishes that step.
        let is_same = |other: &Run| other.commit == run.commit && other.id != run.id;
        let is_retry = estate.rollback_request.is_none()
            && estate.rejected.iter().any(|rejected| is_same(rejected) && is_pushed(rejected));
        assert!(!(is_retry && is_pushed(run)), "a rejected commit is retried: {run:?}");
        self.check_related(run);
        if run.is_full {
            self.allow_superseded_holds(run);
        }
        self.history(&run.id).base = self.estates[run.estate].applied;
    }

    pub(super) fn planned_early(&mut self, run: &Run, now: i64) {
        self.check_planned(run);
        self.history(&run.id).planned_early.get_or_insert(now);
    }

    pub(super) fn rendering(&mut self, run: &Run) {
        let accepts_reviews = run.estate == REVIEWED && self.setup.has_approvals;
        let is_reviewed = accepts_reviews && run.is_full && self.is_reviewed(run);
        let now = self.tick();
        let history = self.history(&run.id);
        history.is_reviewed |= is_reviewed;
        if history.rendered < history.admitted {
            history.rendered = now;
        }
    }

    /// Asserts that a run waits for an approval only if it has a reason.
    pub(super) fn presenting(&mut self, run: &Run) {
        let is_expected = self.setup.requires_approval(run.estate)
            || !run.is_full
            || run.is_requested
            || self.may_be_held(run.estate)
            || self.may_inherit_hold(run.estate)
            || self.has_own_approval(run)
            || self.has_dependent_stage(run);
        assert!(is_expected, "a run waits for an approval that it does not need: {run:?}");
    }

    pub(super) fn rejected(&mut self, run: &Run, person: Person) {
        assert_ne!(person, PLANNER, "a rejection was accepted without the permission: {run:?}");
        self.count("rejections");
        self.history(&run.id).is_rejected = true;
        self.declined(run, "rejected");
        self.estates[run.estate].rejected.push(run.clone());
    }

    pub(super) fn cancelled(&mut self, run: &Run) {
        self.count("cancellations");
        self.history(&run.id).is_cancelled = true;
        self.declined(run, "cancelled");
        self.estates[run.estate].rejected.push(run.clone());
    }

    /// A person has declined a run, and was told that it is cancelled.
    pub(super) fn rejected_after_approval(&mut self, run: &Run, person: Person) {
        assert_ne!(person, PLANNER, "a rejection was accepted without the permission: {run:?}");
        let history = self.history(&run.id);
        let was_approved = history.approved != 0 || history.early_approver.is_some();
        assert!(
            was_approved || history.is_reviewed || history.is_cancelled,
            "a declined run is called cancelled: {run:?}"
        );
        self.cancelled(run);
    }

    pub(super) fn may_have_rejected(&mut self, run: &Run) {
        self.history(&run.id).may_be_rejected = true;
        self.allow_hold(run.estate);
        self.allow_later_holds(run.estate, Problem::Declined);
        self.estates[run.estate].rejected.push(run.clone());
    }

    pub(super) fn may_be_rejected(&self, run: &str) -> bool {
        self.runs[run].may_be_rejected
    }

    pub(super) fn stopped(&mut self, run: &Run, was_applying: bool) {
        self.count(if was_applying { "stopped applies" } else { "cancelled runs" });
        self.history(&run.id).is_cancelled = !was_applying;
        self.left_branch(run.estate);
        self.declined(run, "stopped");
        self.estates[run.estate].contents.is_destroyed |= run.is_destroy && was_applying;
        self.estates[run.estate].stopped.push(run.clone());
    }

    /// The commit that a run is compared with. An empty plan changes no object, so a run that was
    /// cleared to apply before that plan was reported has undone nothing of it.
    fn applied_before(&self, run: &Run) -> usize {
        let estate = &self.estates[run.estate];
        let Some((empty_run, previous)) = &estate.empty_plan else { return estate.applied };
        let reported = self.runs[empty_run].reported;
        let own = &self.runs[&run.id];
        if reported == 0 || own.rendered.max(own.approved) < reported {
            *previous
        } else {
            estate.applied
        }
    }

    /// Whether a run's commit lacks a change to the estate that `applied` has.
    fn undoes(&self, run: &Run, applied: usize) -> bool {
        let git = &self.host.lock().git;
        let inputs = |commit: usize| git.tree(commit)[run.estate];
        inputs(git.merge_base(applied, run.commit)) != inputs(applied)
            && inputs(run.commit) != inputs(applied)
    }

    /// Asserts that an applied run had the approval that it needs, and that a run of an older
    /// commit was labelled as a rollback.
    pub(super) fn applied(&mut self, run: &Run, is_labelled: bool) {
        self.history(&run.id).is_applied = true;
        let is_older = !run.is_destroy
            && self.undoes(run, self.estates[run.estate].applied)
            && (is_labelled || self.undoes(run, self.applied_before(run)));
        let is_rollback = run.is_full && is_older;
        let RunHistory { mut is_approved, is_reviewed, is_rejected, early_approver, .. } =
            self.runs[&run.id];
        // Neither an early approval nor a review approves a held run.
        let is_finally_approved = is_approved;
        if !is_approved
            && early_approver.is_some_and(|person| self.objection(run, person).is_none())
        {
            self.count("applies by early approval");
            is_approved = true;
        }
        assert!(is_labelled || !is_older, "an older commit is applied without a label: {run:?}");
        self.check_parts(run, is_labelled);
        assert!(!is_rejected, "a rejected run is applied: {run:?}");
        assert!(!self.runs[&run.id].is_cancelled, "a cancelled run is applied: {run:?}");
        let stopped = &self.estates[run.estate].stopped;
        let is_continued = |other: &Run| self.host.lock().git.contains(run.commit, other.commit);
        let is_held =
            stopped.iter().any(|other| other.id != run.id && other.is_full && is_continued(other));
        let is_waived = run.is_full
            && !is_rollback
            && !self.has_own_approval(run)
            && !is_held
            && (!self.setup.requires_approval(run.estate) || is_reviewed);
        assert!(is_approved || is_waived, "a run is applied without a valid approval: {run:?}");
        if is_reviewed && !is_approved {
            let merge = self.reviewed_merge(&self.host.lock(), run);
            self.used_reviews.insert(merge);
            self.count("applies by review");
        }
        if is_rollback {
            self.count("rollbacks");
        } else if run.is_full {
            self.count("full applies");
        } else {
            self.count("applies with options");
        }
        if is_labelled || run.is_destroy {
            self.left_branch(run.estate);
            self.allow_later_holds(run.estate, Problem::RolledBack);
        }
        if run.is_destroy {
            self.count("destroys");
            self.estates[run.estate].contents.is_destroyed = true;
            self.undone_by(run, "destroyed");
        }
        if run.is_full {
            self.check_stages(run, is_finally_approved);
            self.check_setbacks(run, is_finally_approved);
            self.check_renamed(run, is_finally_approved);
            self.check_hold(run, is_finally_approved);
            self.end_hold(run, true);
            self.settle_setbacks(run, false);
            // The rollback that follows a force push is at the head, and so ends its own hold.
            let head = self.host.lock().git.head;
            let is_at_head = self.rewritten.contains(&run.commit)
                || self.host.lock().git.edits(run.estate, run.commit, head).is_empty();
            if is_rollback && run.is_requested && !is_at_head {
                self.rolled_back(run);
            }
            self.record_apply(run, is_rollback);
            self.succeeded(run, true);
            let estate = &mut self.estates[run.estate];
            estate.applied = run.commit;
            estate.empty_plan = None;
            estate.is_submitted = run.is_requested;
            estate.stopped.clear();
            estate.parts.clear();
            estate.settled.insert(run.commit);
        }
    }

    /// Asserts that a full run is labelled as a rollback if it undoes what a targeted run had
    /// applied before it began.
    fn check_parts(&mut self, run: &Run, is_labelled: bool) {
        if run.has_targets {
            let now = self.tick();
            self.estates[run.estate].parts.push((run.commit, now));
        }
        if !run.is_full {
            return;
        }
        let started = self.runs[&run.id].started;
        let mut parts = self.estates[run.estate].parts.iter();
        if parts.any(|(commit, applied)| *applied < started && self.undoes(run, *commit)) {
            assert!(is_labelled, "a part of a later commit is undone without a label: {run:?}");
            self.count("rollbacks of a part");
        }
    }

    fn rolled_back(&mut self, run: &Run) {
        self.undone_by(run, "rolled back");
        self.history(&run.id).undone = Some(self.estates[run.estate].applied);
    }

    /// Lets the commit turn green. Only scenarios apply another run's plan, and they judge it.
    pub(super) fn applied_saved_plan(&mut self, run: &Run) {
        if run.is_full {
            self.estates[run.estate].settled.insert(run.commit);
        }
    }

    /// Records a plan without changes. If it covers the whole estate, its commit counts as applied.
    pub(super) fn unchanged(&mut self, run: &Run) {
        self.check_related(run);
        let applied = self.estates[run.estate].applied;
        let hosted = self.host.lock();
        let git = &hosted.git;
        let is_older = git.contains(applied, run.commit);
        let stays_behind = run.is_requested && run.commit != git.head;
        let is_rollback =
            stays_behind && is_older && !git.edits(run.estate, run.commit, applied).is_empty();
        drop(hosted);
        if stays_behind || (is_older && run.commit != applied) {
            self.left_branch(run.estate);
            self.allow_later_holds(run.estate, Problem::RolledBack);
        }
        // A person wants it gone, even if it had no objects.
        self.estates[run.estate].contents.is_destroyed |= run.is_destroy;
        if !run.is_full {
            return;
        }
        self.end_hold(run, false);
        self.settle_setbacks(run, true);
        if is_rollback && !self.rewritten.contains(&applied) {
            self.count("empty rollbacks");
            self.rolled_back(run);
        }
        self.record_inputs(run);
        self.succeeded(run, false);
        let estate = &mut self.estates[run.estate];
        estate.settled.insert(run.commit);
        estate.stopped.clear();
        estate.parts.clear();
        if is_rollback || !is_older {
            estate.empty_plan = Some((run.id.clone(), applied));
            estate.applied = run.commit;
        }
    }

    /// Asserts that no comment has gone back to an earlier commit of its pull request.
    pub(super) fn check_comments(&self) {
        let hosted = self.host.lock();
        for comment in hosted.comments.iter().filter(|comment| comment.has_plans()) {
            // After the merge, it may show the rollout instead.
            let shown = hosted.shown_in(comment).or(comment.newest_shown);
            let number = comment.pull_request;
            assert_eq!(shown, comment.newest_shown, "the comment on #{number} shows an old commit");
        }
    }
}
