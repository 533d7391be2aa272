//! Sets of attribute paths, narrowed at each step of a descent into a value.

use std::sync::Arc;
use values::{Kind, Path, PathStep};

/// A set of paths, relative to the current position in a value.
#[derive(Clone, Debug)]
pub(crate) enum Paths {
    /// Every path.
    All,
    /// These paths. With `inherit`, each also matches everything below it.
    Some { paths: Vec<Arc<[Step]>>, inherit: bool },
}

/// A path step. As in JSON, attributes and map keys are the same.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Step {
    Key(Arc<str>),
    Index(usize),
}

impl Paths {
    pub(crate) fn none() -> Paths {
        Paths::Some { paths: Vec::new(), inherit: false }
    }
    pub(crate) fn new<'a>(paths: impl IntoIterator<Item = &'a Path>, inherit: bool) -> Paths {
        Paths::Some { paths: paths.into_iter().map(steps).collect(), inherit }
    }
    /// Whether the set contains the current position itself.
    pub(crate) fn matches(&self) -> bool {
        match self {
            Paths::All => true,
            Paths::Some { paths, .. } => paths.iter().any(|path| path.is_empty()),
        }
    }
    /// Whether the set contains the current position or one below it.
    pub(crate) fn leads_here(&self) -> bool {
        match self {
            Paths::All => true,
            Paths::Some { paths, .. } => !paths.is_empty(),
        }
    }
    pub(crate) fn key(&self, key: &str) -> Paths {
        self.narrow(|step| matches!(step, Step::Key(k) if &**k == key))
    }
    pub(crate) fn index(&self, index: usize) -> Paths {
        self.narrow(|step| match step {
            Step::Index(i) => *i == index,
            Step::Key(k) => k.parse() == Ok(index),
        })
    }
    fn narrow(&self, matches: impl Fn(&Step) -> bool) -> Paths {
        let Paths::Some { paths, inherit } = self else { return Paths::All };
        let narrowed = paths.iter().filter_map(|path| match path.split_first() {
            None => inherit.then(|| path.clone()),
            Some((first, rest)) => matches(first).then(|| rest.into()),
        });
        Paths::Some { paths: narrowed.collect(), inherit: *inherit }
    }
}

/// The steps of a path. It ends before a set element that is not a string, since that has neither
/// key nor position.
fn steps(path: &Path) -> Arc<[Step]> {
    path.0
        .iter()
        .map_while(|step| match step {
            PathStep::Attribute(k) | PathStep::Key(k) => Some(Step::Key(k.clone())),
            PathStep::Index(i) => Some(Step::Index(*i)),
            PathStep::Element(v) => match v.kind() {
                Kind::String(s) => Some(Step::Key(s.clone())),
                _ => None,
            },
        })
        .collect()
}
