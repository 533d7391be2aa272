//! The test's own record of the commits, the estates' objects, and what people did and saw.
//!
//! It reads no board, hold or approval of the deployment. [`harm`] checks what is applied,
//! [`clicks`] what people are asked, and [`staleness`] what is left undone.

mod clicks;
mod harm;
mod staleness;
mod violation;

pub(super) use staleness::Waiting;
pub(super) use violation::Violation;

use super::content::{Content, Push, Pushes};
use super::objects::{Objects, pushes_in};
use super::variant::{Estate, STAGING, Variant};
use clicks::Excuses;
use harm::{Objection, Reason};
use std::collections::{BTreeMap, BTreeSet};

/// A position in the order of all events. Zero stands for never.
type Moment = usize;

#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) id: String,
    pub(super) estate: Estate,
    pub(super) commit: Push,
}

/// How a run has ended without success.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Ending {
    Failed,
    /// An outage has ended it, so that it is repeated.
    Outage,
    Declined,
    /// Another run has replaced it, or has made its plan stale.
    Replaced,
}

#[derive(Clone, Default)]
struct RunHistory {
    /// When a person submitted or retried it, or the run that it repeats.
    requested: Moment,
    /// When it was last allowed to plan.
    admitted: Moment,
    /// Whether it has waited for another estate.
    was_queued: bool,
    /// Whether a person has approved its final plan.
    is_approved: bool,
    /// Whether it has failed before it could read its branch.
    is_unread: bool,
}

struct Success {
    commit: Push,
    admitted: Moment,
    moment: Moment,
}

struct Setback {
    commit: Push,
    ending: Ending,
    moment: Moment,
}

#[derive(Default)]
struct EstateHistory {
    objects: Objects,
    /// The pushes that it has ever had from its own files.
    ever_own: Pushes,
    /// The pushes that it has ever had from upstream outputs.
    ever_read: Pushes,
    /// When each push in its output appeared there.
    exported_since: BTreeMap<Push, Moment>,
    successes: Vec<Success>,
    /// The runs that have failed, or were declined, and that no success has made up for.
    setbacks: Vec<Setback>,
    /// The commits to which people have asked to roll it back.
    rollback_targets: Pushes,
    /// Whether its last success was a rollback.
    is_rolled_back: bool,
    /// When a person last submitted or retried a run.
    requested: Moment,
    /// The newest commit that a person has submitted.
    submitted: Push,
    /// When its last freeze ended.
    thawed: Moment,
}

impl EstateHistory {
    /// Whether it has succeeded after a moment, at a commit that includes a push.
    fn has_passed(&self, push: Push, after: Moment) -> bool {
        self.successes.iter().any(|success| success.commit >= push && success.moment > after)
    }

    fn applied_commit(&self) -> Push {
        self.successes.last().map_or(0, |success| success.commit)
    }
}

pub(super) struct Oracle {
    variant: Variant,
    commits: Vec<Content>,
    /// The commits whose run has begun while they were the head. Any other push may count as one
    /// with the next.
    examined: Pushes,
    estates: BTreeMap<Estate, EstateHistory>,
    runs: BTreeMap<String, RunHistory>,
    frozen: Option<Estate>,
    objections: Vec<Objection>,
    excuses: Excuses,
    now: Moment,
    /// The violations that the history does not show yet.
    pub(super) violations: Vec<(Violation, String)>,
    pub(super) situations: BTreeSet<&'static str>,
}

impl Oracle {
    pub(super) fn new(variant: &Variant) -> Oracle {
        let history = |estate| (estate, EstateHistory::default());
        Oracle {
            variant: variant.clone(),
            commits: vec![Content::default()],
            examined: Pushes::new(),
            estates: variant.estates().into_iter().map(history).collect(),
            runs: BTreeMap::new(),
            frozen: None,
            objections: Vec::new(),
            excuses: Excuses::default(),
            now: 0,
            violations: Vec::new(),
            situations: BTreeSet::new(),
        }
    }

