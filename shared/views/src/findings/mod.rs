//! The findings of a drift check: each difference between the records, real infrastructure and the configuration, sorted by
//! whether someone has to act on it.

mod attribution;
mod classify;
mod configuration_edit;
mod difference;
mod unconfigured;

pub use attribution::Attribution;
pub use classify::{classify, outside_changes};
pub use configuration_edit::ConfigurationEdit;
pub use difference::{changed_paths, overlaps};
pub(crate) use unconfigured::LABEL as UNCONFIGURED_LABEL;
#[doc(hidden)]
pub use unconfigured::{UnconfiguredChange, add_unconfigured, unconfigured};

use crate::diff::DiffRow;
use crate::visible::named;
use engine_model::environment::clock::moment;
use engine_model::plan::changes::Action;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::io::{self, Write};

/// The kind of a finding, most urgent first.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum FindingKind {
    /// The object was deleted outside Plumbline, and an apply would create it again.
    Deleted,
    /// An attribute was changed outside Plumbline, and an apply would revert it unless the finding's action is `NoOp`.
    Changed,
    /// The configuration or one of its inputs differs from what was applied.
    Pending,
    /// Something changed outside Plumbline, and an apply would leave it as it is.
    Unmanaged,
}

impl FindingKind {
    /// Whether findings of this kind make an estate need attention.
    pub fn needs_attention(self) -> bool {
        self != FindingKind::Unmanaged
    }

    /// Its name for people.
    pub fn label(self) -> &'static str {
        match self {
            FindingKind::Deleted => "deleted outside",
            FindingKind::Changed => "changed outside",
            FindingKind::Pending => "pending",
            FindingKind::Unmanaged => "changed outside, not managed",
        }
    }
}

/// One attribute, instance or output that differs. It contains no sensitive value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// Identifies the address and attribute within an estate, from one check to the next.
    pub id: String,
    /// The kind of difference.
    pub kind: FindingKind,
    /// The instance, or `output.NAME`.
    pub address: String,
    /// A top-level attribute or block, or `NAME.KEY` for a key of a map. `None` for a whole instance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attribute: Option<String>,
    /// Changes whenever the differing value does. It is salted with the estate's lineage, so it does not reveal the value.
    pub fingerprint: String,
    /// What an apply would do to the instance or output.
    #[schemars(with = "crate::action_schema::ActionSchema")]
    pub action: Action,
    /// From the records to the real value. For a pending change, from the real value to the planned one.
    #[serde(default)]
    pub rows: Vec<DiffRow>,
    /// When a check first found this value, in seconds since the epoch.
    pub since: i64,
    /// Whether a mute rule matches it.
    #[serde(default)]
    pub muted: bool,
    /// Set while someone has accepted this value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledgement: Option<Acknowledgement>,
    /// The API call that probably caused it, if an event reported one. A pending finding has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attribution: Option<Attribution>,
    /// How to keep a change that was made outside.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration: Option<ConfigurationEdit>,
    /// Set if its estate reverts changes automatically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub automatic_revert: Option<AutomaticRevert>,
}

/// The response to a finding, in an estate that reverts changes automatically.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "status", rename_all = "snake_case")]
pub enum AutomaticRevert {
    /// A run was started. It may still need an approval.
    Started {
        /// The run's ID.
        run: String,
    },
    /// No run was started, because the finding keeps coming back.
    LimitReached {
        /// The maximum number of automatic reverts of one finding in 24 hours.
        limit: usize,
    },
}

impl AutomaticRevert {
    /// Describes the response, for display.
    pub fn description(&self) -> String {
        match self {
            AutomaticRevert::Started { run } => {
                format!(
                    "An automatic revert was requested. Run {} shows whether it was applied.",
                    named(run)
                )
            }
            AutomaticRevert::LimitReached { limit } => format!(
                "Not reverted automatically: it came back after {limit} reverts in 24 hours. Find out what keeps changing it."
            ),
        }
    }
}

