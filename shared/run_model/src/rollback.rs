//! Says what a rollback to an earlier commit would undo in an estate, from its ledger and its
//! branch's log alone.

use crate::branch_log::{BranchLog, CommitPosition};
use crate::ledger::{Event, Follower, Ledger, Proposal};
use crate::run_changes::ChangeList;
use crate::run_facts::RunFacts;
use engine_model::environment::identifiers::RunId;
use project_settings::workspace::estate_of;

/// The rollback of one estate.
#[derive(Clone, Copy)]
pub struct Rollback<'a> {
    pub estate: Follower<'a>,
    /// It must have been read after the ledger.
    pub log: &'a BranchLog,
    /// The full hash of the commit to go back to.
    pub commit: &'a str,
}

/// Why an estate is not rolled back, although it may have later changes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LeftOut {
    #[error("that commit does not have this estate")]
    NotDeclared,
    #[error("it is read_only")]
    ReadOnly,
    #[error("it was destroyed")]
    Destroyed,
    #[error("its history is not known back to that commit; submit the commit for it instead")]
    UnknownHistory,
    #[error(
        "it has nothing to undo yet, but its run {0} may still apply later changes; cancel that \
         run, or roll back again when it has ended"
    )]
    Unfinished(RunId),
}

impl Rollback<'_> {
    /// The applied changes that the commit lacks. Without any, the estate needs no rollback.
    pub fn undoes(self, mut ledger: Ledger) -> Result<ChangeList, LeftOut> {
        let position = self.place(&mut ledger).ok_or(LeftOut::UnknownHistory)?;
        let changes = ledger.changes_undone_at(&position);
        if changes.is_empty() {
            match ledger.run_beyond(&position) {
                Some(run) => Err(LeftOut::Unfinished(run.clone())),
                None => Ok(changes),
            }
        } else if self.is_declared_later() {
            Err(LeftOut::NotDeclared)
        } else if self.estate.is_read_only {
            Err(LeftOut::ReadOnly)
        } else if ledger.is_destroyed() {
            Err(LeftOut::Destroyed)
        } else {
            Ok(changes)
        }
    }

    /// Lists the rollback's run in the ledger before it is fetched, so that the estates after this
    /// one wait for it.
    pub fn enter(self, ledger: &mut Ledger, run: RunFacts) {
        if let Some(place) = self.place(ledger) {
            ledger.handle(&Event::Proposed(&Proposal { run, place }));
        }
    }

    /// Brings the ledger up to the head, and back to the commit.
    fn place(self, ledger: &mut Ledger) -> Option<CommitPosition> {
        let Rollback { estate, log, commit } = self;
        let position = log.place(commit)?;
        ledger.handle(&Event::BranchMoved { estate, log });
        if ledger.position() != Some(log.head()) {
            return None;
        }
        let oldest = ledger.history().next()?;
        if position.later.contains(oldest) {
            let moves = log.between(commit, oldest)?;
            ledger.handle(&Event::HistoryExtended { estate, moves });
        }
        Some(position)
    }

    fn is_declared_later(self) -> bool {
        let name = estate_of(self.estate.name);
        let edits = self.log.since(self.commit).unwrap_or_default().iter();
        let first =
            edits.map(|step| &step.settings).find(|edit| edit.adds(name) || edit.removes(name));
        first.is_some_and(|edit| edit.adds(name))
    }
}