    pub(super) fn head(&self) -> Push {
        self.commits.len() - 1
    }

    pub(super) fn content(&self, commit: Push) -> &Content {
        &self.commits[commit]
    }

    pub(super) fn frozen(&self) -> Option<Estate> {
        self.frozen
    }

    /// Whether an estate's files differ between two commits.
    pub(super) fn differs(&self, estate: Estate, one: Push, other: Push) -> bool {
        self.commits[one].changes_of(estate) != self.commits[other].changes_of(estate)
    }

    /// Whether submitting a commit would return an estate to files that it has had, or keep it
    /// there, rather than apply newer pushes.
    pub(super) fn can_roll_back(&self, estate: Estate, commit: Push) -> bool {
        let history = &self.estates[&estate];
        let has_same_files = |applied: Push| !self.differs(estate, applied, commit);
        if commit < history.applied_commit() {
            history.successes.iter().any(|success| has_same_files(success.commit))
        } else {
            has_same_files(history.applied_commit())
        }
    }

    pub(super) fn is_rollback(&self, run: &Run) -> bool {
        self.estates[&run.estate].rollback_targets.contains(&run.commit)
    }

    pub(super) fn is_requested(&self, run: &Run) -> bool {
        self.run(run).requested > 0
    }

    pub(super) fn count(&mut self, situation: &'static str) {
        self.situations.insert(situation);
    }

    pub(super) fn report(&mut self, violation: Violation, details: String) {
        self.violations.push((violation, details));
    }

    fn tick(&mut self) -> Moment {
        self.now += 1;
        self.now
    }

    fn run(&self, run: &Run) -> RunHistory {
        self.runs.get(&run.id).cloned().unwrap_or_default()
    }

    fn run_mut(&mut self, id: &str) -> &mut RunHistory {
        self.runs.entry(id.to_owned()).or_default()
    }

    fn estate_mut(&mut self, estate: Estate) -> &mut EstateHistory {
        self.estates.get_mut(&estate).unwrap()
    }

    pub(super) fn pushed(&mut self, content: Content) {
        self.commits.push(content);
    }

    /// A person has submitted or retried a run.
    pub(super) fn requested(&mut self, id: &str, estate: Estate) {
        self.run_mut(id).requested = self.tick();
        self.estate_mut(estate).requested = self.now;
        self.estate_mut(estate).submitted = self.head();
    }

    pub(super) fn requested_rollback(&mut self, estate: Estate, commit: Push) {
        self.estate_mut(estate).rollback_targets.insert(commit);
        self.excuses.has_intervention = true;
    }

    /// A run repeats a requested one, whose plan was stale or that an outage has ended.
    pub(super) fn repeats_request(&mut self, run: &Run) {
        self.run_mut(&run.id).requested = self.estates[&run.estate].requested;
    }

    pub(super) fn begun(&mut self, run: &Run) {
        if run.commit == self.head() && !self.is_requested(run) {
            self.examined.insert(run.commit);
        }
        if self.is_requested(run) && run.commit < self.head() {
            // A request for an older commit may count as a rollback.
            self.excuses.has_intervention = true;
        }
    }

    pub(super) fn queued(&mut self, run: &Run) {
        self.run_mut(&run.id).was_queued = true;
    }

    pub(super) fn admitted(&mut self, run: &Run) {
        self.run_mut(&run.id).admitted = self.tick();
    }

    /// Such a failure says nothing about the run's pushes. It is like a lost webhook.
    pub(super) fn failed_unread(&mut self, run: &Run) {
        self.run_mut(&run.id).is_unread = true;
    }

    pub(super) fn plan_failed(&mut self, run: &Run) {
        self.count("failed plans");
        if run.estate.stage == STAGING {
            self.note_trouble_in_staging(Ending::Failed);
        }
    }

    pub(super) fn approved(&mut self, run: &Run) {
        self.run_mut(&run.id).is_approved = true;
    }

