//! Conversion of values between types, and unification of types.

mod apply;
mod exists;
mod mismatch;
mod unify;
mod unknown;

pub use apply::settle_elements;
pub use mismatch::mismatch_message;
pub use unify::{Unified, unify, unify_with};

use crate::{Path, Type, Value};

/// A value cannot be converted to a type.
#[derive(Debug, Clone, thiserror::Error, PartialEq)]
#[error("{message}")]
pub struct ConversionError {
    /// The part of the value that failed to convert.
    pub path: Path,
    /// The reason, worded as in Terraform ("a number is required").
    pub message: String,
    /// Whether a number was too long for a string, which is no error in Terraform.
    pub is_limit: bool,
}

impl ConversionError {
    /// Returns the message prefixed with the path, as Terraform shows it:
    /// `.a["k"]: a number is required`.
    pub fn with_path(&self) -> String {
        if self.path.is_root() {
            self.message.clone()
        } else {
            format!("{}: {}", self.path, self.message)
        }
    }
}

/// Which conversions are allowed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Safety {
    /// Only conversions that never fail and lose nothing, so not string to number.
    Safe,
    /// Also conversions that can fail or lose information, depending on the value.
    Unsafe,
}

/// Converts a value to a type constraint, like assigning it to a typed variable.
///
/// Marks and unknowns are kept. Absent optional attributes become null; the caller applies any
/// defaults. [`Type::Dynamic`] inside a constraint accepts any type. A value that already conforms
/// is returned without copying its contents.
///
/// # Errors
/// Fails if the value cannot be converted. The error has the path and Terraform's message.
pub fn convert(value: &Value, ty: &Type) -> Result<Value, ConversionError> {
    apply::convert_at(value, ty, &mut Vec::new())
}

/// Whether the types allow a conversion from `from` to `to`. A particular value may still fail.
pub fn conversion_exists(from: &Type, to: &Type, safety: Safety) -> bool {
    exists::equal_without_optional(from, to) || exists::exists(from, to, safety)
}
