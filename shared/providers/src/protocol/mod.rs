//! The plugin protocol's messages, and the encoding of values and schemas in them.
//!
//! Protocols 5 and 6 share the messages of 6, because their wire formats are the same except for
//! what [`Version`] and the `tfplugin5` module cover.

pub(crate) mod codec;
pub(crate) mod methods;
pub(crate) mod schema;
pub(crate) mod stored_schema;
#[allow(unreachable_pub, dead_code, clippy::all)]
#[rustfmt::skip]
pub mod tfplugin5;
/// The messages of protocol 6.11, generated from `proto/tfplugin6.proto`.
#[allow(unreachable_pub, dead_code, clippy::all)]
#[rustfmt::skip]
pub mod tfplugin6;

pub use codec::{from_dynamic_value, to_dynamic_value};

/// A major version of the plugin protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    V5,
    V6,
}
