//! The outputs that a preview would change, and how a later preview's remote states return them.

use crate::terraform::BackendSettings;
use engine_model::planned_upstream::{PlannedUpstream, StateSelector, UpstreamChange};
use engine_model::record_format::key::EstateName;
use engine_model::state::existing_state::WORKSPACES_BESIDE;
use project_settings::paths::normalize;
use project_settings::workspace::WorkspaceName;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use values::msgpack::{from_msgpack, to_msgpack};
use values::{Type, Value, withheld};

/// Identifies a state by its backend's settings, in any checkout of a commit. That is the only way
/// to find an estate that has no records yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StateName(String);

impl StateName {
    /// A `local` path starts at `directory`, which is in the checkout at `root`.
    pub fn new(
        backend: &BackendSettings,
        workspace: &WorkspaceName,
        directory: &Path,
        root: &Path,
    ) -> StateName {
        let name = if backend.kind == BackendSettings::LOCAL {
            let path = backend.string("path").unwrap_or("terraform.tfstate");
            let workspaces = backend.string("workspace_dir").unwrap_or(WORKSPACES_BESIDE);
            let file = normalize(&directory.join(workspace.state_file(path, workspaces)));
            file.strip_prefix(root).unwrap_or(&file).display().to_string()
        } else {
            let by_settings = || format!("{} {workspace}", backend.location());
            backend.state_id(workspace.as_str()).unwrap_or_else(by_settings)
        };
        StateName(hex::encode(Sha256::digest(name)))
    }
}

/// The change of one output.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlannedOutput {
    /// MessagePack in hexadecimal, because parts of the value may be unknown.
    Value(String),
    Unknown,
    /// Its new value never leaves the preview that has planned it.
    Sensitive,
    Removed,
}

impl PlannedOutput {
    pub fn from_value(value: &Value) -> PlannedOutput {
        if value.is_null() {
            PlannedOutput::Removed
        } else if value.deep_marks().is_secret() {
            PlannedOutput::Sensitive
        } else {
            let encoded = to_msgpack(&value.unmark_deep(), &Type::Dynamic);
            encoded.map_or(PlannedOutput::Unknown, |bytes| PlannedOutput::Value(hex::encode(bytes)))
        }
    }

    fn value(&self) -> Option<Value> {
        match self {
            PlannedOutput::Value(text) => {
                let bytes = hex::decode(text).unwrap_or_default();
                Some(from_msgpack(&bytes, &Type::Dynamic).unwrap_or_else(|_| Value::dynamic()))
            }
            PlannedOutput::Unknown => Some(Value::dynamic()),
            PlannedOutput::Sensitive => Some(Value::dynamic().sensitive()),
            PlannedOutput::Removed => None,
        }
    }
}

/// The effect of one preview on its estate's outputs. The configuration may have forged it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlannedOutputs {
    /// The outputs that are not listed keep their recorded values.
    Changed { state: StateName, outputs: BTreeMap<String, PlannedOutput> },
    /// The estate is deferred as a whole, so any output may change.
    Deferred,
}

impl PlannedOutputs {
    /// `None` if they are not known.
    pub fn names(&self) -> Option<BTreeSet<String>> {
        match self {
            PlannedOutputs::Changed { outputs, .. } => Some(outputs.keys().cloned().collect()),
            PlannedOutputs::Deferred => None,
        }
    }

    /// The outputs that a reader does not get in full.
    pub fn unknown_names(&self) -> BTreeSet<String> {
        let PlannedOutputs::Changed { outputs, .. } = self else { return BTreeSet::new() };
        let mut names = BTreeSet::new();
        for (name, output) in outputs {
            if output.value().is_some_and(|value| !value.is_wholly_known()) {
                names.insert(name.clone());
            }
        }
        names
    }
}

/// The planned outputs of an upstream estate.
pub struct UpstreamOutputs {
    pub estate: EstateName,
    /// Its name in the store, which includes the workspace.
    pub records: EstateName,
    pub planned: PlannedOutputs,
}

/// The planned outputs that one preview was given.
pub struct Overlay {
    pub estates: Vec<UpstreamOutputs>,
    pub upstream: Arc<PlannedUpstream>,
}

impl Overlay {
    /// The estate whose records a read has found.
    pub(crate) fn find_by_records(&self, read: &BTreeSet<EstateName>) -> Option<&UpstreamOutputs> {
        self.estates.iter().find(|upstream| read.contains(&upstream.records))
    }

    /// The estate whose preview has named this state as its own.
    pub(crate) fn find_by_state(&self, state_name: &StateName) -> Option<&UpstreamOutputs> {
        self.estates.iter().find(
            |upstream| matches!(&upstream.planned, PlannedOutputs::Changed { state, .. } if state == state_name),
        )
    }

    /// The estate that will have a state which does not exist yet. The backend of a deferred estate
    /// is not known, so it may be any state's.
    pub(crate) fn find_by_absent_state(&self, state_name: &StateName) -> Option<&UpstreamOutputs> {
        let owner = self.find_by_state(state_name);
        owner.or_else(|| {
            self.estates.iter().find(|upstream| upstream.planned == PlannedOutputs::Deferred)
        })
    }

    /// Changes recorded outputs to the planned ones, and notes that for the planner.
    pub(crate) fn apply(
        &self,
        of: &UpstreamOutputs,
        state: StateSelector,
        recorded: &mut BTreeMap<Arc<str>, Value>,
    ) {
        let change = UpstreamChange { estate: of.estate.clone(), outputs: of.planned.names() };
        self.upstream.record_read(state, change);
        let PlannedOutputs::Changed { outputs, .. } = &of.planned else { return };
        for (name, output) in outputs {
            let is_withheld = |value: &Value| withheld::subject(value).is_some();
            let was_withheld = recorded.get(name.as_str()).is_some_and(is_withheld);
            match output.value() {
                // Only the recorded placeholder has the output's type.
                Some(value) if was_withheld && is_withheld(&value) => continue,
                Some(value) => recorded.insert(name.as_str().into(), value),
                None => recorded.remove(name.as_str()),
            };
        }
    }
}
