//! Notes pushes and requests, which change the estates' targets.

use super::estate_set::{EstateIndex, EstateSet};
use super::facts::{Board, Followed, Position, Push, Run};
use super::news::{Concern, Movement, PushNews, Request, RequestedCommit};
use super::order::Order;
use super::planning::learn_dependencies;
use super::releases::{restore_values, restored_values};
use super::reports::{report, supersede};
use super::settings::bring_settings;
use super::terms::{Cause, Extent, Kind, Outcome, Setback, Tick};

/// Returns whether the push was new.
pub(super) fn note_push(board: &mut Board, news: &PushNews) -> bool {
    if board.head(&news.branch) != news.before || !board.branches.contains_key(&news.branch) {
        return false;
    }
    let at = board.tick();
    let mut concerned = EstateSet::default();
    let mut known = EstateSet::default();
    for (index, (name, estate)) in board.estates.iter().enumerate() {
        let concern = news.concerns.get(name).copied().unwrap_or(Concern::Possible);
        if estate.settings.branch.as_ref() == Some(&news.branch) && concern != Concern::Unrelated {
            concerned.insert(index);
            if concern == Concern::Known {
                known.insert(index);
            }
        }
    }
    let branch = board.branches.entry(news.branch.clone()).or_default();
    let kept = match &news.movement {
        Movement::Start | Movement::Forward => None,
        Movement::Forced { kept } => {
            let push = branch.pushes.iter().rfind(|push| Some(&push.commit) == kept.as_ref());
            Some(push.map(|push| push.at).unwrap_or_default())
        }
    };
    let may_be_old = std::mem::take(&mut branch.is_guessed);
    branch.count += 1;
    branch.declared_under = None;
    branch.pushes.push(Push {
        at,
        before: news.before.as_ref().map(|head| head.commit.clone()),
        commit: news.commit.clone(),
        concerned: concerned.clone(),
        known: known.clone(),
        kept,
    });
    for index in concerned.iter() {
        let estate = &mut board.estates[index];
        if news.movement == Movement::Start {
            estate.contents.applied = Position { commit: None, push: at, reach: at };
            estate.contents.reached = estate.contents.applied.clone();
            // A run of the head or the applied commit, such as an upload, had no place until now.
            for run in estate.runs.iter_mut().filter(|run| run.position.commit.is_none()) {
                run.position = estate.contents.applied.clone();
            }
            if known.contains(index) || !estate.releases.is_empty() {
                bring_settings(board, index, at);
            }
            continue;
        }
        if estate.settings.has_webhooks && (known.contains(index) || estate.pin.is_none()) {
            estate.pin = None;
            estate.retarget(at, Cause::Push);
            if may_be_old {
                // A plan could rule out the push, but not this.
                estate.follows.insert(at, Followed { since: at, run: None });
                estate.held_until = at;
            }
            if kept.is_some() {
                supersede(board, index, Run::is_pending_full);
            }
        }
        if kept.is_some_and(|kept| may_have_pushes_after(board, index, kept)) {
            board.estates[index].mark(at, Setback::Forced, None, at);
        }
    }
    true
}

fn may_have_pushes_after(board: &Board, index: EstateIndex, kept: Tick) -> bool {
    let estate = &board.estates[index];
    let runs = estate.runs.iter().map(|run| &run.position);
    let mut positions = runs.chain(&estate.pin).chain([&estate.contents.reached]);
    positions.any(|position| board.has_between(index, kept, position.reach))
}

pub(super) fn note_request(board: &mut Board, order: &Order, request: &Request) {
    let Some(first) = request.runs.values().next() else { return };
    if !board.remember_request(first, request.at) {
        return;
    }

    let change = board.tick();
    let named: EstateSet =
        request.runs.keys().filter_map(|name| board.estates.get_index_of(name)).collect();
    let cause = if request.saved_plan.is_some() { Cause::SavedPlan } else { Cause::Request };
    for (name, id) in &request.runs {
        let mut run =
            Run::new(id.clone(), board.tick(), cause.clone(), request.kind, Position::default());
        let index = board.estates.get_index_of(name);
        let Some(index) = index.filter(|index| !board.estates[*index].is_removed) else {
            report(board, name.clone(), run, Outcome::Refused);
            continue;
        };
        if board.find_run(name, id).is_some() {
            continue;
        }
        run.position = position(board, index, &request.commit);
        run.is_in_place = request.commit == RequestedCommit::Applied && run.kind != Kind::Revert;
        if let Some(saved) = &request.saved_plan {
            learn_dependencies(board, index, &saved.plan.dependencies);
            if saved.job <= board.estates[index].touched || saved.job > change {
                // A plan that cannot be applied must not replace a run or set a pin.
                report(board, name.clone(), run, Outcome::Stale);
                continue;
            }
            run.plan_job = saved.job;
            run.plan = Some(saved.plan.clone());
        }
        suspect_earlier_pushes(board, index, &run.position);
        if request.kind == Kind::Full {
            aim(board, index, &run, change, request.is_rollback);
            supersede(board, index, Run::is_pending_full);
            run.lifted = Extent {
                estates: idle_upstream(board, order, index, &run, &named),
                newest: change,
            };
        } else if request.replaces_uploads {
            supersede(board, index, |older| older.kind == Kind::Upload && !older.is_applying());
        }
        mark_earlier_force_pushes(board, index, run.position.reach, change);
        board.estates[index].runs.push(run);
    }
}

