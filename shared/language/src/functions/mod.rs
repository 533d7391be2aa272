//! The built-in functions of Terraform and OpenTofu.
//!
//! [`lookup`] finds one, and [`Function::call`] calls it. Each topic has its own module. The rules
//! that all functions share (argument conversion, nulls, unknowns and marks) are in `call`.

mod arguments;
mod assumptions;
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

pub use assumptions::has_assumption;
pub(crate) use call::check_arity;
pub use call::{ArityError, Function, Parameter, ParameterType};
pub use context::{FunctionContext, Random};
pub use failure::CallError;
pub use glob::{name_matches, path_matches, pattern_covers};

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

/// Like [`lookup`], with the functions that a dialect adds or replaces.
pub(crate) fn lookup_in(dialect: Dialect, name: &str) -> Option<&'static Function> {
    if dialect == Dialect::Terraform {
        return lookup(name);
    }
    let plain = name.strip_prefix("core::").unwrap_or(name);
    let mut own = opentofu::FUNCTIONS.iter().chain(assumptions::FUNCTIONS);
    own.find(|function| function.name == plain).or_else(|| lookup(name))
}
