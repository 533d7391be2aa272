//! The arguments of common providers that are credentials. Their data files list them.

use crate::provider_facts::ProviderFacts;
use values::address::ProviderAddress;

/// The credentials of one provider.
#[derive(Clone, Copy, Debug)]
pub struct Credentials(&'static [String]);

impl Credentials {
    /// `None` if the provider has no list.
    pub fn for_provider(provider: &ProviderAddress) -> Option<Credentials> {
        ProviderFacts::for_provider(provider).credentials.as_deref().map(Credentials)
    }

    /// Whether the argument at a path such as `.exec[0].env["TOKEN"]` is a credential, or part of
    /// one.
    pub fn covers(self, path: &str) -> bool {
        let is_name = |step: &&str| !step.is_empty() && !step.ends_with(']');
        self.0.iter().any(|listed| {
            let mut names = path.split(['.', '[']).filter(is_name);
            listed.split('.').all(|name| names.next() == Some(name))
        })
    }
}
