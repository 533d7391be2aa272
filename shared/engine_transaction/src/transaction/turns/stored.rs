//! The records of turns: who has one, and when it may be taken from them.

use crate::estate::{Estate, EstateError, Swapped, swap};
use crate::transaction::lease;
use engine_model::environment::identifiers::WriteId;
use engine_model::record_format::body::{Phase, TransactionBody, TurnBody, decode, encode};
use engine_model::transaction_config::TransactionConfig;
use engine_model::turns::{TakenTurn, Turn};
use records::{Key, Record, Version};

/// One invocation's access to the records of turns.
pub(super) struct StoredTurns {
    pub(super) estate: Estate,
    pub(super) config: TransactionConfig,
    pub(super) lineage: String,
    /// This invocation as a holder.
    pub(super) own: TurnBody,
}

/// The status of a turn that has a record.
enum Status {
    Free,
    Held,
    /// A call of its last holder may take effect until this time.
    FreeFrom(i64),
    /// Its holder has died, and no record says so yet.
    Dead {
        transaction: Box<TransactionBody>,
        version: Version,
        free_from: i64,
    },
}

impl StoredTurns {
    pub(super) fn key(&self, turn: Turn) -> Result<Key, EstateError> {
        Ok(self.estate.keys.turn(&turn.name(&self.lineage))?)
    }

    pub(super) fn is_own(&self, holder: &TurnBody) -> bool {
        holder.plan == self.own.plan && holder.attempt == self.own.attempt
    }

    /// When a request that was sent by `time` can no longer take effect, on any machine's clock.
    pub(super) fn quiet_after(&self, time: i64) -> i64 {
        time + self.config.margin + self.config.skew + 1
    }

    /// Takes a turn unless another invocation has it. A free one costs one write.
    pub(super) async fn take(&self, turn: Turn) -> Result<Result<Version, TakenTurn>, EstateError> {
        let key = self.key(turn)?;
        let mut stored: Option<Record> = None;
        loop {
            let expected = match self.examine(turn, stored).await? {
                Ok(version) => version,
                Err(taken) => return Ok(Err(taken)),
            };
            match self.write(&key, self.own.clone(), &expected).await? {
                Swapped::Written(version) => return Ok(Ok(version)),
                Swapped::Lost(now) => stored = now,
            }
        }
    }

    /// The other invocation that has a turn, if any.
    pub(super) async fn holder(&self, turn: Turn) -> Result<Option<TakenTurn>, EstateError> {
        let stored = self.estate.store.get(&self.key(turn)?).await?;
        Ok(self.examine(turn, stored).await?.err())
    }

    /// Returns the version of a free turn's record, or else its holder. If the holder has died,
    /// this first records when the turn becomes free.
    async fn examine(
        &self,
        turn: Turn,
        mut stored: Option<Record>,
    ) -> Result<Result<Version, TakenTurn>, EstateError> {
        let key = self.key(turn)?;
        while let Some(record) = stored {
            let holder = decode::<TurnBody>(&key, &record.body)?;
            match self.status(&key, &holder).await? {
                Status::Free => return Ok(Ok(record.version)),
                Status::Held => return Ok(Err(TakenTurn { turn, holder, free_from: None })),
                Status::FreeFrom(time) => {
                    return Ok(Err(TakenTurn { turn, holder, free_from: Some(time) }));
                }
                Status::Dead { transaction, version, free_from } => {
                    if lease::revoke(&self.estate, *transaction, &version).await? {
                        let ended = TurnBody { free_from: Some(free_from), ..holder };
                        self.write(&key, ended, &record.version).await?;
                    }
                    stored = self.estate.store.get(&key).await?;
                }
            }
        }
        Ok(Ok(Version::absent()))
    }

    /// Whether a turn still has the same holder and status.
    pub(super) async fn is_still(&self, taken: &TakenTurn) -> Result<bool, EstateError> {
        let key = self.key(taken.turn)?;
        let Some(record) = self.estate.store.get(&key).await? else { return Ok(false) };
        let holder = decode::<TurnBody>(&key, &record.body)?;
        let is_same = match self.status(&key, &holder).await? {
            Status::Held => taken.free_from.is_none(),
            Status::FreeFrom(time) => taken.free_from == Some(time),
            Status::Free | Status::Dead { .. } => false,
        };
        Ok(is_same && holder.plan == taken.holder.plan)
    }

    /// Releases a turn of this invocation, whose calls can take effect until `quiet`. A failure is
    /// left to the cleanup, and delays others at most until this invocation has ended.
    pub(super) async fn release(&self, key: &Key, version: &Version, quiet: Option<i64>) {
        let released = if quiet.is_some_and(|quiet| quiet > self.estate.now()) {
            let ended = TurnBody { free_from: quiet, ..self.own.clone() };
            self.write(key, ended, version).await.map(drop)
        } else {
            self.estate.store.delete(key, version).await.map_err(EstateError::from)
        };
        if let Err(error) = released {
            tracing::warn!("a turn could not be released: {error}");
        }
    }

    /// Whether another invocation's record no longer keeps any call waiting.
    pub(super) async fn is_obsolete(&self, key: &Key, holder: &TurnBody) -> bool {
        matches!(self.status(key, holder).await, Ok(Status::Free))
    }

    async fn status(&self, key: &Key, holder: &TurnBody) -> Result<Status, EstateError> {
        let from =
            |time| if time > self.estate.now() { Status::FreeFrom(time) } else { Status::Free };
        let outlasts_pauses = *key == self.key(Turn::Estate)?;
        let is_predecessor = holder.plan == self.own.plan && holder.attempt < self.own.attempt;
        if self.is_own(holder) || outlasts_pauses && is_predecessor {
            return Ok(Status::Free);
        }
        if let Some(time) = holder.free_from {
            return Ok(from(time));
        }
        let key = self.estate.keys.transaction(&holder.plan)?;
        let Some(record) = self.estate.store.get(&key).await? else { return Ok(Status::Free) };
        let transaction = decode::<TransactionBody>(&key, &record.body)?;
        let attempt = if outlasts_pauses { transaction.attempt } else { holder.attempt };
        if attempt < transaction.attempt || transaction.phase == Phase::Fenced {
            return Ok(transaction.quiet_from.get(&attempt).copied().map_or(Status::Free, from));
        }
        if !matches!(transaction.phase, Phase::Claiming | Phase::Executing) {
            return Ok(from(self.quiet_after(transaction.lease_until)));
        }
        Ok(match lease::death(&self.estate, &transaction, &self.config).await? {
            None => Status::Held,
            Some(death) => Status::Dead {
                transaction: Box::new(transaction),
                version: record.version,
                free_from: death + self.config.margin,
            },
        })
    }

    async fn write(
        &self,
        key: &Key,
        body: TurnBody,
        expected: &Version,
    ) -> Result<Swapped, EstateError> {
        let body = TurnBody { write_id: WriteId::new(&*self.estate.random), ..body };
        Ok(swap(&*self.estate.store, key, encode(key, &body)?, expected).await?)
    }
}
