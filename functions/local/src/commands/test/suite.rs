//! Loads a test suite: the module under test, its test files, and the modules that their runs use.

use crate::failure::Failure;
use crate::flags::Flags;
use crate::session::Session;
use crate::tested_modules::TestedModules;
use crate::{required_providers, variables};
use engine_model::module_tests::{SuiteFile, TestSuite};
use language::module::test_file::{self, DEFAULT_DIRECTORY};
use language::variables::{VariableInputs, given_values};
use std::path::Path;

/// Loads the test files that `-filter` selects, with their modules and variable values.
///
/// # Errors
/// If the configuration, a test file or a value is invalid, or `plumb init` must run first.
pub(super) fn load(session: &Session, flags: &Flags) -> Result<TestSuite, Failure> {
    let (source, warnings, packages) = session.checked_configuration()?;
    let configuration = source.configuration;
    let sources = configuration.sources.clone();
    let fail = |diagnostics| Failure::Diagnostics(diagnostics, sources.clone());
    let files = &*session.directory.files;
    let directory = flags.value("test-directory").unwrap_or(DEFAULT_DIRECTORY);
    let (loaded_files, mut diagnostics) =
        test_file::load(configuration.dialect(), files, directory, &sources);
    let mut modules = TestedModules::new(session, &configuration)?;
    let mut loaded = Vec::new();
    for file in loaded_files {
        let (run_modules, problems) = modules.load_run_modules(&file);
        diagnostics.extend(problems);
        loaded.push((file, run_modules));
    }
    if diagnostics.has_errors() {
        return Err(fail(diagnostics));
    }
    for module in modules.all() {
        required_providers::check(module, &packages)?;
    }
    let environment = session.environment.input_variables();
    let arguments = variables::arguments(flags);
    let inputs = VariableInputs { environment, arguments, ..VariableInputs::default() };
    let module = &configuration.root.module;
    let (values, root_diagnostics) =
        given_values(&module.variables, files, Path::new(""), &inputs, &sources);
    diagnostics.extend(root_diagnostics);
    // Variable files in the test directory apply only to the test files in that directory.
    let beside = Path::new(directory);
    let (inner, directory_diagnostics) =
        given_values(&module.variables, files, beside, &VariableInputs::default(), &sources);
    diagnostics.extend(directory_diagnostics);
    if diagnostics.has_errors() {
        return Err(fail(diagnostics));
    }
    session.reporter.diagnostics(&warnings, &sources);
    session.reporter.diagnostics(&diagnostics, &sources);
    let within = values.overlaid(&inner);
    let filters: Vec<&str> = flags.all(&["filter"]).map(|(_, name)| name).collect();
    let files = loaded
        .into_iter()
        .filter(|(file, _)| filters.is_empty() || filters.contains(&&*file.name))
        .map(|(file, modules)| {
            let values = if file.name.contains('/') { &within } else { &values };
            SuiteFile { file, modules, values: values.clone() }
        });
    Ok(TestSuite { configuration: configuration.clone(), files: files.collect() })
}
