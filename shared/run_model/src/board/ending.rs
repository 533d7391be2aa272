//! Admits applies, and notes how runs end.

use super::estate_set::{EstateIndex, EstateSet};
use super::facts::{
    Admission, Board, Contents, Estate, Followed, Mark, MarkKey, Phase, Run, RunIndex,
};
use super::news::ChangedOutputs;
use super::order::Order;
use super::releases::{
    apply_releases, begin_releases, forget_replaced, note_applied_values, withdraw_release,
};
use super::reports::{report, supersede};
use super::terms::{Cause, Kind, Outcome, Setback, Tick};
use std::collections::BTreeSet;

/// From now on, the estate may have any part of the run's plan.
pub(super) fn admit(board: &mut Board, at: RunIndex) {
    let job = board.tick();
    let run = board.estates[at.estate].runs[at.run].clone();
    let target = use_attempt(board, at.estate, &run);
    let before = board.estates[at.estate].contents.clone();
    let mut undone = board.undone(at.estate, &run);
    if run.kind == Kind::Revert {
        // Approving a revert of drift is no decision against a push that is still to be finished.
        undone.retain(|push| *push <= before.applied.push);
    }
    let estate = &mut board.estates[at.estate];
    for push in undone {
        estate.mark(push, Setback::RolledBack, Some(run.number), job);
    }
    let contents = &mut estate.contents;
    if run.position.push < contents.applied.push {
        contents.applied = run.position.clone();
    }
    if run.position.reach > contents.reached.reach {
        contents.reached = run.position.clone();
    }
    if matches!(run.kind, Kind::Variables | Kind::Destroy | Kind::Upload) {
        contents.apart = Some(run.kind);
    }
    contents.is_destroyed = false;
    if run.kind == Kind::Full {
        begin_releases(estate, &run);
    }
    estate.runs[at.run].phase = Phase::Applying(Box::new(Admission { job, target, before }));
}

/// If a run is an attempt at its estate's target, notes that, and returns the target.
fn use_attempt(board: &mut Board, estate: EstateIndex, run: &Run) -> Option<Tick> {
    let target = board.target(estate);
    let oldest = target.push.min(run.position.push);
    let newest = target.reach.max(run.position.reach);
    if run.kind != Kind::Full
        || (target != run.position && board.has_between(estate, oldest, newest))
    {
        return None;
    }
    board.estates[estate].due = None;
    Some(board.estates[estate].target_since)
}

/// Marks the changes of a full run's apply as declined. Its success does not take that back.
pub(super) fn note_late_stop(board: &mut Board, at: RunIndex) {
    let run = &board.estates[at.estate].runs[at.run];
    if run.kind != Kind::Full || !run.is_applying() {
        return;
    }
    for change in board.carried(at.estate, run.position.reach) {
        board.estates[at.estate].mark(change, Setback::Declined, None, board.clock);
    }
}

pub(super) fn end(
    board: &mut Board,
    order: &Order,
    at: RunIndex,
    outcome: Outcome,
    outputs: &ChangedOutputs,
) {
    let now = board.tick();
    let index = at.estate;
    let run = board.estates[index].runs.remove(at.run);
    if let Phase::Applying(admission) = &run.phase {
        let estate = &mut board.estates[index];
        let is_refused = matches!(outcome, Outcome::Declined | Outcome::Refused | Outcome::Stale);
        if !is_refused && *outputs != ChangedOutputs::NotBegun {
            estate.touched = now;
            estate.contents.is_destroyed =
                run.kind == Kind::Destroy && outcome == Outcome::Succeeded;
            estate.keep_marks(run.number);
            confirm_rollback(board, index, &run);
            tell_readers(board, order, index, &run, outputs);
            forget_replaced(board, index);
        } else {
            estate.contents = admission.before.clone();
            estate.unmark(run.number);
        }
    }
    report(board, board.estates.keys()[index].clone(), run.clone(), outcome);
    if run.kind == Kind::Full && outcome != Outcome::Superseded {
        // Declining a rollback brings back the releases that it undid, and those are not declined.
        let carried = board.carried_by(index, &run).into_iter();
        let newest = carried.filter(|change| *change < run.number).max();
        end_attempt(board, index, &run, outcome);
        if outcome == Outcome::Declined {
            withdraw_release(board, order, index, &run, newest);
        }
    }
}

