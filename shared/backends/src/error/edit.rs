//! The reasons for refusing to edit records.

use engine_model::verdict::Verdict;
use engine_transaction::transaction::is_only_busy;
use values::remedy::PLUMB;

/// The maximum number of attempts if the records keep changing between deciding on an edit and
/// claiming them.
pub const EDIT_ATTEMPTS: u32 = 3;

/// An edit was refused, and no record was changed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum EditRefusal {
    /// Another run has claimed the records.
    #[error(
        "{}. Nothing was changed. Run the same command again after that run ends. If it has crashed, wait for its lease to expire, or release it now with `{PLUMB} force-release PLAN`",
        list(.0)
    )]
    Busy(Vec<Verdict>),
    /// A check rejected the edit, for example because the records may be incomplete.
    #[error("{}. Nothing was changed", list(.0))]
    Rejected(Vec<Verdict>),
    /// Other runs changed the records during every attempt.
    #[error(
        "other runs changed these records during each of {EDIT_ATTEMPTS} attempts to claim them: {}. Nothing was changed; run the same command again",
        list(.0)
    )]
    Contended(Vec<Verdict>),
}

fn list(verdicts: &[Verdict]) -> String {
    const SHOWN: usize = 5;
    let lines = verdicts.iter().filter(|verdict| verdict.is_reject()).map(|verdict| {
        let address = verdict.address.as_deref().map(|address| format!("{address}: "));
        let remedy = match &verdict.remedy {
            Some(remedy) if !is_only_busy(verdicts) => format!(" ({remedy})"),
            _ => String::new(),
        };
        format!("{}{}{remedy}", address.unwrap_or_default(), verdict.message)
    });
    match lines.collect::<Vec<_>>() {
        none if none.is_empty() => "the set of affected records changed".to_owned(),
        lines if lines.len() > SHOWN => {
            format!("{}; and {} more", lines[..SHOWN].join("; "), lines.len() - SHOWN)
        }
        lines => lines.join("; "),
    }
}

fn active_runs(ids: &[String]) -> String {
    if ids.is_empty() {
        "No run is active, so there is nothing to release".to_owned()
    } else {
        format!("Active: {}", ids.join(", "))
    }
}

/// The given ID does not identify exactly one active transaction.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoSuchTransaction {
    /// No active plan or run has an ID with this prefix.
    #[error(
        "no active plan or run has an ID that starts with {name:?}. Nothing was changed. {}",
        active_runs(others)
    )]
    None {
        name: String,
        /// The IDs of the active plans.
        others: Vec<String>,
    },
    /// Several transactions match.
    #[error("{name:?} matches several IDs: {}. Nothing was changed; give a longer prefix", found.join(", "))]
    Several {
        name: String,
        /// The IDs of the matching plans.
        found: Vec<String>,
    },
}
