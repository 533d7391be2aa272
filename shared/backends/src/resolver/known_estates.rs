//! The estates whose outputs a configuration can read.

use crate::StoreEnvironment;
use crate::planned_outputs::StateName;
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use engine_model::record_format::key::EstateName;
use project_settings::Project;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

/// A project's estates, and everything needed to open their records.
pub struct KnownEstates {
    /// The base of relative paths in `terraform_remote_state` settings.
    pub working_directory: PathBuf,
    /// The contents of `plumb.toml`.
    pub project: Project,
    /// The directory that paths in `plumb.toml` are relative to.
    pub root: PathBuf,
    /// The path of an estate's default store, relative to the estate's directory.
    pub store: PathBuf,
    /// Credentials and environment variables for opening stores.
    pub store_environment: Arc<dyn StoreEnvironment>,
    /// The clock for the estates that are opened.
    pub clock: Arc<dyn Clock>,
    /// The source of randomness for the estates that are opened.
    pub random: Arc<dyn Random>,
}

/// Collects the project's estates whose outputs were requested, including estates that have no
/// state yet. Clones share one set.
#[derive(Clone, Debug, Default)]
pub struct EstatesRead {
    names: Arc<Mutex<BTreeSet<EstateName>>>,
    absent: Arc<Mutex<BTreeSet<StateName>>>,
    serials: Arc<Mutex<BTreeMap<EstateName, u64>>>,
}

impl EstatesRead {
    /// The estates read so far. A workspace has its own name, as in the record store.
    pub fn names(&self) -> BTreeSet<EstateName> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The requested states that do not exist, and that no records stand for.
    pub fn absent(&self) -> BTreeSet<StateName> {
        self.absent.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The highest serial that each estate had just after its outputs were read.
    pub fn serials(&self) -> BTreeMap<EstateName, u64> {
        self.serials.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn add_serial(&self, name: &EstateName, serial: u64) {
        let mut serials = self.serials.lock().unwrap_or_else(PoisonError::into_inner);
        let highest = serials.entry(name.clone()).or_default();
        *highest = serial.max(*highest);
    }

    pub(crate) fn add_absent(&self, state: StateName) {
        self.absent.lock().unwrap_or_else(PoisonError::into_inner).insert(state);
    }

    pub(crate) fn include(&self, other: &EstatesRead) {
        for name in &other.names() {
            self.add(name);
        }
    }

    pub(crate) fn add(&self, name: &EstateName) {
        self.names.lock().unwrap_or_else(PoisonError::into_inner).insert(name.clone());
    }
}
