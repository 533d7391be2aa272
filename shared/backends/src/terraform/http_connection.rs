//! The TLS settings of the `http` backend, and whether it may use plain HTTP.

use super::{BackendError, BackendReader, BackendSettings, Confinement};
use connections::{Trust, client_identity, roots_in};
use providers::https::ConnectionSettings;
use rustls::sign::CertifiedKey;
use std::sync::Arc;

pub(super) const SKIP: &str = "skip_cert_verification";
pub(super) const AUTHORITY: &str = "client_ca_certificate_pem";
pub(super) const CERTIFICATE: &str = "client_certificate_pem";
pub(super) const KEY: &str = "client_private_key_pem";

/// Reads the connection's settings from those of a backend, which include its variables.
pub(super) fn read(
    reader: &BackendReader,
    settings: &BackendSettings,
) -> Result<ConnectionSettings, BackendError> {
    let environment = reader.environment.as_deref();
    if let Some(confinement) = environment.and_then(|environment| environment.confinement.as_ref())
    {
        guard(reader, confinement, settings)?;
    }
    Ok(ConnectionSettings {
        trust: trust(settings)?,
        identity: identity(settings)?.map(Arc::new),
        allows_plain_http: environment.is_some_and(|environment| environment.confinement.is_none()),
    })
}

/// Keeps a commit from turning verification off, and from choosing the authority for an address or
/// credentials of the deployment.
fn guard(
    reader: &BackendReader,
    confinement: &Confinement,
    settings: &BackendSettings,
) -> Result<(), BackendError> {
    let variables =
        BackendSettings::empty(&settings.kind).with_variables(|name| reader.variable(name));
    let mut configured = BackendSettings::empty(&settings.kind);
    for (name, value) in &confinement.backend_config {
        configured = configured.with_argument(name, value);
    }
    if settings.switch(SKIP)? && !configured.switch(SKIP)? {
        let problem = "comes from the commit, which cannot turn verification off in a run. Set client_ca_certificate_pem instead, or set the same value in deployment.toml, in the estate's backend_config";
        return Err(settings.wrong(SKIP, problem));
    }
    let is_deployed = |name: &str| {
        let value = settings.settings.get(name);
        variables.settings.get(name) == value || configured.settings.get(name) == value
    };
    let is_from_commit = settings.string(AUTHORITY).is_some() && !is_deployed(AUTHORITY);
    if is_from_commit && settings.names().any(is_deployed) {
        let problem = "comes from the commit, and would decide which server receives the deployment's settings. Set the same value in deployment.toml, in the estate's backend_config or environment";
        return Err(settings.wrong(AUTHORITY, problem));
    }
    Ok(())
}

fn trust(settings: &BackendSettings) -> Result<Option<Trust>, BackendError> {
    if settings.switch(SKIP)? {
        return Ok(Some(Trust::Unverified));
    }
    let Some(pem) = settings.text(AUTHORITY)? else { return Ok(None) };
    let problem = "has no certificate in PEM format. Set it to a file's content, not to its path";
    let roots = roots_in(pem.as_bytes()).ok_or_else(|| settings.wrong(AUTHORITY, problem))?;
    Ok(Some(Trust::Roots(Arc::new(roots))))
}

fn identity(settings: &BackendSettings) -> Result<Option<CertifiedKey>, BackendError> {
    match (settings.text(CERTIFICATE)?, settings.text(KEY)?) {
        (None, None) => Ok(None),
        (Some(_), None) => Err(settings.wrong(CERTIFICATE, "also needs client_private_key_pem")),
        (None, Some(_)) => Err(settings.wrong(KEY, "also needs client_certificate_pem")),
        (Some(chain), Some(key)) => {
            let problem = "must be the unencrypted key of client_certificate_pem, and both must be text in PEM format";
            client_identity(chain, key).map(Some).ok_or_else(|| settings.wrong(KEY, problem))
        }
    }
}
