//! The runs of an estate on a deployment, for `plumb runs list`.

use super::output::{parse, show};
use super::{api, estate, refused};
use crate::failure::Failure;
use crate::flags::Flags;
use crate::session::Session;
use run_api::client::in_query;
use run_api::responses::{RunList, RunView};
use run_model::reference::Mode;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{IsTerminal, stdout};
use views::run_table::{ListedRun, write_table};
use views::visible::named_line;

/// An estate's newest runs, oldest first, and its applied commit.
#[derive(Default)]
pub(in crate::commands) struct DeployedRuns {
    runs: Vec<ListedRun>,
    applied: Option<String>,
    hold: Option<String>,
}

impl DeployedRuns {
    fn from_list(list: &RunList) -> DeployedRuns {
        DeployedRuns {
            runs: list.runs.iter().rev().map(listed).collect(),
            applied: list.standing.line(),
            hold: list.hold.as_ref().map(|hold| named_line(&hold.to_string())),
        }
    }

    /// The table of these runs, and of the `recorded` ones that are not among them.
    pub(in crate::commands) fn table(self, mut recorded: Vec<ListedRun>) -> String {
        let known_runs: BTreeSet<&str> = self.runs.iter().map(|run| run.run.as_str()).collect();
        recorded.retain(|run| !known_runs.contains(run.run.as_str()));
        recorded.extend(self.runs);
        let mut table = Vec::new();
        // Writing to memory does not fail.
        let _ = write_table(recorded, &mut table);
        let applied = self.applied.map(|line| format!("Applied commit: {line}\n"));
        let hold = self.hold.unwrap_or_default();
        format!("{}{hold}{}", String::from_utf8_lossy(&table), applied.unwrap_or_default())
    }
}

fn listed(run: &RunView) -> ListedRun {
    let counts = run.counts();
    let headline = run.headline.clone();
    let status = run.plain_status();
    // Scripts search this table for a status as one word.
    let space = if stdout().is_terminal() { " " } else { "_" };
    let (label, reason) = status.split_at(status.find(" (").unwrap_or(status.len()));
    let counts = if run.mode == Mode::Drift { None } else { counts };
    ListedRun {
        run: run.run.clone(),
        started: Some(run.requested),
        purpose: headline.what,
        by: headline.who,
        outcome: label.replace(' ', space) + reason,
        commit: run.commit.as_ref().map(|commit| commit.sha.clone()),
        pull_request: run.commit.as_ref().and_then(|commit| commit.pull_request),
        changes: counts.unwrap_or_default().line(),
    }
}

async fn request(session: &Session, flags: &Flags) -> Result<Value, Failure> {
    let path = format!("/runs?estate={}", in_query(estate(session)?.as_str()));
    api(session, flags).await?.get(&path).await.map_err(refused)
}

pub(in crate::commands) async fn deployed_runs(
    session: &Session,
    flags: &Flags,
) -> Result<DeployedRuns, Failure> {
    Ok(DeployedRuns::from_list(&parse(&request(session, flags).await?)?))
}

/// Lists only the deployment's runs.
pub(in crate::commands) async fn list(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let response = request(session, flags).await?;
    show(session, flags, &response, |list: &RunList| {
        DeployedRuns::from_list(list).table(Vec::new())
    })?;
    Ok(0)
}
