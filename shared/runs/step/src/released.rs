//! The released names of methods whose types the `runs` facade re-exports.

use crate::error::StepError;

impl StepError {
    /// The released name of [`StepError::is_retryable`].
    pub fn may_pass(&self) -> bool {
        self.is_retryable()
    }
}
