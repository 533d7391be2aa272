//! The single report of a drift scan.

use serde::Serialize;
use views::drift_report::{DriftLook, DriftOutcome};

/// The most estates that a report names, since an SNS message is limited to 256 KiB.
const NAMED: usize = 400;

/// The result of a drift scan. It names estates and runs but none of their objects, which only
/// readers of the estate may see.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SweepReport {
    /// The scan's ID.
    pub drift: String,
    /// Set if the report is not for a scan, but for a single drift check of this estate. Such a
    /// check may have covered only some resources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checked_estate: Option<String>,
    /// The number of estates that the scan covers.
    pub estates: usize,
    /// The number of estates whose real infrastructure differs from their records.
    pub drifted: usize,
    /// The number of estates that could not be checked.
    pub not_checked: usize,
    /// The number of findings that this scan found new.
    pub new_findings: usize,
    /// The number of findings that this scan found resolved.
    pub resolved_findings: usize,
    /// Estates that have drifted or could not be checked, the former first.
    pub looks: Vec<EstateLook>,
    /// How many drifted or unchecked estates `looks` omits because there are too many.
    #[serde(skip_serializing_if = "is_zero")]
    pub left_out: usize,
    /// The address of the drift report.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

/// The result for one estate of a drift scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EstateLook {
    pub estate: String,
    /// The result of the estate's drift check.
    #[serde(flatten)]
    pub look: DriftLook,
}

fn is_zero(number: &usize) -> bool {
    *number == 0
}

impl SweepReport {
    /// Builds the report from checks in any order. `api` is the address of the deployment's API, if
    /// it has one.
    pub fn new(drift: &str, looks: Vec<EstateLook>, api: Option<&str>) -> SweepReport {
        let count = |outcome| looks.iter().filter(|look| look.look.outcome == outcome).count();
        let estates = looks.len();
        let drifted = count(DriftOutcome::Drifted);
        let not_checked = count(DriftOutcome::NotChecked);
        let mut looks: Vec<EstateLook> =
            looks.into_iter().filter(|look| look.look.outcome != DriftOutcome::Clean).collect();
        let drifts = |look: &EstateLook| look.look.outcome == DriftOutcome::Drifted;
        looks.sort_by(|a, b| (drifts(b), &a.estate).cmp(&(drifts(a), &b.estate)));
        looks.truncate(NAMED);
        SweepReport {
            drift: drift.to_owned(),
            checked_estate: None,
            estates,
            drifted,
            not_checked,
            new_findings: 0,
            resolved_findings: 0,
            left_out: drifted + not_checked - looks.len(),
            looks,
            link: api.map(|api| format!("{}/drift", api.trim_end_matches('/'))),
        }
    }

    /// A one-line summary.
    pub fn line(&self) -> String {
        if let Some(estate) = &self.checked_estate {
            let new = self.new_findings;
            let resolved = self.resolved_findings;
            if self.not_checked > 0 && new + resolved == 0 {
                return format!("Drift: {estate} could not be checked");
            }
            let note = if self.not_checked > 0 { " (incomplete check)" } else { "" };
            return format!("Drift findings in {estate}: {new} new, {resolved} resolved{note}");
        }
        let total = self.estates;
        let drifted = self.drifted;
        let not_checked = self.not_checked;
        let checked = match not_checked {
            0 => String::new(),
            count => format!(", {count} could not be checked"),
        };
        let differ = if drifted == 1 { "has" } else { "have" };
        format!("Drift: {drifted} of {total} estates {differ} drifted{checked}")
    }
}
