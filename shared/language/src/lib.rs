//! The Terraform language: parsing, modules, expressions, functions and diagnostics.

pub mod decode;
pub mod diagnostics;
mod dialect;
pub mod encoding;
pub mod evaluate;
pub mod files;
pub mod formatting;
pub mod functions;
pub mod memo;
pub mod module;
pub mod reads;
pub mod reference;
pub mod rendering;
pub mod scope;
pub mod source;
pub mod syntax;
pub mod typeexpr;
pub mod variables;
pub mod version;

pub use dialect::Dialect;
