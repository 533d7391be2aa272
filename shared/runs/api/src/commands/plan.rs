//! `plumb plan`: plans a pull request again.

use super::{code, list};
use crate::error::ApiError;
use crate::names::{named, nothing};
use crate::{Api, ApiResponse};
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::author::Author;
use run_model::deployment::Action;
use run_model::ids::derived_id;
use run_model::reference::{EstateReference, Mode};
use run_model::run::StoredRun;
use run_model::source::{Commit, RunSource};
use run_model::state::NewRun;
use std::collections::{BTreeMap, BTreeSet};
use vcs::webhook::CommandComment;

/// The number of estates that are read at once.
const AT_ONCE: usize = 8;
const CLOSED: &str = "This pull request is not open, so it cannot be planned. To plan the branch, \
                      run `plumb submit BRANCH`.";
const NOT_PERMITTED: &str = "not planned. You need the `plan` permission for this estate in \
                             `deployment.toml`.";
const NONE_PERMITTED: &str = "You may not plan any estate of this repository. That needs the \
                              `plan` permission in `deployment.toml`.";
const NO_EARLIER_PLAN: &str = "This pull request has no earlier plan to repeat. Push a commit to \
                               plan it. Pull requests from forks are never planned.";

impl Api<'_> {
    /// Plans each estate at the pull request's latest commit, which `fetch` looks up. Returns the response and the
    /// reply.
    ///
    /// The pull request must have been planned before. One from a fork never was, so a comment cannot start a plan of
    /// it.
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
        let known = self.states.pull_request(&comment.repository, comment.pull_request).await?;
        let begun: Vec<_> =
            estates.iter().map(|it| self.plan_again(it, known.as_ref(), comment)).collect();
        let begun: Vec<Option<StoredRun>> = iter(begun).buffered(AT_ONCE).try_collect().await?;
        let begun: Vec<StoredRun> = begun.into_iter().flatten().collect();
        if let Some(commit) = &known {
            let runs = begun.iter().map(|it| (it.estate.clone(), Some(it.id.clone()))).collect();
            self.expect(commit, Mode::Plan, runs).await?;
        }
        let reply = match (names.is_empty(), estates.is_empty(), begun.is_empty()) {
            (false, ..) => results(&names, &estates, &begun),
            (true, true, _) => NONE_PERMITTED.to_owned(),
            (true, false, true) => NO_EARLIER_PLAN.to_owned(),
            // No reply is needed, because the pull request's plan comment gets updated.
            (true, false, false) => String::new(),
        };
        let response = match (estates.is_empty(), begun.is_empty()) {
            (true, _) => nothing("the comment's author may not plan these estates"),
            (false, true) => nothing("the pull request has no earlier plan to repeat"),
            (false, false) => self.executed(&begun).await?,
        };
        Ok((response, reply))
    }

    /// Records one run for each comment and estate, if the estate follows the pull request's target branch.
    async fn plan_again(
        &self,
        estate: &EstateReference,
        known: Option<&Commit>,
        comment: &CommandComment,
    ) -> Result<Option<StoredRun>, ApiError> {
        let CommandComment { repository, pull_request, id, login, .. } = comment;
        let commit = match known {
            Some(commit) => Some(commit.clone()),
            None => self.states.pull_request_from_runs(estate, repository, *pull_request).await?,
        };
        let branch = self.deployment.estates.get(estate.0.as_str()).map(|it| &it.branch);
        let Some(commit) = commit.filter(|it| Some(&it.branch) == branch) else { return Ok(None) };
        let (id, mode) = (id.to_string(), Mode::Plan.to_string());
        let mut origin = self.states.new_origin(&NewRun {
            run: derived_id(&[repository, "comment", &id, estate.0.as_str(), &mode]),
            estate: estate.clone(),
            mode: Mode::Plan,
            source: RunSource::Commit(commit),
            before: None,
            author: Author::Login(login.clone()),
            // This plan is never applied, so it needs no authors.
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        });
        origin.wants_latest_commit = true;
        origin.title.clone_from(&comment.title);
        Ok(Some(self.states.begin_run(origin).await?.0))
    }
}

/// The result for each estate that the comment names.
fn results(
    names: &BTreeSet<&String>,
    permitted: &BTreeSet<EstateReference>,
    begun: &[StoredRun],
) -> String {
    let permitted: BTreeSet<&str> = permitted.iter().map(|estate| estate.0.as_str()).collect();
    let runs: BTreeMap<&str, &str> =
        begun.iter().map(|state| (state.estate.0.as_str(), state.id.as_str())).collect();
    let result = |name: &str| match runs.get(name) {
        Some(run) => format!("planning again in run {}.", code(run)),
        None if permitted.contains(name) => format!("not planned. {NO_EARLIER_PLAN}"),
        None => NOT_PERMITTED.to_owned(),
    };
    list(&names.iter().map(|name| ((*name).clone(), result(name))).collect::<Vec<_>>())
}
