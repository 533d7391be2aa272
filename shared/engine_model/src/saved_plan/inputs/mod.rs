//! The inputs of a plan's changes that its planned values do not show.
//!
//! Planning records them as digests. Validation computes them again and compares, and review once
//! compares those of two plans, so both have the same definition of "the same changes".

mod assumptions;
pub mod credentials;
pub mod effects;
mod file_users;
pub mod files;
mod named_files;
mod object_keys;
pub mod provider_arguments;
pub mod written;

pub use assumptions::{Assumptions, OutputDefinition, Reliance, object_name};
pub use object_keys::{ObjectKeys, key_digest};
pub use provider_arguments::{ArgumentDifferences, Providers, differences};
pub use written::{WrittenFile, WrittenState};

use crate::record_format::body::Coordinate;
use crate::saved_plan::input_digest::Parts;
use crate::saved_plan::{Bundle, ChangeKey, SavedPlan, SavedPlanError};
use files::FileDigests;
use language::evaluate::residual::Digest;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use values::address::{ProviderConfigAddress, ResourceInstance};

/// The inputs are a file of the plan's bundle, so the format of plan files is the same with and
/// without them.
const BUNDLED_PATH: &str = ".terraform/plumbline-inputs.json";

/// The recorded inputs of one plan.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PlanInputs {
    /// The digests of each change's unknown and write-only arguments and its provisioners, by
    /// [`ChangeKey`]. A change without any is left out.
    pub changes: BTreeMap<String, Parts>,
    pub outputs: Parts,
    /// The provider configurations that changes and invocations use.
    pub providers: Providers,
    /// The accounts of those provider instances, if they are known.
    #[serde(default)]
    pub accounts: BTreeMap<String, Coordinate>,
    pub files: FileDigests,
    /// Whether `providers` follows the lists of [`credentials`]. If not, validation counts all
    /// sensitive arguments as credentials.
    #[serde(default)]
    pub has_credential_lists: bool,
    /// By data source instance: the archives that were written while planning and that are used.
    pub written: BTreeMap<String, WrittenFile>,
    /// By data source instance: the files that a program's result names and that are used.
    #[serde(default)]
    pub named: BTreeMap<String, Vec<WrittenFile>>,
    /// The data source blocks that run a program, and that more than provider blocks and ephemeral
    /// resources use.
    #[serde(default)]
    pub programs: BTreeSet<String>,
    /// The data source instances whose result carries a lease.
    #[serde(default)]
    pub leased: BTreeSet<String>,
    /// Types of data source that the user wants read only while planning.
    pub read_once: BTreeSet<String>,
    /// Types of data source that the user wants read again, although that has effects.
    #[serde(default)]
    pub read_again: BTreeSet<String>,
    pub directories: UsedDirectories,
    /// Whether the changes depend on files that only the apply can find, so that no digest covers
    /// them.
    pub has_unknown_files: bool,
    /// Without them, the outputs have [no definitions](super::upgrade::output_definitions).
    #[serde(default)]
    pub assumptions: Option<Assumptions>,
}

impl PlanInputs {
    /// The inputs in a plan's bundle, or `None` if the plan was made without them.
    ///
    /// # Errors
    /// If they cannot be read.
    pub fn from_bundle(bundle: &Bundle) -> Result<Option<PlanInputs>, SavedPlanError> {
        let stored = bundle.files.get(BUNDLED_PATH).map(|json| serde_json::from_slice(json));
        let damaged = |_| SavedPlanError::Damaged { problem: "its inputs cannot be read".into() };
        stored.transpose().map_err(damaged)
    }

    /// Adds the inputs to a plan's bundle.
    pub fn store(&self, bundle: &mut Bundle) {
        // Maps with string keys always have a JSON form.
        let json = serde_json::to_vec(self).unwrap_or_default();
        bundle.files.insert(BUNDLED_PATH.into(), json.into());
    }
}

/// One digest for each change, over all its recorded inputs.
pub struct InputsByChange {
    /// The digest of each change, by the names that [`SavedPlan::digests_by_change`] uses. It
    /// includes the provider's configuration and version.
    pub changes: BTreeMap<String, [u8; 32]>,
    /// The digest of each root output, by name.
    pub outputs: BTreeMap<String, [u8; 32]>,
}

