//! SHA-256 over a sequence of parts.

use sha2::{Digest, Sha256};
use values::msgpack::to_msgpack;
use values::{Type, Value};

pub(super) type Hash = [u8; 32];

/// Writes a length before each part, so that different sequences give different bytes.
#[derive(Default)]
pub(super) struct Hasher(Sha256);

impl Hasher {
    pub(super) fn new() -> Hasher {
        Hasher::default()
    }

    pub(super) fn add(&mut self, part: impl AsRef<[u8]>) -> &mut Hasher {
        self.0.update((part.as_ref().len() as u64).to_be_bytes());
        self.0.update(part);
        self
    }

    pub(super) fn finish(&mut self) -> Hash {
        self.0.finalize_reset().into()
    }

    pub(super) fn hex(&mut self) -> String {
        hex::encode(self.finish())
    }
}

/// The hash of a value with its type, sensitive parts included.
pub(super) fn for_value(value: &Value) -> Hash {
    // This cannot fail: encoding fails only if the value does not match the given type, and
    // `Type::Dynamic` matches every value.
    Hasher::new().add(to_msgpack(value, &Type::Dynamic).unwrap_or_default()).finish()
}
