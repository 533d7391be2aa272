//! The oracle's rules between estates: when a run needs a person because of an estate before it,
//! and when it may be held, be blocked or need an override.
//!
//! The first kind counts only edits that change an object. The second accepts any push that touches
//! a file which the estate may use, or that was applied together with a change of its inputs.

use super::{Inputs, Oracle, Shown, Violation};
use crate::layout::{ESTATES, Estate};
use crate::repository::{Commit, FIRST_INPUT, File, Objects};
use std::collections::BTreeSet;

/// What goes from one estate to the next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Work {
    Commit(Commit),
    /// The outputs that a run has changed without a new commit, by their number.
    Outputs(usize),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Cause {
    /// A person has rejected, cancelled, stopped or rolled back a run.
    Decision,
    Failure,
    /// It was applied only together with this later work. `None` if that run had nothing to do.
    Superseded(Option<Work>),
}

/// Something that has gone wrong in an estate.
#[derive(Clone, Hash)]
struct Trouble {
    estate: Estate,
    cause: Cause,
    time: i64,
    /// The outputs that the estate could read at that time.
    inputs: Inputs,
    /// The commit whose success would make up for it.
    commit: Commit,
    /// The commits that later estates must not apply without a person.
    edits: BTreeSet<Commit>,
    /// The work for which later estates may be held.
    work: BTreeSet<Work>,
}

#[derive(Clone, Copy, Hash)]
struct Success {
    /// The commit that was applied before it.
    previous: Commit,
    commit: Commit,
    is_empty: bool,
}

#[derive(Clone, Default, Hash)]
struct Progress {
    successes: Vec<Success>,
    /// The work that has changed its inputs since its last success, with the number of that change.
    handed: BTreeSet<(usize, Work)>,
    /// The commit that has given its output the present value.
    output_edit: Option<Commit>,
}

#[derive(Clone, Default, Hash)]
pub(super) struct Order {
    /// The commits that webhooks have named.
    reported: BTreeSet<Commit>,
    push_ends: BTreeSet<Commit>,
    troubles: Vec<Trouble>,
    estates: [Progress; ESTATES.len()],
    /// How often any output has changed.
    output_changes: usize,
}

impl Oracle {
    pub(crate) fn delivered(&mut self, before: Commit, after: Commit) {
        self.order.reported.extend([before, after]);
    }

    /// Consecutive pushes count as one if no webhook has told them apart by now.
    pub(crate) fn examined(&mut self, since: Commit) {
        for commit in self.git.added(since, self.git.head) {
            if commit == self.git.head || self.order.reported.contains(&commit) {
                self.order.push_ends.insert(commit);
            }
        }
    }

    pub(crate) fn output_changes(&self) -> usize {
        self.order.output_changes
    }

    fn progress(&self, estate: Estate) -> &Progress {
        &self.order.estates[estate as usize]
    }

    fn applied(&self, estate: Estate) -> Commit {
        self.estates[estate as usize].commit
    }

    /// The commits that were pushed together with one. Those of a push have consecutive numbers.
    fn push_of(&self, commit: Commit) -> std::ops::RangeInclusive<Commit> {
        let ends = &self.order.push_ends;
        let first = ends.range(..commit).next_back().map_or(1, |end| end + 1);
        first..=ends.range(commit..).next().copied().unwrap_or(commit)
    }

    fn touches(&self, commit: Commit, estate: Estate) -> bool {
        let mut files = self.push_of(commit).flat_map(|pushed| self.git.changed_by(pushed));
        files.any(|file| estate.may_use(file))
    }

    fn handed(&self, estate: Estate) -> impl Iterator<Item = Work> {
        self.progress(estate).handed.iter().map(|(_, work)| *work)
    }

    /// The work that a run of a commit may bring to an estate.
    fn work_in(&self, estate: Estate, commit: Commit) -> BTreeSet<Work> {
        let mut work: BTreeSet<Work> = self.handed(estate).collect();
        let added = self.git.added(self.applied(estate), commit);
        work.extend(added.into_iter().map(Work::Commit));
        work
    }

