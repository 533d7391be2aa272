//! The part of a pull request's comment that says how to enable the estates that it declares.

use super::section::Section;
use run_model::deployment::Deployment;
use run_model::source::Commit;
use run_model::toml_text::{key, quoted};
use std::collections::BTreeMap;
use views::comment::{code, fenced};

/// The most bytes of settings that are shown.
const ROOM: usize = 8_000;

/// Empty if the deployment has all of the estates by now.
pub(super) fn notice(sections: &[Section], commit: &Commit, deployment: &Deployment) -> String {
    let mut estates: BTreeMap<&String, &String> =
        sections.iter().flat_map(|section| &section.new_estates).collect();
    estates.retain(|name, _| !deployment.estates.contains_key(*name));
    let mut names = Vec::new();
    let mut tables = String::new();
    for (name, directory) in estates {
        let table = table(name, directory, commit);
        if tables.len() + table.len() <= ROOM {
            names.push(code(name));
            tables.push_str(&table);
        }
    }
    if names.is_empty() {
        return String::new();
    }
    format!(
        "**Not enabled yet:** {}. A new estate gets no plan until `deployment.toml` has it. Add \
         these lines there, with any credentials and stage that it needs, and comment `plumb \
         plan`:\n\n{}\n",
        names.join(", "),
        fenced("toml", tables.trim_end())
    )
}

fn table(name: &str, directory: &str, commit: &Commit) -> String {
    format!(
        "[estates.{}]\nrepository = {}\nbranch = {}\npaths = [{}]\n\n",
        key(name),
        quoted(&commit.repository),
        quoted(&commit.branch),
        quoted(directory)
    )
}
