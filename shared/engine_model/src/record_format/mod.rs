//! The keys and bodies of an estate's records.
//!
//! The `records` crate knows only keys and bytes. This module gives them their meaning.

pub mod body;
pub mod key;