fn end_attempt(board: &mut Board, index: EstateIndex, run: &Run, outcome: Outcome) {
    let target = match &run.phase {
        Phase::Applying(admission) => admission.target,
        Phase::Waiting | Phase::Planning => use_attempt(board, index, run),
    };
    let estate = &mut board.estates[index];
    estate.last_run = Some((run.id.clone(), outcome));
    match outcome {
        Outcome::Succeeded => succeed(board, index, run, target),
        Outcome::Lost => {
            estate.due.get_or_insert(Cause::Outage(run.id.clone()));
        }
        Outcome::Stale => {
            if let Some(target) = target.filter(|target| *target > estate.stale_target) {
                estate.stale_target = target;
                estate.due.get_or_insert(Cause::Stale(run.id.clone()));
            }
        }
        Outcome::Failed => set_back(board, index, run, Setback::Failed, target),
        Outcome::Stopped => set_back(board, index, run, Setback::Declined, target),
        Outcome::Declined => {
            set_back(board, index, run, Setback::Declined, target);
            withdraw_rollback(board, index, run);
        }
        Outcome::Refused | Outcome::Superseded => {}
    }
}

fn succeed(board: &mut Board, index: EstateIndex, run: &Run, target: Option<Tick>) {
    let changes = board.carried(index, run.position.reach);
    let pushes = board.pushes(index).iter();
    let own = pushes.filter(|push| Some(&push.commit) == run.position.commit.as_ref());
    let own: Vec<Tick> = own.map(|push| push.at).collect();
    let is_rollback = board.estates[index].lacks_rollback();
    let drops_rollback = board.dropped_rollback(index, run.position.push).is_some();
    let release = apply_releases(board, index, run);
    // A rollback of only values holds no push back.
    let holds_back = board.has_between(index, run.position.push, board.clock);
    let estate = &mut board.estates[index];
    for (key, mark) in &mut estate.marks {
        // A force push can make a commit the head a second time.
        mark.is_newest &= !own.contains(&key.change);
    }
    if estate.settings.has_webhooks && !holds_back {
        estate.pin.take_if(|pin| *pin == run.position && target == Some(estate.target_since));
    }
    // A person has approved a release, and the rollback no longer holds a push back.
    let earlier_release = estate.contents.applied_release;
    let has_moved_on = run.is_applying()
        && release > earlier_release
        && (estate.pin.is_none() || !estate.settings.has_webhooks);
    estate.is_after_rollback = is_rollback || (estate.is_after_rollback && !has_moved_on);
    let applied = run.position.clone();
    estate.contents = Contents {
        reached: applied.clone(),
        applied,
        applied_release: release,
        reached_release: release,
        ..Contents::default()
    };
    note_applied_values(estate, earlier_release);
    estate.touched = board.clock;
    estate.is_restored &= !run.is_applying();
    let was_dropped = estate.has_dropped_rollback && !run.is_requested();
    estate.has_dropped_rollback = (drops_rollback || was_dropped) && !run.is_applying();
    // Outputs that have changed since the plan began are still to be applied.
    estate.follows.retain(|_, followed| followed.since > run.plan_job);
    if target.is_some() {
        estate.marks.retain(|key, mark| {
            mark.target != target || changes.binary_search(&key.change).is_err()
        });
    }
    if let Some(plan) = run.plan.as_ref().filter(|plan| plan.dependencies.is_complete) {
        estate.reads.clone_from(&plan.dependencies.estates);
        estate.used_outputs.clone_from(&plan.dependencies.outputs);
    }
}

fn set_back(
    board: &mut Board,
    index: EstateIndex,
    run: &Run,
    setback: Setback,
    target: Option<Tick>,
) {
    let mut changes = board.carried(index, run.position.reach);
    // A rollback can arrive during an apply, which still has the releases that it undoes.
    let estate = &board.estates[index];
    if estate.unapplied_rollbacks().all(|rollback| rollback.at > run.number) {
        changes.extend(estate.follows.keys().filter(|change| estate.is_undone_release(**change)));
        changes.sort();
    }
    // A release can arrive during an apply, which then does not have it.
    changes.retain(|change| *change < run.number || !board.estates[index].lacks_release(*change));
    let applied = board.estates[index].contents.applied.push;
    let newest_push = board.between(index, applied, run.position.reach).next_back();
    let newest = newest_push.map(|push| push.at).or(changes.last().copied());
    for change in changes {
        let new = Mark { at: board.clock, target, is_newest: Some(change) == newest };
        let key = MarkKey { change, setback, source: None };
        let mark = board.estates[index].marks.entry(key).or_insert(new);
        mark.at = new.at;
        mark.is_newest |= new.is_newest;
        if mark.target != target {
            // A success for either target would not make up for the other.
            mark.target = None;
        }
    }
}

