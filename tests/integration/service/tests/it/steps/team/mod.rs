//! A team and its deployment, with the real API, steps and host client. [`simulation`] lets the
//! team act at random, and [`scenarios`] follow scripts. In both, the [`oracle`] checks every
//! approval, apply and status.

mod browsing;
mod commands;
mod comment_retries;
mod conformance;
mod convergence;
mod executions;
mod expiry;
mod files;
mod git;
mod holds;
mod host;
mod lasting_holds;
mod layers;
mod machine;
mod observation;
mod offers;
mod oracle;
mod ordering;
mod outages;
mod people;
mod process;
mod replanning;
mod reporting;
mod roles;
mod rollbacks;
mod rollout_page;
mod rollouts;
mod scenarios;
mod service;
mod simulation;
mod skipped_commits;
mod stopping;
mod unseen_pushes;
mod upstream_waits;

use browsing::ShownRollout;
use engine_model::environment::identifiers::Principal;
use files::{Names, SHARED_DIRECTORY, estate_named};
use git::{ESTATES, GUARDED, Inputs, OPEN, Person, REVIEWED, position};
use host::{Event, address, repository};
use machine::Stage;
use oracle::{Oracle, Run, Upstream};
use run_api::ApiRequest;
use run_model::author::Author;
use run_model::deployment::HostKind;
use run_model::kind::RunKind;
use run_model::order::Reason;
use run_model::reference::RunReference;
use run_model::status::Status;
use serde_json::Value;
use service::{Faults, Service};
use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

/// The people who write, push, merge, review and approve.
const DEVELOPERS: [Person; 3] = ["ada", "bob", "carol"];
/// A person who merges, reviews and approves, but writes nothing.
const MERGER: Person = "grace";
/// A person who only approves, and so is never an author.
const APPROVER: Person = "heidi";
/// A person who may submit runs, but not approve them.
const PLANNER: Person = "pat";
/// A person who approves, and writes only what no estate uses.
const BYSTANDER: Person = "dan";
const PEOPLE: [Person; 7] = ["ada", "bob", "carol", BYSTANDER, MERGER, APPROVER, PLANNER];
/// In an unoptimized build, a step needs more stack than a test thread has.
const STACK: usize = 16 << 20;

/// The stages of a rollout. `own_approval` says whether each stage after the first needs its own
/// approval.
#[derive(Clone, Copy, Debug, Default)]
struct Stages {
    estates: &'static [&'static [usize]],
    own_approval: bool,
}

impl Stages {
    fn earlier(self, estate: usize) -> Vec<usize> {
        let position = self.estates.iter().position(|stage| stage.contains(&estate));
        self.estates[..position.unwrap_or(0)].concat()
    }

    fn settings(self, names: Names) -> String {
        let table = |(position, stage): (usize, &&[usize])| {
            let estates: Vec<String> =
                stage.iter().map(|estate| names.for_estate(*estate)).collect();
            let own_approval = self.own_approval && position > 0;
            format!(
                "[[stages]]\nname = 's{position}'\nestates = {estates:?}\nown_approval = {own_approval}\n"
            )
        };
        self.estates.iter().enumerate().map(table).collect()
    }
}

/// The settings of a team's deployment.
#[derive(Clone, Debug)]
struct Setup {
    host: HostKind,
    estates: Vec<usize>,
    stages: Stages,
    is_combined: bool,
    /// Whether `guarded` and `reviewed` require approvals. `open` never does.
    has_approvals: bool,
    has_shared_directory: bool,
}

impl Setup {
    /// The deployment's estates in the stages before an estate's.
    fn earlier(&self, estate: usize) -> Vec<usize> {
        self.stages
            .earlier(estate)
            .into_iter()
            .filter(|earlier| self.estates.contains(earlier))
            .collect()
    }

    fn requires_approval(&self, estate: usize) -> bool {
        self.has_approvals && estate != OPEN
    }

