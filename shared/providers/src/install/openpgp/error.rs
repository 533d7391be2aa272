/// The reason why a signature is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    /// None of the keys made the signature.
    #[error("authentication signature from unknown issuer")]
    UnknownIssuer,
    /// The signature is for another document, or was not made by the key that it names.
    #[error("error checking signature: it does not match the document")]
    Mismatch,
    #[error("error checking signature: it has expired")]
    Expired,
    /// The key or subkey was revoked.
    #[error("error checking signature: the key was revoked by its owner")]
    Revoked,
    /// The subkey does not belong to the primary key, or is not meant for signing.
    #[error(
        "error checking signature: the subkey that made it is not bound to its key for signing"
    )]
    Unbound,
    /// The signature or a key cannot be parsed.
    #[error("error checking signature: {0}")]
    Malformed(String),
    /// The signature uses a weak or unknown algorithm or feature.
    #[error(
        "error checking signature: {0} is not supported; the provider's author must sign with \
         OpenPGP version 4, SHA-2, and an Ed25519 or ECDSA key, or an RSA or DSA key of at least \
         2048 bits"
    )]
    Unsupported(String),
}

impl SignatureError {
    pub(super) fn malformed(detail: &str) -> SignatureError {
        SignatureError::Malformed(detail.to_owned())
    }
}
