//! Checks that a provider name in a test file always means the same provider. The first run that
//! uses the name decides which.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use values::address::ProviderAddress;

use super::{Run, TestFile};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::module::{LocalProviderConfig, Module};
use crate::source::Span;

impl TestFile {
    /// Reports runs of the root module that would get one provider's configuration for another
    /// provider. `module_of` returns the module that a run tests.
    pub fn check_provider_types<'m>(&self, module_of: impl Fn(&Run) -> &'m Module) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        let mut meanings: HashMap<&Arc<str>, ProviderAddress> = HashMap::new();
        for run in &self.runs {
            let module = module_of(run);
            for (in_file, in_module, span) in self.providers_passed_to(run, module) {
                let expected_provider = module.provider_for_local_name(in_module);
                let meant = meanings.entry(in_file).or_insert_with(|| expected_provider.clone());
                if *meant != expected_provider && run.module.is_none() {
                    let detail = format!(
                        "The provider {in_file:?} in {} represents \"{meant}\" in an earlier run, \
                         but {in_module:?} in the root module represents \"{expected_provider}\". Give each \
                         provider its own name in the test file, and pass it with \"providers\".",
                        self.name
                    );
                    diagnostics.push(Diagnostic::error("Provider type mismatch", detail).at(span));
                }
            }
        }
        diagnostics
    }

    /// The providers that a run passes to its module, each as its name in the test file, its name
    /// in the module, and a span for errors.
    fn providers_passed_to<'f>(
        &'f self,
        run: &'f Run,
        module: &Module,
    ) -> Vec<(&'f Arc<str>, &'f Arc<str>, Span)> {
        if run.providers.is_empty() {
            return self
                .providers
                .iter()
                .filter(|(local, _)| {
                    module.settings.required_providers.contains_key(&local.local_name)
                        || module.provider_configs.contains_key(*local)
                        || module
                            .provider_configs
                            .contains_key(&LocalProviderConfig::default_of(&*local.local_name))
                })
                .map(|(local, provider)| {
                    (&local.local_name, &local.local_name, provider.config.span)
                })
                .collect();
        }
        let passed = run.providers.iter().map(|passed| (&passed.in_parent, &passed.in_child));
        let names: HashSet<&Arc<str>> =
            self.providers.keys().map(|local| &local.local_name).collect();
        passed
            .filter(|(in_parent, _)| names.contains(&in_parent.config.local_name))
            .map(|(in_parent, in_child)| {
                (&in_parent.config.local_name, &in_child.config.local_name, in_parent.name_span)
            })
            .collect()
    }
}