    /// A person has tried to reject, cancel or stop a run.
    pub(super) fn declined(&mut self, run: &Run, is_accepted: bool) {
        self.excuses.has_intervention = true;
        self.add_setback(run, Ending::Declined);
        if is_accepted {
            self.object_to_run(run, Reason::Declined);
        }
    }

    pub(super) fn set_frozen(&mut self, frozen: Option<Estate>) {
        if let Some(thawed) = self.frozen {
            self.estate_mut(thawed).thawed = self.tick();
        }
        self.frozen = frozen;
        self.excuses.has_intervention = true;
    }

    /// An apply has been invoked, and has left the estate with these objects.
    pub(super) fn changed(&mut self, run: &Run, objects: Objects) {
        self.check_apply(run, &objects);
        let lost = &pushes_in(&self.estates[&run.estate].objects.own) - &pushes_in(&objects.own);
        if self.is_requested(run) {
            let undone = lost.into_iter().filter(|push| *push > run.commit).collect();
            self.object(run.estate, Reason::RolledBack, &undone, self.head());
        }
        let now = self.tick();
        let history = self.estate_mut(run.estate);
        history.ever_own.extend(pushes_in(&objects.own));
        history.ever_read.extend(pushes_in(&objects.read));
        let exported = pushes_in(&objects.exported);
        history.exported_since.retain(|push, _| exported.contains(push));
        for push in exported {
            history.exported_since.entry(push).or_insert(now);
        }
        history.objects = objects;
    }

    /// A run has applied its plan, or has planned and has nothing to apply.
    pub(super) fn completed(&mut self, run: &Run) {
        // Another run may have changed the estate since.
        if !self.has_files_of(run.estate, run.commit) {
            return;
        }
        if run.estate.stage == STAGING {
            self.note_unapplied_revert(run);
        }
        let is_older = run.commit < self.estates[&run.estate].applied_commit();
        let is_rollback = self.is_rollback(run) || (is_older && self.is_requested(run));
        let admitted = self.run(run).admitted;
        let moment = self.tick();
        let history = self.estate_mut(run.estate);
        history.successes.push(Success { commit: run.commit, admitted, moment });
        history.is_rolled_back = is_rollback;
        history.setbacks.retain(|setback| {
            setback.moment > admitted || (setback.commit > run.commit && !is_rollback)
        });
        if is_rollback {
            history.rollback_targets.insert(run.commit);
            let mut left_out = self.commits[self.head()].pushes_of(run.estate);
            left_out.retain(|push| *push > run.commit);
            self.object(run.estate, Reason::LeftOutByRollback, &left_out, self.head());
            self.count("rollbacks");
        }
    }

    pub(super) fn ended(&mut self, run: &Run, ending: Ending) {
        if run.estate.stage == STAGING {
            self.note_trouble_in_staging(ending);
        }
        if self.run(run).is_unread {
            return;
        }
        if matches!(ending, Ending::Failed | Ending::Declined) {
            self.add_setback(run, ending);
        }
        if ending == Ending::Failed && run.estate.stage == STAGING {
            self.object_to_run(run, Reason::Failed);
        }
    }

    fn add_setback(&mut self, run: &Run, ending: Ending) {
        let setback = Setback { commit: run.commit, ending, moment: self.tick() };
        self.estate_mut(run.estate).setbacks.push(setback);
    }

    /// Whether an estate's objects match its files in a commit.
    fn has_files_of(&self, estate: Estate, commit: Push) -> bool {
        pushes_in(&self.estates[&estate].objects.own) == self.commits[commit].pushes_of(estate)
    }

    /// Whether an estate's objects match the current upstream outputs.
    fn has_outputs(&self, estate: Estate) -> bool {
        let output = |upstream| self.estates[&upstream].objects.exported.as_str();
        let outputs: String = self.variant.read_by(estate).into_iter().map(output).collect();
        self.estates[&estate].objects.read == outputs
    }

    /// Whether an estate's objects match a commit and the current upstream outputs.
    pub(super) fn matches(&self, estate: Estate, commit: Push) -> bool {
        self.has_files_of(estate, commit) && self.has_outputs(estate)
    }
}
