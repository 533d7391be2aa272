//! The stack parameters that divide Lambda's concurrency.

use super::function::FunctionEnvironment;
use std::num::NonZeroU16;

/// Set from the stack parameter `DriftConcurrency`.
const DRIFT_VARIABLE: &str = "PLUMB_DRIFT_CONCURRENCY";
const DRIFT_DEFAULT: u16 = 10;
/// Set from the stack parameter `ApiConcurrency`.
const API_VARIABLE: &str = "PLUMB_API_CONCURRENCY";

impl FunctionEnvironment {
    /// The concurrent executions that are reserved for the API, if any are.
    pub fn api_concurrency(&self) -> Option<u64> {
        self.variables.get(API_VARIABLE)?.parse().ok().filter(|reserved| *reserved > 0)
    }

    /// Whether this is the API of a stack that reserves no concurrency for it.
    pub fn api_shares_concurrency(&self) -> bool {
        self.variables.get(API_VARIABLE).is_some_and(|reserved| reserved == "0")
    }

    /// How many estates a drift scan checks at once. Never 0, which Step Functions reads as
    /// unlimited.
    pub fn drift_concurrency(&self) -> u16 {
        self.variables
            .get(DRIFT_VARIABLE)
            .and_then(|text| text.parse().ok())
            .map_or(DRIFT_DEFAULT, NonZeroU16::get)
    }
}
