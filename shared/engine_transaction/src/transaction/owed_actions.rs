//! Keeps the actions in the estate's list of unfinished work.
//!
//! An action is listed before the call that it follows is sent, and removed when it is started. So
//! the list has what an interrupted apply still owes, whichever run records the call's result.

use super::commands::{busy, running_holder};
use super::{Settler, Transaction, TransactionError};
use crate::estate::{Estate, EstateError, EstateHeader, EstateReading};
use engine_model::environment::identifiers::PlanId;
use engine_model::plan::actions::{ActionInvocation, FollowedCall, Triggered};
use engine_model::record_format::body::ClaimedAction;
use engine_model::record_format::body::fields::{COMMANDS, CommandsRecord, ListedAction};
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::{PLAN_AGAIN, RejectCode, Stage, Verdict};
use std::collections::BTreeSet;
use values::address::ResourceInstance;

impl EstateHeader {
    /// The actions that applies have yet to start.
    pub fn owed_actions(&self) -> Vec<ListedAction> {
        COMMANDS.read(&self.unknown).map(|record| record.actions).unwrap_or_default()
    }

    pub(super) fn set_owed_actions(&mut self, actions: Vec<ListedAction>) {
        let record = match (COMMANDS.read(&self.unknown), actions.first()) {
            (Some(record), _) => CommandsRecord { actions, ..record },
            (None, Some(first)) => {
                CommandsRecord { holder: first.holder.clone(), unfinished: Vec::new(), actions }
            }
            (None, None) => return,
        };
        COMMANDS.write(&mut self.unknown, Some(&record));
    }
}

impl Estate {
    /// Removes the actions after a create that has made nothing. Otherwise they would be invoked
    /// for the object that it was to replace, or for an imported one. Costs no request if `header`
    /// lists none.
    pub(crate) async fn strike_actions_after_create(
        &self,
        header: Option<&EstateHeader>,
        address: &ResourceInstance,
    ) -> Result<(), EstateError> {
        let Some(header) = header else { return Ok(()) };
        let resource = address.to_string();
        let strike = |header: &mut EstateHeader| {
            let mut actions = header.owed_actions();
            actions.retain(|entry| {
                let following = &entry.owed.following;
                following.resource != resource || following.call != FollowedCall::Create
            });
            header.set_owed_actions(actions);
        };
        self.change_header(Some(header.clone()), strike).await?;
        Ok(())
    }
}

impl Transaction {
    /// Takes the owed actions along before records are moved. Costs no request unless an instance
    /// with such actions is moved or forgotten.
    ///
    /// Plans take an address without an object to mean that it was deleted. So the actions after a
    /// deletion are removed if their object leaves its address alive.
    pub(super) async fn move_actions(&self, reading: &EstateReading) -> Result<(), EstateError> {
        let Some(header) = &reading.header else { return Ok(()) };
        if header.owed_actions().is_empty() {
            return Ok(());
        }
        let change = |header: &mut EstateHeader| {
            let mut actions = header.owed_actions();
            actions.retain_mut(|entry| {
                let following = &mut entry.owed.following;
                let Ok(address) = following.resource.parse::<ResourceInstance>() else {
                    return true;
                };
                let Some(member) = self.members.get(&address) else { return true };
                let Some(recorded) = reading.state.instances.get(&address) else { return true };
                if entry.holder == self.plan {
                    return true;
                }
                let is_forgotten = member.action == ClaimedAction::Forget;
                let leaves_alive = match following.call {
                    FollowedCall::Create | FollowedCall::Update => false,
                    FollowedCall::Delete { is_deposed: true, .. } => {
                        is_forgotten && !recorded.deposed.is_empty()
                    }
                    FollowedCall::Delete { is_deposed: false, .. } => {
                        (is_forgotten || member.moves_to.is_some()) && recorded.current.is_some()
                    }
                };
                if let Some(target) = &member.moves_to {
                    following.resource = target.to_string();
                }
                !leaves_alive
            });
            header.set_owed_actions(actions);
        };
        self.estate.change_header(Some(header.clone()), change).await?;
        Ok(())
    }

    /// Makes this transaction the holder of the owed actions that its plan invokes, and removes the
    /// `obsolete` ones. A dead holder is taken over, so that it cannot resume and invoke them too.
    /// Returns the plan's refusal if a holder is alive, or has started one of the actions.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn hold_actions(
        &self,
        saved: &SavedPlan,
        obsolete: &[ListedAction],
        settler: &dyn Settler,
    ) -> Result<Option<Verdict>, TransactionError> {
        let triggers =
            saved.plan.changes.actions.all.iter().filter_map(ActionInvocation::triggered);
        let owed: Vec<&Triggered> = triggers.filter(|triggered| triggered.owed.is_some()).collect();
        if owed.is_empty() && obsolete.is_empty() {
            return Ok(None);
        }
        let header = self.estate.read_header().await?;
        let seen = header.as_ref().map(EstateHeader::owed_actions).unwrap_or_default();
        let Some((_, mut holders)) = take(seen, &owed, &self.plan) else {
            let message = "another run has invoked an action that was owed when the plan was made";
            let verdict = Verdict::reject(Stage::Records, RejectCode::Stale, message);
            return Ok(Some(verdict.remedy(PLAN_AGAIN)));
        };
        holders.remove(&self.plan);
        for holder in &holders {
            self.fence(holder, Some(settler)).await?.check(|_| false)?;
            if let Some(running) = running_holder(&self.estate, holder, &self.config).await? {
                let message = format!("run {} has yet to invoke the same actions", running.run);
                return Ok(Some(busy(message)));
            }
        }

        holders.insert(self.plan.clone());
        let hold = |header: &mut EstateHeader| {
            if let Some((mut actions, former)) = take(header.owed_actions(), &owed, &self.plan)
                && former.is_subset(&holders)
            {
                actions.retain(|entry| !obsolete.contains(entry));
                header.set_owed_actions(actions);
            }
        };
        let header = self.estate.change_header(header, hold).await?;
        let is_held = take(header.owed_actions(), &owed, &self.plan)
            .is_some_and(|(_, holders)| holders.iter().all(|holder| *holder == self.plan));
        if is_held {
            Ok(None)
        } else {
            Ok(Some(busy("another run is about to invoke the same actions".to_owned())))
        }
    }
}

/// The list with `holder` as the holder of the `owed` actions, and their former holders. `None` if
/// one is not listed. An earlier attempt may already have listed it under its new address.
fn take(
    mut list: Vec<ListedAction>,
    owed: &[&Triggered],
    holder: &PlanId,
) -> Option<(Vec<ListedAction>, BTreeSet<PlanId>)> {
    let mut taken = Vec::new();
    let mut former = BTreeSet::new();
    for triggered in owed {
        let seen = triggered.owed.as_deref()?;
        let moved = triggered.owed_after_moves()?;
        let position = list.iter().position(|entry| entry.owed == *seen || entry.owed == moved)?;
        former.insert(list.remove(position).holder);
        taken.push(ListedAction { owed: moved, holder: holder.clone() });
    }
    list.extend(taken);
    Some((list, former))
}
