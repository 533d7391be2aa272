//! CloudTrail events, from their delivery to attributed findings. The tests play the state machine
//! and the plan step.

mod attribution;
mod batching;
mod failures;
mod matching;
mod notifications;
mod route;
mod steps;

use crate::steps::{Scene, scene};
use async_trait::async_trait;
use engine_model::environment::clock::{Clock, moment};
use engine_model::environment::identifiers::RunId;
use records::{CountingStore, Key, PutMode, RecordStore};
use redaction::Redactor;
use run_api::intake::{Receipt, receive};
use run_control::window::{WindowAnswer, WindowReference, Windows};
use run_model::author::Author;
use run_model::reference::{EstateReference, Mode, Outcome, RunReference};
use run_model::run::StoredRun;
use run_model::source::{Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_step::environment::function::FunctionEnvironment;
use run_store::artifact::put_by_digest;
use run_store::events::ResourceIndex;
use run_store::states::RunStates;
use run_store::stores::DeploymentStores;
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use test_environment::SetClock;
use test_runs::usual_kind;
use views::findings::Finding;

const ACCOUNT: &str = "111122223333";
const ALICE: &str = "arn:aws:iam::111122223333:user/alice";
const DEPLOYMENT: &str = r#"
[repositories."github.com/acme/infra"]
[estates.network]
repository = "github.com/acme/infra"
plan.role = "arn:aws:iam::111122223333:role/read"
apply.role = "arn:aws:iam::111122223333:role/teams/deploy"
[estates.service]
repository = "github.com/acme/infra"
[estates.uploaded]
[principals.forwarder]
estates = ["network"]
actions = ["events", "read"]
[principals.ci]
estates = ["*"]
actions = ["upload", "read", "drift"]
[principals.cloudtrail]
estates = ["*"]
actions = ["drift"]
"#;

/// A fake state machine. Like Step Functions, it starts one execution for each name.
#[derive(Default)]
struct Machine {
    names: Mutex<BTreeSet<String>>,
    /// The executions that are collecting events for a drift check, by name, each with the time of
    /// its next poll.
    windows: Mutex<BTreeMap<String, (WindowReference, i64)>>,
    runs: Mutex<Vec<RunReference>>,
}

#[async_trait]
impl Executions for Machine {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        if !self.names.lock().unwrap().insert(name.to_owned()) {
            return Ok(());
        }
        if let Ok(window) = serde_json::from_value(input["window"].clone()) {
            self.windows.lock().unwrap().insert(name.to_owned(), (window, 0));
        } else if let Some(run) = input.get("run") {
            self.runs.lock().unwrap().push(serde_json::from_value(run.clone()).unwrap());
        }
        Ok(())
    }
    async fn succeed(&self, _token: &str) -> Result<(), ExecutionError> {
        Ok(())
    }
    async fn fail(&self, _token: &str, _error: &str) -> Result<(), ExecutionError> {
        Ok(())
    }
}

struct Fixture {
    scene: Scene,
    clock: Arc<SetClock>,
    store: Arc<CountingStore<Arc<dyn RecordStore>>>,
    states: RunStates,
    machine: Machine,
    /// Makes the IDs of events and runs unique.
    counter: AtomicUsize,
}

fn estate(name: &str) -> EstateReference {
    name.to_owned().try_into().unwrap()
}

fn group_id(number: usize) -> String {
    format!("sg-{number:017x}")
}

fn group(number: usize) -> (String, Value) {
    let id = group_id(number);
    let arn = format!("arn:aws:ec2:eu-west-1:{ACCOUNT}:security-group/{id}");
    (format!("aws_security_group.g{number}"), json!({"id": id, "arn": arn}))
}

async fn put_settings(environment: &FunctionEnvironment, text: &str) -> Arc<dyn RecordStore> {
    let project = environment.project().unwrap();
    let root = environment.scratch.parent().unwrap();
    let stores = DeploymentStores {
        project: &project,
        root,
        store_environment: &*environment.store_environment,
    };
    let key = Key::new("deployment.toml").unwrap();
    let text = text.to_owned();
    stores.settings().await.unwrap().put(&key, text.into(), PutMode::Overwrite).await.unwrap();
    stores.runs().await.unwrap()
}