impl SavedPlan {
    /// The recorded inputs, or `None` if the plan was made without them. Parsing a plan file has
    /// checked that they can be read.
    pub fn inputs(&self) -> Option<PlanInputs> {
        PlanInputs::from_bundle(&self.bundle).ok().flatten()
    }

    /// Reads only [`PlanInputs::assumptions`]. A plan without them may also lack some of the paths
    /// that it read.
    pub fn assumptions(&self) -> Option<Assumptions> {
        #[derive(Deserialize)]
        struct Part {
            assumptions: Option<Assumptions>,
        }
        serde_json::from_slice::<Part>(self.bundle.files.get(BUNDLED_PATH)?).ok()?.assumptions
    }

    /// Sets the types of data source that are read only while planning, and those that are read
    /// again despite their effects.
    pub fn set_reads(&mut self, once: &[String], again: &[String]) {
        if !(once.is_empty() && again.is_empty())
            && let Some(mut inputs) = self.inputs()
        {
            inputs.read_once.extend(once.iter().cloned());
            inputs.read_again.extend(again.iter().cloned());
            inputs.store(&mut self.bundle);
        }
    }

    /// The inputs in the form in which two plans are compared. The digests are not keyed, so they
    /// must not be published. `None` if not all inputs are recorded.
    pub fn inputs_by_change(&self) -> Option<InputsByChange> {
        let inputs = self.inputs().filter(|inputs| !inputs.has_unknown_files)?;
        let mut providers = BTreeMap::new();
        let mut digest = |key: ChangeKey, provider: &ProviderConfigAddress, files: Vec<Digest>| {
            let provider = *providers.entry(provider.clone()).or_insert_with(|| {
                let version = self.providers.get(&provider.provider).map(|locked| &locked.version);
                digest_of(&(version, inputs.providers.get(&provider.to_string())))
            });
            let key = key.to_string();
            let change_digest = digest_of(&inputs.changes.get(&key));
            (key, Digest::new("", [provider, change_digest].into_iter().chain(files)).0)
        };
        let mut written = BTreeMap::<_, Vec<_>>::new();
        for (address, file) in inputs.written_files().filter(|(_, file)| file.reaches_change) {
            written.entry(address.config()).or_default().push(file.digest());
        }
        let written: BTreeMap<_, _> =
            written.iter().map(|(at, files)| (at, digest_of(files))).collect();
        let mut changes = BTreeMap::new();
        for change in self.plan.effective_changes() {
            let files = change.dependencies.iter().filter_map(|on| written.get(on).copied());
            changes.extend([digest(
                ChangeKey::from_change(change),
                &change.provider,
                files.collect(),
            )]);
        }
        for invocation in &self.plan.changes.actions.all {
            let key = ChangeKey::Invocation(invocation.id());
            changes.extend([digest(key, &invocation.provider, Vec::new())]);
        }
        let outputs =
            inputs.outputs.iter().map(|(name, output)| (name.clone(), digest_of(output).0));
        Some(InputsByChange { changes, outputs: outputs.collect() })
    }
}

impl PlanInputs {
    /// The files that data sources wrote while planning.
    pub fn written_files(&self) -> impl Iterator<Item = (ResourceInstance, &WrittenFile)> {
        let named_files =
            self.named.iter().flat_map(|(at, files)| files.iter().map(move |file| (at, file)));
        self.written
            .iter()
            .chain(named_files)
            .filter_map(|(address, file)| Some((address.parse().ok()?, file)))
    }
}

fn digest_of(part: &impl Serialize) -> Digest {
    Digest::new(&serde_json::to_string(part).unwrap_or_default(), [])
}

/// Which directories, such as the working directory, a plan's expressions have asked for. Only
/// those paths are left out of its digests, since any other text that looks like one of them is the
/// same on every machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsedDirectories {
    pub working: bool,
    /// The directory before `-chdir`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub starting: bool,
    pub home: bool,
}
