//! The output of `plumb providers`: the providers that each module and the records require.

use crate::tree_branch::{BRANCH, LAST};
use language::module::{Configuration, ModuleNode};
use providers::install::VersionConstraints;
use std::collections::BTreeSet;
use std::fmt::Write;
use values::address::ProviderAddress;

/// Renders the modules of a configuration as a tree, with the providers that each requires.
pub fn provider_tree(configuration: &Configuration) -> String {
    let mut text = "\nProviders required by configuration:\n.\n".to_owned();
    // The recursion is bounded, because loading limits the depth of modules.
    push_module(&configuration.root, "", &mut text);
    text.push('\n');
    text
}

/// Lists the providers that recorded instances need. Empty if there are none.
pub fn recorded_providers(providers: &BTreeSet<ProviderAddress>) -> String {
    if providers.is_empty() {
        return String::new();
    }
    let mut text = "Providers required by state:\n\n".to_owned();
    for provider in providers {
        // Writing to a string cannot fail.
        let _ = write!(text, "    provider[{provider}]\n\n");
    }
    text
}

fn push_module(node: &ModuleNode, before: &str, text: &mut String) {
    let requirements = node.module.provider_requirements();
    let mut remaining = requirements.len() + node.children.len();
    let mut entry = || {
        remaining -= 1;
        if remaining == 0 { LAST } else { BRANCH }
    };
    for (provider, constraints) in &requirements {
        let combined = constraints
            .iter()
            .filter_map(|constraint| constraint.text.parse().ok())
            .fold(VersionConstraints::default(), |combined, next| combined.and(&next));
        let (begin, _) = entry();
        let _ = write!(text, "{before}{begin}provider[{provider}]");
        if !combined.is_empty() {
            let _ = write!(text, " {combined}");
        }
        text.push('\n');
    }
    let mut children: Vec<_> = node.children.iter().collect();
    children.sort_by_key(|(name, _)| *name);
    for (name, child) in children {
        let (begin, below) = entry();
        let _ = writeln!(text, "{before}{begin}module.{name}");
        push_module(child, &format!("{before}{below}"), text);
    }
}
