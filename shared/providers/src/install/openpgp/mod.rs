//! Verifies the detached OpenPGP signatures with which registries sign the checksums of provider
//! packages.
//!
//! rPGP parses packets and does the cryptography, but leaves trust decisions to its caller.
//! `certificate` checks revocations and subkey bindings, and `policy` rejects weak keys and hashes.

mod certificate;
mod error;
mod policy;

pub use error::SignatureError;

use certificate::Certificate;
use pgp::packet::{Packet, PacketParser, Signature, SignatureType};
use pgp::types::{Fingerprint, KeyDetails, KeyId, VerifyingKey};
use std::fmt;

/// The primary key whose owner made a signature.
#[derive(Clone, PartialEq, Eq)]
pub struct Signer {
    id: KeyId,
    fingerprint: Fingerprint,
}

/// The largest signature file, in bytes. Real ones are under one thousand.
const SIGNATURE_LIMIT: usize = 1 << 16;

impl Signer {
    /// The key ID in hexadecimal, as registries show it.
    pub fn key_id(&self) -> String {
        hex::encode_upper(self.id)
    }
    /// The key's fingerprint in hexadecimal.
    pub fn fingerprint(&self) -> String {
        hex::encode_upper(self.fingerprint.as_bytes())
    }
}

impl fmt::Debug for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.fingerprint())
    }
}

/// Verifies that one of `keys` (public keys in ASCII armor) signed `document`, and that the
/// signature has not expired at `now` (seconds since the epoch). As in Terraform, an expired *key*
/// is accepted: authors extend their keys without signing old releases again.
///
/// # Errors
/// If no signature names one of the keys as its issuer, or the first one that does is invalid.
pub fn verify_detached<'k>(
    document: &[u8],
    signature: &[u8],
    keys: impl IntoIterator<Item = &'k str>,
    now: i64,
) -> Result<Signer, SignatureError> {
    let signatures = parse_signatures(signature)?;
    let mut certificates = Vec::new();
    for armored in keys {
        certificates.extend(Certificate::parse_key_ring(armored)?);
    }
    for signature in &signatures {
        for certificate in &certificates {
            let primary = &certificate.primary;
            match certificate.subkeys.iter().find(|subkey| names_issuer(signature, *subkey)) {
                Some(subkey) => {
                    certificate.check_primary()?;
                    certificate.check_subkey(subkey)?;
                    verify(document, signature, subkey, now)?;
                }
                None if names_issuer(signature, primary) => {
                    certificate.check_primary()?;
                    verify(document, signature, primary, now)?;
                }
                None => continue,
            }
            return Ok(Signer { id: primary.legacy_key_id(), fingerprint: primary.fingerprint() });
        }
    }
    Err(SignatureError::UnknownIssuer)
}

fn parse_signatures(bytes: &[u8]) -> Result<Vec<Signature>, SignatureError> {
    if bytes.len() > SIGNATURE_LIMIT {
        return Err(SignatureError::malformed("the signature file is too large"));
    }
    let invalid = || SignatureError::malformed("the file is not a binary OpenPGP signature");
    let mut signatures = Vec::new();
    for packet in PacketParser::new(bytes) {
        if let Packet::Signature(signature) = packet.map_err(|_| invalid())? {
            policy::check_signature(&signature)?;
            signatures.push(signature);
        }
    }
    if signatures.is_empty() { Err(invalid()) } else { Ok(signatures) }
}

fn names_issuer(signature: &Signature, key: &impl KeyDetails) -> bool {
    signature.issuer_key_id().contains(&&key.legacy_key_id())
        || signature.issuer_fingerprint().contains(&&key.fingerprint())
}

fn verify(
    document: &[u8],
    signature: &Signature,
    key: &impl VerifyingKey,
    now: i64,
) -> Result<(), SignatureError> {
    // A text signature would also match a document with other line endings.
    if let Some(kind) = signature.typ().filter(|kind| *kind != SignatureType::Binary) {
        let kind = u8::from(kind);
        return Err(SignatureError::Unsupported(format!("a signature of type 0x{kind:02x}")));
    }
    policy::check_document_hash(signature)?;
    signature.verify(key, document).map_err(|_| SignatureError::Mismatch)?;
    let lifetime = signature.signature_expiration_time().and_then(|lifetime| lifetime.as_secs());
    let created = signature.created().map(|created| i64::from(created.as_secs()));
    if lifetime.is_some_and(|seconds| created.is_none_or(|at| at + i64::from(seconds) <= now)) {
        return Err(SignatureError::Expired);
    }
    Ok(())
}
