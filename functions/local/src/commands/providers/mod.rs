//! `plumb providers` and its subcommands.

mod lock;
mod mirror;
mod mirror_bucket;
mod schema;

pub(super) use lock::lock;
pub(super) use mirror::mirror;
pub(super) use schema::schema;

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::provider_installation::recorded;
use crate::session::Session;
use engine_model::source::Source;
use language::diagnostics::Diagnostic;
use language::module::Queries;
use providers::install::Platform;
use views::provider_tree::{provider_tree, recorded_providers};

pub(super) async fn tree(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, show).await
}

async fn show(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To work in another directory, use the global -chdir flag.")?;
    let source = configuration(session)?;
    session.reporter.print(&provider_tree(&source.configuration));
    session.reporter.print(&recorded_providers(&recorded(session).await?));
    Ok(0)
}

/// The configuration with its modules, whether or not providers are installed.
fn configuration(session: &Session) -> Result<Source, Failure> {
    if !session.directory.has_configuration() {
        let detail = format!(
            "The directory {} contains no Terraform configuration files.",
            session.directory.path.display()
        );
        return Err(super::no_configuration(&detail));
    }
    let (source, diagnostics) = session.load(Queries::Ignored)?;
    let sources = source.configuration.sources.clone();
    if diagnostics.has_errors() {
        return Err(Failure::Diagnostics(diagnostics, sources));
    }
    session.reporter.diagnostics(&diagnostics, &sources);
    Ok(source)
}

/// The platforms that `-platform` names, or else the current one.
fn platforms(flags: &Flags) -> Result<Vec<Platform>, Failure> {
    let mut platforms = Vec::new();
    for (_, text) in flags.all(&["platform"]) {
        let platform = text.parse().map_err(|error| {
            Diagnostic::error(
                "Invalid target platform",
                format!(
                    "The string {text:?} given in the -platform option is not a valid target platform: {error}."
                ),
            )
        })?;
        if !platforms.contains(&platform) {
            platforms.push(platform);
        }
    }
    if platforms.is_empty() {
        platforms.push(Platform::current());
    }
    Ok(platforms)
}

/// A temporary directory for packages that are needed only for their checksums.
fn throwaway_directory() -> Result<tempfile::TempDir, Failure> {
    tempfile::Builder::new().prefix("plumb-providers-").tempdir().map_err(|error| {
        Failure::error(
            "Could not create temporary directory",
            format!(
                "Failed to create a temporary directory for staging the requested provider packages: {error}."
            ),
        )
    })
}

/// The command's only positional argument.
fn argument<'f>(flags: &'f Flags, summary: &str, detail: &str) -> Result<&'f str, UsageError> {
    match flags.positional.as_slice() {
        [argument] => Ok(argument),
        _ => Err(UsageError::other(summary, detail)),
    }
}
