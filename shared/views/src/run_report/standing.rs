//! The progress of a plan's changes.

use super::{ChangeReport, RunReport};
use engine_transaction::transaction::{ClaimStatus, MemberProgress};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The progress of one change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeStanding {
    /// The change was applied and recorded.
    Recorded,
    /// The change failed. If it left an object, that object is recorded.
    Failed,
    /// The provider was called, but no response is recorded.
    InFlight,
    /// The change is partly applied, such as one half of a replacement.
    HalfDone,
    /// It was not started.
    NotBegun,
}

impl ChangeStanding {
    /// The label to display.
    pub fn says(self) -> &'static str {
        match self {
            ChangeStanding::Recorded => "applied",
            ChangeStanding::Failed => "failed",
            ChangeStanding::InFlight => "in flight",
            ChangeStanding::HalfDone => "partly applied",
            ChangeStanding::NotBegun => "not started",
        }
    }
}

impl From<&MemberProgress> for ChangeStanding {
    fn from(member: &MemberProgress) -> ChangeStanding {
        match &member.standing {
            ClaimStatus::Done { failed: false } => ChangeStanding::Recorded,
            ClaimStatus::Done { failed: true } => ChangeStanding::Failed,
            ClaimStatus::InFlight(_) => ChangeStanding::InFlight,
            ClaimStatus::Unfinished(_) => ChangeStanding::HalfDone,
            ClaimStatus::ToDo(claim) if claim.begun => ChangeStanding::HalfDone,
            ClaimStatus::ToDo(_) => ChangeStanding::NotBegun,
        }
    }
}

/// A planned change with its progress.
#[derive(Clone, Copy, Debug)]
pub struct StandingChange<'a> {
    /// Its position among the changes of the plan.
    pub position: usize,
    pub change: &'a ChangeReport,
    pub standing: ChangeStanding,
}

impl RunReport {
    /// The changes whose progress is known. Empty once the apply is complete.
    pub fn standings(&self) -> Vec<StandingChange<'_>> {
        if self.applied.is_some() {
            return Vec::new();
        }
        let standing: BTreeMap<&str, ChangeStanding> =
            self.standing.iter().map(|(address, is)| (address.as_str(), *is)).collect();
        let known_standings =
            self.plan.iter().flat_map(|plan| plan.changes.iter().enumerate()).filter_map(
                |(position, change)| {
                    let standing = *standing.get(change.address.as_str())?;
                    Some(StandingChange { position, change, standing })
                },
            );
        known_standings.collect()
    }
}

/// The progress in one line, such as `7 of 10 changes applied, 1 failed, 2 not started`.
pub fn standing_line(changes: &[StandingChange<'_>]) -> String {
    let count = |standing: ChangeStanding| {
        changes.iter().filter(|change| change.standing == standing).count()
    };
    let recorded = count(ChangeStanding::Recorded);
    let total = changes.len();
    let mut line = format!("{recorded} of {total} changes applied");
    for standing in [
        ChangeStanding::Failed,
        ChangeStanding::InFlight,
        ChangeStanding::HalfDone,
        ChangeStanding::NotBegun,
    ] {
        match count(standing) {
            0 => {}
            n => line.push_str(&format!(", {n} {}", standing.says())),
        }
    }
    line
}
