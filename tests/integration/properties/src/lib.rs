//! Properties of every parser and codec on arbitrary bytes: no panic, no unbounded recursion or
//! allocation, and round trips. The targets in `fuzz/` search for counterexamples; the tests replay
//! the saved corpus.

mod diagnostics;
mod evaluation;
mod hcl1;
mod json_syntax;
mod meaning;
mod messagepack;
mod module;
mod native_syntax;
mod saved_plan;
mod state_file;
mod template;
mod tfvars;

pub use hcl1::hcl1;
pub use json_syntax::json_syntax;
pub use messagepack::messagepack;
pub use native_syntax::native_syntax;
pub use saved_plan::saved_plan;
pub use state_file::state_file;
pub use template::template;
pub use tfvars::tfvars;
