//! How many estates a drift scan checks at once.

use super::function::FunctionEnvironment;
use std::num::NonZeroU16;

/// Set from the stack parameter `DriftConcurrency`.
const VARIABLE: &str = "PLUMB_DRIFT_CONCURRENCY";
const DEFAULT: u16 = 10;

impl FunctionEnvironment {
    /// Never 0, which Step Functions reads as unlimited.
    pub fn drift_concurrency(&self) -> u16 {
        let given = self.variables.get(VARIABLE).and_then(|text| text.parse().ok());
        given.map_or(DEFAULT, NonZeroU16::get)
    }
}
