//! Builds a client that verifies servers as our other HTTP clients do.

use std::sync::Arc;
use std::time::Duration;

use connections::{Connector, PlainHttp, Proxy, Trust, system_roots};
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt, RustlsTlsError};
use kube::{Client, Config, Error};
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tower::{BoxError, ServiceBuilder};

/// A client without retries or a timeout for responses, because those depend on the operation.
pub(super) fn build(config: &Config, connect_timeout: Duration) -> Result<Client, Error> {
    let authentication = config.auth_layer()?;
    let server_name = config
        .tls_server_name
        .clone()
        .map(ServerName::try_from)
        .transpose()
        .map_err(RustlsTlsError::InvalidServerName);
    let connector = Connector {
        tls: Arc::new(tls(config)?),
        server_name: server_name.map_err(Error::RustlsTls)?,
        proxy: config.proxy_url.clone().map(|url| Proxy { url, plain_http: PlainHttp::Tunnelled }),
        timeout: Some(connect_timeout),
    };
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(authentication)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(legacy::Builder::new(TokioExecutor::new()).build::<_, Body>(connector));
    Ok(Client::new(service, config.default_namespace.clone()))
}

fn tls(config: &Config) -> Result<ClientConfig, Error> {
    // kube needs a default for the process. This fails if there already is one.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let mut tls = config.rustls_client_config()?;
    // In a pod, kube's verifier follows the rotation of the cluster's authority.
    if config.accept_invalid_certs || config.root_cert_file.is_some() {
        return Ok(tls);
    }
    let roots = match &config.root_cert {
        Some(certificates) => {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(
                certificates.iter().map(|der| CertificateDer::from_slice(der)),
            );
            Arc::new(roots)
        }
        None => system_roots().map_err(|problem| {
            Error::RustlsTls(RustlsTlsError::AddRootCertificate(problem.into()))
        })?,
    };
    tls.dangerous().set_certificate_verifier(Arc::new(Trust::Roots(roots)));
    Ok(tls)
}
