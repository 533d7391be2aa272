//! A deployment on a directory whose repository is at a [`FakeHost`].

use crate::functions::Functions;
use crate::reports::hosts::{SkippingClock, served_by};
use crate::steps::{Scene, scene};
use bytes::Bytes;
use engine_model::environment::identifiers::RunId;
use http::Response;
use modules::Reach;
use modules::bundle::BundleFiles;
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::jobs::JobAnswer;
use run_model::author::Author;
use run_model::board::View;
use run_model::codes::UNTOUCHED;
use run_model::ids::run_of;
use run_model::kind::RunKind;
use run_model::reference::{Answer, Invocation, Mode, Outcome, RunReference};
use run_model::source::{Commit, RunSource};
use run_model::state::NewRun;
use run_model::status::Status;
use run_step::error::StepError;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use test_environment::SetClock;
use test_runs::fake_host::{FakeHost, GITLAB, response, sha};
use test_runs::usual_kind;
use vcs::host::RepositoryHosts;

pub(super) const PROJECT: &str =
    "[estates.network]\ndirectory = 'network'\n[estates.service]\ndirectory = 'service'\n";
pub(super) const FILES: &[(&str, &str)] =
    &[("plumb.toml", PROJECT), ("network/main.tf", ""), ("service/main.tf", "")];

pub(super) struct Rig {
    pub(super) scene: Scene,
    pub(super) host: Arc<FakeHost>,
    pub(super) clock: Arc<SetClock>,
    pub(super) repository: &'static str,
}

pub(super) async fn rig(repository: &'static str) -> Rig {
    rig_with(repository, "").await
}

/// A test deployment with `more` appended to its `deployment.toml`.
pub(super) async fn rig_with(repository: &'static str, extra_settings: &str) -> Rig {
    rig_with_repository(repository, "webhook_secret = 's'\n", extra_settings).await
}

/// A test deployment with `keys` added to its repository's table, and `more` appended to its
/// `deployment.toml`.
pub(super) async fn rig_with_repository(
    repository: &'static str,
    keys: &str,
    extra_settings: &str,
) -> Rig {
    let kind = if repository == GITLAB { "kind = 'gitlab'" } else { "" };
    let estate =
        |name| format!("[estates.{name}]\nrepository = '{repository}'\npaths = ['{name}']\n");
    let settings = format!("[repositories.'{repository}']\ntoken = 't'\n{kind}\n{keys}");
    let mut scene = scene(
        &[settings, estate("network"), estate("service"), extra_settings.to_owned()].concat(),
    );
    let clock = Arc::new(SetClock::at(1_000_000));
    scene.environment.clock = Arc::new(SkippingClock(clock.clone()));
    // Beginning a run also stores the deployment's settings.
    scene.begin("first", Mode::Drift).await;
    let host = Arc::new(FakeHost::default());
    for pull_requests in ["/pulls", "/merge_requests"] {
        host.json(pull_requests, &json!([]));
    }
    Rig { scene, host, clock, repository }
}

impl Rig {
    pub(super) fn commit(&self, digit: char, pull_request: Option<u64>) -> Commit {
        let repository = self.repository.to_owned();
        Commit { repository, sha: sha(digit), branch: "main".into(), pull_request }
    }

    /// Begins a run, one second after the last.
    pub(super) async fn begin(
        &self,
        estate: &str,
        mode: Mode,
        commit: Commit,
        before: Option<char>,
    ) -> RunReference {
        self.clock.advance(1);
        let source = RunSource::Commit(commit);
        let author = Author::Login("ada".into());
        let new = NewRun {
            run: RunId::new(&*self.scene.environment.random),
            estate: estate.to_owned().try_into().unwrap(),
            kind: usual_kind(mode, &source, &author),
            source,
            before: before.map(sha),
            author,
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        };
        let states = self.scene.environment.run_states().await.unwrap();
        states.begin_run(states.new_origin(&new)).await.unwrap().0.reference()
    }

    /// Records the run of a push, as its webhook does.
    pub(super) async fn push(&self, estate: &str, before: char, after: char) -> RunReference {
        self.clock.advance(1);
        let estate = estate.to_owned().try_into().unwrap();
        let commit = self.commit(after, None);
        let new = NewRun {
            run: run_of(&commit, &estate, Mode::Deploy, Some(&sha(before))),
            estate,
            kind: RunKind::Push,
            source: RunSource::Commit(commit),
            before: Some(sha(before)),
            author: Author::Login("ada".into()),
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        };
        let states = self.scene.environment.run_states().await.unwrap();
        states.begin_push(new, None).await.unwrap().reference()
    }

    fn functions<'a>(&'a self, hosts: &'a RepositoryHosts) -> Functions<'a> {
        let environment = &self.scene.environment;
        Functions { environment, hosts, repositories: hosts, executions: &self.scene.started }
    }

    /// Begins the execution of a run's present job, or its first one. Returns the first state.
    pub(super) async fn start(&self, run: &RunReference) -> Result<JobAnswer, StepError> {
        let hosts = served_by(&self.host, &self.scene.environment).await;
        self.functions(&hosts).begin(self.scene.with_job(run).await).await
    }

