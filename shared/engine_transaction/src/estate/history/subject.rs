//! The names of records in the history, and how commands select them.

use engine_model::target::Target;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;
use values::address::{AddressError, ResourceInstance, ResourceMode};

/// A record that the history tracks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Subject {
    /// A resource instance.
    Instance(ResourceInstance),
    /// A root output.
    Output(Arc<str>),
    /// The check results of the last apply.
    Checks,
}

impl Subject {
    /// The address, if this is an instance of a managed resource.
    pub(super) fn managed(&self) -> Option<&ResourceInstance> {
        match self {
            Subject::Instance(address) if address.resource.mode == ResourceMode::Managed => {
                Some(address)
            }
            _ => None,
        }
    }

    pub(super) fn stored_name(&self) -> String {
        match self {
            Subject::Instance(address) => format!("i/{address}"),
            Subject::Output(name) => format!("o/{name}"),
            Subject::Checks => "c/results".into(),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Instance(address) => write!(f, "{address}"),
            Subject::Output(name) => write!(f, "output.{name}"),
            Subject::Checks => f.write_str("check results"),
        }
    }
}

impl From<Subject> for String {
    fn from(subject: Subject) -> String {
        subject.stored_name()
    }
}

impl TryFrom<String> for Subject {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Subject, &'static str> {
        match text.split_once('/') {
            Some(("i", address)) => {
                address.parse().map(Subject::Instance).map_err(|_| "invalid address")
            }
            Some(("o", name)) => Ok(Subject::Output(name.into())),
            Some(("c", "results")) => Ok(Subject::Checks),
            _ => Err("unknown kind of record"),
        }
    }
}

/// The records that a command is limited to. The default selects all.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    targets: Vec<Target>,
    outputs: Vec<String>,
}

impl Selection {
    /// Adds a module, a resource, an instance or `output.NAME`.
    ///
    /// # Errors
    /// If the text is none of these.
    pub fn add(&mut self, text: &str) -> Result<(), AddressError> {
        match text.strip_prefix("output.") {
            Some(name) => self.outputs.push(name.to_owned()),
            None => self.targets.push(text.parse()?),
        }
        Ok(())
    }

    /// Whether no address limits it.
    pub fn is_everything(&self) -> bool {
        self.targets.is_empty() && self.outputs.is_empty()
    }

    /// Whether the record is selected.
    pub fn includes(&self, subject: &Subject) -> bool {
        self.is_everything()
            || match subject {
                Subject::Instance(address) => {
                    self.targets.iter().any(|target| target.contains(address))
                }
                Subject::Output(name) => self.outputs.iter().any(|output| **output == **name),
                Subject::Checks => false,
            }
    }
}