    /// Whether the work is known to concern an estate.
    fn concerns(&self, work: Work, estate: Estate) -> bool {
        self.handed(estate).any(|handed| handed == work)
            || matches!(work, Work::Commit(commit) if self.touches(commit, estate))
    }

    /// The unapplied commits of a run that edit one object, oldest first.
    fn edits_of_object(&self, estate: Estate, run: &Shown, index: usize) -> Vec<Commit> {
        let git = &self.git;
        if index >= FIRST_INPUT {
            let upstream = self.layout.read_by(estate).get(index - FIRST_INPUT);
            let is_read = run.inputs == self.inputs(estate);
            let edit = upstream.and_then(|upstream| self.progress(*upstream).output_edit);
            return if is_read { Vec::from_iter(edit) } else { Vec::new() };
        }
        let file = estate.sources()[index];
        let mut edits = Vec::new();
        for commit in git.added(self.applied(estate), run.commit) {
            if git.changed_by(commit).contains(&file) && git.uses(estate, commit, file) {
                // An amended commit counts as its original.
                let content = git.content(commit, file);
                edits.push(if git.contains(commit, content) { commit } else { content });
            }
        }
        edits
    }

    /// The edits of each object that a run changes.
    fn edits(&self, estate: Estate, run: &Shown) -> Vec<Vec<Commit>> {
        let wanted = self.wanted(estate, run);
        let objects = self.objects(estate);
        (0..wanted.len())
            .filter(|index| wanted[*index].is_some() && wanted[*index] != objects[*index])
            .map(|index| self.edits_of_object(estate, run, index))
            .collect()
    }

    /// Changes an estate's objects, and hands the run's work to the readers of a changed output.
    pub(super) fn change_objects(&mut self, estate: Estate, run: &Shown, objects: Objects) {
        let output = self.output(estate);
        let old = std::mem::replace(&mut self.estates[estate as usize].objects, objects);
        if self.output(estate) == output {
            return;
        }
        let changed = estate.exported().iter().filter(|index| old[**index] != objects[**index]);
        let edit = changed.flat_map(|index| self.edits_of_object(estate, run, *index)).max();
        self.order.estates[estate as usize].output_edit = edit;
        self.order.output_changes += 1;
        let number = self.order.output_changes;
        let mut work = self.work_in(estate, run.commit);
        work.insert(Work::Outputs(number));
        for reader in self.layout.estates() {
            if self.layout.read_by(reader).contains(&estate) {
                let handed = &mut self.order.estates[reader as usize].handed;
                handed.extend(work.iter().map(|work| (number, *work)));
            }
        }
    }

    fn add_trouble(&mut self, estate: Estate, run: &Shown, cause: Cause) {
        if run.destroys {
            return;
        }
        // To decline an older commit says nothing about its pushes.
        let edits = if run.is_old { Vec::new() } else { self.edits(estate, run).concat() };
        self.order.troubles.push(Trouble {
            estate,
            cause,
            time: self.now,
            inputs: self.inputs(estate),
            commit: run.commit,
            edits: edits.into_iter().collect(),
            work: self.work_in(estate, run.commit),
        });
    }

    pub(super) fn record_decision(&mut self, estate: Estate, run: &Shown) {
        self.add_trouble(estate, run, Cause::Decision);
    }

    /// A run has failed, or has met an outage. One that was blocked does not count.
    pub(crate) fn failed(&mut self, estate: Estate, run: &Shown) {
        self.add_trouble(estate, run, Cause::Failure);
    }

    /// A force push takes back the commits that it removes, which another may restore.
    pub(super) fn record_removal(&mut self, before: Commit) {
        let removed = self.git.added(self.git.head, before);
        for estate in self.layout.estates() {
            self.order.troubles.push(Trouble {
                estate,
                cause: Cause::Superseded(None),
                time: self.now,
                inputs: self.inputs(estate),
                commit: before,
                edits: BTreeSet::new(),
                work: removed.iter().copied().map(Work::Commit).collect(),
            });
        }
    }

