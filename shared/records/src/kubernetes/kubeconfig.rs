//! Turns one context of a kubeconfig into a client configuration.
//!
//! kube has a function for this, but it reads the proxy variables from the process's environment.
//! It compares `NO_PROXY` with the proxy's address instead of the cluster's, and fails on a list
//! with an empty entry.

use std::io;

use kube::Config;
use kube::config::{Cluster, ExecAuthCluster, Kubeconfig, KubeconfigError, LoadDataError};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

/// The configuration of `context`, or of the current context. It has a proxy only if the cluster
/// sets `proxy-url`.
pub(super) fn client_config(
    kubeconfig: Kubeconfig,
    context: Option<&str>,
) -> Result<Config, KubeconfigError> {
    let name = context
        .or(kubeconfig.current_context.as_deref())
        .ok_or(KubeconfigError::CurrentContextNotSet)?;
    let context = kubeconfig
        .contexts
        .into_iter()
        .find(|entry| entry.name == name)
        .and_then(|entry| entry.context)
        .ok_or_else(|| KubeconfigError::LoadContext(name.to_owned()))?;
    let cluster = kubeconfig
        .clusters
        .into_iter()
        .find(|entry| entry.name == context.cluster)
        .and_then(|entry| entry.cluster)
        .ok_or(KubeconfigError::LoadClusterOfContext(context.cluster))?;
    let mut users = kubeconfig.auth_infos.into_iter();
    // As in kubectl, a context without a user is anonymous.
    let user = users.find(|entry| Some(&entry.name) == context.user.as_ref());

    let server = cluster.server.as_deref().ok_or(KubeconfigError::MissingClusterUrl)?;
    let mut config = Config::new(server.parse().map_err(KubeconfigError::ParseClusterUrl)?);
    let described = ExecAuthCluster::try_from(&cluster)?;
    let authority = described.certificate_authority_data.as_deref();
    config.root_cert = authority.map(|pem| certificates(pem, &cluster)).transpose()?;
    config.auth_info = user.and_then(|entry| entry.auth_info).unwrap_or_default();
    if let Some(exec) = config.auth_info.exec.as_mut().filter(|exec| exec.provide_cluster_info) {
        exec.cluster = Some(described);
    }
    if let Some(namespace) = context.namespace {
        config.default_namespace = namespace;
    }
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or(false);
    config.disable_compression = cluster.disable_compression.unwrap_or(false);
    config.tls_server_name = cluster.tls_server_name;
    let proxy = cluster.proxy_url.filter(|url| !url.is_empty()).map(|url| url.parse());
    config.proxy_url = proxy.transpose().map_err(KubeconfigError::ParseProxyUrl)?;
    Ok(config)
}

fn certificates(pem: &[u8], cluster: &Cluster) -> Result<Vec<Vec<u8>>, KubeconfigError> {
    CertificateDer::pem_slice_iter(pem)
        .map(|certificate| certificate.map(|der| der.to_vec()))
        .collect::<Result<_, _>>()
        .map_err(|error| {
            let origin = match (&cluster.certificate_authority_data, &cluster.certificate_authority)
            {
                (None, Some(file)) => file,
                _ => "certificate-authority-data",
            };
            let cause = io::Error::new(io::ErrorKind::InvalidData, error);
            KubeconfigError::LoadCertificateAuthority(LoadDataError::ReadFile(cause, origin.into()))
        })
}
