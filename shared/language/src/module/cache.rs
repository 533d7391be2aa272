//! Remembers decoded modules by the content of their files.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use super::Module;
use super::computed_settings::ComputedProvider;
use crate::diagnostics::Diagnostics;
use crate::source::Sources;

/// The declarations in the files of one directory.
#[derive(Clone, Debug)]
pub(super) struct DecodedModule {
    pub(super) module: Module,
    pub(super) computed_providers: Vec<ComputedProvider>,
    pub(super) diagnostics: Diagnostics,
}

/// Everything that a decoded module depends on.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ModuleTexts {
    pub(super) is_opentofu: bool,
    pub(super) directory: PathBuf,
    /// The name of each file, and its content if it could be read.
    pub(super) files: Vec<(String, Option<Vec<u8>>)>,
}

/// The spans in its modules refer to the [`Sources`] that hold it.
#[derive(Debug, Default)]
pub(super) struct ModuleCache(Mutex<BTreeMap<ModuleTexts, DecodedModule>>);

impl ModuleCache {
    pub(super) fn get_or_decode(
        &self,
        texts: ModuleTexts,
        decode: impl FnOnce(&ModuleTexts) -> DecodedModule,
    ) -> DecodedModule {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.entry(texts).or_insert_with_key(decode).clone()
    }
}

impl Sources {
    /// An empty registry for many configurations, which decodes a shared module only once.
    pub fn with_module_cache() -> Self {
        Sources::with_cache(ModuleCache::default())
    }
}