    fn settings(&self, names: Names) -> String {
        let repository = repository(self.host);
        let mut settings = format!(
            "[repositories.'{repository}']\nwebhook_secret = 's'\ntoken = 't'\ncombined_status = {}\n",
            self.is_combined
        );
        for estate in self.estates.iter().copied() {
            let approvals = match estate {
                _ if !self.requires_approval(estate) => "required = false",
                REVIEWED => "by_review = true",
                _ => "required = true",
            };
            settings += &format!(
                "[estates.{}]\nrepository = '{repository}'\npaths = ['{}']\n\
                 approvals = {{ {approvals} }}\n",
                names.for_estate(estate),
                if self.has_shared_directory { SHARED_DIRECTORY } else { ESTATES[estate] }
            );
        }
        for name in PEOPLE {
            let approve = if name == PLANNER { "" } else { ", 'approve', 'apply'" };
            settings += &format!(
                "[principals.{name}]\nestates = ['*']\ngit_logins = ['{name}', '{}']\n\
                 actions = ['read', 'plan', 'target', 'replace', 'refresh', 'destroy', \
                 'outputs', 'cancel'{approve}]\n",
                address(name)
            );
        }
        settings + &self.stages.settings(names)
    }
}

/// A service with three estates, the people who use it, and the oracle that watches both.
struct Team {
    service: Service,
    oracle: Oracle,
    /// The host's events, each of which can be delivered any number of times.
    events: Vec<(Event, ApiRequest)>,
    /// The names of the estates in the deployment's settings.
    names: Names,
    /// The runs whose last plan was empty, and that have not ended.
    empty_plans: Vec<RunReference>,
    /// The runs that have failed, or were declined or cancelled.
    unsuccessful: Vec<RunReference>,
    /// The runs that people have started as retries, each with the requester of the run that it
    /// repeats.
    retries: BTreeMap<String, Option<Person>>,
    /// The entry of each rollout on the home page when its own page was last read.
    read_rollouts: BTreeMap<String, ShownRollout>,
}

impl Deref for Team {
    type Target = Service;

    fn deref(&self) -> &Service {
        &self.service
    }
}

impl DerefMut for Team {
    fn deref_mut(&mut self) -> &mut Service {
        &mut self.service
    }
}

impl Team {
    /// A team whose deployment has seen nothing yet.
    fn new(seed: u64, estates: &[usize]) -> Team {
        Team::with_stages(seed, estates, Stages::default())
    }

    fn with_stages(seed: u64, estates: &[usize], stages: Stages) -> Team {
        let host = HostKind::GitHub;
        let estates = estates.to_vec();
        let is_combined = seed % 2 == 1;
        Team::with_setup(
            seed,
            Setup {
                host,
                estates,
                stages,
                is_combined,
                has_approvals: true,
                has_shared_directory: false,
            },
        )
    }

    fn with_setup(seed: u64, setup: Setup) -> Team {
        let service = Service::new(seed, setup.host);
        service.host.lock().git.has_shared_directory = setup.has_shared_directory;
        let team = Team {
            oracle: Oracle::new(service.host.clone(), setup),
            service,
            events: Vec::new(),
            names: Names::default(),
            empty_plans: Vec::new(),
            unsuccessful: Vec::new(),
            retries: BTreeMap::new(),
            read_rollouts: BTreeMap::new(),
        };
        team.upload_settings();
        team
    }

    fn upload_settings(&self) {
        self.upload(&self.oracle.setup.settings(self.names));
    }

    /// Pushes and applies the inputs `[2, 2]`.
    fn deploy(&mut self) {
        let push = self.push("ada", "ada", [[2; 2]; 3]);
        self.deliver(push);
        self.settle();
    }

    fn get(&self, path: &str, estate: usize) -> Value {
        let request = ApiRequest {
            method: "GET".into(),
            path: path.into(),
            query: [("estate".to_owned(), self.names.for_estate(estate))].into(),
            principal: Some(Principal::from_stored(APPROVER)),
            ..ApiRequest::default()
        };
        process::run(self.answer(&request)).unwrap()
    }

    /// Does what `init -new-estate` does. Without it, the plans of a renamed estate are refused.
    fn declare_new(&self, estate: usize) {
        let environment = &self.scene.environment;
        let name =
            engine_model::record_format::key::EstateName::new(&self.names.for_estate(estate))
                .unwrap();
        process::run(async {
            let records = environment.stores(&name).await.unwrap().records;
            let clock = environment.clock.clone();
            let random = environment.random.clone();
            let opened = engine_transaction::estate::Estate::open(records, "", name, clock, random);
            opened.unwrap().create_if_absent().await.unwrap();
        });
    }

