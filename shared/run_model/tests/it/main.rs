//! Tests of the crate's public interface.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod approvers;
mod deployment;
mod deployment_patterns;
mod kinds;
mod lifecycle;
mod trial;
