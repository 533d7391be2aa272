//! Judges whether the pushes in a plan have passed the earlier stages.
//!
//! An estate that applies a commit notes each earlier push that it has missed, unless it now has
//! that push's files. The estate of a later stage compares those notes with its own unapplied
//! changes, and stores which of them need an override.

use super::Ledger;
use super::change::{Change, Converted, MAX_PATHS, Reach, StageVerdict, State};
use super::event::{Doubt, DoubtedFiles};
use super::open_run::OpenRun;
use crate::branch_log::LaterHeads;
use crate::changed_paths::ChangedPaths;
use crate::hold::HoldReason;
use crate::promotion::GapReason;
use crate::reference::EstateReference;
use crate::run_facts::RunFacts;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most missed pushes that are kept from earlier applies. Later stages have judged them since.
const MAX_MISSED_PUSHES: usize = 20;
/// The most commits that the host is asked to compare with a missed push.
const MAX_RETRIES: usize = 4;

/// A push that an estate has gone past without applying it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct MissedPush {
    /// Its last commit.
    pub(super) push: String,
    /// The estate's files that it changed.
    pub(super) files: ChangedPaths,
    /// Whether the estate then had an empty plan, or stopped using one of the files.
    pub(super) is_dropped: bool,
    /// The later pushes that changed those files before the estate applied them, with the files.
    pub(super) fixes: Vec<(String, ChangedPaths)>,
    /// Those of `files` that the estate no longer uses.
    pub(super) unused: ChangedPaths,
    /// The last applied commits that may have brought the files back.
    pub(super) retried_at: Vec<String>,
    /// How often the estate has rolled back these files since.
    pub(super) rollbacks: u32,
}

/// The last commit and the files of each push among these changes, oldest first.
fn pushes<'c>(changes: impl Iterator<Item = &'c Change>) -> Vec<(&'c str, ChangedPaths)> {
    let mut pushes: Vec<(&str, ChangedPaths)> = Vec::new();
    for change in changes.filter(|change| !change.files.is_empty()) {
        match (pushes.last_mut(), change.push.as_deref()) {
            (Some((last, files)), Some(push)) if *last == push => files.add(&change.files),
            (_, Some(push)) => pushes.push((push, change.files.clone())),
            (_, None) => {}
        }
    }
    pushes
}

/// Those of these pushes that change some of `files`, with which of them.
fn fixes_of(files: &ChangedPaths, pushes: &[(&str, ChangedPaths)]) -> Vec<(String, ChangedPaths)> {
    pushes
        .iter()
        .map(|(push, changed)| ((*push).to_owned(), changed.within(files)))
        .filter(|(_, fixed)| !fixed.is_empty())
        .collect()
}

/// Replaces the note about a push with `new`.
fn record_push(missed: &mut Vec<MissedPush>, push: &str, files: &ChangedPaths, new: MissedPush) {
    let old = missed.extract_if(.., |old| old.push == push).last();
    // A push that passes is listed only to correct an earlier note.
    if old.is_some() || new.is_dropped || !new.fixes.is_empty() {
        let push = push.to_owned();
        let files = files.clone().shortened(MAX_PATHS);
        let rollbacks = old.map_or(0, |old| old.rollbacks);
        missed.push(MissedPush { push, files, rollbacks, ..new });
    }
}

impl MissedPush {
    /// Whether a later stage continues, whose plan has these pushes.
    fn passes(&self, plan: &BTreeMap<&str, ChangedPaths>) -> bool {
        let Some(own) = plan.get(&*self.push) else { return true };
        let separate = own.without(&self.files);
        let is_for_both = |(fix, fixed): &(String, ChangedPaths)| {
            // A fix of the earlier stage's separate files must also reach this stage's.
            let is_shared = fixed.without(own).is_empty() || separate.is_empty();
            let required = if is_shared { own } else { &separate };
            plan.get(&**fix).is_some_and(|files| files.overlaps(required))
        };
        !self.is_dropped && self.fixes.iter().all(is_for_both)
    }
}

impl Ledger {
    /// Notes the missed pushes whose files the estate may have lost again, because a run's commit
    /// lacks a push that was in place. Call it before the states of the changes are updated.
    pub(super) fn record_undone_pushes(&mut self, open: &OpenRun) {
        let lacked = self.changes.iter().filter(|change| !open.reach.contains(change));
        let undone = pushes(lacked.filter(|change| change.is_in_place()));
        for old in &mut self.missed {
            // An undone push may have restored the files, or only their use.
            let is_dropped = !self.uses.dropped_by(&open.files, &old.files).is_empty();
            let is_unused = !old.unused.is_empty() || (open.has_complete_plan && is_dropped);
            if undone.iter().any(|(_, files)| is_unused || files.overlaps(&old.files)) {
                old.rollbacks += 1;
                old.retried_at.retain(|commit| {
                    open.reach.contained(&self.changes).any(|change| change.has(commit))
                });
            }
        }
    }

