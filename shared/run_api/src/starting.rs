//! Starts the runs that users request.

use super::client::in_query;
use super::error::ApiError;
use super::names::{by, named};
use super::run_request::RunRequest;
use super::{Api, ApiRequest, ApiResponse, uploads};
use crate::responses::Started;
use engine_model::environment::identifiers::{Principal, RunId};
use run_control::order;
use run_model::approvers::Occasion;
use run_model::board::{Board, News, Request, RequestedCommit, View};
use run_model::deployment::Action;
use run_model::ids::derived_id;
use run_model::kind::RunKind;
use run_model::options::RunOptions;
use run_model::origin::Origin;
use run_model::placement::Placement;
use run_model::reference::EstateReference;
use run_model::run::lifecycle::Turn;
use run_model::run::{Run, StoredRun};
use run_model::source::{Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_store::approval::{self, Decision};
use run_store::history::branch::Branch;
use run_store::journal::JournalEntry;
use run_store::states::RunStateError;
use serde::Deserialize;
use std::collections::BTreeSet;

/// The longest request name or author, in bytes.
const MAX_NAME_BYTES: usize = 128;
/// The most authors of one request, since the run's state stores them.
const MAX_AUTHORS: usize = 100;

/// The body of `POST /estates/{estate}/drift`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct CheckDrift {
    /// An idempotency key that the client chose. Repeating it gives the same run.
    request: Option<String>,
}

/// The body of `POST /plans/{plan}/apply`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ApplyPlan {
    estate: String,
    /// The run that made the plan.
    run: String,
    plan_digest: String,
    #[serde(default, rename = "override")]
    overrides: bool,
}

