//! The values that a plan's changes read, by path.

use crate::plan::dependents::SelfReferringModules;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{AbsoluteResource, ResourceInstance};
use values::{Path, PathStep, Value};

/// The values that a plan's changes read, including those of instances that also change. It
/// includes indirect reads through named values, modules and data sources, but not through other
/// resources.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reads {
    /// The parts that were read of each instance.
    pub instances: BTreeMap<ResourceInstance, LookedAt>,
    /// Resources whose set of instance keys was read.
    pub key_sets: BTreeSet<AbsoluteResource>,
    /// Modules of the configuration whose instances may refer to each other.
    pub self_referring_modules: SelfReferringModules,
}

/// The parts of one instance that were read.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum LookedAt {
    /// The whole instance was read.
    #[default]
    Whole,
    /// The paths that were read, sorted, with none inside another. If empty, only the instance's
    /// existence was read.
    Paths(Vec<ReadPath>),
    /// Paths whose values flow only into provider configurations and ephemeral values. They are
    /// evaluated again, and never compared.
    Configuring(Vec<Path>),
}

/// One path of an instance that was read.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadPath {
    /// Where it is in the object.
    pub path: Path,
    /// Its value in the plan. `None` if it has no value or the value must not be stored. It is
    /// marked sensitive wherever the configuration treats it as a secret.
    pub planned: Option<Value>,
}

/// `.name` and `["name"]` lead to the same place.
fn same_step(a: &PathStep, b: &PathStep) -> bool {
    match (a, b) {
        (PathStep::Attribute(a) | PathStep::Key(a), PathStep::Attribute(b) | PathStep::Key(b)) => {
            a == b
        }
        _ => a == b,
    }
}

impl LookedAt {
    /// Whether values of the instance affect planned changes, so that they are compared with the
    /// remote object.
    pub fn is_compared(&self) -> bool {
        match self {
            LookedAt::Whole => true,
            LookedAt::Paths(paths) => !paths.is_empty(),
            LookedAt::Configuring(_) => false,
        }
    }

    /// Whether all of the instance was read.
    pub fn is_whole(&self) -> bool {
        match self {
            LookedAt::Whole => true,
            LookedAt::Paths(paths) => paths.iter().any(|read| read.path.is_root()),
            LookedAt::Configuring(_) => false,
        }
    }

    /// Whether the value at a path is, holds or is part of a secret that the plan read. This
    /// includes values that carry no mark at their source and become sensitive only where they are
    /// used. Neither the planned nor a later value at such a path may be shown.
    pub fn is_sensitive(&self, path: &Path) -> bool {
        let LookedAt::Paths(reads) = self else { return false };
        let overlaps = |other: &Path| other.0.iter().zip(&path.0).all(|(a, b)| same_step(a, b));
        reads.iter().filter(|read| overlaps(&read.path)).any(|read| {
            read.planned
                .iter()
                .flat_map(Value::marked_paths)
                .filter(|(_, marks)| marks.is_secret())
                .any(|(inner, _)| {
                    overlaps(&Path(read.path.0.iter().cloned().chain(inner.0).collect()))
                })
        })
    }

    /// Whether the value at a path was read, in whole or in part.
    pub fn covers(&self, path: &Path) -> bool {
        match self {
            LookedAt::Whole => true,
            LookedAt::Paths(paths) => {
                paths.iter().any(|read| read.path.starts_with(path) || path.starts_with(&read.path))
            }
            LookedAt::Configuring(_) => false,
        }
    }
}
