//! Releases: the values of variables that an estate keeps beside its commit.
//!
//! An estate stores each release as the values that it has changed. Only a full run brings a
//! release, and its plan is void once the estate's releases have changed. So each full run has all
//! of them, and any other run has the applied ones.

use super::estate_set::EstateIndex;
use super::facts::{AppliedValues, Board, Contents, Estate, Followed, Release, Run};
use super::news::ReleaseNews;
use super::order::Order;
use super::reports::{report, supersede};
use super::terms::{Cause, Kind, Outcome, Setback, Tick, ValueChanges, Values};
use std::collections::BTreeSet;

/// An estate remembers so many applied releases, and the values of so many pushes.
const KEPT_RELEASES: usize = 20;

/// Values, each named by its release and its variable.
type ReleasedNames = BTreeSet<(Tick, String)>;

pub(super) fn note_release(board: &mut Board, news: &ReleaseNews) {
    // Its run would replace the rollback's, and leaving an estate out would skip a stage.
    if !board.remember_request(&news.request.id, news.at)
        || news.runs.keys().any(|name| board.is_rolling_back(name))
    {
        return;
    }
    let change = board.tick();
    let mut named = Vec::new();
    for (name, id) in &news.runs {
        let index = board.estates.get_index_of(name);
        let position = index.map(|index| board.target(index)).unwrap_or_default();
        let run = Run::new(id.clone(), board.tick(), Cause::Release, Kind::Full, position);
        let Some(index) = index.filter(|index| !board.estates[*index].is_removed) else {
            report(board, name.clone(), run, Outcome::Refused);
            continue;
        };
        supersede(board, index, Run::is_pending_full);
        let head = board.head_position(index).push;
        let estate = &mut board.estates[index];
        estate.releases.push(Release {
            at: change,
            head,
            request: Some(news.request.clone()),
            values: news.values.clone(),
        });
        estate.follows.insert(change, Followed { since: change, run: Some(id.clone()) });
        estate.touched = change;
        if run.position.commit.is_some() {
            estate.retarget(change, Cause::Release);
            estate.runs.push(run);
        }
        named.push(index);
    }
    let mut dropped = Vec::new();
    for index in named {
        let estate = &mut board.estates[index];
        dropped.push((index, drop_replaced(estate, estate.contents.reached_release, change)));
    }
    mark_skipped(board, dropped);
}

/// Notes that an estate may have parts of the releases from before a full run's plan.
pub(super) fn begin_releases(estate: &mut Estate, run: &Run) {
    let planned = estate.unapplied_releases().filter(|release| release.at < run.plan_job);
    if let Some(last) = planned.last() {
        estate.contents.reached_release = last.at;
    }
}

/// Notes that a full run has succeeded, and returns the last release that the estate has now.
pub(super) fn apply_releases(board: &mut Board, index: EstateIndex, run: &Run) -> Tick {
    if run.plan.as_ref().is_some_and(|plan| plan.is_not_enabled) {
        return board.estates[index].contents.applied_release;
    }
    begin_releases(&mut board.estates[index], run);
    forget_replaced(board, index);
    board.estates[index].contents.reached_release
}

/// Forgets the values that an estate has begun to replace before it had them in full.
pub(super) fn forget_replaced(board: &mut Board, index: EstateIndex) {
    let estate = &mut board.estates[index];
    let Contents { applied_release, reached_release, .. } = estate.contents;
    let dropped = drop_replaced(estate, applied_release, reached_release);
    if !dropped.is_empty() {
        mark_skipped(board, vec![(index, dropped)]);
    }
}

/// Forgets the values of the releases after `after` that a later one up to `until` replaces, and
/// returns them.
fn drop_replaced(estate: &mut Estate, after: Tick, until: Tick) -> ReleasedNames {
    let mut dropped = ReleasedNames::new();
    let mut later = BTreeSet::new();
    let mut emptied = Vec::new();
    let releases = estate.releases.iter_mut().rev();
    for release in releases.filter(|release| after < release.at && release.at <= until) {
        if release.request.is_some() {
            let replaced = release.values.extract_if(.., |name, _| later.contains(name));
            let count = dropped.len();
            dropped.extend(replaced.map(|(name, _)| (release.at, name)));
            if dropped.len() > count && release.values.is_empty() {
                emptied.push(release.at);
            }
        }
        later.extend(release.values.keys().cloned());
    }
    forget_releases(estate, &emptied);
    dropped
}

/// Marks the values that estates have dropped, if another may still apply them. A later stage must
/// not take those for tested.
fn mark_skipped(board: &mut Board, dropped: Vec<(EstateIndex, ReleasedNames)>) {
    let mut wanted = ReleasedNames::new();
    for release in board.estates.values().flat_map(Estate::unapplied_releases) {
        wanted.extend(release.values.keys().map(|name| (release.at, name.clone())));
    }
    for (index, names) in dropped {
        for (release, _) in names.intersection(&wanted) {
            board.estates[index].mark(*release, Setback::Skipped, None, board.clock);
        }
    }
}

fn forget_releases(estate: &mut Estate, releases: &[Tick]) {
    for release in estate.releases.extract_if(.., |release| releases.contains(&release.at)) {
        // It may also have reached the estate through outputs, and a rollback has its commit.
        let is_own = estate.follows.get(&release.at).is_some_and(|own| own.since == release.at);
        if is_own && release.request.is_some() {
            estate.follows.remove(&release.at);
        }
    }
}

