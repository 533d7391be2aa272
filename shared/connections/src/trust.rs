//! Decides which servers are trusted.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, aws_lc_rs, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, InconsistentKeys, RootCertStore,
    SignatureScheme,
};
use std::sync::{Arc, LazyLock};

static CRYPTO: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| Arc::new(aws_lc_rs::default_provider()));

/// The system's root certificates, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`.
///
/// # Errors
/// If there are none.
pub fn system_roots() -> Result<Arc<RootCertStore>, String> {
    // Parsing them is slow, and a command may make hundreds of clients.
    static ROOTS: LazyLock<Result<Arc<RootCertStore>, String>> = LazyLock::new(|| {
        let native_certs = rustls_native_certs::load_native_certs();
        let none =
            || native_certs.errors.first().map_or("none was found".into(), ToString::to_string);
        usable(native_certs.certs).map(Arc::new).ok_or_else(none)
    });
    ROOTS.clone()
}

/// The usable certificates in a PEM text, if it has any.
pub fn roots_in(pem: &[u8]) -> Option<RootCertStore> {
    usable(CertificateDer::pem_slice_iter(pem).map_while(Result::ok).collect())
}

fn usable(certificates: Vec<CertificateDer<'_>>) -> Option<RootCertStore> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    (!roots.is_empty()).then_some(roots)
}

/// A client's certificate chain with its key. `None` if either is invalid, or they do not match.
pub fn client_identity(chain_pem: &str, key_pem: &str) -> Option<CertifiedKey> {
    let chain: Result<_, _> = CertificateDer::pem_slice_iter(chain_pem.as_bytes()).collect();
    let key = PrivateKeyDer::from_pem_slice(key_pem.as_bytes()).ok()?;
    let identity = CertifiedKey::new(chain.ok()?, CRYPTO.key_provider.load_private_key(key).ok()?);
    // rustls cannot read a certificate of version 1, which a server may still accept.
    let is_mismatch = identity.keys_match() == Err(InconsistentKeys::KeyMismatch.into());
    (!identity.cert.is_empty() && !is_mismatch).then_some(identity)
}

/// The servers that a client accepts.
#[derive(Clone, Debug)]
pub enum Trust {
    /// Those whose certificate is issued by one of these roots or, as in Go, is one of them. Its
    /// names and dates are verified in both cases.
    Roots(Arc<RootCertStore>),
    /// Every server.
    Unverified,
}

impl Trust {
    /// A TLS configuration without a client certificate.
    ///
    /// # Errors
    /// If the cryptography library supports no safe version of TLS.
    pub fn client_config(self) -> Result<ClientConfig, Error> {
        let builder = ClientConfig::builder_with_provider(CRYPTO.clone());
        let builder = builder.with_safe_default_protocol_versions()?.dangerous();
        Ok(builder.with_custom_certificate_verifier(Arc::new(self)).with_no_client_auth())
    }
}

/// Whether a certificate was rejected for having no trusted issuer, or for being an authority's,
/// as those of `openssl req -x509` are. webpki reports either only after it has checked the dates.
fn lacks_issuer(error: &CertificateError) -> bool {
    match error {
        CertificateError::Other(other) => {
            matches!(other.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
        }
        error => *error == CertificateError::UnknownIssuer,
    }
}

/// Whether a certificate has the subject and key of a root that may vouch for any name. The
/// handshake then proves that the server holds that root's key.
fn is_root(certificate: &CertificateDer<'_>, roots: &RootCertStore) -> bool {
    webpki::anchor_from_trusted_cert(certificate).is_ok_and(|anchor| {
        anchor.name_constraints.is_none() && roots.roots.contains(&anchor.to_owned())
    })
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Trust::Roots(roots) = self else { return Ok(ServerCertVerified::assertion()) };
        let parsed = ParsedCertificate::try_from(certificate)?;
        let algorithms = CRYPTO.signature_verification_algorithms.all;
        match verify_server_cert_signed_by_trust_anchor(
            &parsed,
            roots,
            intermediates,
            now,
            algorithms,
        ) {
            Err(Error::InvalidCertificate(error)) if lacks_issuer(&error) => {
                if !is_root(certificate, roots) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
            }
            outcome => outcome?,
        }
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &CRYPTO.signature_verification_algorithms;
        match self {
            Trust::Roots(_) => verify_tls12_signature(message, certificate, signature, algorithms),
            Trust::Unverified => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &CRYPTO.signature_verification_algorithms;
        match self {
            Trust::Roots(_) => verify_tls13_signature(message, certificate, signature, algorithms),
            Trust::Unverified => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        CRYPTO.signature_verification_algorithms.supported_schemes()
    }
}
