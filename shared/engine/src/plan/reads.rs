//! What the changes of a plan looked at, by path.

use crate::plan::dependents::SelfReferringModules;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{AbsoluteResource, ResourceInstance};
use values::{Path, PathStep, Value};

/// What the changes of a plan looked at. Instances that change themselves are among it; what they
/// looked at through values, modules and data sources is, too, and what other resources looked at is not.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reads {
    /// Instances, with what was looked at.
    pub instances: BTreeMap<ResourceInstance, LookedAt>,
    /// Resources of which it was looked at which instances there are.
    pub key_sets: BTreeSet<AbsoluteResource>,
    /// Modules of the configuration whose instances may refer to each other.
    pub self_referring_modules: SelfReferringModules,
}

/// What was looked at of one instance.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum LookedAt {
    /// All of it.
    #[default]
    Whole,
    /// These parts, in the order of their paths, none inside another; where there are none, only whether the
    /// instance is there.
    Paths(Vec<ReadPath>),
    /// These parts, which flow into nothing but providers' configurations and ephemeral values: they are
    /// evaluated again, and never compared.
    Configuring(Vec<Path>),
}

/// One part that was looked at.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadPath {
    /// Where it is in the object.
    pub path: Path,
    /// Its value as the plan knows it; `None` where there is nothing, or nothing that may be kept. It is marked sensitive
    /// wherever the configuration treats it as a secret.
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
    /// Whether the instance's record alone was looked at.
    pub fn is_existence(&self) -> bool {
        matches!(self, LookedAt::Paths(paths) if paths.is_empty())
    }

    /// Whether values of the instance decide what is planned, so that they are compared with the world.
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

    /// Whether the value at a path is, holds or is part of a secret that the plan read. This includes values that carry no
    /// mark at their source and become sensitive only where they are used. Neither the planned nor a later value at such a
    /// path may be shown.
    pub fn is_sensitive(&self, path: &Path) -> bool {
        let LookedAt::Paths(reads) = self else { return false };
        let overlaps = |other: &Path| other.0.iter().zip(&path.0).all(|(a, b)| same_step(a, b));
        reads.iter().filter(|read| overlaps(&read.path)).any(|read| {
            let marked = read.planned.iter().flat_map(Value::marked_paths);
            marked.filter(|(_, marks)| marks.is_secret()).any(|(inner, _)| {
                overlaps(&Path(read.path.0.iter().cloned().chain(inner.0).collect()))
            })
        })
    }

    /// Whether what is at a path, or around it, or inside it, was looked at.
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
