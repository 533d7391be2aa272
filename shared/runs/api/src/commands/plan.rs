//! `plumb plan`: plans a pull request again.

use super::{code, list};
use crate::error::ApiError;
use crate::names::{named, nothing};
use crate::triggers::delivered;
use crate::{Api, ApiResponse};
use engine_model::environment::identifiers::RunId;
use run_control::order::{MAX_UNCOMPARED_RUNS, PlanComment, Received, RunsRequest};
use run_model::deployment::Action;
use run_model::reference::{EstateReference, Mode};
use run_model::source::Commit;
use std::collections::{BTreeMap, BTreeSet};
use vcs::webhook::CommandComment;

const CLOSED: &str = "This pull request is not open, so it cannot be planned. To plan the branch, \
                      run `plumb submit BRANCH`.";
const NOT_PERMITTED: &str = "not planned. You need the `plan` permission for this estate in \
                             `deployment.toml`.";
const NONE_PERMITTED: &str = "You may not plan any estate of this repository. That needs the \
                              `plan` permission in `deployment.toml`.";
const NO_EARLIER_PLAN: &str = "This pull request has no earlier plan to repeat. Push a commit to \
                               plan it. Pull requests from forks are never planned.";

impl Api<'_> {
    /// Plans the estates at the pull request's latest commit. Returns the response and the reply.
    ///
    /// The pull request must have been planned before. One from a fork never was, so a comment
    /// cannot start a plan of it.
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
        let mut received = Received::default();
        if let Some(commit) = self.last_commit(comment, &estates).await? {
            let request = RunsRequest {
                commit,
                mode: Mode::Plan,
                before: None,
                files: None,
                login: comment.login.clone(),
                // This plan is never applied, so it needs no authors.
                authors: BTreeSet::new(),
                title: comment.title.clone(),
                repetition: 0,
                comment: Some(PlanComment { id: comment.id, estates: estates.clone() }),
            };
            received = self.start_runs(&request).await?;
        }
        let is_refused = received.runs.is_empty();
        let reply = match (names.is_empty(), estates.is_empty(), is_refused) {
            (false, ..) => {
                let runs = received.runs.iter().map(|(run, estate)| (estate.0.as_str(), run));
                let runs = (!received.is_deferred).then(|| runs.collect());
                results(&names, &estates, runs.as_ref())
            }
            (true, true, _) => NONE_PERMITTED.to_owned(),
            (true, false, true) => NO_EARLIER_PLAN.to_owned(),
            // No reply is needed, because the pull request's plan comment gets updated.
            (true, false, false) => String::new(),
        };
        let response = if estates.is_empty() {
            nothing("the comment's author may not plan these estates")
        } else if is_refused {
            nothing("the pull request has no earlier plan to repeat")
        } else {
            delivered(&received)
        };
        Ok((response, reply))
    }

    /// The last commit that a webhook has named for the comment's pull request. `None` also if
    /// there is no estate to plan.
    async fn last_commit(
        &self,
        CommandComment { repository, pull_request, .. }: &CommandComment,
        estates: &BTreeSet<EstateReference>,
    ) -> Result<Option<Commit>, ApiError> {
        let mut known_commit = self.states.pull_request(repository, *pull_request).await?;
        if estates.is_empty() {
            return Ok(None);
        }
        // Earlier releases kept no such record, but gave every estate of the branch a run.
        for estate in estates.iter().take(MAX_UNCOMPARED_RUNS) {
            if known_commit.is_none() {
                known_commit =
                    self.states.pull_request_from_runs(estate, repository, *pull_request).await?;
            }
        }
        Ok(known_commit)
    }
}

/// The result for each estate that the comment names. `runs` is `None` if they have yet to be
/// started.
fn results(
    names: &BTreeSet<&String>,
    permitted: &BTreeSet<EstateReference>,
    runs: Option<&BTreeMap<&str, &RunId>>,
) -> String {
    let permitted: BTreeSet<&str> = permitted.iter().map(|estate| estate.0.as_str()).collect();
    let result = |name: &str| match runs.map(|runs| runs.get(name)) {
        _ if !permitted.contains(name) => NOT_PERMITTED.to_owned(),
        Some(Some(run)) => format!("planning again in run {}.", code(run.as_str())),
        Some(None) => format!("not planned. {NO_EARLIER_PLAN}"),
        None => "planning again, if the pull request affects it.".to_owned(),
    };
    list(&names.iter().map(|name| ((*name).clone(), result(name))).collect::<Vec<_>>())
}
