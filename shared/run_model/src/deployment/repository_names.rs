//! Hosts ignore the letter case of repository names. Records are keyed by name, so every spelling
//! becomes that of the repository's table.

use super::Deployment;

impl Deployment {
    /// A repository's name as `[repositories]` spells it, if it is defined there.
    pub fn repository_name(&self, name: &str) -> Option<&str> {
        spelling(self.repositories.keys(), name)
    }

    /// Spells the names in estates and in `submodules` like their tables.
    pub(super) fn respell_repositories(&mut self) {
        let defined: Vec<String> = self.repositories.keys().cloned().collect();
        let estate_repositories =
            self.estates.values_mut().filter_map(|estate| estate.repository.as_mut());
        let submodules =
            self.repositories.values_mut().flat_map(|repository| &mut repository.submodules);
        for name in estate_repositories.chain(submodules) {
            if let Some(spelling) = spelling(defined.iter(), name) {
                spelling.clone_into(name);
            }
        }
    }
}

/// An exact match comes first, because two tables may differ only in case.
fn spelling<'a>(defined: impl Iterator<Item = &'a String>, name: &str) -> Option<&'a str> {
    let matches = defined.filter(|candidate| candidate.eq_ignore_ascii_case(name));
    matches.min_by_key(|candidate| *candidate != name).map(String::as_str)
}
