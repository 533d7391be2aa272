//! `plumb plan`: plans a pull request.

use super::{code, list};
use crate::error::ApiError;
use crate::names::{named, nothing};
use crate::triggers::delivered;
use crate::{Api, ApiResponse};
use engine_model::environment::identifiers::RunId;
use run_control::order::{MAX_UNCOMPARED_RUNS, PlanCommand, PlanComment, Received, Starter};
use run_model::deployment::Action;
use run_model::reference::EstateReference;
use run_model::source::Commit;
use std::collections::{BTreeMap, BTreeSet};
use vcs::webhook::CommandComment;

const CLOSED: &str = "This pull request is not open, so it cannot be planned. To plan the branch, \
                      run `plumb submit BRANCH`.";
const NOT_PERMITTED: &str = "not planned. You need the `plan` permission for this estate in \
                             `deployment.toml`.";
const NONE_PERMITTED: &str = "You may not plan any estate of this repository. That needs the \
                              `plan` permission in `deployment.toml`.";

impl Api<'_> {
    /// Plans the estates at the pull request's latest commit. Returns the response and the reply.
    pub(super) async fn plan_command(
        &self,
        comment: &CommandComment,
        names: &[String],
    ) -> Result<(ApiResponse, String), ApiError> {
        if !comment.is_open {
            return Ok((nothing("the pull request is not open"), CLOSED.to_owned()));
        }
        let names: BTreeSet<&String> = names.iter().collect();
        let mut estates = BTreeSet::new();
        for (name, settings) in &self.deployment.estates {
            let estate = named(name)?;
            if (names.is_empty() || names.contains(name))
                && settings.repository.as_ref() == Some(&comment.repository)
                && self.deployment.permits_login(&comment.login, Action::Plan, &estate.0)
            {
                estates.insert(estate);
            }
        }
        if estates.is_empty() {
            let reply = if names.is_empty() {
                NONE_PERMITTED.to_owned()
            } else {
                results(&names, &estates, &Received::default())
            };
            return Ok((nothing("the comment's author may not plan these estates"), reply));
        }
        let command = PlanCommand {
            repository: comment.repository.clone(),
            pull_request: comment.pull_request,
            login: comment.login.clone(),
            title: comment.title.clone(),
            comment: PlanComment { id: comment.id, estates: estates.clone() },
            delivered: self.last_commit(comment, &estates).await?,
        };
        let starter = Starter {
            states: &self.states,
            deployment: &self.deployment,
            executions: self.executions,
        };
        let received = starter.receive_command::<ApiError>(command).await?;
        // A comment gets one reply. If there is nothing to say yet, the plan's comment follows, or
        // the reason why there is no plan.
        let has_news = !received.runs.is_empty() || estates.len() < names.len();
        let reply = if has_news { results(&names, &estates, &received) } else { String::new() };
        Ok((delivered(&received), reply))
    }

    /// The last commit that a webhook has named for the comment's pull request.
    async fn last_commit(
        &self,
        CommandComment { repository, pull_request, .. }: &CommandComment,
        estates: &BTreeSet<EstateReference>,
    ) -> Result<Option<Commit>, ApiError> {
        let mut known_commit = self.states.pull_request(repository, *pull_request).await?;
        // Without such a record, the runs of the branch's estates show the commit.
        for estate in estates.iter().take(MAX_UNCOMPARED_RUNS) {
            if known_commit.is_none() {
                known_commit =
                    self.states.pull_request_from_runs(estate, repository, *pull_request).await?;
            }
        }
        Ok(known_commit)
    }
}

/// The result for each estate that the comment names.
fn results(
    names: &BTreeSet<&String>,
    permitted: &BTreeSet<EstateReference>,
    received: &Received,
) -> String {
    let permitted: BTreeSet<&str> = permitted.iter().map(|estate| estate.0.as_str()).collect();
    let runs: BTreeMap<&str, &RunId> =
        received.runs.iter().map(|(run, estate)| (estate.0.as_str(), run)).collect();
    let result = |name: &str| match runs.get(name) {
        _ if !permitted.contains(name) => NOT_PERMITTED.to_owned(),
        Some(run) if !received.is_deferred => {
            format!("planning again in run {}.", code(run.as_str()))
        }
        _ => "planning, if the pull request affects it and is not from a fork.".to_owned(),
    };
    list(&names.iter().map(|name| ((*name).clone(), result(name))).collect::<Vec<_>>())
}
