//! A set of paths in which an attribute, a key and an index with the same text are the same step.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use values::PathStep;

/// Each path is stored as its steps, with a slash after each: `spec/0/replicas/`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct PathSet(BTreeSet<String>);

impl PathSet {
    pub(super) fn insert(&mut self, path: &[PathStep]) {
        self.0.insert(text(path));
    }

    /// Whether the set has this path, or one that leads to it.
    pub(super) fn covers(&self, path: &[PathStep]) -> bool {
        let text = text(path);
        text.match_indices('/').any(|(end, _)| self.0.contains(&text[..=end]))
    }

    /// Whether the set has this path, or one below it.
    pub(super) fn reaches(&self, path: &[PathStep]) -> bool {
        let text = text(path);
        self.0.range(text.clone()..).next().is_some_and(|next| next.starts_with(&text))
    }
}

fn text(path: &[PathStep]) -> String {
    path.iter()
        .map(|step| match step {
            PathStep::Attribute(name) | PathStep::Key(name) => {
                name.replace('~', "~0").replace('/', "~1") + "/"
            }
            PathStep::Index(index) => format!("{index}/"),
            PathStep::Element(_) => String::new(),
        })
        .collect()
}

/// Splits an entry of `computed_fields`, such as `spec.ports[0].name` or `data["ca.crt"]`.
pub(super) fn field_steps(field: &str) -> Vec<PathStep> {
    field
        .split('"')
        .enumerate()
        .flat_map(|(index, part)| {
            let is_quoted = index % 2 == 1;
            part.split(move |character| !is_quoted && matches!(character, '.' | '[' | ']' | ' '))
        })
        .filter(|name| !name.is_empty())
        .map(|name| PathStep::Key(name.into()))
        .collect()
}
