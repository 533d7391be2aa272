//! `/releases`: sets values that estates keep, and says how far each estate has come with them.

use crate::batch::AT_ONCE;
use crate::error::ApiError;
use crate::names::named;
use crate::responses::{Open, ReleaseEstate, ReleaseState, ReleaseView};
use crate::{Api, ApiRequest, ApiResponse};
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::board::{
    Board, Kind, News, Outcome, ReleaseNews, ReleaseProgress, ReleaseRequest, RunStatus,
    ValueChanges, View,
};
use run_model::deployment::Action;
use run_model::ids::derived_id;
use run_model::reference::EstateReference;
use run_store::history::branch::Branch;
use run_store::journal::JournalEntry;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use values::wildcard::matches;

/// The most bytes of a release's names and values. The board keeps them for each of its estates.
const MAX_RELEASE_BYTES: usize = 2 << 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    /// Names and patterns.
    estates: BTreeSet<String>,
    #[serde(default)]
    variables: BTreeMap<String, String>,
    #[serde(default)]
    unset: BTreeSet<String>,
}

impl Body {
    fn values(&self) -> Result<ValueChanges, ApiError> {
        let wrong = |problem: String| Err(ApiError::Body(problem));
        let texts = || self.variables.iter().flat_map(<[_; 2]>::from).chain(&self.unset);
        if self.estates.is_empty() || texts().next().is_none() {
            return wrong("a release needs an estate, and a variable to set or to unset".into());
        }
        if texts().map(String::len).sum::<usize>() > MAX_RELEASE_BYTES {
            return wrong(format!(
                "the names and values of a release exceed {MAX_RELEASE_BYTES} bytes; release the \
                 address of a large value instead"
            ));
        }
        // Control characters could hide part of a value from an approver.
        if texts().any(|text| text.contains(char::is_control)) {
            return wrong(
                "a release cannot contain line breaks or other control characters".into(),
            );
        }
        let mut values: ValueChanges = self.unset.iter().map(|name| (name.clone(), None)).collect();
        for (name, value) in &self.variables {
            // A pipeline's own variable is often empty by mistake.
            if value.trim().is_empty() {
                return wrong(format!(
                    "the value of {name:?} is empty; to forget its released value, use -unset"
                ));
            }
            if values.insert(name.clone(), Some(value.clone())).is_some() {
                return wrong(format!("the variable {name:?} is both set and unset"));
            }
        }
        Ok(values)
    }
}

/// Answers one request about a release.
pub(crate) struct Releases<'a> {
    pub(crate) api: &'a Api<'a>,
    pub(crate) request: &'a ApiRequest,
}

