use super::crypto::{self, EcdsaKey};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, KeyUsagePurpose,
};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, OtherError, SignatureScheme,
};
use std::sync::Arc;

/// A fresh self-signed certificate and its key, for mutual TLS with one plugin process.
pub struct Identity {
    certificate: CertificateDer<'static>,
    key: Arc<EcdsaKey>,
    pem: String,
}

impl Identity {
    /// Generates a new key and certificate.
    ///
    /// # Errors
    /// If the operating system provides no randomness.
    pub fn generate() -> Result<Identity, rcgen::Error> {
        let key = EcdsaKey::generate().map_err(|_| rcgen::Error::RingUnspecified)?;
        let mut params = CertificateParams::new(vec!["localhost".into()])?;
        params.distinguished_name.push(DnType::CommonName, "localhost");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyEncipherment,
            KeyUsagePurpose::KeyAgreement,
            KeyUsagePurpose::KeyCertSign,
        ];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ClientAuth, ExtendedKeyUsagePurpose::ServerAuth];
        let certificate = params.self_signed(&key)?;
        Ok(Identity { pem: certificate.pem(), certificate: certificate.into(), key: Arc::new(key) })
    }
    /// The certificate in PEM form.
    pub fn pem(&self) -> &str {
        &self.pem
    }
    /// The certificate in DER form.
    pub fn certificate(&self) -> &CertificateDer<'static> {
        &self.certificate
    }
    /// The private key in DER form.
    pub fn key(&self) -> PrivateKeyDer<'static> {
        PrivateKeyDer::Pkcs8(self.key.to_pkcs8())
    }
}

/// The TLS configuration for a client that accepts only the certificate `server`.
pub(super) fn client_config(identity: &Identity, server: Vec<u8>) -> Result<ClientConfig, Error> {
    let provider = Arc::new(crypto::provider());
    let client_key = CertifiedKey::new(vec![identity.certificate.clone()], identity.key.clone());
    let verifier = PinnedCertificate { pinned: server.into(), provider: provider.clone() };
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(client_key)));
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(config)
}

/// Accepts exactly one certificate, byte for byte. Web PKI rules do not apply, because plugins
/// present self-signed CA certificates as server certificates.
#[derive(Debug)]
struct PinnedCertificate {
    pinned: CertificateDer<'static>,
    provider: Arc<CryptoProvider>,
}

/// The server is not the process that was started.
#[derive(Debug, thiserror::Error)]
#[error("the plugin's certificate does not match the one in its handshake")]
struct NotThePlugin;

impl ServerCertVerifier for PinnedCertificate {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if *end_entity != self.pinned {
            let cause = OtherError(Arc::new(NotThePlugin));
            return Err(Error::InvalidCertificate(CertificateError::Other(cause)));
        }
        Ok(ServerCertVerified::assertion())
    }
    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }
    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }
    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