impl Fixture {
    /// The estate `network` has these resources.
    async fn new(resources: &[(String, Value)]) -> Fixture {
        let mut scene = scene(DEPLOYMENT);
        let clock = Arc::new(SetClock::at(1_000_000));
        let environment = &mut scene.environment;
        environment.clock = clock.clone();
        let role = format!("arn:aws:iam::{ACCOUNT}:role/stack-ApplyRole");
        environment.variables.insert("PLUMB_APPLY_ROLE_ARN".to_owned(), role);
        let roles =
            ["Plan", "Apply"].map(|step| format!("arn:aws:iam::{ACCOUNT}:role/Protected{step}"));
        environment.variables.insert("PLUMB_PROTECTED_ROLE_ARNS".to_owned(), roles.join(","));
        let store = Arc::new(CountingStore::new(put_settings(environment, DEPLOYMENT).await));
        let states = RunStates::new(store.clone(), clock.clone(), environment.random.clone());
        let (machine, counter) = Default::default();
        let fixture = Fixture { scene, clock, store, states, machine, counter };
        fixture.applied("network", resources).await;
        fixture
    }

    /// Simulates the end of an apply that left these resources. In a resource's JSON, `sensitive`
    /// names an attribute to mark as sensitive, and `identity` is the resource identity from the
    /// provider.
    async fn applied(&self, name: &str, resources: &[(String, Value)]) {
        let resource = |(address, attributes): &(String, Value)| {
            let (rest, name) = address.rsplit_once('.').unwrap();
            let (module, ty) =
                rest.rsplit_once('.').map_or((None, rest), |(module, ty)| (Some(module), ty));
            let marked = attributes.get("sensitive");
            let marked = Vec::from_iter(
                marked.map(|attribute| json!([{"type": "get_attr", "value": attribute}])),
            );
            let mut resource = json!({
                "mode": "managed", "type": ty, "name": name,
                "provider": "provider[\"registry.terraform.io/hashicorp/aws\"]",
                "instances": [{
                    "schema_version": 0,
                    "attributes": attributes,
                    "sensitive_attributes": marked,
                    "identity": attributes.get("identity"),
                }],
            });
            if let Some(module) = module {
                resource["module"] = json!(module);
            }
            resource
        };
        let file = json!({
            "version": 4, "terraform_version": "1.15.5", "serial": 1, "lineage": "l", "outputs": {},
            "resources": Vec::from_iter(resources.iter().map(resource)),
        });
        let state = engine_model::state_file::read(file.to_string().as_bytes()).unwrap();
        let index = ResourceIndex::of(&state, &Redactor::default(), self.clock.seconds());
        index.publish(&self.states, &estate(name)).await.unwrap();
        self.end(&self.begin(name, Mode::Drift).await, Outcome::Cancelled, None).await;
    }

    /// A run that no event has started.
    async fn begin(&self, name: &str, mode: Mode) -> RunReference {
        let number = self.counter.fetch_add(1, Ordering::SeqCst);
        let source = RunSource::Revision(Revision {
            repository: "github.com/acme/infra".into(),
            branch: "main".into(),
            name: RevisionName::Ref("main".into()),
        });
        let author = Author::Schedule;
        let new = NewRun {
            run: RunId::from_stored(format!("run{number}")),
            estate: estate(name),
            kind: usual_kind(mode, &source, &author),
            source,
            before: None,
            author,
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        };
        self.states.begin_run(self.states.new_origin(&new)).await.unwrap().0.reference()
    }

