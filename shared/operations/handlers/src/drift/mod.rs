//! Finds outside changes that no apply would revert, because the configuration does not set the
//! attribute.
//!
//! For example, a security group whose rules are separate resources lists all rules in `ingress`,
//! although its block sets none. A new entry there is a [`Suspect`] unless a record explains it. A
//! drift check collects the [`UnsetAttributes`] while it plans, calls [`suspects`], and then checks
//! each [`Question`] against the [`Explanations`] of other estates.

mod attributes;
mod aws;
mod copies;
mod entries;
mod explanations;
mod own;
mod parts;
mod suspects;
pub(crate) mod unaccepted;
mod unset;

pub use copies::mark_copies_of_secrets;
pub use explanations::{Explanations, Question};
pub use suspects::{Suspect, suspects};
pub use unset::UnsetAttributes;
