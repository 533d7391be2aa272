//! Tracks invoked actions in the transaction's record, since actions have no records of their own.

use super::{EstateRecorder, lock};
use crate::recorder::{CallRefused, RecordError};
use crate::transaction::TransactionError;
use engine_model::plan::actions::FollowingAction;
use engine_model::record_format::body::fields::SKIPPED_INVOCATIONS;
use engine_model::record_format::body::transaction::InvocationStanding;
use engine_model::record_format::body::{InvocationBody, JournalOutcome};

impl EstateRecorder {
    pub(super) async fn standing_of(&self, id: &str) -> Option<InvocationStanding> {
        self.lease.body().await.invocations.get(id).map(|invocation| invocation.standing)
    }

    pub(super) async fn is_skipped(&self, id: &str) -> bool {
        SKIPPED_INVOCATIONS.texts(&self.lease.body().await.unknown).contains(&id)
    }

    /// Records that actions are not invoked: one write.
    pub(super) async fn skip(&self, ids: &[String]) -> Result<(), RecordError> {
        let written = self.lease.change(|body| {
            let mut skipped = SKIPPED_INVOCATIONS.read(&body.unknown).unwrap_or_default();
            skipped.extend_from_slice(ids);
            SKIPPED_INVOCATIONS.write(&mut body.unknown, Some(&skipped));
        });
        written.await.map(|_| ()).map_err(|error| {
            let detail = format!(
                "This update changes nothing, so its actions are skipped, but that could not be \
                 recorded: {error}. Plan and apply again."
            );
            error.to_record_error("Skipped actions could not be recorded", detail)
        })
    }

    /// Records that an action begins: one write, and another if it is owed.
    pub(super) async fn announce(
        &self,
        id: &str,
        shown: &str,
        following: Option<&FollowingAction>,
    ) -> Result<(), CallRefused> {
        self.lease.may_begin()?;
        let now = self.estate.clock.seconds();
        let invocation = InvocationBody {
            shown: shown.into(),
            attempt: self.attempt,
            standing: InvocationStanding::Begun,
            started: now,
        };
        let announced = self.lease.change(|body| {
            body.invocations.insert(id.into(), invocation);
        });
        announced.await.map_err(|error| refused(shown, &error))?;
        // The mark comes first, so that a crash leaves the action owed or in doubt.
        if let Some(following) = following
            && let Err(error) = self.owed.strike(std::slice::from_ref(following)).await
        {
            self.take_back(id).await;
            return Err(refused(shown, &error.into()));
        }
        // The lease may have ended during the writes, or while this process was suspended.
        if let Err(nothing_more) = self.lease.may_begin() {
            if let Some(following) = following
                && let Err(error) = self.owed.put_back(following).await
            {
                tracing::warn!(%error, "the action stays recorded as begun");
            } else {
                self.take_back(id).await;
            }
            return Err(nothing_more.into());
        }
        lock(&self.journal).begin_invocation(id, shown, now);
        Ok(())
    }

    /// Removes the mark of an action that was not started. If that fails, it stays in doubt.
    async fn take_back(&self, id: &str) {
        let taken_back = self.lease.change(|body| {
            body.invocations.remove(id);
        });
        if let Err(error) = taken_back.await {
            tracing::warn!(%error, "the action stays recorded as begun");
        }
    }

    /// Records an action's outcome: one write.
    pub(super) async fn conclude(
        &self,
        id: &str,
        standing: InvocationStanding,
    ) -> Result<(), RecordError> {
        let mut shown = id.to_owned();
        let written = self.lease.change(|body| {
            if let Some(invocation) = body.invocations.get_mut(id) {
                invocation.standing = standing;
                shown.clone_from(&invocation.shown);
            }
        });
        let written = written.await;
        let outcome = match (&written, standing) {
            (Err(_), _) => JournalOutcome::Unrecorded,
            (Ok(_), InvocationStanding::Done) => JournalOutcome::Recorded,
            (Ok(_), InvocationStanding::Failed) => JournalOutcome::Failed,
            (Ok(_), InvocationStanding::Begun | InvocationStanding::InDoubt) => {
                JournalOutcome::InDoubt
            }
        };
        let now = self.estate.clock.seconds();
        lock(&self.journal).end_invocation(id, &shown, outcome, now);
        written.map(|_| ()).map_err(|error| {
            error.to_record_error(
                "The result of an action could not be recorded",
                format!(
                    "{shown} finished, but that could not be recorded: {error}. If this apply is \
                 resumed, the action is treated as in doubt."
                ),
            )
        })
    }
}

fn refused(shown: &str, error: &TransactionError) -> CallRefused {
    let detail = format!(
        "{shown} was not invoked because its start could not be recorded ({error}). Without that \
         record, a crash would leave no trace of it."
    );
    match error {
        TransactionError::TakenOver { .. } => crate::recorder::NothingMore::TakenOver.into(),
        error => error.to_record_error("An action was not started", detail).into(),
    }
}
