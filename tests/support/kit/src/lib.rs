//! The in-process provider and the store wrapper that tests share.
//!
//! This is only plumbing. What a simulated cloud does, and what a test expects of it, stays in that
//! test. Nothing here yields or draws a random number, so a seeded search sees only the scheduling
//! points of its own closures.

mod launcher;
mod provider;
pub mod responses;
pub mod schema;
mod store;

pub use launcher::TestProviders;
pub use provider::{Handler, Reply, TestProvider};
pub use store::{HookedStore, ReadSize, StoreCall};

use values::Value;

/// A string attribute of an object, or `None` if it is missing, null or unknown.
pub fn text(object: &Value, name: &str) -> Option<String> {
    object.attribute(name)?.as_str().map(str::to_owned)
}
