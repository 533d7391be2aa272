//! Writes one transaction's entries in the estate's list of owed actions.

use crate::estate::{Estate, EstateError, EstateHeader};
use engine_model::environment::identifiers::{PlanId, RunId};
use engine_model::plan::actions::{FollowedCall, FollowingAction, OwedAction};
use engine_model::record_format::body::fields::ListedAction;
use tokio::sync::Mutex;

/// Each change costs at most one write, and the first also a read.
pub(super) struct OwedActionList {
    estate: Estate,
    holder: PlanId,
    run: RunId,
    /// The header as it was last seen. The lock keeps this transaction's writes from conflicting
    /// with each other.
    header: Mutex<Option<EstateHeader>>,
}

impl OwedActionList {
    pub(super) fn new(estate: Estate, holder: PlanId, run: RunId) -> OwedActionList {
        OwedActionList { estate, holder, run, header: Mutex::default() }
    }

    /// Lists all actions after one call, in place of those that an earlier such call has left for
    /// the same object.
    pub(super) async fn replace(&self, actions: &[FollowingAction]) -> Result<(), EstateError> {
        let Some(first) = actions.first() else { return Ok(()) };
        self.change(|list| {
            list.retain(|entry| {
                let following = &entry.owed.following;
                let is_for_another_object = entry.holder != self.holder
                    && matches!(following.call, FollowedCall::Delete { is_deposed: true, .. });
                is_for_another_object || !following.has_trigger_of(first)
            });
            list.extend(actions.iter().map(|action| self.entry(action)));
        })
        .await
    }

    /// Lists an action again that was removed, and then not started.
    pub(super) async fn put_back(&self, action: &FollowingAction) -> Result<(), EstateError> {
        self.change(|list| list.push(self.entry(action))).await
    }

    /// Removes one entry of this transaction for each action, if there is one.
    pub(super) async fn strike(&self, actions: &[FollowingAction]) -> Result<(), EstateError> {
        if actions.is_empty() {
            return Ok(());
        }
        self.change(|list| {
            for action in actions {
                let position = list.iter().position(|entry| {
                    entry.holder == self.holder && entry.owed.following == *action
                });
                if let Some(position) = position {
                    list.remove(position);
                }
            }
        })
        .await
    }

    fn entry(&self, action: &FollowingAction) -> ListedAction {
        let owed = OwedAction { following: action.clone(), run: self.run.to_string() };
        ListedAction { owed, holder: self.holder.clone() }
    }

    async fn change(
        &self,
        change: impl Fn(&mut Vec<ListedAction>) + Send + Sync,
    ) -> Result<(), EstateError> {
        let mut seen = self.header.lock().await;
        let current = match seen.take() {
            Some(header) => Some(header),
            None => self.estate.read_header().await?,
        };
        let change_list = |header: &mut EstateHeader| {
            let mut list = header.owed_actions();
            change(&mut list);
            header.set_owed_actions(list);
        };
        *seen = Some(self.estate.change_header(current, change_list).await?);
        Ok(())
    }
}
