//! The released names of methods whose types the `runs` facade re-exports.

use crate::host_error::HostError;

impl HostError {
    /// The released name of [`HostError::is_retryable`].
    pub fn may_pass(&self) -> bool {
        self.is_retryable()
    }
}