impl Api<'_> {
    pub(super) async fn start_run(&self, request: &ApiRequest) -> Result<ApiResponse, ApiError> {
        let body = RunRequest::from_request(request)?;
        let estate = named(&body.estate)?;
        let principal = self.permitted(request, Action::Plan, &estate)?;
        let options = body.options()?;
        let applies = body.apply || options.unresolved().is_some();
        let kind = if applies { RunKind::Submitted } else { RunKind::RequestedPreview };
        let actions = self.permitted_options(request, &estate, kind, &options)?;
        let too_long = |author: &String| author.len() > MAX_NAME_BYTES;
        if body.authors.len() > MAX_AUTHORS || body.authors.iter().any(too_long) {
            let problem = format!(
                "`authors` is limited to {MAX_AUTHORS} entries of {MAX_NAME_BYTES} characters each"
            );
            return Err(ApiError::Body(problem));
        }
        let run = self.run_of_request(request, &estate, body.request.as_deref())?;
        let source = self.source(request, &estate, &body, &options).await?;
        // A refresh of the head would write the outputs of changes that are not applied.
        let is_plain_refresh = options.refresh_only
            && matches!(source, RunSource::Revision(_))
            && body.commit.is_none()
            && body.reference.is_none();
        let mut origin = self.new_origin(run, estate, kind, source, principal);
        origin.authors = body.authors;
        origin.options = options;
        origin.wants_applied_commit = body.at_applied_commit || is_plain_refresh;
        let state = self.begin(origin, principal, &actions).await?;
        Ok(started_response(request, "", &state))
    }

    /// Checks an estate's branch for drift, outside of any scan.
    pub(super) async fn check_drift(
        &self,
        request: &ApiRequest,
        estate: &str,
    ) -> Result<ApiResponse, ApiError> {
        let estate = named(estate)?;
        let principal = self.permitted(request, Action::Drift, &estate)?;
        let body = if request.is_form() {
            let field = request.fields().find(|(name, _)| name == "request");
            CheckDrift { request: field.map(|(_, value)| value) }
        } else if request.body.is_empty() {
            CheckDrift::default()
        } else {
            request.parsed()?
        };
        let run = self.run_of_request(request, &estate, body.request.as_deref())?;
        let source = self.branch(&estate)?;
        let origin = self.new_origin(run, estate, RunKind::RequestedCheck, source, principal);
        let state = self.begin(origin, principal, &[Action::Drift]).await?;
        Ok(started_response(request, "../../", &state))
    }

    /// Checks the permissions that options need, and returns them.
    pub(super) fn permitted_options(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
        kind: RunKind,
        options: &RunOptions,
    ) -> Result<Vec<Action>, ApiError> {
        let mut actions = options.actions();
        // A plan from an empty state needs no permission if it is never applied.
        actions.retain(|action| *action != Action::NewEstate || !kind.is_preview());
        for action in &actions {
            self.permitted(request, *action, estate)?;
        }
        let allowed =
            self.deployment.estate(&estate.0).map(|settings| &settings.run_variables).ok();
        match options
            .variables
            .keys()
            .find(|name| !allowed.is_some_and(|names| names.contains(*name)))
        {
            None => Ok(actions),
            Some(name) => Err(ApiError::Body(format!(
                "a run of this estate may not set the variable {name:?}; add it to run_variables \
                 in deployment.toml"
            ))),
        }
    }

    /// The source that a request names. A day-two operation or a form defaults to the estate's
    /// branch.
    async fn source(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
        body: &RunRequest,
        options: &RunOptions,
    ) -> Result<RunSource, ApiError> {
        let wrong = |problem: &str| ApiError::Body(problem.to_owned());
        let is_repair =
            !options.targets.is_empty() || !options.replace.is_empty() || options.refresh_only;
        match (&body.commit, &body.reference, body.archive()?) {
            (None, None, None) if is_repair => self.branch(estate),
            _ if body.at_applied_commit => Err(wrong(
                "`at_applied_commit` needs `targets`, `replace` or `refresh_only`, and none of \
                 `commit`, `ref`, `upload` and `bundle`",
            )),
            (Some(commit), None, None) => {
                let name = RevisionName::of_hash(commit);
                let problem = "`commit` must be a full commit hash; use `ref` for a branch or tag";
                self.revision(estate, name.ok_or_else(|| wrong(problem))?)
            }
            (None, Some(reference), None) => {
                let reference = self.expand_ref(reference, estate).await?;
                let name =
                    RevisionName::of_hash(&reference).or_else(|| RevisionName::of_ref(&reference));
                let problem = "`ref` is not a valid branch or tag name";
                self.revision(estate, name.ok_or_else(|| wrong(problem))?)
            }
            (None, None, Some(_))
                if options.unresolved().is_some() && self.branch(estate).is_ok() =>
            {
                Err(wrong(
                    "`adopt` and `dismiss` use the estate's branch, and take no source archive",
                ))
            }
            (None, None, Some(archive)) => {
                Ok(RunSource::Bundle(uploads::receive(self, request, estate, archive).await?))
            }
            (None, None, None) if !options.is_empty() || request.is_form() => self.branch(estate),
            _ => Err(wrong("set exactly one of `commit`, `ref`, `upload` and `bundle`")),
        }
    }

    pub(super) fn new_origin(
        &self,
        run: RunId,
        estate: EstateReference,
        kind: RunKind,
        source: RunSource,
        principal: &Principal,
    ) -> Origin {
        let author = by(principal);
        let authors = BTreeSet::new();
        let new = NewRun {
            run,
            estate,
            kind,
            source,
            before: None,
            author,
            authors,
            bundle: None,
            plan: None,
        };
        let mut origin = self.states.new_origin(&new);
        if let Some(name) = self.deployment.name_of(principal) {
            origin.names.insert(principal, name);
        }
        origin
    }

    /// Stores the caller's name with a run on which they are about to act, if they have one.
    pub(super) async fn note_name(&self, run: &Run, principal: &Principal) -> Result<(), ApiError> {
        if let Some(name) = self.deployment.name_of(principal)
            && run.origin().is_some_and(|origin| origin.names.get(principal) != Some(name))
        {
            let note = |origin: &mut Origin| origin.names.insert(principal, name);
            self.states.change_origin(&run.estate, &run.id, note).await?;
        }
        Ok(())
    }

    /// Records a run and starts it. If it uses `actions`, a journal entry is written first.
    pub(super) async fn begin(
        &self,
        origin: Origin,
        principal: &Principal,
        actions: &[Action],
    ) -> Result<StoredRun, ApiError> {
        let is_other = |state: &StoredRun| {
            let stored = state.unverified_request();
            (stored.kind(), &stored.source) != (origin.kind(), &origin.source)
                || !stored.options.came_from(&origin.options)
        };
        let conflict = || ApiError::OtherRequest { run: origin.run.to_string() };
        if !actions.is_empty() {
            let stored = self.states.stored_run(&origin.estate, &origin.run).await;
            if stored.is_ok_and(|state| is_other(&state)) {
                return Err(conflict());
            }
            let entry = JournalEntry::new(origin.requested, principal, actions);
            entry
                .starting(&origin.run, &origin.options)
                .append(&self.states, &origin.estate)
                .await?;
        }
        let (state, _) = self.states.begin_run(origin.clone()).await?;
        if is_other(&state) {
            return Err(conflict());
        }
        self.execute(&state).await?;
        // This run has started, so a failure here is ignored. The next request retries the work.
        if let Err(error) = self.finish(&state.estate).await {
            tracing::warn!(%error, "cannot finish an interrupted request");
        }
        Ok(state)
    }

    /// The ID of the run that a request starts.
    pub(super) fn new_run_id(&self, request: &ApiRequest) -> RunId {
        request.id().unwrap_or_else(|| RunId::new(&*self.environment.random))
    }

    /// Like `new_run_id`, if the body may have an idempotency key. Such keys are scoped by
    /// principal and estate.
    fn run_of_request(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
        key: Option<&str>,
    ) -> Result<RunId, ApiError> {
        let Some(key) = key else { return Ok(self.new_run_id(request)) };
        let principal = request.principal.as_ref().ok_or(ApiError::Nobody)?;
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
        if key.is_empty() || key.len() > MAX_NAME_BYTES || !key.bytes().all(plain) {
            let problem =
                format!("`request` must be 1 to {MAX_NAME_BYTES} letters, digits, '.', '-' or '_'");
            return Err(ApiError::Body(problem));
        }
        Ok(derived_id(&["request", principal.as_str(), estate.0.as_str(), key]))
    }

    pub(super) async fn existing_run(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<StoredRun>, ApiError> {
        match self.states.stored_run(estate, run).await {
            Err(RunStateError::Absent { .. }) => Ok(None),
            result => Ok(Some(result?)),
        }
    }

    /// The head of an estate's branch.
    pub(super) fn branch(&self, estate: &EstateReference) -> Result<RunSource, ApiError> {
        let branch = self.deployment.estate(&estate.0).map(|settings| settings.branch.clone());
        self.revision(estate, RevisionName::Ref(branch.unwrap_or_default()))
    }

    /// A revision of an estate's repository.
    pub(super) fn revision(
        &self,
        estate: &EstateReference,
        name: RevisionName,
    ) -> Result<RunSource, ApiError> {
        let revision = self.deployment.estates.get(estate.0.as_str()).and_then(|settings| {
            let repository = settings.repository.clone()?;
            let branch = settings.branch.clone();
            Some(RunSource::Revision(Revision { repository, branch, name }))
        });
        revision.ok_or_else(|| {
            let problem = "the estate has no repository; use `plumb submit -bundle=FILE`";
            ApiError::Body(problem.to_owned())
        })
    }

    /// The news of a run that brings the plan of an earlier one.
    async fn saved_plan_request(&self, board: &Board, new: &Origin) -> Result<News, ApiError> {
        let planner = new.planned_by.as_ref().unwrap_or(&new.run);
        let rendering = self.states.rendering(&new.estate, planner).await?;
        let saved_plan = rendering.and_then(|rendering| rendering.on_board).ok_or_else(|| {
            let why = "its plan was made before the deployment was upgraded; plan again".to_owned();
            ApiError::NotRetryable { run: planner.to_string(), why }
        })?;
        let mut commit = RequestedCommit::Head;
        if let Some(own) = &new.commit {
            let branch = Branch::from_commit(own);
            let log = self.states.log_or_empty(Some(&branch)).await?;
            commit = order::place(&log, board, &branch, own.sha.clone());
        }
        let request = order::request(new, commit, self.environment.clock.seconds());
        Ok(News::Requested(Request { saved_plan: Some(Box::new(saved_plan)), ..request }))
    }

    /// Applies a plan that an earlier run made. The request counts as an approval, so the caller
    /// must be allowed to approve if the plan needs one.
    pub(super) async fn apply_plan(
        &self,
        request: &ApiRequest,
        plan: &str,
    ) -> Result<ApiResponse, ApiError> {
        let body: ApplyPlan = request.parsed()?;
        let estate = named(&body.estate)?;
        let principal = self.permitted(request, Action::Apply, &estate)?;
        let run = self.new_run_id(request);
        if request.is_repeated()
            && let Some(state) = self.existing_run(&estate, &run).await?
        {
            self.execute(&state).await?;
            return Ok(ApiResponse::json(202, &Started { run: run.to_string() }));
        }
        let plan_run =
            self.states.read_with_rendering(&estate, &RunId::from_stored(&*body.run)).await?;
        let origin = plan_run
            .origin()
            .cloned()
            .ok_or_else(|| ApiError::NoOrigin { run: body.run.clone() })?;
        let reference = plan_run
            .progress
            .plan
            .clone()
            .filter(|reference| {
                reference.id.as_str() == plan && reference.plan_digest == body.plan_digest
            })
            .ok_or_else(|| ApiError::NoPlan { run: body.run.clone(), plan: plan.to_owned() })?;
        let planner = origin.planned_by.as_ref().unwrap_or(&origin.run);
        approval::check_not_revoked(&self.states, &estate, planner).await?;
        let mut new = origin.applying(run, reference.clone(), self.environment.clock.seconds());
        let client = self.client(format!("request {}", new.run)).as_execution(new.run.as_str());
        let board = client.open().await?;
        let mut news = vec![self.saved_plan_request(&board, &new).await?];
        let mut after = board.clone();
        after.decide(&news);
        let view = View::new(&after);
        // The board ends a stale plan at once.
        if let Some(placement) = Placement::new(&view, &self.deployment, &new)
            && placement.turn != Turn::Admitted
        {
            let waits = matches!(placement.turn, Turn::Waiting { needs_person: true, .. });
            if waits {
                let states = &self.states;
                let deployment = &self.deployment;
                let before = &View::new(&board);
                approval::check(
                    states,
                    deployment,
                    before,
                    &plan_run,
                    principal,
                    Occasion::SavedPlan,
                )
                .await?;
            }
            self.check_shown(request, &origin, &placement, body.overrides).await?;
            placement.copy_to(&mut new);
            let estate = estate.clone();
            let run = new.run.clone();
            news.extend(placement.shown.map(|shown| News::Approved { estate, run, shown }));
        }
        // Record the approval first, so that the run is already approved when the board admits it.
        let states = &self.states;
        let approved = Decision::Approved;
        approval::record(states, &new.estate, &new.run, &reference, approved, principal).await?;
        if let Some(name) = self.deployment.name_of(principal) {
            new.names.insert(principal, name);
        }
        let (state, _) = states.begin_run(new).await?;
        client.submit(&news).await?;
        self.execute(&state).await?;
        // This run has started, so a failure here is ignored. The next request retries the work.
        if let Err(error) = self.finish(&state.estate).await {
            tracing::warn!(%error, "cannot finish an interrupted request");
        }
        Ok(ApiResponse::json(202, &Started { run: state.id.to_string() }))
    }
}

/// A program gets the run's ID, and a browser goes to its page. `to_root` leads from the request's
/// path to the API's root, which may be behind a proxy.
pub(super) fn started_response(
    request: &ApiRequest,
    to_root: &str,
    state: &StoredRun,
) -> ApiResponse {
    let run = state.id.as_str();
    let estate = in_query(state.estate.0.as_str());
    if request.is_form() {
        ApiResponse::see_other(format!("{to_root}runs/{run}?estate={estate}"))
    } else {
        ApiResponse::json(202, &Started { run: run.to_owned() })
    }
}
