//! Decides when a paused apply is tried again.
//!
//! If a provider cannot be configured or an ephemeral resource cannot be opened, a resumed apply pauses instead of ending, so that a
//! brief outage does not abandon work that has begun. The waits between its attempts grow, and the attempts are limited.

use engine::transaction::Transaction;
use operations::apply::ApplyOutcome;
use operations::{OperationContext, RunError};

/// The wait after the first attempt that fails. Each later one is [`WAIT_FACTOR`] times as long.
const FIRST_WAIT_SECONDS: i64 = 5;
const WAIT_FACTOR: i64 = 4;
/// A stop request takes effect only after the wait.
const LONGEST_WAIT_SECONDS: i64 = 5 * 60;

/// When the next invocation of a paused apply starts.
pub(crate) enum Retry {
    Now,
    After {
        seconds: i64,
    },
    /// Never, because this many invocations in a row made no progress.
    Exhausted {
        attempts: u32,
    },
}

impl Retry {
    /// The retry after an invocation that paused with this outcome.
    pub(crate) async fn after(
        context: &OperationContext,
        outcome: &ApplyOutcome,
    ) -> Result<Retry, RunError> {
        if !outcome.diagnostics.has_errors() {
            return Ok(Retry::Now);
        }
        let transaction = Transaction::find(&context.estate, &outcome.plan.id).await?;
        Ok(match transaction.map_or(0, |it| it.progressless_attempts) {
            0 => Retry::Now,
            attempts if attempts >= context.terms.attempts_without_progress => {
                Retry::Exhausted { attempts }
            }
            attempts => {
                let wait =
                    WAIT_FACTOR.saturating_pow(attempts - 1).saturating_mul(FIRST_WAIT_SECONDS);
                Retry::After { seconds: wait.min(LONGEST_WAIT_SECONDS) }
            }
        })
    }
}
