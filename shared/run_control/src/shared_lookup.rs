//! Shares a costly request, such as one to a Git host, through the store. One function makes it,
//! and the others wait for its response.
//!
//! The copies only save requests: if the store fails, or the wait is long, a function makes the
//! request itself.

use crate::lease::{HeldLease, Leased};
use engine_model::environment::identifiers::hexadecimal;
use records::{Key, StoreError};
use run_store::json_record::read_if_intact;
use run_store::states::RunStates;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::time::Duration;

const PAUSE_STEP: Duration = Duration::from_millis(50);
const POLLS: u32 = 20;

/// Times are in seconds since the epoch.
#[derive(Serialize, Deserialize)]
pub(crate) struct Response<T> {
    pub(crate) value: T,
    /// When its request began.
    pub(crate) requested: i64,
    /// When the same request was first made.
    pub(crate) first_requested: i64,
    /// The number of the turn in which it was requested.
    #[serde(default)]
    turn: u64,
}

#[derive(Serialize, Deserialize)]
struct Stored<T> {
    response: Option<Response<T>>,
    busy_until: i64,
    /// How many turns have begun.
    #[serde(default)]
    turns: u64,
    /// A random ID of the last turn.
    #[serde(default)]
    holder: String,
}

impl<T> Stored<T> {
    fn empty() -> Stored<T> {
        Stored { response: None, busy_until: 0, turns: 0, holder: String::new() }
    }
}

impl<T: Serialize> Leased for Stored<T> {
    type Holder = String;
    const SECONDS: i64 = 10;

    fn lease(&self) -> Option<(&String, i64)> {
        Some((&self.holder, self.busy_until))
    }

    fn set_lease(&mut self, holder: String, expires: i64) {
        self.holder = holder;
        self.busy_until = expires;
    }
}

/// The stored response at `key`, or else that of `request`. `lifetime` says for how many
/// seconds a response may be used. One that was requested during this call can always be used.
pub(crate) async fn shared<T: Clone + Serialize + DeserializeOwned, E>(
    states: &RunStates,
    key: Result<Key, StoreError>,
    lifetime: impl Fn(&Response<T>) -> i64,
    request: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let Ok(key) = key else { return request.await };
    let mut turns_at_start = None;
    for poll in 1..=POLLS {
        let read = read_if_intact(states.store(), &key)
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot read a shared response"));
        let Ok((stored, version)) = read else { break };
        let mut stored: Stored<T> = stored.unwrap_or_else(Stored::empty);
        let now = states.clock().seconds();
        let earlier_turns = *turns_at_start.get_or_insert(stored.turns);
        let is_fresh = |response: &mut Response<T>| {
            response.turn > earlier_turns || (now - response.requested).max(0) < lifetime(response)
        };
        if let Some(response) = stored.response.take_if(is_fresh) {
            return Ok(response.value);
        }
        if stored.is_held(now) {
            states.clock().sleep(PAUSE_STEP * poll).await;
            continue;
        }
        stored.turns += 1;
        let holder = hexadecimal(states.random());
        let mut lease = match HeldLease::take(states, &key, stored, &version, holder, now).await {
            Ok(Some(lease)) => lease,
            Ok(None) => continue,
            Err(error) => {
                tracing::warn!(%error, "cannot take the lease of a shared response");
                break;
            }
        };
        let result = request.await;
        if let Ok(value) = &result {
            let stored = &mut lease.record;
            let first_requested =
                stored.response.as_ref().map_or(now, |earlier| earlier.first_requested);
            stored.response = Some(Response {
                value: value.clone(),
                requested: now,
                first_requested,
                turn: stored.turns,
            });
        }
        lease.release().await;
        return result;
    }
    request.await
}
