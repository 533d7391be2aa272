//! The arguments of common providers that are credentials. `credentials.txt` lists them.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use values::address::ProviderAddress;

/// The listed arguments, by provider type. Forks and mirrors of a provider keep its type and its arguments.
static LISTS: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let mut lists = BTreeMap::<_, Vec<_>>::new();
    for line in include_str!("credentials.txt").lines().filter(|line| !line.starts_with('#')) {
        let mut words = line.split_whitespace();
        for ty in words.next().into_iter().flat_map(|types| types.split(',')) {
            lists.entry(ty).or_default().extend(words.clone());
        }
    }
    lists
});

/// The credentials of one provider.
#[derive(Clone, Copy, Debug)]
pub struct Credentials(&'static [&'static str]);

impl Credentials {
    /// `None` if the provider has no list.
    pub fn of(provider: &ProviderAddress) -> Option<Credentials> {
        LISTS.get(&*provider.ty).map(|list| Credentials(list))
    }

    /// Whether the argument at a path such as `.exec[0].env["TOKEN"]` is a credential, or part of one.
    pub fn covers(self, path: &str) -> bool {
        let is_name = |step: &&str| !step.is_empty() && !step.ends_with(']');
        self.0.iter().any(|listed| {
            let mut names = path.split(['.', '[']).filter(is_name);
            listed.split('.').all(|name| names.next() == Some(name))
        })
    }
}