    /// A run of an older commit changes the estate, or leaves it behind.
    pub(super) fn record_rollback(&mut self, estate: Estate, run: &Shown) {
        let git = &self.git;
        let applied = self.applied(estate);
        let is_undone = |file: &File| {
            estate.sources().contains(file)
                && git.uses(estate, applied, *file)
                && git.content(applied, *file) != git.content(run.commit, *file)
        };
        let mut edits = git.added(run.commit, applied);
        edits.retain(|commit| git.changed_by(*commit).iter().any(is_undone));
        let work = git.added(run.commit, git.head).into_iter().map(Work::Commit).collect();
        self.order.troubles.push(Trouble {
            estate,
            cause: Cause::Decision,
            time: self.now,
            inputs: self.inputs(estate),
            commit: applied,
            edits: edits.into_iter().collect(),
            work,
        });
    }

    /// Call it before the estate's applied commit changes.
    pub(super) fn record_success(&mut self, estate: Estate, run: &Shown, is_empty: bool) {
        let mut troubles = std::mem::take(&mut self.order.troubles);
        let success = Success { previous: self.applied(estate), commit: run.commit, is_empty };
        let is_made_up_for = |edit: Commit| {
            let files = self.edited_sources(estate, edit);
            let is_unused = |file: &File| self.has_never_used(estate, success, *file);
            self.is_alike(estate, edit, run.commit)
                || (!files.is_empty() && files.iter().all(is_unused))
        };
        let work = self.work_in(estate, run.commit);
        for trouble in troubles.iter_mut().filter(|trouble| trouble.estate == estate) {
            let has_same_files =
                self.git.objects(estate, trouble.commit) == self.git.objects(estate, run.commit);
            let is_same = has_same_files && trouble.inputs == run.inputs;
            if is_same || self.is_alike(estate, trouble.commit, run.commit) {
                trouble.edits.clear();
            }
            trouble.edits.retain(|edit| !is_made_up_for(*edit));
            let is_retry = trouble.commit == run.commit && work.is_subset(&trouble.work);
            if is_retry && !matches!(trouble.cause, Cause::Superseded(_)) {
                trouble.work.retain(|troubled| !work.contains(troubled));
            }
        }
        troubles.retain(|trouble| !trouble.edits.is_empty() || !trouble.work.is_empty());
        for &later in work.iter().filter(|later| self.concerns(**later, estate)) {
            let mut earlier = work.clone();
            earlier.retain(|other| self.may_precede(estate, *other, later));
            if !earlier.is_empty() {
                troubles.push(Trouble {
                    estate,
                    cause: Cause::Superseded((!is_empty).then_some(later)),
                    time: self.now,
                    inputs: self.inputs(estate),
                    commit: run.commit,
                    edits: BTreeSet::new(),
                    work: earlier,
                });
            }
        }
        self.order.troubles = troubles;
        let progress = &mut self.order.estates[estate as usize];
        progress.successes.push(success);
        progress.handed.retain(|(number, _)| *number > run.output_changes);
    }

    /// Whether only commits that an estate has skipped use a file. No plan may have shown that.
    fn has_never_used(&self, estate: Estate, success: Success, file: File) -> bool {
        !self.git.uses(estate, success.previous, file)
            && !self.git.uses(estate, success.commit, file)
    }

    /// Whether two commits give an estate the same objects and the same inputs.
    fn is_alike(&self, estate: Estate, one: Commit, other: Commit) -> bool {
        let is_same_output = |upstream: Estate| {
            let before = self.git.objects(upstream, one);
            let after = self.git.objects(upstream, other);
            upstream.exported().iter().all(|index| before[*index] == after[*index])
        };
        let mut upstream =
            self.layout.estates().filter(|other| self.layout.is_upstream(*other, estate));
        self.git.objects(estate, one) == self.git.objects(estate, other)
            && upstream.all(is_same_output)
    }

