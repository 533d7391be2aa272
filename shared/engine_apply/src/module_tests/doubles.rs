//! Builds a run's mocks and overrides from its test file.

use engine_evaluate::provider::doubles::{DoubleValues, Doubles, MockedProvider};
use engine_model::environment::Environment;
use engine_model::module_tests::SuiteFile;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use language::module::test_file::{
    Mock, Override, OverrideTarget, Run, TestFile, UnderTest, Values,
};
use language::source::Sources;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::{ModulePath, ProviderConfigAddress, ResourceInstance};

/// The overrides of a run. Its own take precedence over the file's.
pub(super) fn overrides<'a>(
    file: &'a TestFile,
    run: &'a Run,
) -> impl Iterator<Item = &'a Override> {
    let file_overrides = file.overrides.iter();
    let is_kept = |file_override: &&Override| {
        !run.overrides.iter().any(|run_override| run_override.target == file_override.target)
    };
    run.overrides.iter().chain(file_overrides.filter(is_kept))
}

/// The mock providers and overrides of a run.
pub(super) fn doubles(
    environment: &Environment,
    under_test: &UnderTest<'_>,
    configuration: &Configuration,
    file: &TestFile,
    run: &Run,
) -> Doubles {
    let sources = &configuration.sources;
    let mut doubles = Doubles::new(&*environment.random);
    let module = &configuration.root.module;
    for (local, provider) in under_test.providers() {
        let Some(mock) = &provider.mock else { continue };
        let address = ProviderConfigAddress {
            module: ModulePath::root(),
            provider: module.provider_for_local_name(&local.local_name),
            alias: local.alias.clone(),
        };
        doubles.providers.insert(address, Arc::new(mocked(mock, sources)));
    }
    doubles.instances = instances(overrides(file, run), sources);
    for test_override in overrides(file, run) {
        if let OverrideTarget::Module(module) = &test_override.target
            && test_override.target.whole_module().is_none()
        {
            doubles.modules.insert(module.clone(), test_override.values.value.clone());
        }
    }
    doubles
}

fn mocked(mock: &Mock, sources: &Sources) -> MockedProvider {
    let types = mock.defaults.iter().map(|(key, values)| (key.clone(), double(values, sources)));
    MockedProvider { types: types.collect(), instances: instances(mock.overrides.iter(), sources) }
}

fn instances<'a>(
    overrides: impl Iterator<Item = &'a Override>,
    sources: &Sources,
) -> BTreeMap<ResourceInstance, DoubleValues> {
    overrides
        .filter_map(|test_override| match &test_override.target {
            OverrideTarget::Resource(address) => {
                Some((address.clone(), double(&test_override.values, sources)))
            }
            OverrideTarget::Module(_) => None,
        })
        .collect()
}

fn double(values: &Values, sources: &Sources) -> DoubleValues {
    DoubleValues {
        values: values.value.clone(),
        known_in_plan: values.known_in_plan,
        place: sources.range(values.span).to_string(),
    }
}

/// Warnings for a file's overrides whose targets do not exist in the modules under test.
pub(super) fn without_target(main: &Configuration, file: &SuiteFile) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    for declared in &file.file.overrides {
        if !target_exists(main, declared)
            && !file.modules.values().any(|module| target_exists(module, declared))
        {
            warnings.push(invalid_target(declared));
        }
    }
    for run in &file.file.runs {
        let under_test = file.modules.get(&run.name).map_or(main, Arc::as_ref);
        for declared in &run.overrides {
            if !target_exists(under_test, declared) {
                warnings.push(invalid_target(declared));
            }
        }
    }
    warnings
}

fn invalid_target(declared: &Override) -> Diagnostic {
    Diagnostic::warning(
        "Invalid override target",
        format!(
            "The override target {} does not exist within the configuration under test. This could indicate a typo in the target address or an unnecessary override.",
            declared.target
        ),
    )
    .at(declared.target_span)
}

fn target_exists(configuration: &Configuration, test_override: &Override) -> bool {
    match &test_override.target {
        OverrideTarget::Module(module) => configuration.get(&module.path()).is_some(),
        OverrideTarget::Resource(address) => configuration.resource(&address.config()).is_some(),
    }
}
