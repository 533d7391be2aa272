//! Logs of the values that each evaluation read.

use super::working::Named;
use engine_model::hashing::HashMap;
use language::reads::{PartReads, ReadLog, SensitiveReads};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::address::{
    AbsoluteAction, AbsoluteResource, ActionInstance, ModuleInstance, ProviderConfigAddress,
    ResourceInstance,
};

/// A part of the configuration whose evaluation reads other values. Reads are logged under it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Reader {
    /// A variable, local or output.
    Named(ModuleInstance, Named),
    /// The validations of a variable.
    Validation(ModuleInstance, Arc<str>),
    /// `count` or `for_each` of a resource.
    Expansion(AbsoluteResource),
    /// `count` or `for_each` of a call, in an instance of the calling module.
    Call(ModuleInstance, Arc<str>),
    /// The arguments and conditions of an instance, and what triggers its replacement.
    Instance(ResourceInstance),
    /// A provider's configuration.
    Provider(ProviderConfigAddress),
    /// The keys of the provider instances that a module instance is passed.
    ProviderKeys(ModuleInstance),
    /// The configuration of an action's instance.
    Action(ActionInstance),
    /// `count` or `for_each` of an action.
    ActionExpansion(AbsoluteAction),
    /// The ID or identity of an instance's import block, and the module that has the block.
    Import(ResourceInstance, ModuleInstance),
}

/// The values that each evaluation of one walk has read. A log lists only direct references;
/// indirect ones are in the logs of the values that it names.
#[derive(Default)]
pub struct ReadLogs {
    logs: Mutex<HashMap<Reader, Arc<PartReads>>>,
    /// The reads that flow into sensitive values. They are kept separately, because a value stays
    /// secret even if its reader has no change.
    sensitive: Mutex<Vec<(Reader, SensitiveReads)>>,
}

impl ReadLogs {
    fn lock(&self) -> MutexGuard<'_, HashMap<Reader, Arc<PartReads>>> {
        self.logs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn keep_sensitive(&self, reader: &Reader, reads: SensitiveReads) {
        if !reads.is_empty() {
            let mut sensitive = self.sensitive.lock().unwrap_or_else(PoisonError::into_inner);
            sensitive.push((reader.clone(), reads));
        }
    }

    /// The reads that went into something sensitive.
    pub fn take_sensitive(&self) -> Vec<(Reader, SensitiveReads)> {
        std::mem::take(&mut *self.sensitive.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Sets what a value read, separately for each of its attributes or elements. Reads that were
    /// added earlier count for the whole value.
    pub(crate) fn set(&self, reader: Reader, mut reads: PartReads) {
        self.keep_sensitive(&reader, std::mem::take(&mut reads.sensitive));
        let mut logs = self.lock();
        if let Some(before) = logs.get(&reader) {
            let shift = before.common.reads.len();
            reads.common.alias = reads.common.alias.map(|at| at + shift);
            reads.common.reads.splice(0..0, before.common.reads.iter().cloned());
        }
        logs.insert(reader, Arc::new(reads));
    }

    /// Adds reads that count for the whole of the reader's value, not for one attribute or element.
    pub fn add(&self, reader: &Reader, mut reads: ReadLog) {
        self.keep_sensitive(reader, reads.take_sensitive());
        if reads.is_empty() {
            return;
        }
        let mut logs = self.lock();
        let log = Arc::make_mut(logs.entry(reader.clone()).or_default());
        log.common.reads.extend(reads);
    }

    /// Drops the logged reads of an instance that turned out to have no change.
    pub fn forget(&self, reader: &Reader) {
        self.lock().remove(reader);
    }

    pub fn get(&self, reader: &Reader) -> Option<Arc<PartReads>> {
        self.lock().get(reader).cloned()
    }

    pub fn take(&self) -> HashMap<Reader, Arc<PartReads>> {
        std::mem::take(&mut *self.lock())
    }
}
