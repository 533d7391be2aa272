//! How long a run's plan, and a decision about it, stay valid.

use super::Deployment;
use project_settings::{MAX_RUN_EXPIRY, Seconds};
use schemars::JsonSchema;
use serde::Deserialize;
use std::fmt;

const DAY: i64 = 24 * 60 * 60;

/// The settings of every run's plan.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PlansTable {
    /// How long a plan stays valid and [waits for its approval](docs/concepts/runs.md#approvals),
    /// and how long an early approval or a merged pull request's review counts. One day by
    /// default, and `"7d"` at most.
    #[schemars(with = "Option<Seconds>")]
    pub expiry: Option<PlanExpiry>,
}

/// A time from one second to seven days. It is displayed in words, such as "4 days".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Seconds")]
pub struct PlanExpiry(i64);

impl PlanExpiry {
    pub fn seconds(self) -> i64 {
        self.0
    }

    /// The number of days, rounded up.
    pub fn days(self) -> i64 {
        (self.0 + DAY - 1) / DAY
    }
}

impl TryFrom<Seconds> for PlanExpiry {
    type Error = &'static str;

    fn try_from(time: Seconds) -> Result<PlanExpiry, Self::Error> {
        if time > MAX_RUN_EXPIRY {
            return Err("a run can wait for seven days at most; set `expiry` to \"7d\" or less");
        }
        Ok(PlanExpiry(time.0))
    }
}

impl fmt::Display for PlanExpiry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units =
            [(DAY, "a day", "days"), (3600, "an hour", "hours"), (60, "a minute", "minutes")];
        let whole_unit = units.into_iter().find(|(length, ..)| self.0 % length == 0);
        let (length, singular, several) = whole_unit.unwrap_or((1, "a second", "seconds"));
        match self.0 / length {
            1 => f.write_str(singular),
            number => write!(f, "{number} {several}"),
        }
    }
}

impl Deployment {
    /// The value of `plans.expiry`, or its default.
    pub fn plan_expiry(&self) -> PlanExpiry {
        self.plans.expiry.unwrap_or(PlanExpiry(DAY))
    }
}
