//! `plumb providers schema -json`: prints the schemas of the required providers.

use super::configuration;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::provider_installation::recorded;
use crate::required_providers;
use crate::session::Session;
use language::diagnostics::{Diagnostic, Diagnostics};
use providers::{ProviderDiagnostic, ProviderSchema};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::ProviderAddress;
use values::remedy::PLUMB;
use views::provider_schemas::write_provider_schemas;

pub(in crate::commands) async fn schema(
    invocation: &Invocation,
    environment: ProcessEnvironment,
) -> u8 {
    crate::commands::run_in_session(invocation, environment, write).await
}

async fn write(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To work in another directory, use the global -chdir flag.")?;
    if !flags.switch("json", false) {
        let detail =
            format!("This command prints only JSON. Run \"{PLUMB} providers schema -json\".");
        return Err(UsageError::other("The -json option is required", detail).into());
    }
    let schemas = schemas(session).await?;
    session.reporter.write(|out| write_provider_schemas(&schemas, out));
    Ok(0)
}

async fn schemas(
    session: &Session,
) -> Result<BTreeMap<ProviderAddress, Arc<ProviderSchema>>, Failure> {
    // As in Terraform, an empty directory requires no providers.
    if !session.directory.has_configuration() {
        return Ok(BTreeMap::new());
    }
    let source = configuration(session)?;
    let locks = session.directory.locks()?;
    let packages = session.directory.packages(session.cli_config()?, locks.clone());
    let missing = required_providers::missing(&source.configuration, &packages);
    if missing.has_errors() {
        return Err(Failure::Diagnostics(missing, Arc::default()));
    }
    let mut required_providers: BTreeSet<ProviderAddress> =
        source.configuration.provider_requirements().into_keys().collect();
    required_providers.extend(recorded(session).await?);
    let providers = session.providers(&locks)?;
    let mut schemas = BTreeMap::new();
    let mut diagnostics = Diagnostics::new();
    for provider in required_providers {
        match providers.schema(&provider).await {
            Ok(response) => {
                diagnostics.extend(
                    response.diagnostics.iter().map(|reported| to_diagnostic(&provider, reported)),
                );
                schemas.extend(response.value.map(|schema| (provider, schema)));
            }
            Err(error) => {
                diagnostics.push(Diagnostic::error(
                    "Failed to load plugin schemas",
                    format!("Error while loading schemas for plugin components: {error}."),
                ));
            }
        }
    }
    if diagnostics.has_errors() {
        Err(Failure::Diagnostics(diagnostics, Arc::default()))
    } else {
        Ok(schemas)
    }
}

fn to_diagnostic(provider: &ProviderAddress, reported: &ProviderDiagnostic) -> Diagnostic {
    let detail = format!("{}\n\nReported by provider {provider}.", reported.detail);
    if reported.is_error() {
        Diagnostic::error(reported.summary.clone(), detail)
    } else {
        Diagnostic::warning(reported.summary.clone(), detail)
    }
}
