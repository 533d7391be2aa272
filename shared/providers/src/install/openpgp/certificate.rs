//! Public keys, and the self-signatures that bind their subkeys or revoke them.

use super::error::SignatureError;
use super::policy;
use pgp::armor::Dearmor;
use pgp::packet::{Packet, PacketParser, PublicKey, PublicSubkey, Signature, SignatureType};
use std::io::Read;

const BEGIN: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";

/// A primary key with its subkeys. User IDs play no part: the registry vouches for the key.
pub(super) struct Certificate {
    pub(super) primary: PublicKey,
    pub(super) subkeys: Vec<PublicSubkey>,
    /// Unverified. Each one covers the keys that it is about, so its position in the key ring does
    /// not matter.
    signatures: Vec<Signature>,
}

impl Certificate {
    /// Parses the first public key block in `armored`.
    pub(super) fn parse_key_ring(armored: &str) -> Result<Vec<Certificate>, SignatureError> {
        let invalid =
            || SignatureError::malformed("the signing key is not an ASCII-armored public key");
        // Keys are pasted into registries, sometimes with indentation.
        let block = &armored[armored.find(BEGIN).ok_or_else(invalid)?..];
        let block: String = block.lines().flat_map(|line| [line.trim(), "\n"]).collect();
        let mut bytes = Vec::new();
        Dearmor::new(block.as_bytes()).read_to_end(&mut bytes).map_err(|_| invalid())?;

        let mut certificates = Vec::new();
        // An unreadable packet, such as an encryption subkey of a newer kind, does not invalidate
        // the rest.
        for packet in PacketParser::new(bytes.as_slice()).flatten() {
            match (packet, certificates.last_mut()) {
                (Packet::PublicKey(primary), _) => {
                    certificates.push(Certificate { primary, subkeys: vec![], signatures: vec![] });
                }
                (Packet::PublicSubkey(subkey), Some(last)) => last.subkeys.push(subkey),
                (Packet::Signature(signature), Some(last)) => last.signatures.push(signature),
                _ => {}
            }
        }
        if certificates.is_empty() { Err(invalid()) } else { Ok(certificates) }
    }

    /// Checks that the primary key is strong enough and not revoked. Its subkeys depend on both.
    pub(super) fn check_primary(&self) -> Result<(), SignatureError> {
        policy::check_key(&self.primary)?;
        let mut revocations = self.signatures(SignatureType::KeyRevocation);
        if revocations.any(|revocation| revocation.verify_key(&self.primary).is_ok()) {
            return Err(SignatureError::Revoked);
        }
        Ok(())
    }

    /// Checks that `subkey` is strong enough, not revoked, and bound for signing. The binding needs
    /// a signature from each of the two keys, or anyone could claim another author's subkey.
    pub(super) fn check_subkey(&self, subkey: &PublicSubkey) -> Result<(), SignatureError> {
        policy::check_key(subkey)?;
        let by_primary =
            |signature: &Signature| signature.verify_subkey_binding(&self.primary, subkey).is_ok();
        let by_subkey = |signature: &Signature| {
            policy::check_signature(signature).is_ok()
                && signature.verify_primary_key_binding(subkey, &self.primary).is_ok()
        };
        if self.signatures(SignatureType::SubkeyRevocation).any(by_primary) {
            return Err(SignatureError::Revoked);
        }
        let bound = self.signatures(SignatureType::SubkeyBinding).any(|binding| {
            policy::check_signature(binding).is_ok()
                && binding.key_flags().sign()
                && by_primary(binding)
                && binding.embedded_signature().is_some_and(by_subkey)
        });
        if bound { Ok(()) } else { Err(SignatureError::Unbound) }
    }

    fn signatures(&self, kind: SignatureType) -> impl Iterator<Item = &Signature> {
        self.signatures.iter().filter(move |signature| signature.typ() == Some(kind))
    }
}
