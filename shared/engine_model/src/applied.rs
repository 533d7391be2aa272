//! The result of an apply.

use crate::checks::CheckResults;
use crate::plan::changes::Summary;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;

/// The result of an apply.
#[derive(Clone, Debug, Default)]
pub struct Applied {
    /// Objects created, changed and destroyed.
    pub summary: Summary,
    /// The root outputs after the apply. `None` if they could not be evaluated.
    pub outputs: Option<BTreeMap<Arc<str>, Value>>,
    /// The results of all conditions.
    pub checks: CheckResults,
    /// How it ended.
    pub ending: Ending,
}

impl Applied {
    /// The result of an invocation that ran out of time before it had anything to report.
    pub fn continued() -> Applied {
        Applied { ending: Ending::Continue, ..Applied::default() }
    }
}

/// How an apply ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ending {
    /// Everything possible was done. Failures were reported, and their dependents were skipped.
    Done,
    /// The user stopped it. Changes that had not started were not made.
    #[default]
    Interrupted,
    /// It ran out of time. Changes that were not started, or were stopped, are left to the next
    /// invocation.
    Continue,
}
