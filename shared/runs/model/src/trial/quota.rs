//! Decides whether Lambda's quota of concurrent executions suffices.

/// The executions that must be free during a drift scan: the API admits 20 requests a second, and a webhook that is throttled is lost.
const FOR_REQUESTS: u64 = 20;

#[derive(Clone, Copy, Debug)]
pub struct LambdaQuota {
    /// The concurrent executions that no function has reserved.
    pub unreserved: u64,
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
        self.drift_concurrency + FOR_REQUESTS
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