    /// Whether `work` may have reached an estate before `later`, and not together with it.
    fn may_precede(&self, estate: Estate, work: Work, later: Work) -> bool {
        let arrivals = |wanted: Work| {
            let handed = self.progress(estate).handed.iter();
            handed.filter(move |(_, work)| *work == wanted).map(|(number, _)| *number)
        };
        let is_pushed = |work| matches!(work, Work::Commit(commit) if self.touches(commit, estate));
        match (work, later) {
            (Work::Commit(one), Work::Commit(other)) if self.push_of(one).contains(&other) => false,
            // A push and the outputs that it has changed are the same work.
            (Work::Commit(_), Work::Outputs(number)) | (Work::Outputs(number), Work::Commit(_))
                if arrivals(work).chain(arrivals(later)).filter(|at| *at == number).count() > 1 =>
            {
                false
            }
            _ if is_pushed(work) && is_pushed(later) && work < later => true,
            _ if is_pushed(work) && arrivals(later).next().is_some() => true,
            _ => arrivals(work).any(|at| is_pushed(later) || arrivals(later).any(|then| then > at)),
        }
    }

    /// Whether an estate has yet to apply one of these, and it may concern that estate.
    fn lacks_any(&self, estate: Estate, work: &BTreeSet<Work>) -> bool {
        let actual = &self.estates[estate as usize];
        work.iter().any(|work| {
            let is_unapplied = |commit| {
                !self.git.contains(actual.commit, commit)
                    && (self.touches(commit, estate) || !actual.has_had_its_run)
            };
            self.handed(estate).any(|handed| handed == *work)
                || matches!(*work, Work::Commit(commit) if is_unapplied(commit))
        })
    }

    /// The work in a run that is known to concern its estate.
    fn own_work(&self, estate: Estate, run: &Shown) -> BTreeSet<Work> {
        let mut work = self.work_in(estate, run.commit);
        work.retain(|work| self.concerns(*work, estate));
        work
    }

    /// A force push may keep any part of what it removes, so the contents do not show what is left.
    fn is_rewritten(&self) -> bool {
        self.git.lost.is_some()
    }

    /// A run is held because of an earlier estate.
    pub(crate) fn held_by(&mut self, estate: Estate, run: &Shown, earlier: Estate) {
        let work = self.own_work(estate, run);
        let is_in_stage = earlier.is_in_stage_before(estate);
        let justifies = |trouble: &Trouble| {
            let holds = match trouble.cause {
                Cause::Decision => true,
                Cause::Failure => is_in_stage,
                Cause::Superseded(by) => is_in_stage && by.is_none_or(|by| !work.contains(&by)),
            };
            trouble.estate == earlier && holds && !trouble.work.is_disjoint(&work)
        };
        let has_reason = self.order.troubles.iter().any(justifies)
            || self.lacks_any(earlier, &work)
            || (self.is_rewritten() && self.estates[estate as usize].disturbed.is_some());
        self.forbid(Violation::NeedlessHold, !has_reason);
    }

    /// A run is blocked by an earlier estate.
    pub(crate) fn blocked_by(&mut self, estate: Estate, run: &Shown, earlier: Estate) {
        let mut work = self.work_in(estate, run.commit);
        // Until it has had a complete plan, any push may concern it.
        if self.estates[estate as usize].has_had_its_run {
            work.retain(|work| self.concerns(*work, estate));
        }
        let has_reason = self.lacks_any(earlier, &work) || run.is_submitted || self.is_rewritten();
        self.forbid(Violation::NeedlessBlock, !has_reason);
    }

    /// A run needs an override, because it goes ahead of an earlier estate.
    pub(crate) fn goes_ahead_of(&mut self, estate: Estate, run: &Shown, earlier: Estate) {
        let is_destroyed = self.objects(earlier) == Objects::default();
        let is_ahead = self.lacks_any(earlier, &self.own_work(estate, run))
            || is_destroyed
            || self.is_rewritten();
        self.forbid(Violation::NeedlessOverride, !(run.is_submitted && is_ahead));
    }

