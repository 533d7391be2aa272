//! Says what a rollback to an earlier commit would undo in an estate.

use crate::board::{Board, RunView, Tick};
use crate::branch_log::BranchLog;
use crate::carried::{History, pushes};
use crate::estate_record::EstateRecord;
use crate::reference::EstateReference;
use crate::run_changes::ChangeList;
use engine_model::environment::identifiers::RunId;
use project_settings::workspace::estate_of;
use std::collections::{BTreeMap, BTreeSet};

/// Why an estate is not rolled back, although it may have later changes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LeftOut {
    #[error("that commit does not have this estate")]
    NotDeclared,
    #[error("it is read_only")]
    ReadOnly,
    #[error("it was destroyed")]
    Destroyed,
    #[error(
        "it has nothing to undo yet, but its run {0} may still apply later changes; cancel that \
         run, or roll back again when it has ended"
    )]
    Unfinished(RunId),
}

/// The newest commit of the branch before `commit` whose files all these estates have had. A commit
/// in between may have been rejected in some of them.
pub fn earlier_commit<'r>(
    board: &Board,
    log: &BranchLog,
    records: &'r BTreeMap<EstateReference, EstateRecord>,
    commit: &str,
) -> Option<&'r str> {
    let mut candidates = BTreeMap::new();
    // For each estate, the last of its own pushes in each commit that it has applied.
    let mut versions: Vec<(&EstateReference, BTreeSet<Tick>)> = Vec::new();
    for (estate, record) in records {
        let own = board.push_of(estate, commit)?;
        let mut had = BTreeSet::new();
        for applied in &record.applied {
            if let Some(push) = board.push_of(estate, &applied.commit).filter(|push| *push < own) {
                if !log.has_removed(&applied.commit) {
                    candidates.insert(push, applied.commit.as_str());
                }
                had.insert(board.last_concern(estate, push));
            }
        }
        versions.push((estate, had));
    }
    // An estate that is new in the commit has nothing to go back to.
    versions.retain(|(_, had)| !had.is_empty());
    let has_had = |push: Tick| {
        versions.iter().all(|(estate, had)| had.contains(&board.last_concern(estate, push)))
    };
    candidates.into_iter().rfind(|(push, _)| has_had(*push)).map(|(_, commit)| commit)
}

/// The applied changes that a commit lacks. Without any, the estate needs a rollback only if the
/// run restores values.
///
/// `history` is that of a copy of `board` on which the rollback was requested as `run`.
pub fn undoes(
    board: &Board,
    history: History<'_>,
    run: &RunView<'_>,
    commit: &str,
) -> Result<ChangeList, LeftOut> {
    let estate = history.name;
    let changes = history.undone(run);
    if changes.is_empty() && run.restores.is_empty() {
        let own = board.push_of(estate, commit).unwrap_or_default();
        let lacked = history.view.lacked(estate);
        let mut later = pushes(&lacked).filter(|push| push.at > own);
        let first = later.find(|push| history.view.concerns(estate, push.at));
        let open = board.open_runs().filter(|(name, _)| *name == estate);
        let mut beyond = open.filter(|(_, run)| {
            first.is_some_and(|push| board.planned_push(estate, run) >= Some(push.at))
        });
        return beyond.next().map_or(Ok(changes), |(_, run)| Err(LeftOut::Unfinished(run.clone())));
    }
    let name = estate_of(history.follower.name);
    let moves = history.log.since(commit).unwrap_or_default();
    let mut edits = moves.iter().map(|step| &step.settings);
    if edits.find(|edit| edit.adds(name) || edit.removes(name)).is_some_and(|edit| edit.adds(name))
    {
        Err(LeftOut::NotDeclared)
    } else if board.settings_of(estate).is_some_and(|settings| settings.is_paused) {
        Err(LeftOut::ReadOnly)
    } else if board.is_destroyed(estate) {
        Err(LeftOut::Destroyed)
    } else {
        Ok(changes)
    }
}
