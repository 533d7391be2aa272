//! Tests against real servers, which `tests/e2e/stores` starts.
#![expect(clippy::unwrap_used, reason = "what a test cannot do without may panic")]

mod plan_key;
