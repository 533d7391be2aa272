//! Reads what only earlier releases wrote into the states and origins of runs.
//!
//! An origin refuses unknown fields, so a field that is no longer written stays declared, with a
//! type from this module. Two more traces of earlier releases need no code: `Origin::hold` was
//! named `unconfirmed`, and the first releases stored no origins, so their runs keep the copy of
//! the request in their state.

use crate::author::Author;
use crate::hold::{HoldReason, HoldReasons};
use crate::kind::RunKind;
use crate::reference::Mode;
use crate::source::RunSource;
use crate::title::Title;
use crate::trigger::DriftTrigger;
use engine_model::environment::identifiers::RunId;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;

/// The fields of a state or an origin that its `kind` has replaced.
const REPLACED_BY_KIND: [&str; 3] = ["mode", "trigger", "repeats_request"];

#[derive(Deserialize)]
struct EarlierRequest {
    mode: Mode,
    source: RunSource,
    author: Author,
}

/// An origin has these fields itself, and a state has them in its `order`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct EarlierFlags {
    cause: Option<IgnoredAny>,
    trigger: Option<DriftTrigger>,
    repeats_request: bool,
}

/// Gives a state or an origin its `kind`. Releases up to 0.1.5 stored none.
pub(crate) fn with_kind(mut record: Value) -> Result<Value, serde_json::Error> {
    if record.get("kind").is_some() {
        return Ok(record);
    }
    let request = EarlierRequest::deserialize(&record)?;
    let flags = EarlierFlags::deserialize(record.get("order").unwrap_or(&record))?;
    let is_commit = matches!(request.source, RunSource::Commit(_));
    let kind = match (flags.trigger, request.mode) {
        (Some(trigger), _) => trigger.into(),
        (None, Mode::Plan) if is_commit => RunKind::Preview,
        (None, Mode::Plan) => RunKind::RequestedPreview,
        (None, Mode::Apply) => RunKind::SavedPlan,
        (None, Mode::Drift) if request.author == Author::Schedule => RunKind::ScheduledCheck,
        (None, Mode::Drift) => RunKind::RequestedCheck,
        (None, Mode::Deploy) if flags.repeats_request => RunKind::RepeatedRequest,
        (None, Mode::Deploy) if flags.cause.is_some() => RunKind::FollowUp,
        (None, Mode::Deploy) if is_commit => RunKind::Push,
        (None, Mode::Deploy) => RunKind::Submitted,
    };
    if let Some(fields) = record.as_object_mut() {
        fields.retain(|name, _| !REPLACED_BY_KIND.contains(&name.as_str()));
        fields.insert("kind".to_owned(), serde_json::to_value(kind)?);
    }
    Ok(record)
}

/// Gives an origin its `admission`. Releases up to 0.1.5 had no board.
pub(crate) fn with_admission(mut origin: Value) -> Value {
    if let Some(fields) = origin.as_object_mut() {
        fields.remove("has_new_objection");
        fields.entry("admission").or_insert_with(|| "before_board".into());
    }
    origin
}

/// The title of the commit that a rollback undoes. `Origin::changes` has replaced it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RollbackTitle(Title);

impl RollbackTitle {
    pub(crate) fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

/// The older runs that a run supersedes. The board has replaced this list, which is only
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
