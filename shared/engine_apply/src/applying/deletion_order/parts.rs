//! The steps of a plan that are ordered by dependencies.

use engine_evaluate::graph::VertexId;
use engine_model::plan::changes::ResourceInstanceChange;

/// A vertex that changes or deletes an object.
#[derive(Clone, Copy)]
pub(in crate::applying) struct Part<'a> {
    pub(in crate::applying) id: VertexId,
    pub(in crate::applying) work: Work,
    pub(in crate::applying) change: &'a ResourceInstanceChange,
}

/// The kind of work on an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::applying) enum Work {
    /// It is created, updated or read.
    Change,
    /// It is deleted or forgotten, before any replacement is created.
    DeleteFirst,
    /// It is deleted with `create_before_destroy`.
    DeleteLast,
}