/// If a declined run's newest change is a release, takes that back, in its estate and in those
/// after it. An estate that has begun to apply it keeps it. The run's other releases may be other
/// people's, so they stay, and are held as its pushes are.
pub(super) fn withdraw_release(
    board: &mut Board,
    order: &Order,
    index: EstateIndex,
    run: &Run,
    newest: Option<Tick>,
) {
    let rollbacks = board.estates[index].unapplied_rollbacks().map(|rollback| rollback.at);
    let declined: Vec<Tick> = rollbacks.filter(|at| *at < run.number).chain(newest).collect();
    for other in 0..board.estates.len() {
        if other != index && !order[other].before.contains(index) {
            continue;
        }
        let estate = &mut board.estates[other];
        let mut withdrawn = Vec::new();
        for release in estate.unapplied_releases() {
            // Another estate's rollback goes on, unless a push has replaced it.
            let stays = other != index && release.request.is_none() && estate.pin.is_some();
            let is_declined = declined.contains(&release.at) && !stays;
            if is_declined && release.at > estate.contents.reached_release {
                withdrawn.push(release.at);
            }
        }
        if withdrawn.is_empty() {
            continue;
        }
        forget_releases(estate, &withdrawn);
        // A run that a person has requested plans again, and keeps its author and its options.
        let is_replaced = |run: &Run| run.is_pending_full() && !run.is_requested();
        let had_run = estate.runs.iter().any(is_replaced);
        let now = board.tick();
        supersede(board, other, is_replaced);
        let is_behind = board.is_behind(other, board.target(other).reach);
        let estate = &mut board.estates[other];
        estate.touched = now;
        if !is_behind {
            estate.due = None;
        } else if had_run {
            estate.retarget(now, Cause::Release);
        }
    }
}

/// Remembers the values that an estate has just applied, if they include a release after `earlier`.
/// They belong to its commit, or to the head at the time of that release if the estate is behind.
pub(super) fn note_applied_values(estate: &mut Estate, earlier: Tick) {
    let Some(last) = estate.applied_releases().last().filter(|last| last.at > earlier) else {
        return;
    };
    let release = last.at;
    let push = last.head.max(estate.contents.applied.push);
    let values = combined(estate.applied_releases());
    if push != Tick::default() && values != values_with(estate, push).values {
        estate.values_by_push.insert(push, AppliedValues { release, values });
    }
}

fn values_with(estate: &Estate, push: Tick) -> AppliedValues {
    let last = estate.values_by_push.range(..=push).next_back();
    last.map(|(_, values)| values.clone()).unwrap_or_default()
}

/// The values that a rollback changes, to return to those that the estate last had with its push.
pub(super) fn restored_values(board: &Board, index: EstateIndex, to: Tick) -> ValueChanges {
    let estate = &board.estates[index];
    let mut changes = ValueChanges::new();
    // An unknown commit may be anywhere, and the values of an old one are forgotten.
    if to == Tick::default() || to < estate.values_since || to >= board.head_position(index).push {
        return changes;
    }
    let present = combined(&estate.releases);
    let earlier = values_with(estate, to);
    for release in estate.releases.iter().filter(|release| release.at > earlier.release) {
        // Even with the earlier value, a release that is on its way must not hold the rollback up.
        let is_open = estate.lacks_release(release.at) && !estate.is_undone_release(release.at);
        for name in release.values.keys() {
            if is_open || present.get(name) != earlier.values.get(name) {
                changes.insert(name.clone(), earlier.values.get(name).cloned());
            }
        }
    }
    changes
}

/// Makes the rollback that is named by `change` restore these values.
pub(super) fn restore_values(
    board: &mut Board,
    index: EstateIndex,
    to: Tick,
    values: ValueChanges,
    change: Tick,
) {
    let head = board.head_position(index).push;
    let estate = &mut board.estates[index];
    let kept = values_with(estate, to).release;
    let releases = estate.releases.iter().map(|release| release.at);
    for release in releases.filter(|release| *release > kept).collect::<Vec<Tick>>() {
        estate.mark(release, Setback::RolledBack, Some(change), change);
    }
    estate.releases.push(Release { at: change, head, request: None, values });
    estate.touched = change;
}

/// Joins the oldest applied releases, and forgets the values of the oldest pushes.
pub(super) fn trim_releases(estate: &mut Estate) {
    while estate.applied_releases().count() > KEPT_RELEASES {
        for (name, value) in estate.releases.remove(0).values {
            estate.releases[0].values.entry(name).or_insert(value);
        }
    }
    while estate.values_by_push.len() > KEPT_RELEASES {
        estate.values_by_push.pop_first();
        estate.values_since = estate.values_by_push.keys().next().copied().unwrap_or_default();
    }
}

/// The values that these releases leave, if they are applied in turn.
pub(super) fn combined<'r>(releases: impl IntoIterator<Item = &'r Release>) -> Values {
    let mut values = Values::new();
    for (name, value) in releases.into_iter().flat_map(|release| &release.values) {
        match value {
            Some(value) => values.insert(name.clone(), value.clone()),
            None => values.remove(name),
        };
    }
    values
}
