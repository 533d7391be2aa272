//! Loads the modules that `run` blocks of test files use instead of the module under test.

use crate::failure::Failure;
use crate::flags::Flags;
use crate::session::Session;

use language::diagnostics::Diagnostics;
use language::module::test_file::{self, DEFAULT_DIRECTORY, Run, TestFile};
use language::module::{
    Configuration, InstalledModules, LoadInputs, LoadOptions, ModuleManifest, installed_directory,
    load,
};
use language::source::Sources;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The modules that `run` blocks use. Each is loaded once.
pub(crate) struct TestedModules<'a> {
    inputs: LoadInputs<'a>,
    root: &'a Configuration,
    manifest: ModuleManifest,
    known: BTreeMap<PathBuf, Arc<Configuration>>,
}

/// The modules of one file's runs, by the name of the run.
pub(crate) type ModulesOfRuns = BTreeMap<Arc<str>, Arc<Configuration>>;

impl<'a> TestedModules<'a> {
    /// Creates an empty set for the tests of `root`.
    ///
    /// # Errors
    /// If the manifest of installed modules cannot be read.
    pub(crate) fn new(
        session: &'a Session,
        root: &'a Configuration,
    ) -> Result<TestedModules<'a>, Failure> {
        let manifest = session.directory.manifest()?;
        Ok(TestedModules { inputs: session.load_inputs(), manifest, root, known: BTreeMap::new() })
    }

    /// Loads the modules of all runs in these files, and returns them with their diagnostics.
    pub(crate) fn add_files(
        mut self,
        files: &[TestFile],
    ) -> (Vec<Arc<Configuration>>, Diagnostics) {
        let diagnostics = files.iter().flat_map(|file| self.load_run_modules(file).1).collect();
        (self.known.into_values().collect(), diagnostics)
    }

    /// All modules loaded so far.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Configuration>> {
        self.known.values()
    }

    /// Reads the modules of a file's runs.
    pub(crate) fn load_run_modules(&mut self, file: &TestFile) -> (ModulesOfRuns, Diagnostics) {
        let mut modules = ModulesOfRuns::new();
        let mut diagnostics = Diagnostics::new();
        for run in &file.runs {
            match self.for_run(file, run) {
                Ok(module) => modules.extend(module.map(|module| (run.name.clone(), module))),
                Err(problems) => diagnostics.extend(problems),
            }
        }
        if !diagnostics.has_errors() {
            let tested = |run: &Run| modules.get(&run.name).map_or(self.root, Arc::as_ref);
            diagnostics.extend(file.check_provider_types(|run| &tested(run).root.module));
        }
        (modules, diagnostics)
    }

    fn for_run(
        &mut self,
        file: &TestFile,
        run: &Run,
    ) -> Result<Option<Arc<Configuration>>, Diagnostics> {
        let Some(call) = &run.module else { return Ok(None) };
        let path = file.manifest_path().child(call.name.clone());
        let directory = installed_directory(&self.manifest, &path, call).map_err(|error| *error)?;
        if let Some(cached) = self.known.get(&directory) {
            return Ok(Some(cached.clone()));
        }
        let called = self.manifest.below(&path);
        let options =
            LoadOptions { installed: InstalledModules::Listed(&called), ..LoadOptions::default() };
        let (configuration, diagnostics) =
            load(self.inputs.files, &directory, self.root.sources.clone(), options, &self.inputs);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let configuration = Arc::new(configuration);
        self.known.insert(directory, configuration.clone());
        Ok(Some(configuration))
    }
}

/// The test files of the root module, and of the directory that `-test-directory` names.
pub(crate) fn test_files(
    session: &Session,
    flags: &Flags,
    sources: &Sources,
) -> (Vec<TestFile>, Diagnostics) {
    let tests = flags.value("test-directory").unwrap_or(DEFAULT_DIRECTORY);
    test_file::load(session.dialect(), &*session.directory.files, tests, sources)
}