    /// Call it before the changes of a successful run are marked as applied.
    pub(super) fn record_missed_pushes(&mut self, open: &OpenRun, is_empty: bool) {
        let reach = open.reach;
        // A part of a merge may already have changed an earlier push's files.
        let touched = self.changes.iter().filter(|change| reach.touches(change));
        let brought = pushes(touched.filter(|change| change.state != State::Applied));
        let mut missed = std::mem::take(&mut self.missed);
        missed.drain(..missed.len().saturating_sub(MAX_MISSED_PUSHES));
        if !is_empty {
            for old in &mut missed {
                self.update_missed_push(old, open, &brought);
            }
        }
        for (push, files) in pushes(self.changes.iter().filter(|change| reach.has_lost(change))) {
            if !reach.contained(&self.changes).any(|change| change.has(push)) {
                // An amended commit is a fix like any other.
                let fixes = fixes_of(&files, &brought);
                let is_dropped =
                    is_empty || fixes.is_empty() || !self.unused_by(open, &files).is_empty();
                let note = MissedPush { is_dropped, fixes, ..MissedPush::default() };
                record_push(&mut missed, push, &files, note);
            }
        }
        for (index, (push, files)) in brought.iter().enumerate().rev().skip(1).rev() {
            let fixes = fixes_of(files, &brought[index + 1..]);
            let unused = self.unused_by(open, files);
            let is_dropped = is_empty || !unused.is_empty();
            // The fixes may have changed a file and restored it.
            let may_be_restored = !is_dropped && !fixes.is_empty();
            let retried_at =
                if may_be_restored { Vec::from_iter(open.commit.clone()) } else { Vec::new() };
            let note =
                MissedPush { is_dropped, fixes, unused, retried_at, ..MissedPush::default() };
            record_push(&mut missed, push, files, note);
        }
        if reach.part_of.is_none()
            && let Some((push, files)) = pushes(reach.contained(&self.changes)).last()
        {
            record_push(&mut missed, push, files, MissedPush::default());
        }
        self.missed = missed;
    }

    /// Updates an earlier note after an apply that has `brought` these pushes.
    fn update_missed_push(
        &self,
        old: &mut MissedPush,
        open: &OpenRun,
        brought: &[(&str, ChangedPaths)],
    ) {
        let used_again = self.uses.used_by(&open.files, &old.unused);
        old.unused = old.unused.without(&used_again);
        old.unused.add(&self.unused_by(open, &old.files));
        let is_changed = brought.iter().any(|(_, files)| files.overlaps(&old.files));
        if old.unused.is_empty() && (is_changed || !used_again.is_empty()) {
            old.retried_at.extend(open.commit.clone());
            old.retried_at.drain(..old.retried_at.len().saturating_sub(MAX_RETRIES));
        }
    }

    /// Those of `files` that a run's complete plan shows to be no longer used.
    fn unused_by(&self, open: &OpenRun, files: &ChangedPaths) -> ChangedPaths {
        if open.has_complete_plan {
            self.uses.dropped_by(&open.files, files)
        } else {
            ChangedPaths::default()
        }
    }

    pub(super) fn judge_stages(
        &mut self,
        run: &RunFacts,
        earlier: &BTreeMap<EstateReference, Ledger>,
    ) {
        let reach = self.reach_of(run);
        let included = self.included(run).cloned().collect::<Vec<_>>();
        let plan: BTreeMap<_, _> = pushes(included.iter()).into_iter().collect();
        for (estate, ledger) in earlier {
            // Earlier releases noted no missed pushes, so only an apply shows that one has passed.
            for change in self.changes.iter_mut().filter(|change| change.is_pending()) {
                if change.converted != Some(Converted::Unjudged) {
                    continue;
                }
                let Some(push) = &change.push else { continue };
                let mut applied =
                    ledger.commits.iter().filter(|known| known.state == State::Applied);
                if !applied.any(|known| known.commit == *push) && !ledger.is_unapplied(push) {
                    change.missed_by.entry(estate.clone()).or_insert(StageVerdict::NeedsOverride);
                }
            }
            for missed in ledger.missed.iter().filter(|missed| plan.contains_key(&*missed.push)) {
                let made_up = StageVerdict::AppliedAfterAll { rollbacks: missed.rollbacks };
                for change in self.changes_of(&missed.push).filter(|change| reach.touches(change)) {
                    let is_resolved = change.missed_by.get(estate).is_some_and(|verdict| {
                        *verdict == made_up || matches!(verdict, StageVerdict::Reverted { .. })
                    });
                    if missed.passes(&plan) {
                        change.missed_by.remove(estate);
                    } else if !is_resolved {
                        change.missed_by.insert(estate.clone(), StageVerdict::NeedsOverride);
                    }
                }
            }
        }
    }

    pub(super) fn resolve(&mut self, Doubt { estate, push, verdict, .. }: &Doubt) {
        for change in self.changes_of(push) {
            change.missed_by.insert(estate.clone(), *verdict);
        }
    }