    /// An EventBridge event for a call such as `ec2:CreateTags`, made now.
    fn event(&self, call: &str, request: Value) -> Value {
        let (service, operation) = call.split_once(':').unwrap();
        let number = self.counter.fetch_add(1, Ordering::SeqCst);
        let time = self.clock.seconds();
        json!({
            "version": "0",
            "detail-type": "AWS API Call via CloudTrail",
            "source": format!("aws.{service}"),
            "account": ACCOUNT, "region": "eu-west-1", "time": moment(time), "resources": [],
            "detail": {
                "eventVersion": "1.11", "eventID": format!("event-{number}"), "eventTime": moment(time),
                "eventSource": format!("{service}.amazonaws.com"), "eventName": operation,
                "userIdentity": {"type": "IAMUser", "arn": ALICE, "accountId": ACCOUNT},
                "awsRegion": "eu-west-1", "recipientAccountId": ACCOUNT, "readOnly": false,
                "requestParameters": request, "responseElements": null,
            },
        })
    }

    fn opened_port(&self, number: usize) -> Value {
        self.event("ec2:AuthorizeSecurityGroupIngress", json!({"groupId": group_id(number)}))
    }

    async fn send(&self, events: &[Value]) -> Receipt {
        receive(&self.scene.environment, &self.states, &self.machine, events).await.unwrap()
    }

    /// Polls the event-collecting executions that are due, and returns the drift checks that have
    /// started since the last call.
    async fn poll(&self) -> Vec<StoredRun> {
        let deployment = self.scene.environment.deployment().await.unwrap();
        let windows = Windows::new(&self.states, &deployment, &self.machine);
        let open = self.machine.windows.lock().unwrap().clone();
        for (name, (window, due)) in open {
            if due > self.clock.seconds() {
                continue;
            }
            let answer = windows.handle(&window).await.unwrap();
            let mut open = self.machine.windows.lock().unwrap();
            open.remove(&name);
            if let WindowAnswer::Waiting { until } = answer {
                open.insert(name, (window, until.parse::<jiff::Timestamp>().unwrap().as_second()));
            }
        }
        let runs = std::mem::take(&mut *self.machine.runs.lock().unwrap());
        let mut started = vec![];
        for run in runs {
            started.push(self.scene.state(&run).await);
        }
        started
    }

    /// Lets time pass until a check starts, or for an hour.
    async fn next_check(&self) -> Option<StoredRun> {
        let end = self.clock.seconds() + 3_500;
        loop {
            let mut started = self.poll().await;
            assert!(started.len() <= 1, "{started:?}");
            let next = self.machine.windows.lock().unwrap().values().map(|(_, due)| *due).min();
            match next.filter(|next| started.is_empty() && *next < end) {
                Some(next) => self.clock.advance((next - self.clock.seconds()).max(0)),
                None => return started.pop(),
            };
        }
    }

    /// The targets of the check that an event leads to, which then finds nothing.
    async fn targets_of(&self, event: Value) -> Vec<String> {
        self.send(&[event]).await;
        let Some(check) = self.next_check().await else { return Vec::new() };
        self.finds(&check, &[]).await;
        check.unverified_request().options.targets.iter().cloned().collect()
    }

    /// Ends a check with these findings, and returns those of the estate.
    async fn finds(&self, check: &StoredRun, findings: &[Finding]) -> Vec<Finding> {
        let at = self.clock.seconds();
        let targets = &check.unverified_request().options.targets;
        let findings =
            Vec::from_iter(findings.iter().map(|finding| Finding { since: at, ..finding.clone() }));
        let scope = (!targets.is_empty()).then_some(targets);
        let findings_json = json!({"at": at, "findings": findings, "scope": scope}).to_string();
        let stores = self.scene.environment.stores(&check.estate.0).await.unwrap();
        let artifact =
            put_by_digest(&*stores.artifacts, "notes", findings_json.into()).await.unwrap();
        let planned = |state: &mut StoredRun| state.progress.findings = Some(artifact.clone());
        self.states.change_run(&check.estate, &check.id, planned).await.unwrap();
        self.end(&check.reference(), Outcome::Planned, None).await;
        self.states.findings(&check.estate).await.unwrap()
    }

    async fn end(&self, run: &RunReference, outcome: Outcome, code: Option<&str>) {
        self.scene.end_job_with(&self.machine, run, outcome, code).await;
    }

    /// All stored records about events.
    async fn stored(&self) -> String {
        let records = self.store.get_all("~events/").await.unwrap();
        records.iter().map(|(_, record)| String::from_utf8_lossy(&record.body)).collect()
    }
}