impl Releases<'_> {
    /// The board gets all estates as one piece of news, so each waits for those before it.
    pub(crate) async fn submit(&self) -> Result<ApiResponse, ApiError> {
        let Releases { api, request } = *self;
        let body: Body = request.parsed()?;
        let values = body.values()?;
        let mut estates = self.permitted_estates(&body.estates)?;
        let author = request.principal.clone().ok_or(ApiError::Nobody)?;
        let id = api.new_run_id(request);
        let client = api.client(format!("release {id}"));
        let mut board = client.open().await?;
        // A pattern leaves out the estates that can have no release, unless it has no others.
        let follows_branch = |estate: &EstateReference| {
            board.settings_of(estate).is_some_and(|settings| settings.branch.is_some())
        };
        if estates.iter().any(follows_branch) {
            estates.retain(|estate| {
                follows_branch(estate) || body.estates.contains(estate.0.as_str())
            });
        }
        // The board may lack the newest push, which is usually the one that is released.
        let branches =
            estates.iter().filter_map(|estate| Branch::from_settings(&api.deployment, estate));
        for branch in branches.collect::<BTreeSet<_>>() {
            if let Some(log) = api.states.branch_log(&branch).await? {
                board = client.note_log(board, &branch, log).await?.0;
            }
        }
        let mut runs = BTreeMap::new();
        for estate in &estates {
            self.check(&board, estate, &values)?;
            runs.insert(estate.clone(), derived_id(&["release", id.as_str(), estate.0.as_str()]));
        }

        let at = api.environment.clock.seconds();
        let entry = JournalEntry::new(at, &author, &[Action::Release]);
        let mut entries = Vec::new();
        for (estate, run) in &runs {
            let entry = JournalEntry { run: Some(run.clone()), ..entry.clone() };
            entries.push(async move { entry.append(&api.states, estate).await });
        }
        iter(entries).buffer_unordered(AT_ONCE).try_collect::<()>().await?;

        let author_name = api.deployment.name_of(&author).map(str::to_owned);
        let request = ReleaseRequest { id: id.clone(), author, author_name };
        let news = ReleaseNews { at, request, runs: runs.clone(), values };
        let board = client.submit(&[News::Released(news)]).await?;
        // The board ignores a release that a rollback has overtaken.
        for estate in &estates {
            if board.release_progress(estate, &id).is_none() {
                check_no_rollback(&board, estate)?;
            }
        }
        let view = View::new(&board);
        // A run that waits has no job that would record it.
        let records: Vec<_> =
            runs.iter().map(|(estate, run)| client.ensure_run(&view, estate, run)).collect();
        iter(records).buffer_unordered(AT_ONCE).try_collect::<Vec<_>>().await?;
        Ok(ApiResponse::json(202, &release_view(&view, &id, &estates)))
    }

    pub(crate) async fn show(&self, id: &str) -> Result<ApiResponse, ApiError> {
        let mut estates = self.known_estates()?;
        let board = self.api.board().await?;
        let id = RunId::from_stored(id);
        estates.retain(|estate| board.release_progress(estate, &id).is_some());
        Ok(ApiResponse::json(200, &release_view(&View::new(&board), &id, &estates)))
    }

    /// The estates of which the caller knows: those that they may read, or release to.
    fn known_estates(&self) -> Result<Vec<EstateReference>, ApiError> {
        let Releases { api, request } = *self;
        request.principal.as_ref().ok_or(ApiError::Nobody)?;
        let mut estates = Vec::new();
        for name in api.deployment.estates.keys() {
            let estate = named(name)?;
            let may = |action| api.permitted(request, action, &estate).is_ok();
            if may(Action::Read) || may(Action::Release) {
                estates.push(estate);
            }
        }
        Ok(estates)
    }

    /// A pattern stands for all its estates, so that no stage is left out for lack of a permission.
    fn permitted_estates(
        &self,
        patterns: &BTreeSet<String>,
    ) -> Result<Vec<EstateReference>, ApiError> {
        let Releases { api, request } = *self;
        let mut estates = BTreeSet::new();
        for pattern in patterns {
            let forbidden =
                || ApiError::Forbidden { action: Action::Release, estate: pattern.clone() };
            let mut names = api.deployment.estates.keys().filter(|name| matches(pattern, name));
            let first = names.next().ok_or_else(forbidden)?;
            for name in [first].into_iter().chain(names) {
                let estate = named(name)?;
                match api.permitted(request, Action::Release, &estate) {
                    Err(ApiError::Forbidden { .. }) => return Err(forbidden()),
                    permitted => permitted?,
                };
                estates.insert(estate);
            }
        }
        Ok(estates.into_iter().collect())
    }

    fn check(
        &self,
        board: &Board,
        estate: &EstateReference,
        values: &ValueChanges,
    ) -> Result<(), ApiError> {
        let name = &estate.0;
        let wrong = |problem: String| Err(ApiError::Body(problem));
        let Some(settings) = board.settings_of(estate) else {
            return wrong(format!("the estate {name} is read_only, so it applies no release"));
        };
        if settings.branch.is_none() {
            return wrong(format!(
                "the estate {name} follows no branch; give the value with each upload, as -var"
            ));
        }
        let listed = self.api.deployment.estate(name).ok().map(|table| &table.run_variables);
        let released = board.released_values(estate);
        for (variable, value) in values {
            let is_listed = listed.is_some_and(|names| names.contains(variable));
            // A value can still be forgotten after its name has left the list.
            if !is_listed && (value.is_some() || !released.contains_key(variable)) {
                return wrong(format!(
                    "a release may not set the variable {variable:?} of the estate {name}; add it \
                     to run_variables in deployment.toml"
                ));
            }
        }
        check_no_rollback(board, estate)
    }
}

fn check_no_rollback(board: &Board, estate: &EstateReference) -> Result<(), ApiError> {
    if board.is_rolling_back(estate) {
        return Err(ApiError::RollingBack { estate: estate.0.to_string() });
    }
    Ok(())
}

fn release_view(view: &View<'_>, id: &RunId, estates: &[EstateReference]) -> ReleaseView {
    let mut parts = Vec::new();
    for name in estates {
        let progress = view.board().release_progress(name, id);
        let Some((progress, estate)) = progress.zip(view.estate(name)) else { continue };
        let open = estate.runs.iter().rev().find_map(|run| {
            let open = view.run(name, run).filter(|open| open.kind == Kind::Full)?;
            Some((*run, open))
        });
        let last_run = estate.last_run.map(|(run, _)| run);
        let (state, run) = match open {
            _ if progress == ReleaseProgress::Applied => (ReleaseState::Applied, None),
            // Only the run of an estate that is not enabled succeeds without a release.
            None if estate.target.is_none()
                || matches!(estate.last_run, Some((_, Outcome::Succeeded))) =>
            {
                (ReleaseState::NoCommit, None)
            }
            None => (ReleaseState::Failed, last_run),
            Some((run, open)) => {
                let state = match open.status {
                    RunStatus::WaitingForApproval | RunStatus::OnHold => {
                        ReleaseState::WaitingForApproval
                    }
                    _ if open.waiting_for.iter().any(|other| view.is_idle(other)) => {
                        ReleaseState::Blocked
                    }
                    RunStatus::Paused => ReleaseState::Blocked,
                    RunStatus::Queued => ReleaseState::Queued,
                    RunStatus::Planning | RunStatus::Applying => ReleaseState::Running,
                };
                (state, Some(run))
            }
        };
        parts.push(ReleaseEstate {
            estate: name.0.to_string(),
            state: Open::Known(state),
            run: run.map(RunId::to_string),
        });
    }
    ReleaseView { release: id.to_string(), estates: parts }
}
