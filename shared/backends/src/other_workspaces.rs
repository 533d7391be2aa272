//! The workspaces that a message names before it advises declaring an estate new.

use std::collections::BTreeSet;
use std::fmt;
use values::remedy::PLUMB;

/// How many names a message has.
const MAX_NAMES_SHOWN: usize = 20;

/// The workspaces of a root module that have a Terraform state, other than the selected one.
#[derive(Debug, Default)]
pub struct OtherWorkspaces(pub(crate) BTreeSet<String>);

impl OtherWorkspaces {
    pub fn names(&self) -> &BTreeSet<String> {
        &self.0
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// `text`, followed by the workspaces if there are any. Neither it nor the result ends with a
    /// full stop.
    pub fn after(&self, text: impl fmt::Display) -> String {
        if self.is_empty() { text.to_string() } else { format!("{text}.\n\n{self}") }
    }
}

impl fmt::Display for OtherWorkspaces {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown_names = self
            .0
            .iter()
            .take(MAX_NAMES_SHOWN)
            .map(|name| name.replace(char::is_control, " "))
            .collect::<Vec<_>>()
            .join(", ");
        write!(f, "These workspaces have a Terraform state: {shown_names}")?;
        if self.0.len() > MAX_NAMES_SHOWN {
            write!(f, " and {} more", self.0.len() - MAX_NAMES_SHOWN)?;
        }
        write!(
            f,
            ". To use one, run `{PLUMB} workspace select NAME`, or set the estate's `workspace` in plumb.toml"
        )
    }
}
