//! A version constraint as a module declares it.

use crate::source::Span;
use crate::version::VersionConstraints;
use std::sync::Arc;

/// A version constraint as written.
#[derive(Clone, Debug)]
pub struct VersionRequirement {
    /// The constraint as written, such as `~> 1.2`.
    pub text: Arc<str>,
    /// The parsed constraint.
    pub constraints: VersionConstraints,
    /// The span of the whole argument, including its name.
    pub span: Span,
}
