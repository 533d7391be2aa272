//! Shares a costly request, such as one to a Git host, through the store. One function makes it,
//! and the others wait for its response.
//!
//! The copies only save requests: if the store fails, or the wait is long, a function makes the
//! request itself.

use engine_model::environment::identifiers::hexadecimal;
use records::{Key, StoreError, Version};
use run_store::states::RunStates;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// For how many seconds others wait for the function that makes the request.
const TURN: i64 = 10;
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
    /// A random ID. Without it, all who race for a turn would write the same body, and a store may
    /// report each of those writes as a success.
    #[serde(default)]
    holder: String,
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
        let Ok((mut stored, version)) = read::<T>(states, &key).await else { break };
        let now = states.clock().seconds();
        let earlier_turns = *turns_at_start.get_or_insert(stored.turns);
        let is_fresh = |response: &mut Response<T>| {
            response.turn > earlier_turns || (now - response.requested).max(0) < lifetime(response)
        };
        if let Some(response) = stored.response.take_if(is_fresh) {
            return Ok(response.value);
        }
        if stored.busy_until > now {
            states.clock().sleep(PAUSE_STEP * poll).await;
            continue;
        }
        stored.busy_until = now + TURN;
        stored.turns += 1;
        stored.holder = hexadecimal(states.random());
        let version = match write(states, &key, &stored, &version).await {
            Ok(version) => version,
            Err(StoreError::Conflict { .. }) => continue,
            Err(_) => break,
        };
        let result = request.await;
        if let Ok(value) = &result {
            let first_requested =
                stored.response.as_ref().map_or(now, |earlier| earlier.first_requested);
            stored.response = Some(Response {
                value: value.clone(),
                requested: now,
                first_requested,
                turn: stored.turns,
            });
        }
        stored.busy_until = 0;
        // After a failure, the turn expires by itself.
        let _ = write(states, &key, &stored, &version).await;
        return result;
    }
    request.await
}

/// A record that cannot be decoded counts as empty.
async fn read<T: DeserializeOwned>(
    states: &RunStates,
    key: &Key,
) -> Result<(Stored<T>, Version), StoreError> {
    let empty = Stored { response: None, busy_until: 0, turns: 0, holder: String::new() };
    Ok(match states.store().get(key).await? {
        Some(record) => (serde_json::from_slice(&record.body).unwrap_or(empty), record.version),
        None => (empty, Version::absent()),
    })
}

async fn write<T: Serialize>(
    states: &RunStates,
    key: &Key,
    stored: &Stored<T>,
    version: &Version,
) -> Result<Version, StoreError> {
    // Strings and numbers always have a JSON form.
    let body = serde_json::to_vec(stored).unwrap_or_default();
    states.store().put_if_version(key, body.into(), version).await
}