    fn changes_of(&mut self, push: &str) -> impl Iterator<Item = &mut Change> {
        self.changes
            .iter_mut()
            .filter(move |change| change.push.as_deref() == Some(push) && change.is_pending())
    }

    /// The pushes in a run's plan that need an override, because an earlier estate has missed them.
    pub fn missed_by(&self, run: &RunFacts, earlier: &EstateReference) -> Vec<String> {
        let reach = self.reach_of(run);
        let needs = |change: &&Change| match change.missed_by.get(earlier) {
            Some(StageVerdict::NeedsOverride) => true,
            Some(StageVerdict::Reverted { at }) => *at != reach.last,
            Some(StageVerdict::AppliedAfterAll { .. }) | None => false,
        };
        let mut pushes: Vec<_> =
            self.included(run).filter(needs).flat_map(|change| &change.push).collect();
        pushes.dedup();
        pushes.into_iter().cloned().collect()
    }

    /// The ways in which [these pushes](Self::missed_by) may need no override after all.
    pub fn doubts(&self, run: &RunFacts, earlier: &EstateReference, ledger: &Ledger) -> Vec<Doubt> {
        let plan = pushes(self.included(run));
        let mut doubts = Vec::new();
        for push in self.missed_by(run, earlier) {
            let doubt = |base: &str, head: &str, files: &ChangedPaths, verdict| Doubt {
                base: base.to_owned(),
                head: head.to_owned(),
                files: DoubtedFiles::Listed(files.clone()),
                estate: earlier.clone(),
                push: push.clone(),
                verdict,
            };
            let mut since = plan.iter().skip_while(|(other, _)| *other != push);
            let first = self.changes.iter().find(|change| change.push.as_ref() == Some(&push));
            let before = first.and_then(|change| change.before.as_ref());
            if let (Some((_, own)), Some(before), Some(head)) = (since.next(), before, &run.commit)
            {
                // A push that seems to revert it may only have moved its content to another file.
                let mut files = ChangedPaths::default();
                for (_, later) in since {
                    if later.overlaps(own) {
                        files.add(later);
                    }
                }
                if own.within(&files) == *own {
                    let verdict = StageVerdict::Reverted { at: self.reach_of(run).last };
                    files.add(own);
                    doubts.push(doubt(before, head, &files, verdict));
                }
            }
            let missed = ledger.missed.iter().find(|missed| missed.push == push);
            let verdict = StageVerdict::AppliedAfterAll {
                rollbacks: missed.map_or(0, |missed| missed.rollbacks),
            };
            if first.is_some_and(|change| change.converted.is_some())
                && let Some(before) = before
                && let Some(applied) = ledger.applied_commit()
            {
                let files = DoubtedFiles::ChangedSince(before.clone());
                doubts.push(Doubt {
                    files,
                    ..doubt(&push, applied, &ChangedPaths::default(), verdict)
                });
            } else if let Some(missed) = missed {
                doubts.extend(
                    missed
                        .retried_at
                        .iter()
                        .map(|commit| doubt(&push, commit, &missed.files, verdict)),
                );
            }
        }
        doubts
    }

    /// Why this estate is not up to date with a commit, and the commits that it lacks. `later` has
    /// the [heads after](crate::branch_log::BranchLog::heads_after) that commit.
    pub fn lacks(&self, later: &LaterHeads) -> Option<(GapReason, Vec<String>)> {
        let last = self.changes.iter().rfind(|change| !later.contains(&change.commit));
        let reach = last.map_or(Reach::NOTHING, |change| Reach::until(change.number));
        let reach = later
            .unlogged
            .as_ref()
            .and_then(|commit| self.reach_of_commit(commit))
            .unwrap_or(reach);
        let lacked: Vec<_> = self
            .changes_if_enabled()
            .filter(|change| reach.contains(change) && change.is_pending())
            .collect();
        if self.is_not_enabled() && lacked.is_empty() {
            return None;
        }
        let is_rolled_back = matches!(self.hold(), Some(HoldReason::RolledBack { .. }));
        let mut commits: Vec<_> = lacked
            .iter()
            .filter(|change| {
                change.state == State::Undone || (is_rolled_back && change.is_in_place())
            })
            .map(|change| change.commit.clone())
            .collect();
        let reason = if commits.is_empty() { GapReason::Behind } else { GapReason::RolledBack };
        if commits.is_empty() {
            let Some(applied) = self.applied_commit() else {
                return Some((GapReason::NothingApplied, Vec::new()));
            };
            let inputs = self
                .inputs
                .iter()
                .filter(|input| input.is_upstream)
                .flat_map(|input| &input.commit)
                .filter(|commit| !later.contains(commit));
            commits.extend(lacked.iter().map(|change| &change.commit).chain(inputs).cloned());
            // If the branch was reset to this ledger's position, the ledger never sees that commit.
            if commits.is_empty()
                && let Some(removed) = &later.removed
                && removed != applied
            {
                commits.push(removed.clone());
            }
        }
        commits.dedup();
        (!commits.is_empty()).then_some((reason, commits))
    }
}
