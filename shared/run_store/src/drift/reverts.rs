//! Chooses the findings that an estate reverts automatically, and limits how often it does.
//!
//! Findings only decide which run starts. Whether that run needs an approval depends on its plan:
//! see [`super::revert_plan`].

use engine_model::environment::identifiers::RunId;
use run_model::ids::derived_id;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use values::address::ResourceInstance;
use views::findings::{AutomaticRevert, Finding, FindingKind};

/// The most automatic reverts of one finding in [`WINDOW`].
pub const LIMIT: usize = 3;
/// The period that the limit applies to, in seconds.
const WINDOW: i64 = 24 * 60 * 60;
/// The bytes of one revert's targets as JSON, which have to fit into the options of a run.
const TARGETS_ROOM: usize = 12 << 10;

/// The ID of the run that reverts what a check has found.
pub fn revert_id(check: &RunId) -> RunId {
    derived_id(&["revert", check.as_str()])
}

/// An estate's automatic reverts of the last day.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Reverts(Vec<Revert>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Revert {
    run: RunId,
    at: i64,
    targets: BTreeSet<String>,
    /// The IDs of the findings that it counts for.
    findings: BTreeSet<String>,
}

impl Reverts {
    /// The addresses that `run` targets, if it is recorded here as an automatic revert of drift.
    pub fn targets(&self, run: &RunId) -> Option<&BTreeSet<String>> {
        self.0.iter().find(|revert| revert.run == *run).map(|revert| &revert.targets)
    }

    /// Whether the finding has reached its limit of automatic reverts in the last day, not counting
    /// `run`.
    pub fn is_exhausted(&self, finding: &Finding, run: &RunId, now: i64) -> bool {
        let others = self.0.iter().filter(|revert| revert.run != *run && now - revert.at < WINDOW);
        others.filter(|revert| revert.findings.contains(&finding.id)).count() >= LIMIT
    }

    /// Chooses which of a check's new findings to revert, and records the choice in each finding.
    /// Choosing again changes nothing.
    pub(super) fn choose<'f>(
        &mut self,
        check: &RunId,
        new: impl Iterator<Item = &'f mut Finding>,
        now: i64,
    ) {
        let run = revert_id(check);
        if self.targets(&run).is_some() {
            return;
        }
        self.0.retain(|revert| now - revert.at < WINDOW);
        let mut targets = BTreeSet::new();
        let mut findings = BTreeSet::new();
        let mut room = TARGETS_ROOM;
        // Never revert a deletion: the object would come back empty, and someone may have deleted
        // it on purpose.
        for finding in
            new.filter(|finding| finding.kind == FindingKind::Changed && !finding.is_unconfigured())
        {
            if self.is_exhausted(finding, &run, now) {
                finding.automatic_revert = Some(AutomaticRevert::LimitReached { limit: LIMIT });
                continue;
            }
            if !targets.contains(&finding.address) {
                let size = serde_json::to_vec(&finding.address).map_or(room, |json| json.len() + 1);
                if size > room || finding.address.parse::<ResourceInstance>().is_err() {
                    continue;
                }
                room -= size;
                targets.insert(finding.address.clone());
            }
            findings.insert(finding.id.clone());
            finding.automatic_revert = Some(AutomaticRevert::Started { run: run.to_string() });
        }
        if !targets.is_empty() {
            self.0.push(Revert { run, at: now, targets, findings });
        }
    }

    /// Counts a revert for all findings that its plan reverts, including those that no check had
    /// reported.
    pub(super) fn count(&mut self, run: &RunId, reverted: &[Finding]) {
        for revert in self.0.iter_mut().filter(|revert| revert.run == *run) {
            revert.findings.extend(reverted.iter().map(|finding| finding.id.clone()));
        }
    }
}
