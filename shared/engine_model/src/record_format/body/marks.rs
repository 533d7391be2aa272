//! The marks that a claim or a doubt holds for the object of its create.

use super::{PathBody, StepBody};
use crate::object::kept::KEPT_STEP;
use serde::{Deserialize, Serialize};

/// The marks of an object that is being created. A provider does not report them if the object is
/// looked up later. They are stored as one list of paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<PathBody>", into = "Vec<PathBody>")]
pub struct ObjectMarks {
    pub sensitive_paths: Vec<PathBody>,
    /// Whether the object is [kept](crate::object::kept).
    pub is_kept: bool,
}

impl ObjectMarks {
    pub(super) fn is_empty(&self) -> bool {
        self.sensitive_paths.is_empty() && !self.is_kept
    }
}

fn is_kept_mark(path: &PathBody) -> bool {
    matches!(&*path.0, [StepBody::Attribute(name)] if &**name == KEPT_STEP)
}

impl From<Vec<PathBody>> for ObjectMarks {
    fn from(mut paths: Vec<PathBody>) -> ObjectMarks {
        let is_kept = paths.iter().any(is_kept_mark);
        paths.retain(|path| !is_kept_mark(path));
        ObjectMarks { sensitive_paths: paths, is_kept }
    }
}

impl From<ObjectMarks> for Vec<PathBody> {
    fn from(marks: ObjectMarks) -> Vec<PathBody> {
        let mut paths = marks.sensitive_paths;
        if marks.is_kept {
            paths.push(PathBody(vec![StepBody::Attribute(KEPT_STEP.into())]));
        }
        paths
    }
}
