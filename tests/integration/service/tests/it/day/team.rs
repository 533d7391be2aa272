//! The team's repository, and what its people and schedules do in a day.

use super::meter::Counts;
use super::repository::{Files, Repository};
use super::size::Size;
use super::stack::Stack;
use engine_model::environment::clock::{Clock, moment};
use engine_model::environment::identifiers::Principal;
use futures::future::join_all;
use run_api::responses::{RefusedPlan, RolloutApproved};
use run_api::{ApiRequest, parse_query};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use test_environment::time::Time;

/// The time between two scheduled checks, and between a person's looks at a rollout.
const TICK: Duration = Duration::from_mins(5);
/// Work that takes more ticks is taken to hang.
const MAX_TICKS: usize = 48;

const SETTINGS: &str = "
[repositories.'github.com/acme/infra']
webhook_secret = 'webhook'
app = { id = 1, private_key = 'app' }
combined_status = true

[principals.grace]
estates = ['*']
git_logins = ['grace', 'grace@example.com']
actions = ['read', 'outputs', 'approve']
";

const UPSTREAM: &str = r#"
output "network" { value = "net-1" }
locals { network = "net-1" }
"#;

const READER: &str = r#"
data "terraform_remote_state" "network" {
  backend = "local"
  config  = { path = "../e0000/terraform.tfstate" }
}
locals { network = data.terraform_remote_state.network.outputs.network }
"#;

const ROOT_MODULE: &str = r#"
module "shared" { source = "../shared" }
resource "terraform_data" "own" { input = "${local.network} VERSION" }
output "applied" { value = "${terraform_data.own.input} ${module.shared.applied}" }
"#;

const SHARED_MODULE: &str = r#"
resource "terraform_data" "shared" { input = VERSION }
output "applied" { value = terraform_data.shared.input }
"#;

fn name(estate: usize) -> String {
    format!("e{estate:04}")
}

/// All estates read the state of the first.
fn root_module(estate: usize, version: usize) -> Files {
    let text = ROOT_MODULE.replace("VERSION", &version.to_string());
    let text = text + if estate == 0 { UPSTREAM } else { READER };
    [(format!("{}/main.tf", name(estate)), text)].into()
}

