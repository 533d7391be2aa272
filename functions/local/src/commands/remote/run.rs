//! The run that a command names, and the look-up of its estate.

use super::commit::{estate_query, hash_or_prefix};
use super::output::{line, parse};
use super::refused;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::session::Session;
use run_api::client::{RemoteApi, RemoteApiError, in_query};
use run_api::responses::{Open, RolloutView, RunDetails, RunList, RunView};
use run_model::ids::{is_run_id, is_run_prefix};
use run_model::reference::Mode;
use std::collections::BTreeMap;
use values::remedy::PLUMB;

const NOT_ONE_RUN: &str = "The commit does not have exactly one run";

/// A run of a deployment.
pub(super) struct RemoteRun {
    pub(super) id: String,
    pub(super) estate: String,
}

impl RemoteRun {
    /// The run with this ID or prefix, or else the run of this commit.
    pub(super) async fn find(
        session: &Session,
        api: &RemoteApi,
        name: String,
    ) -> Result<RemoteRun, Failure> {
        let query = estate_query(session)?;
        let mut unknown_run = None;
        if is_run_prefix(&name) {
            match api.get(&format!("/runs/{name}{query}")).await {
                Ok(response) => {
                    let RunDetails { run, .. } = parse(&response)?;
                    return Ok(RemoteRun { id: run.run, estate: run.estate });
                }
                Err(error) if is_not_found(&error) => unknown_run = Some(error),
                Err(error) => return Err(refused(error)),
            }
        }
        let commit = if is_run_id(&name) { None } else { hash_or_prefix(session, &name) };
        match (commit, unknown_run) {
            (Some(commit), unknown_run) => {
                let in_rollout = match api.get(&format!("/rollouts/{commit}{query}")).await {
                    Ok(response) => only_run_of(parse(&response)?),
                    Err(error) if is_not_found(&error) => {
                        Err(refused(unknown_run.unwrap_or(error)))
                    }
                    Err(error) => return Err(refused(error)),
                };
                RemoteRun::for_commit(session, api, &commit, in_rollout).await
            }
            (None, Some(error)) => Err(refused(error)),
            (None, None) => RemoteRun::with_id(session, api, name).await,
        }
    }

    /// A commit can mean the run in its rollout, its newest run or an unfinished one, so these must
    /// be the same. A rollout lacks submitted previews and runs with options.
    async fn for_commit(
        session: &Session,
        api: &RemoteApi,
        commit: &str,
        in_rollout: Result<RunView, Failure>,
    ) -> Result<RemoteRun, Failure> {
        let to_remote_run =
            |run: &RunView| RemoteRun { id: run.run.clone(), estate: run.estate.clone() };
        let query = match in_rollout {
            Ok(ref run) => format!("?estate={}", in_query(&run.estate)),
            Err(_) if session.names_estate() => estate_query(session)?,
            Err(failure) => return Err(failure),
        };
        let RunList { mut runs, .. } =
            parse(&api.get(&format!("/runs{query}")).await.map_err(refused)?)?;
        runs.retain(|run| {
            run.mode != Mode::Drift
                && run.commit.as_ref().is_some_and(|run_commit| run_commit.sha.starts_with(commit))
        });
        let unfinished = runs
            .iter()
            .filter(|run| !matches!(run.status, Open::Known(status) if status.is_final()));
        let meant: BTreeMap<_, _> = in_rollout
            .iter()
            .chain(runs.first())
            .chain(unfinished)
            .map(|run| (&run.run, run))
            .collect();
        let meant: Vec<&RunView> = meant.into_values().collect();
        match meant[..] {
            [] => in_rollout.map(|run| to_remote_run(&run)),
            [only] => Ok(to_remote_run(only)),
            _ => {
                let list: String =
                    meant.into_iter().map(|run| "  ".to_owned() + &line(run)).collect();
                Err(Failure::error(
                    NOT_ONE_RUN,
                    format!("Give one of these IDs:\n\n{}", list.trim_end()),
                ))
            }
        }
    }

    /// The run in the estate that `-estate` names, or else in the estate that has it. That takes
    /// one request.
    async fn with_id(session: &Session, api: &RemoteApi, id: String) -> Result<RemoteRun, Failure> {
        // Other characters would need escaping in a URL.
        if !id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            return Err(no_run());
        }
        if session.names_estate() {
            return Ok(RemoteRun { id, estate: super::estate(session)?.to_string() });
        }
        let estate = match api.get(&format!("/runs/{id}")).await {
            Ok(response) => match response["estate"].as_str() {
                Some(estate) => estate.to_owned(),
                None => super::estate(session)?.to_string(),
            },
            // The look-up needs the action `read`, and finds only runs that are indexed.
            Err(error @ RemoteApiError::Refused { status, .. }) if status.is_client_error() => {
                let project = session.project().ok().filter(|project| {
                    project.estate.settings.is_some() || session.directory.has_configuration()
                });
                project.ok_or_else(|| refused(error))?.estate.name.to_string()
            }
            Err(error) => return Err(refused(error)),
        };
        Ok(RemoteRun { id, estate })
    }

    /// The API path that shows it.
    pub(super) fn path(&self) -> String {
        format!("/runs/{}?estate={}", self.id, in_query(&self.estate))
    }
}

fn only_run_of(mut rollout: RolloutView) -> Result<RunView, Failure> {
    if let [only] = &mut rollout.estates[..]
        && let Some(run) = only.run.take()
    {
        return Ok(run);
    }
    let detail = format!(
        "Add -estate=NAME before the command, or give a run ID. To list the commit's runs: {PLUMB} rollout {}",
        rollout.commit
    );
    Err(Failure::error(NOT_ONE_RUN, detail))
}

/// The argument that names the run.
pub(super) fn run_of(flags: &Flags) -> Result<String, Failure> {
    match flags.positional.as_slice() {
        [run] if !run.is_empty() => Ok(run.clone()),
        _ => Err(no_run()),
    }
}

fn no_run() -> Failure {
    let detail = format!(
        "Give one run ID, as shown by \"{PLUMB} runs list\", a unique prefix of one, or a commit."
    );
    UsageError::other("Exactly one run expected", detail).into()
}

fn is_not_found(error: &RemoteApiError) -> bool {
    matches!(error, RemoteApiError::Refused { status, .. } if status.as_u16() == 404)
}
