//! `plumb inspect`: an estate's outputs, resources, dependencies or journal, from a deployment.

use super::output::show;
use super::{api, refused};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use jiff::Timestamp;
use run_api::responses::{EstateDependencies, EstateJournal, EstateOutputs};
use serde::Deserialize;
use values::quote::percent_encoded;
use values::remedy::PLUMB;
use views::page::estate_path;
use views::visible::named_line;

fn unpublished() -> String {
    format!(
        "The deployment has not planned this estate from its branch yet. Start a drift check with \"{PLUMB} submit -drift\".\n"
    )
}

pub(in crate::commands) async fn inspect(
    invocation: &Invocation,
    environment: ProcessEnvironment,
) -> u8 {
    crate::commands::run_in_session(invocation, environment, print).await
}

async fn print(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let words: Vec<&str> = flags.positional.iter().map(String::as_str).collect();
    let get = async |path: &str| {
        let path = estate_path(super::estate(session)?.as_str(), &format!("/{path}"));
        let api = api(session, flags).await?;
        api.get(&format!("/{path}")).await.map_err(refused)
    };
    match words[..] {
        ["outputs"] => show(session, flags, &get("outputs").await?, outputs)?,
        ["resources"] => show(session, flags, &get("resources").await?, resources)?,
        ["dependencies"] => show(session, flags, &get("dependencies").await?, dependencies)?,
        ["journal"] => show(session, flags, &get("journal").await?, journal)?,
        ["journal", month] => {
            let path = format!("journal?month={}", percent_encoded(month));
            show(session, flags, &get(&path).await?, journal)?;
        }
        _ => {
            let detail = format!(
                "Give one of outputs, resources, dependencies and journal, as in \"{PLUMB} inspect outputs\". Only journal takes a month."
            );
            return Err(UsageError::other("Invalid arguments", detail).into());
        }
    }
    Ok(0)
}

fn outputs(response: &EstateOutputs) -> String {
    if response.run.is_none() {
        return unpublished();
    }
    response
        .outputs
        .iter()
        .map(|output| {
            let value = if output.sensitive {
                "<sensitive>".to_owned()
            } else if output.omitted {
                "<too large to show>".to_owned()
            } else {
                output.value.to_string()
            };
            named_line(&format!("{} = {value}", output.name))
        })
        .collect()
}

/// The part of `EstateResources` that is printed. Its statuses are text, because a newer deployment
/// may have more.
#[derive(Deserialize)]
struct Resources {
    run: Option<String>,
    total: usize,
    resources: Vec<Resource>,
}

#[derive(Deserialize)]
struct Resource {
    address: String,
    status: String,
}

fn resources(response: &Resources) -> String {
    if response.run.is_none() {
        return unpublished();
    }
    let lines = response.resources.iter().map(|resource| match resource.status.as_str() {
        "ok" => named_line(&resource.address),
        status => named_line(&format!("{} ({})", resource.address, status.replace('_', " "))),
    });
    let omitted = response.total.saturating_sub(response.resources.len());
    lines.chain((omitted > 0).then(|| format!("... and {omitted} more\n"))).collect()
}

fn dependencies(response: &EstateDependencies) -> String {
    let upstream = response.upstream.iter().map(|other| ("upstream", other));
    let downstream = response.downstream.iter().map(|other| ("downstream", other));
    upstream
        .chain(downstream)
        .map(|(direction, other)| {
            let source = match (other.declared, other.read) {
                (true, true) => "depends_on, remote state",
                (true, false) => "depends_on",
                (false, _) => "remote state",
            };
            named_line(&format!("{direction:<10}  {}  ({source})", other.estate))
        })
        .collect()
}

fn journal(response: &EstateJournal) -> String {
    response
        .entries
        .iter()
        .map(|entry| {
            let columns = [
                Timestamp::from_second(entry.at).unwrap_or_default().to_string(),
                entry.principal.to_string(),
                entry.actions.join(","),
                entry.run.as_ref().map(ToString::to_string).unwrap_or_default(),
                entry.options.arguments().join(" "),
            ];
            named_line(columns.join("  ").trim_end())
        })
        .collect()
}