    /// Checks that a person has seen what has gone wrong with the edits of an apply.
    pub(super) fn check_order(&mut self, estate: Estate, run: &Shown) {
        let edits = self.edits(estate, run);
        let is_warned = run.approved.is_some() && (run.is_held || run.needs_override);
        for &edit in edits.iter().filter_map(|edits| edits.last()) {
            for earlier in self.layout.before(estate) {
                let is_in_stage = earlier.is_in_stage_before(estate);
                let is_unseen = |trouble: &&Trouble| {
                    let is_overruled =
                        !is_in_stage && run.is_submitted && run.started >= trouble.time;
                    trouble.estate == earlier
                        && trouble.edits.contains(&edit)
                        && !is_warned
                        && !is_overruled
                };
                let causes: Vec<Cause> = self
                    .order
                    .troubles
                    .iter()
                    .filter(is_unseen)
                    .map(|trouble| trouble.cause)
                    .collect();
                self.forbid(Violation::UndoesEarlierDecision, causes.contains(&Cause::Decision));
                let lacks = self.has_never_reached(earlier, edit);
                if is_in_stage {
                    let is_missed =
                        lacks || !causes.is_empty() || self.has_dropped(earlier, edit, estate, run);
                    self.forbid(Violation::SkipsStage, is_missed && !is_warned);
                    let is_ahead = lacks && run.is_submitted && self.applied(estate) != run.commit;
                    self.forbid(
                        Violation::SkipsStage,
                        is_ahead && !run.needs_override && !self.is_rewritten(),
                    );
                } else {
                    self.forbid(Violation::SkipsUpstream, lacks && !is_warned && !run.is_submitted);
                }
            }
        }
    }

    /// The files of an estate's objects that a commit edits.
    fn edited_sources(&self, estate: Estate, edit: Commit) -> Vec<File> {
        let mut files = self.git.changed_by(edit);
        files.retain(|file| estate.sources().contains(file) && self.git.uses(estate, edit, *file));
        files
    }

    /// Whether an edit changes an estate, directly or by an output, and no success has included it.
    fn has_never_reached(&self, estate: Estate, edit: Commit) -> bool {
        let mut read = self.layout.read_by(estate).iter().zip(self.applied_inputs(estate));
        let lacks_output = read.any(|(upstream, input)| {
            self.progress(*upstream).output_edit == Some(edit) && self.output(*upstream) != input
        });
        let has_succeeded =
            self.progress(estate).successes.iter().any(|success| success.commit >= edit);
        let is_lacked = |file: &File| {
            self.git.content(edit, *file) != self.git.content(self.applied(estate), *file)
        };
        lacks_output || (!has_succeeded && self.edited_sources(estate, edit).iter().any(is_lacked))
    }

    /// Whether an earlier stage has gone past an edit without ever having its content. It may have
    /// applied a fix in its place, if the run has that fix and it concerns the run's estate.
    fn has_dropped(&self, earlier: Estate, edit: Commit, estate: Estate, run: &Shown) -> bool {
        let git = &self.git;
        let has_passed = |file: File, success: &Success| {
            let is_had = git.content(success.commit, file) == git.content(edit, file);
            let is_fix = |commit: &Commit| git.changed_by(*commit).contains(&file);
            let fix = git.added(edit, success.commit).into_iter().rfind(is_fix);
            let is_fixed = fix.is_some_and(|fix| {
                self.push_of(edit).contains(&fix)
                    || (!success.is_empty
                        && self.concerns(Work::Commit(fix), estate)
                        && git.contains(run.commit, fix))
            });
            success.commit >= edit
                && (is_had || is_fixed || self.has_never_used(earlier, *success, file))
        };
        let successes = &self.progress(earlier).successes;
        let has_gone_past = successes.iter().any(|success| success.commit >= edit);
        let files = self.edited_sources(earlier, edit);
        has_gone_past
            && files
                .into_iter()
                .any(|file| !successes.iter().any(|success| has_passed(file, success)))
    }
}