fn shared_module(version: usize) -> Files {
    [("shared/main.tf".to_owned(), SHARED_MODULE.replace("VERSION", &version.to_string()))].into()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Story {
    Day,
    Merge,
    Push,
}

pub(super) struct Team {
    stack: Arc<Stack>,
    size: Size,
    /// The version of each root module on the branch.
    versions: RefCell<Vec<usize>>,
    refused: RefCell<Vec<RefusedPlan>>,
}

impl Team {
    /// Simulates a day. The counts leave out the first apply of all estates, but not its problems.
    pub(super) fn simulate(size: Size) -> Counts {
        Team::count(size, Story::Day)
    }

    /// Like [`Team::simulate`], for one change of the module that all estates use.
    pub(super) fn simulate_merge(size: Size) -> Counts {
        Team::count(size, Story::Merge)
    }

    /// Like [`Team::simulate`], for one push to an estate that needs no approval.
    pub(super) fn simulate_push(size: Size) -> Counts {
        Team::count(size, Story::Push)
    }

    fn count(size: Size, story: Story) -> Counts {
        let time = Time::default();
        time.clone().run(Box::pin(async move {
            let team = Team::new(time, size, story).await;
            team.first_apply(if story == Story::Push { 2 } else { 1 }).await;
            let before = team.stack.meter.take().problems;
            match story {
                Story::Day => team.day().await,
                Story::Merge => team.merge().await,
                Story::Push => team.push().await,
            }
            team.wait_until_idle().await;
            let mut counts = team.stack.meter.take();
            team.check_results().await;
            counts.problems.extend(team.stack.meter.take().problems);
            counts
                .problems
                .extend(before.into_iter().map(|(problem, n)| (format!("at first, {problem}"), n)));
            counts
        }))
    }

    async fn new(time: Time, size: Size, story: Story) -> Team {
        let is_required = story != Story::Push;
        let mut settings = SETTINGS.to_owned();
        if story == Story::Push {
            // The combined status reads the board too, but orders nothing.
            settings = settings.replace("combined_status = true", "");
        }
        let mut project = String::new();
        let mut files = shared_module(0);
        for estate in 0..size.estates {
            let name = name(estate);
            settings += &format!(
                "[estates.{name}]\nrepository = 'github.com/acme/infra'\n\
                 paths = ['{name}', 'shared']\napprovals = {{ required = {is_required} }}\n"
            );
            project += &format!("[estates.{name}]\ndirectory = '{name}'\n");
            if estate > 0 {
                project += "depends_on = ['e0000']\n";
            }
            files.extend(root_module(estate, 0));
        }
        for stage in 0..size.stages {
            let [first, end] = [stage, stage + 1].map(|index| index * size.estates / size.stages);
            let estates: Vec<String> = (first..end).map(name).collect();
            settings += &format!("[[stages]]\nname = 's{stage}'\nestates = {estates:?}\n");
        }
        files.insert("plumb.toml".to_owned(), project);
        let stack = Stack::deploy(time, size, &settings, Repository::new(files)).await;
        Team {
            stack,
            size,
            versions: RefCell::new(vec![0; size.estates]),
            refused: RefCell::default(),
        }
    }

    async fn first_apply(&self, version: usize) {
        let webhook = self.stack.github.repository().push(shared_module(version));
        self.roll_out(&webhook).await;
        self.check_branches().await;
        self.wait_until_idle().await;
        self.stack.time.sleep(Duration::from_hours(1)).await;
    }

    /// The shared module's pull request, its merge and the drift scan begin within one hour.
    async fn day(&self) {
        let time = &self.stack.time;
        let length = Duration::from_hours(self.size.hours.try_into().unwrap());
        let count = self.size.pull_requests();
        let pause = length / u32::try_from(3 * count).unwrap();
        let edits = join_all((0..count).map(|index| self.edit_estate(index, pause)));
        let module = async {
            time.sleep(length / 4).await;
            self.change(&[shared_module(2)], Duration::from_mins(20)).await;
        };
        let scan = async {
            time.sleep(length / 4 + Duration::from_mins(40)).await;
            let now = moment(time.seconds());
            self.stack.api("scan", async |api| api.start_drift_scan(&now, None).await).await;
        };
        let checks = async {
            for _ in 0..length.as_secs() / TICK.as_secs() {
                tokio::join!(self.check_branches(), time.sleep(TICK));
            }
        };
        let dashboard = async {
            for _ in 0..2 * self.size.hours {
                time.sleep(Duration::from_mins(30)).await;
                self.get("estates", "/estates").await;
            }
        };
        tokio::join!(edits, module, scan, checks, dashboard);
    }

    async fn merge(&self) {
        let webhook = self.stack.github.repository().push(shared_module(2));
        self.roll_out(&webhook).await;
    }

    async fn push(&self) {
        self.versions.borrow_mut()[1] = 1;
        let webhook = self.stack.github.repository().push(root_module(1, 1));
        self.send("webhook", &webhook).await;
    }

    /// The pull requests overlap, so each falls behind the branch. `pause` separates all pushes.
    async fn edit_estate(&self, index: usize, pause: Duration) {
        self.stack.time.sleep(pause * u32::try_from(3 * index).unwrap()).await;
        let estate = 1 + index % (self.size.estates - 1);
        let version = 2 * index + 2;
        self.versions.borrow_mut()[estate] = version;
        self.change(&[version - 1, version].map(|version| root_module(estate, version)), pause * 2)
            .await;
    }

    /// Pushes commits to a new pull request, with a pause after each, and then rolls it out.
    async fn change(&self, commits: &[Files], pause: Duration) {
        let number = self.stack.github.repository().open();
        for files in commits {
            let webhook = self.stack.github.repository().propose(number, files.clone());
            tokio::join!(self.send("webhook", &webhook), self.stack.time.sleep(pause));
        }
        let webhook = self.stack.github.repository().squash(number);
        self.roll_out(&webhook).await;
    }

    /// Delivers the push of the branch's head, and approves its plans until all runs have ended.
    async fn roll_out(&self, webhook: &ApiRequest) {
        let commit = self.stack.github.repository().head();
        let path = format!("/rollouts/{commit}");
        self.send("webhook", webhook).await;
        for _ in 0..MAX_TICKS {
            self.stack.time.sleep(TICK).await;
            let is_green = self.stack.github.repository().has_been_green(&commit);
            let rollout = self.get("rollout", &path).await;
            match rollout["has_ended"].as_bool() {
                Some(true) => return,
                Some(false) if is_green => {
                    self.stack.meter.problem(format!("{path} is green early"))
                }
                Some(false) => {}
                None => break,
            }
            let plan = |estate: &Value| {
                let digest = &estate.get("approvable")?["digest"];
                Some(
                    json!({"estate": estate["estate"], "run": estate["run"]["run"], "digest": digest}),
                )
            };
            let estates = rollout["estates"].as_array().unwrap();
            let plans: Vec<Value> = estates.iter().filter_map(plan).collect();
            if !plans.is_empty() {
                let body = json!({"plans": plans}).to_string().into();
                let approval = ApiRequest { body, ..request("POST", &format!("{path}/approve")) };
                let response = self.send("approval", &approval).await;
                let RolloutApproved { approved, mut refused } =
                    serde_json::from_value(response).unwrap_or_default();
                if approved.len() + refused.len() != plans.len() {
                    self.stack.meter.problem(format!("an approval of {path} leaves out plans"));
                }
                // A request that has made progress may leave plans for the next one.
                refused.retain(|response| approved.is_empty() || !response.out_of_time);
                self.refused.borrow_mut().extend(refused);
            }
        }
        self.stack.meter.problem(format!("{path} does not end"));
    }

    async fn check_branches(&self) {
        let now = moment(self.stack.time.seconds());
        let checked = self.stack.api("schedule", async |api| {
            api.reconcile(&now).await?;
            api.start_due_scans(&now).await
        });
        checked.await;
    }

    async fn wait_until_idle(&self) {
        for _ in 0..MAX_TICKS {
            if self.stack.is_idle() {
                return;
            }
            self.stack.time.sleep(TICK).await;
        }
        self.stack.meter.problem("some executions do not end".to_owned());
    }

    /// Checks that every estate has applied the branch, and that GitHub shows all results.
    async fn check_results(&self) {
        let meter = &self.stack.meter;
        for (estate, version) in self.versions.take().into_iter().enumerate() {
            let shown = self.get("outputs", &format!("/estates/{}/outputs", name(estate))).await;
            let applied = &shown["outputs"][0]["value"];
            if *applied != format!("net-1 {version} 2") {
                meter.problem(format!("an estate with version {version} has applied {applied}"));
            }
        }
        let superseded = self.stack.superseded.lock().unwrap().clone();
        let mut skipped = BTreeSet::new();
        for event in &superseded {
            skipped.extend(self.run_of(event).await["commit"]["sha"].as_str().map(str::to_owned));
        }
        for problem in self.stack.github.repository().wrong_reports(&skipped) {
            meter.problem(problem);
        }
        for RefusedPlan { run, error, .. } in self.refused.take() {
            // A merge can supersede a run just after a person has looked at its plan.
            if superseded.iter().all(|event| event["run"] != run) {
                meter.problem(format!("an approval is refused: {error}"));
            }
        }
        let failed = self.stack.failed.lock().unwrap().first().cloned();
        if let Some(event) = failed {
            let shown = self.run_of(&event).await;
            meter.problem(format!("the first failed run is {shown}"));
        }
    }

    async fn run_of(&self, event: &Value) -> Value {
        let [run, estate] = ["run", "estate"].map(|key| event[key].as_str().unwrap());
        self.get("run", &format!("/runs/{run}?estate={estate}")).await
    }

    async fn get(&self, purpose: &str, target: &str) -> Value {
        self.send(purpose, &request("GET", target)).await
    }

    async fn send(&self, purpose: &str, request: &ApiRequest) -> Value {
        let response = self.stack.api(purpose, async |api| api.handle(request).await).await;
        if let Some(response) = response.as_ref().filter(|response| response.status >= 300) {
            self.stack.meter.problem(format!("{purpose} gets the status {}", response.status));
        }
        response.map(|response| serde_json::from_str(&response.body).unwrap()).unwrap_or_default()
    }
}

fn request(method: &str, target: &str) -> ApiRequest {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    ApiRequest {
        method: method.into(),
        path: path.into(),
        query: parse_query(query),
        principal: Some(Principal::from_stored("grace")),
        ..ApiRequest::default()
    }
}