/// Changed outputs carry a run's changes to the estates that use them.
fn tell_readers(
    board: &mut Board,
    order: &Order,
    index: EstateIndex,
    run: &Run,
    outputs: &ChangedOutputs,
) {
    let has_changed = match outputs {
        ChangedOutputs::Named(names) => !names.is_empty(),
        ChangedOutputs::Unknown => run.plan.as_ref().is_some_and(|plan| plan.changes_outputs),
        ChangedOutputs::NotBegun => false,
    };
    if !has_changed {
        return;
    }
    let now = board.clock;
    let name = board.estates.keys()[index].clone();
    let mut changes = board.carried_by(index, run);
    if changes.is_empty() {
        changes.push(run.number);
    }
    let applied = board.estates[index].contents.applied.push;
    let only_follows =
        !run.is_requested() && !board.has_between(index, applied, run.position.reach);
    let mut readers = possible_readers(board, index);
    readers.add_all(&order[index].readers.iter().copied().collect());
    for other in readers.iter() {
        let has_target = board.target(other).commit.is_some();
        let reader = &mut board.estates[other];
        // A plan that is being made may use more outputs than the board knows.
        reader.touched = now;
        let is_used = match outputs {
            ChangedOutputs::Named(names) if reader.reads.contains(&name) => {
                reader.used_outputs.any_of(names)
            }
            _ => true,
        };
        if !is_used || !has_target || reader.contents.is_destroyed {
            continue;
        }
        reader.retarget(now, Cause::Outputs(name.clone(), run.id.clone()));
        // Every cycle has a step against the order, so outputs cannot go round for ever.
        let is_circular = only_follows
            && order[other].inputs.contains(&index)
            && (order[other].depth, other) < (order[index].depth, index);
        for change in changes.iter().copied() {
            reader.follows.insert(change, Followed { since: now, run: Some(run.id.clone()) });
            if is_circular {
                reader.mark(change, Setback::Circular, None, now);
            }
        }
    }
}

/// The estates that may read this one under an earlier name, until a run of theirs succeeds.
fn possible_readers(board: &Board, index: EstateIndex) -> EstateSet {
    let mut readers = EstateSet::default();
    for (other, estate) in board.estates.values().enumerate() {
        if other != index
            && estate.lacks_settings()
            && estate.reads.iter().any(|name| board.settings_of(name).is_none())
        {
            readers.insert(other);
        }
    }
    readers
}

/// Whether a run does what a rollback has asked for, even if its estate has another target by now.
fn is_part_of(estate: &Estate, run: &Run, rollback: Tick) -> bool {
    let mut kept = estate.marks.keys().take_while(|key| key.change <= run.position.push);
    run.number > rollback
        && (estate.rollback == Some(rollback)
            || (estate.follows.contains_key(&rollback)
                && !kept.any(|key| key.source == Some(rollback))))
}

/// Once a part of a rollback has been applied, declining the rest no longer withdraws it.
fn confirm_rollback(board: &mut Board, index: EstateIndex, run: &Run) {
    let mut rollbacks: BTreeSet<Tick> =
        board.estates.values().filter_map(|estate| estate.rollback).collect();
    rollbacks.retain(|rollback| is_part_of(&board.estates[index], run, *rollback));
    for estate in board.estates.values_mut() {
        estate.rollback.take_if(|rollback| rollbacks.contains(rollback));
    }
}

fn withdraw_rollback(board: &mut Board, index: EstateIndex, declined: &Run) {
    let estate = &board.estates[index];
    let Some(request) = estate.rollback else { return };
    if estate.pin.as_ref() != Some(&declined.position) {
        return;
    }
    for member in board.estates.values() {
        let mut applies = member.runs.iter().filter(|run| run.is_applying());
        if applies.any(|run| is_part_of(member, run, request)) {
            return;
        }
    }
    let now = board.tick();
    for index in 0..board.estates.len() {
        let estate = &mut board.estates[index];
        estate.unmark(request);
        if estate.rollback.take_if(|other| *other == request).is_none() {
            continue;
        }
        estate.follows.remove(&request);
        if estate.releases.extract_if(.., |release| release.at == request).count() > 0 {
            estate.touched = now;
        }
        if estate.pin.is_some() {
            estate.pin = (!estate.settings.has_webhooks).then(|| estate.contents.reached.clone());
            estate.retarget(now, Cause::RollbackDeclined);
            supersede(board, index, Run::is_pending_full);
            // No part of the rollback was applied, so most estates have their target already.
            if !board.is_behind(index, board.target(index).reach) {
                board.estates[index].due = None;
            }
        }
    }
}
