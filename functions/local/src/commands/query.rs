//! `plumb query`: lists the existing objects that match the `list` blocks of the query files.

use super::{console, no_configuration};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::parallelism::Parallelism;
use crate::reporter::OutputFormat;
use crate::session::Session;
use crate::whole_file::{self, Readers};
use crate::{signals, variables};
use engine_apply::context::Context;
use engine_model::plan::query::{Listing, QueryOptions};
use std::path::Path;
use values::address::ResourceMode;
use views::query_text::write_listings;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, query).await
}

async fn query(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags
        .at_most(0, "To specify a working directory for the query, use the global -chdir flag.")?;
    if !session.directory.has_configuration() && !session.directory.has_queries() {
        return Err(no_configuration(
            "Query requires a query configuration to be present. Create a Terraform query configuration file (.tfquery.hcl file) and try again.",
        ));
    }
    let file = flags.value("generate-config-out").map(Path::new);
    if file.is_some_and(Path::exists) {
        return Err(Failure::error(
            "Target generated file already exists",
            "Generated configuration is only written into a new file. Either choose a different target location or move all existing configuration out of the target file, delete it and try again.",
        ));
    }
    let (source, mut diagnostics) = session.configuration_with_queries()?;
    let configuration = &source.configuration;
    let sources = configuration.sources.clone();
    let declared = &configuration.root.module.resources;
    if !declared.keys().any(|resource| resource.mode == ResourceMode::List) {
        return Err(Failure::error(
            "No resources to query",
            "The configuration does not contain any resources that can be queried. Add list blocks to a .tfquery.hcl file in this directory.",
        ));
    }
    let arguments = variables::arguments(flags);
    let (values, variable_diagnostics) =
        variables::values(session, &source, arguments, false).await?;
    diagnostics.extend(variable_diagnostics);
    session.reporter.diagnostics(&diagnostics, &sources);
    signals::listen(session.stop.clone(), session.reporter.clone(), signals::QUERIES);
    session.reporter.keep_ticking();
    let providers = session.providers(&session.directory.locks()?)?;
    let environment = session.engine(providers, session.reporter.hooks(), Parallelism::Default);
    let context = Context::new(environment, session.stop.clone());
    let recorded = console::recorded(session).await?;
    let options = QueryOptions { generate: file.is_some() };
    let (listings, query_diagnostics) =
        context.query(configuration, values, recorded, options).await;
    if matches!(session.reporter.output_format, OutputFormat::Human(_)) {
        let colour = session.reporter.text.colour;
        session.reporter.write(|out| write_listings(&listings, colour, out));
    }
    session.reporter.diagnostics(&query_diagnostics, &sources);
    if query_diagnostics.has_errors() {
        return Ok(1);
    }
    if let Some(file) = file {
        write(file, &listings)?;
    }
    Ok(0)
}

/// Writes `resource` and `import` blocks for all results. Writes no file if there are none.
fn write(file: &Path, listings: &[Listing]) -> Result<(), Failure> {
    let mut text = String::new();
    for listing in listings {
        for generated in listing.results.iter().filter_map(|result| result.generated.as_ref()) {
            // An instance key can contain line breaks, which would end the comment.
            let address = listing.address.to_string().replace(char::is_control, " ");
            text.push_str(&format!(
                "\n# __generated__ by Plumbline from {address}\n{}\n\n{}\n",
                generated.resource, generated.import
            ));
        }
    }
    if text.is_empty() {
        return Ok(());
    }
    let text = format!(
        "# __generated__ by Plumbline\n# Please review these resources and move them into your main configuration files.\n{text}"
    );
    whole_file::write(file, text.as_bytes(), Readers::Everybody).map_err(|error| {
        Failure::error(
            "Failed to save generated config",
            format!(
                "The generated configuration could not be written to {}: {error}.",
                file.display()
            ),
        )
    })
}