    /// Performs one state of an execution, and returns the next.
    pub(super) async fn step(&self, state: JobAnswer) -> JobAnswer {
        let hosts = served_by(&self.host, &self.scene.environment).await;
        self.functions(&hosts).step(state).await.unwrap()
    }

    /// Takes the execution of a run's present job to its end, and returns the last state.
    pub(super) async fn finish(&self, run: &RunReference) -> JobAnswer {
        let hosts = served_by(&self.host, &self.scene.environment).await;
        self.functions(&hosts).finish(self.start(run).await.unwrap()).await.unwrap()
    }

    /// The open runs of an estate, oldest first.
    pub(super) async fn open_runs(&self, estate: &str) -> Vec<RunId> {
        let board = self.scene.board().await;
        let estate = View::new(&board).estate(&estate.to_owned().try_into().unwrap());
        estate.unwrap().runs.into_iter().cloned().collect()
    }

    /// Reports a run if the board has ended it, and returns the run that has taken its place.
    pub(super) async fn successor(&self, run: &RunReference) -> Option<RunId> {
        if !self.open_runs(run.estate.0.as_str()).await.contains(&run.run) {
            self.finish(run).await;
            assert_eq!(self.scene.state(run).await.status(), Status::Superseded);
        }
        self.scene.state(run).await.superseded_by().cloned()
    }

    /// Calls only the `fetch` function.
    pub(super) async fn fetch(&self, run: &RunReference) -> Result<Answer, StepError> {
        let environment = &self.scene.environment;
        let network = ModuleNetwork { https: self.host.clone(), reach: Reach::Networks };
        let hosts = served_by(&self.host, environment).await;
        run_control::fetch::fetch(environment, &hosts, &network, Invocation { run: run.clone() })
            .await
    }

    /// Moves the branch to a commit, and fetches the run of that push. Its plan is taken to read no
    /// files.
    pub(super) async fn fetched_push(
        &self,
        estate: &str,
        before: char,
        after: char,
    ) -> RunReference {
        self.head(after);
        self.archive(after, FILES);
        let run = self.fetch_job(&self.push(estate, before, after).await).await;
        self.record_plan(estate, after).await;
        run
    }

    /// Puts a run on the board, and takes it up to its plan.
    pub(super) async fn fetch_job(&self, run: &RunReference) -> RunReference {
        let first = self.start(run).await.unwrap();
        assert!(matches!(first, JobAnswer::Fetch { .. }), "{first:?}");
        match self.step(first).await {
            JobAnswer::Plan { run } => run,
            other => panic!("{other:?}"),
        }
    }

    /// Whether a run ends as unaffected, without being fetched.
    pub(super) async fn is_skipped(&self, run: &RunReference) -> bool {
        let first = self.start(run).await.unwrap();
        matches!(first, JobAnswer::Ended { outcome: Outcome::Planned, .. })
            && self.scene.state(run).await.progress.code.as_deref() == Some(UNTOUCHED)
    }

    /// Records that the plan of a commit has read no files.
    pub(super) async fn record_plan(&self, estate: &str, digit: char) {
        let states = self.scene.environment.run_states().await.unwrap();
        crate::planned::record(&states, estate, &sha(digit), &[]).await;
    }

    /// Serves the archive of a commit.
    pub(super) fn archive(&self, digit: char, files: &[(&str, &str)]) {
        let archive: Bytes = files
            .iter()
            .map(|(path, text)| (format!("infra/{path}"), (*text).to_owned()))
            .collect::<BundleFiles>()
            .to_archive()
            .unwrap();
        for path in ["tarball/", "archive.tar.gz?sha="] {
            self.host.page(&format!("{path}{}", sha(digit)), Response::new(archive.clone()));
        }
    }

    pub(super) fn head(&self, digit: char) {
        let object = json!({"object": {"type": "commit", "sha": sha(digit)}});
        self.host.json("git/ref/heads/main", &object);
        self.host.json("repository/branches/main", &json!({"commit": {"id": sha(digit)}}));
    }

    /// Serves the comparison of two commits. Each change is an old and a new path. Without changes,
    /// `head` is an ancestor of `base`.
    pub(super) fn compare(&self, base: char, head: char, changes: &[(&str, &str)]) {
        let base = sha(base);
        let head = sha(head);
        let ahead = usize::from(!changes.is_empty());
        let list = |entry: fn(&str, &str) -> Value| -> Value {
            changes.iter().map(|(old, new)| entry(old, new)).collect()
        };
        let files = list(|old, new| json!({"filename": new, "previous_filename": old}));
        self.host.json(
            &format!("compare/{base}...{head}"),
            &json!({
                "ahead_by": ahead,
                "commits": vec![json!({"sha": head}); ahead],
                "files": files,
            }),
        );
        let diffs = list(|old, new| json!({"old_path": old, "new_path": new}));
        let commits = vec![json!({"id": head}); ahead];
        let compared = json!({"commits": commits, "diffs": diffs, "compare_timeout": false});
        self.host.page(&format!("compare?from={base}&to={head}"), response(200, &[], &compared));
    }

    /// Makes `after` a descendant of `before`.
    pub(super) fn follows(&self, before: char, after: char, changes: &[(&str, &str)]) {
        self.compare(before, after, changes);
        self.compare(after, before, &[]);
        self.archive(after, FILES);
    }
}
