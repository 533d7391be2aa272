//! Decides whether Lambda's quota of concurrent executions suffices.

/// The executions that must be free during a drift scan: the API admits 20 requests a second, and a
/// webhook that is throttled is lost.
const FOR_REQUESTS: u64 = 20;
/// The advised reservation for the API. It is also a limit, so it covers the gateway's burst.
pub const API_RESERVATION: u64 = 50;
/// Lambda refuses a reservation that leaves fewer executions unreserved.
const ALWAYS_UNRESERVED: u64 = 100;

#[derive(Clone, Copy, Debug)]
pub struct LambdaQuota {
    /// The concurrent executions that no function has reserved.
    pub unreserved: u64,
    /// The executions that are reserved for the API, if any are.
    pub api_concurrency: Option<u64>,
    pub drift_concurrency: u64,
    pub estates: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sufficiency {
    Enough,
    /// Enough for requests, but steps are throttled if a commit changes every estate.
    Tight,
    TooLow,
}

impl LambdaQuota {
    pub fn least(self) -> u64 {
        self.drift_concurrency + if self.api_concurrency.is_some() { 0 } else { FOR_REQUESTS }
    }

    /// The reservation to advise for the API, if it has too few and the quota allows enough.
    pub fn advised_reservation(self) -> Option<u64> {
        let reserved = self.api_concurrency.unwrap_or_default();
        let possible = (self.unreserved + reserved).saturating_sub(ALWAYS_UNRESERVED);
        (reserved < FOR_REQUESTS && possible >= FOR_REQUESTS).then(|| possible.min(API_RESERVATION))
    }

    /// The recommended quota, which has one more execution for each estate.
    pub fn recommended(self) -> u64 {
        self.least() + self.estates
    }

    pub fn sufficiency(self) -> Sufficiency {
        match self.unreserved {
            free if free < self.least() => Sufficiency::TooLow,
            free if free < self.recommended() => Sufficiency::Tight,
            _ => Sufficiency::Enough,
        }
    }
}
