//! Headers from before estates recorded their present KMS key.

use engine_model::record_format::body::UnknownFields;
use engine_model::record_format::body::fields::{ENCRYPTIONS, RecordsKey};
use records::Encryption;

/// A key that records have. Only a setting could give them one.
pub(super) fn key_in_use(fields: &UnknownFields) -> RecordsKey {
    for encryption in ENCRYPTIONS.read(fields).unwrap_or_default() {
        if let Encryption::Kms(key) = encryption {
            return RecordsKey::Set(key);
        }
    }
    RecordsKey::None
}
