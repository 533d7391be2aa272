//! Recognizes a request that a client has sent again. A gateway's error does not show whether the
//! function has run, so a repeated request must start nothing new, and get the first one's result.

use crate::ApiRequest;
use engine_model::environment::identifiers::RunId;
use run_model::ids::derived_id;

/// The header with an idempotency key, which is the same in all attempts of a request.
pub(crate) const KEY_HEADER: &str = "plumb-request";
/// The header with the number of the attempt, from 1.
pub(crate) const ATTEMPT_HEADER: &str = "plumb-attempt";

impl ApiRequest {
    /// The ID that all attempts of this request share, if it has a key. A key that is used again
    /// by another principal, or for another request, gives another ID.
    pub(crate) fn id(&self) -> Option<RunId> {
        let principal = self.principal.as_ref()?;
        let key = self.header(KEY_HEADER)?;
        let body = String::from_utf8_lossy(&self.body);
        let mut parts = vec![KEY_HEADER, principal.as_str(), key, &self.path, &body];
        // The query may name the estate in place of the path.
        if self.path.starts_with("/estates/") {
            parts.extend(self.query.get("estate").map(String::as_str));
        }
        Some(derived_id(&parts))
    }

    /// Whether an earlier attempt may have taken effect.
    pub(crate) fn is_repeated(&self) -> bool {
        self.header(ATTEMPT_HEADER)
            .and_then(|header| header.parse::<u32>().ok())
            .is_some_and(|attempt| attempt > 1)
    }

    pub(crate) fn mark_as_repeated(&mut self) {
        self.headers.insert(ATTEMPT_HEADER.to_owned(), "2".to_owned());
    }
}