/// If an estate goes back to before it joined its branch, any push in between may concern it.
fn suspect_earlier_pushes(board: &mut Board, index: EstateIndex, position: &Position) {
    let joined = board.estates[index].joined;
    if position.push < joined {
        board.estates[index].joined = position.push;
        for push in board.pushes_mut(index) {
            if position.push <= push.at && push.at <= joined {
                push.concerned.insert(index);
            }
        }
    }
}

/// A force push can remove a commit while the request for it is on its way. The next run then
/// undoes what that one brings, and is held as if the request had come first.
fn mark_earlier_force_pushes(board: &mut Board, index: EstateIndex, reach: Tick, now: Tick) {
    let reached = board.estates[index].contents.reached.reach;
    let mut forced = Vec::new();
    for push in board.between(index, reach, now) {
        if push.kept.is_some_and(|kept| board.has_between(index, kept.max(reached), reach)) {
            forced.push(push.at);
        }
    }
    for push in forced {
        board.estates[index].mark(push, Setback::Forced, None, now);
    }
}

pub(super) fn position(board: &Board, index: EstateIndex, requested: &RequestedCommit) -> Position {
    let (commit, end) = match requested {
        RequestedCommit::Head => return board.head_position(index),
        RequestedCommit::Applied => return board.estates[index].contents.applied.clone(),
        RequestedCommit::Pushed(commit) => (commit, commit),
        RequestedCommit::Within { commit, push } => (commit, push),
    };
    let pushes = board.pushes(index);
    let Some(found) = pushes.iter().rposition(|push| push.commit == *end) else {
        // The estate can be at a commit whose push is forgotten.
        let estate = &board.estates[index];
        let mut own = estate.pin.iter().chain([&estate.contents.applied]);
        let known = own.find(|position| position.commit.as_ref() == Some(commit));
        // Any other may be older than all pushes, or bring all that the estate lacks.
        let reach = board.head_position(index).reach;
        let unknown = Position { commit: Some(commit.clone()), push: Tick::default(), reach };
        return known.cloned().unwrap_or(unknown);
    };
    let whole = if commit == end { pushes.get(found) } else { pushes[..found].last() };
    let push = whole.map(|push| push.at).unwrap_or_default();
    Position { commit: Some(commit.clone()), push, reach: pushes[found].at }
}

/// Makes a requested commit the target if the request is a rollback, or there are no webhooks.
pub(super) fn aim(
    board: &mut Board,
    index: EstateIndex,
    run: &Run,
    change: Tick,
    wants_rollback: bool,
) {
    let estate = &board.estates[index];
    let has_webhooks = estate.settings.has_webhooks;
    let reached = estate.contents.reached.reach;
    let newest = if has_webhooks { change } else { reached.max(board.target(index).reach) };
    let later: Vec<Tick> =
        board.between(index, run.position.push, newest).map(|push| push.at).collect();
    // An unknown commit reaches the head, but may be older than all pushes.
    let is_placed = run.position.push != Tick::default();
    let brings_push = is_placed && board.has_between(index, reached, run.position.reach);
    let values = restored_values(board, index, run.position.push);
    let is_rollback = if wants_rollback {
        !later.is_empty() || !values.is_empty()
    } else {
        !later.is_empty() && !brings_push
    };
    // A retry at the commit of a rollback keeps the releases that have followed it.
    let keeps_values = !wants_rollback && estate.pin.as_ref() == Some(&run.position);
    if is_rollback && !keeps_values && !values.is_empty() {
        restore_values(board, index, run.position.push, values, change);
    }
    let estate = &mut board.estates[index];
    if is_rollback {
        for push in later {
            estate.mark(push, Setback::RolledBack, Some(change), change);
        }
        // All estates of the request carry this one change, which orders them.
        estate.follows.insert(change, Followed { since: change, run: Some(run.id.clone()) });
    }
    let pin = (is_rollback || !has_webhooks).then(|| run.position.clone());
    if pin != estate.pin {
        estate.pin = pin;
        estate.rollback = is_rollback.then_some(change);
        estate.retarget(change, Cause::Request);
    }
}

/// The upstream estates that lack a change of a submitted run, and are not about to apply it.
fn idle_upstream(
    board: &Board,
    order: &Order,
    index: EstateIndex,
    run: &Run,
    named: &EstateSet,
) -> EstateSet {
    let changes = board.carried(index, run.position.reach);
    let mut idle = EstateSet::default();
    let others = order[index].before.clone().without(&order[index].earlier_stages).without(named);
    for other in others.iter().filter(|other| board.estates[*other].is_idle()) {
        if board
            .carried(other, board.clock)
            .iter()
            .any(|change| changes.binary_search(change).is_ok())
        {
            idle.insert(other);
        }
    }
    idle
}
