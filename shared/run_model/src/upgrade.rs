//! Reads what only earlier releases wrote into the states and origins of runs.
//!
//! An origin refuses unknown fields, so a field that is no longer written stays declared, with a
//! type from this module. Two more traces of earlier releases need no code: `Origin::hold` was
//! named `unconfirmed`, and the first releases stored no origins, so their runs keep the copy of
//! the request in their state.

use crate::hold::{HoldReason, HoldReasons};
use crate::title::Title;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeSet;

/// The title of the commit that a rollback undoes. `Origin::changes` has replaced it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RollbackTitle(Title);

impl RollbackTitle {
    pub(crate) fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

/// The older runs that a run supersedes. The estate's ledger has replaced this list, which is only
/// kept when the state is rewritten.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct SupersededRuns(BTreeSet<RunId>);

impl SupersededRuns {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Earlier releases stored one reason, `true` for any reason, or the ID of the stopped run.
impl<'de> Deserialize<'de> for HoldReasons {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<HoldReasons, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Stored {
            Reasons(Vec<HoldReason>),
            Reason(HoldReason),
            IsHeld(bool),
            Stopped(RunId),
        }
        Ok(HoldReasons(match Option::<Stored>::deserialize(from)? {
            Some(Stored::Reasons(reasons)) => reasons,
            Some(Stored::Reason(reason)) => vec![reason],
            Some(Stored::IsHeld(true)) => vec![HoldReason::Unconfirmed],
            Some(Stored::Stopped(run)) => vec![HoldReason::Stopped { run }],
            Some(Stored::IsHeld(false)) | None => Vec::new(),
        }))
    }
}