    /// The inputs that an estate's resources really have, as its outputs show them.
    fn inputs(&self, estate: usize) -> Inputs {
        let shown =
            self.get(&format!("/estates/{}/outputs", self.names.for_estate(estate)), estate);
        [0, 1].map(|output| shown["outputs"][output]["value"].as_u64().unwrap())
    }

    /// Whether the deployment's settings still have a run's estate.
    fn is_deployed(&self, run: &RunReference) -> bool {
        let name = run.estate.0.as_str();
        let estate = estate_named(name);
        self.oracle.setup.estates.contains(&estate) && self.names.for_estate(estate) == name
    }

    /// The estate, commit and requester of a run that has begun.
    fn describe(&self, run: &RunReference) -> Run {
        let state = self.state(run);
        let (requester, is_requested) = self.request_of(&state);
        Run {
            id: run.run.to_string(),
            estate: estate_named(run.estate.0.as_str()),
            commit: position(&state.commit().unwrap().sha),
            is_full: state.request.options.is_empty(),
            is_destroy: state.request.options.destroy,
            has_targets: !state.request.options.targets.is_empty(),
            has_cause: state.request.cause.is_some() || state.kind() == RunKind::FollowUp,
            is_requested,
            requester,
        }
    }

    /// [`Run::requester`] and [`Run::is_requested`].
    fn request_of(&self, state: &run_model::run::Run) -> (Option<Person>, bool) {
        let principal = match &state.request.author {
            Author::Principal(name) => PEOPLE.into_iter().find(|person| *person == name.as_str()),
            _ => None,
        };
        match (&state.request.cause, self.retries.get(state.id.as_str())) {
            (None, Some(requester)) => (*requester, true),
            (None, None) => (principal, state.kind().is_requested()),
            (Some(cause), _) => {
                let estate = cause.after.estate.clone();
                let run = cause.after.run.clone();
                let earlier = self.state(&RunReference { estate, run, ..state.reference() });
                let (requester, is_requested) = self.request_of(&earlier);
                (principal.and(requester), is_requested && cause.reason == Reason::Stale)
            }
        }
    }

    /// Runs every execution until it waits or ends.
    fn work(&mut self) {
        for _ in 0..2_000 {
            if !self.step() {
                return;
            }
        }
        panic!("the executions do not end");
    }

    /// Ends the faults, and approves every run until none is left.
    fn settle(&mut self) {
        self.faults = Faults::None;
        self.restart();
        self.work();
        while let Some(run) = self.next_to_approve() {
            // A rejection that was interrupted has to be repeated.
            let is_decided = self.approve(&run, BYSTANDER) || self.approve(&run, MERGER)
                // The second attempt follows a refusal that has reported a new cause of a hold.
                || (0..2).any(|_| self.approve(&run, APPROVER))
                || (self.oracle.may_need_override(&self.describe(&run))
                    && self.approve_overriding(&run, APPROVER))
                || (self.oracle.may_be_rejected(&run.run.to_string())
                    && self.reject(&run, APPROVER));
            assert!(is_decided, "{} cannot be approved", run.run);
            self.work();
        }
        assert_eq!(self.machine.at(&Stage::WaitingForRun), [], "these previews were never woken");
    }

    /// A run that waits only for a person, or else one that also waits for another estate.
    fn next_to_approve(&self) -> Option<RunReference> {
        let mut runs = self.open_runs();
        runs.retain(|run| run.status() == Status::WaitingForApproval);
        Some(runs.iter().min_by_key(|run| run.progress.waiting_for.is_some())?.reference())
    }

    fn check_converged(&mut self, estate: usize) {
        let mut before = self.oracle.setup.earlier(estate);
        if self.host.lock().git.has_upstream(estate) {
            before.push(GUARDED);
        }
        let is_behind = before.iter().any(|other| self.get("/runs", *other)["behind"] != 0);
        let may_wait = self.waiting().iter().any(|run| {
            // An earlier stage may itself wait for the estate upstream of it.
            !before.is_empty() && estate_named(run.estate.0.as_str()) != estate
        });
        let real = self.oracle.has_records(estate).then(|| self.inputs(estate));
        let list = self.get("/runs", estate);
        self.oracle.check_converged(estate, real, &list, Upstream { is_behind, may_wait });
    }
}