/// Silences a finding until a time, or until its value changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Acknowledgement {
    /// The principal that acknowledged the finding.
    pub by: String,
    /// The reason that they gave.
    pub reason: String,
    /// When it expires, in seconds since the epoch.
    pub until: i64,
}

impl Finding {
    /// A finding without rows, which is neither muted nor acknowledged.
    pub fn new(kind: FindingKind, address: &str, attribute: Option<&str>, since: i64) -> Finding {
        Finding {
            id: short_digest(&[address.as_bytes(), attribute.unwrap_or_default().as_bytes()]),
            kind,
            address: address.to_owned(),
            attribute: attribute.map(str::to_owned),
            fingerprint: String::new(),
            action: Action::NoOp,
            rows: Vec::new(),
            since,
            muted: false,
            acknowledgement: None,
            attribution: None,
            configuration: None,
            automatic_revert: None,
        }
    }

    /// Whether someone has to act on it.
    pub fn needs_attention(&self) -> bool {
        self.kind.needs_attention() && !self.muted && self.acknowledgement.is_none()
    }

    /// The address and attribute in one line, with invisible characters spelled out.
    pub fn title(&self) -> String {
        match &self.attribute {
            Some(attribute) => named(&format!("{}: {attribute}", self.address)).to_string(),
            None => named(&self.address).to_string(),
        }
    }
}

/// Writes each finding that needs attention, indented, and one line that counts the others.
///
/// # Errors
/// If the writer fails.
pub fn write_text(findings: &[Finding], out: &mut dyn Write) -> io::Result<()> {
    let (mut acknowledged, mut muted, mut unmanaged) = (0, 0, 0);
    for finding in findings {
        if !finding.kind.needs_attention() {
            unmanaged += 1;
        } else if finding.muted {
            muted += 1;
        } else if finding.acknowledgement.is_some() {
            acknowledged += 1;
        } else {
            let (kind, since) = (finding.label(), moment(finding.since));
            let effect = match (finding.kind, finding.action) {
                (_, Action::DeleteThenCreate | Action::CreateThenDelete) => {
                    ", an apply replaces it"
                }
                (_, Action::Delete) => ", an apply destroys it",
                (FindingKind::Pending, Action::Create) => ", an apply creates it",
                _ => "",
            };
            writeln!(out, "  {} ({kind}{effect}), since {since}", finding.title())?;
            write_details(finding, out)?;
        }
    }
    let others = [(acknowledged, "acknowledged"), (muted, "muted"), (unmanaged, "not managed")];
    let others = others.iter().filter(|(count, _)| *count > 0);
    let others: Vec<String> = others.map(|(count, what)| format!("{count} {what}")).collect();
    if !others.is_empty() {
        writeln!(out, "  Other differences: {}.", others.join(", "))?;
    }
    Ok(())
}

fn write_details(finding: &Finding, out: &mut dyn Write) -> io::Result<()> {
    if let Some(attribution) = &finding.attribution {
        writeln!(out, "    {}", attribution.description())?;
    }
    if let Some(revert) = &finding.automatic_revert {
        writeln!(out, "    {}", revert.description())?;
    }
    if let Some(ConfigurationEdit { instruction, hcl, .. }) = &finding.configuration {
        if finding.is_unconfigured() {
            unconfigured::write_rows(&finding.rows, out)?;
            return writeln!(out, "    {}", named(instruction));
        }
        writeln!(out, "    To keep this change, edit the configuration. {}", named(instruction))?;
        for line in hcl.iter().flat_map(|hcl| hcl.lines()) {
            writeln!(out, "      {}", named(line))?;
        }
    }
    Ok(())
}

fn short_digest(parts: &[&[u8]]) -> String {
    let mut hash = Sha256::new();
    for part in parts {
        // Prefix each part with its length, so that different lists never give the same bytes.
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    hash.finalize().iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}
