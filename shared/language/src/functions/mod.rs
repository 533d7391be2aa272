//! The built-in functions of Terraform 1.15.
//!
//! [`lookup`] finds one, and [`Function::call`] calls it. Each topic has its own module. The rules
//! that all functions share (argument conversion, nulls, unknowns and marks) are in `call`.

mod arguments;
mod call;
mod collections;
mod context;
mod conversion;
mod dates;
mod elementary;
mod encoding;
mod expressions;
pub(crate) mod failure;
mod filesystem;
mod format;
mod glob;
mod hashing;
pub(crate) mod limits;
mod maps;
mod network;
mod numbers;
mod opentofu;
mod retired;
mod sequences;
mod sets;
mod special;
mod strings;

pub(crate) use call::check_arity;
pub use call::{ArityError, Function, Parameter, ParameterType};
pub use context::{FunctionContext, Random};
pub use failure::CallError;
#[doc(hidden)]
pub use glob::pattern_covers;

use crate::Dialect;
use std::sync::LazyLock;

static ALL: LazyLock<Vec<&'static Function>> = LazyLock::new(|| {
    let areas: &[&'static [Function]] = &[
        collections::FUNCTIONS,
        conversion::FUNCTIONS,
        dates::FUNCTIONS,
        encoding::FUNCTIONS,
        expressions::FUNCTIONS,
        filesystem::FUNCTIONS,
        format::FUNCTIONS,
        hashing::FUNCTIONS,
        maps::FUNCTIONS,
        network::FUNCTIONS,
        numbers::FUNCTIONS,
        sequences::FUNCTIONS,
        sets::FUNCTIONS,
        special::FUNCTIONS,
        strings::FUNCTIONS,
    ];
    let mut functions: Vec<&'static Function> = areas.iter().flat_map(|area| area.iter()).collect();
    functions.sort_by_key(|function| function.name);
    functions
});

/// Finds a function by name, with or without the prefix `core::`.
pub fn lookup(name: &str) -> Option<&'static Function> {
    let name = name.strip_prefix("core::").unwrap_or(name);
    match ALL.binary_search_by_key(&name, |function| function.name) {
        Ok(index) => ALL.get(index).copied(),
        Err(_) => retired::FUNCTIONS.iter().find(|function| function.name == name),
    }
}

/// All functions, sorted by name. The removed functions `list` and `map`, which only return an
/// error, are left out.
pub fn all() -> impl ExactSizeIterator<Item = &'static Function> {
    ALL.iter().copied()
}

/// Like [`lookup`], with the extra functions of a dialect.
pub(crate) fn lookup_in(dialect: Dialect, name: &str) -> Option<&'static Function> {
    let extra = if dialect == Dialect::OpenTofu { opentofu::FUNCTIONS } else { &[] };
    let plain = name.strip_prefix("core::").unwrap_or(name);
    lookup(name).or_else(|| extra.iter().find(|function| function.name == plain))
}
