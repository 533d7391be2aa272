//! Which runs a push supersedes, which commit it is compared with, and rollbacks.

use super::rig::{FILES, Rig, rig, rig_with};
use engine_model::environment::identifiers::{Principal, RunId};
use run_control::jobs::JobAnswer;
use run_model::approvers::{Occasion, Refusal};
use run_model::author::Author;
use run_model::board::{News, View};
use run_model::kind::RunKind;
use run_model::reference::{Outcome, RunReference};
use run_model::source::{Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_model::status::Status;
use run_store::approval;
use run_store::approval::ApprovalError;
use test_runs::fake_host::{GITHUB, sha};
use test_runs::forge_status;

const NETWORK: &[(&str, &str)] = &[("network/main.tf", "network/main.tf")];
const README: &[(&str, &str)] = &[("README.md", "README.md")];
const RESOURCE: &[(&str, &str)] =
    &[FILES[0], ("network/main.tf", "resource \"terraform_data\" \"a\" {}")];

impl Rig {
    /// Begins a run of a commit of `network` that no push has started.
    async fn submit(&self, digit: char) -> RunReference {
        let repository = GITHUB.to_owned();
        let branch = "main".to_owned();
        let states = self.scene.environment.run_states().await.unwrap();
        let origin = states.new_origin(&NewRun {
            run: RunId::new(&*self.scene.environment.random),
            estate: "network".to_owned().try_into().unwrap(),
            kind: RunKind::Submitted,
            source: RunSource::Revision(Revision {
                repository,
                branch,
                name: RevisionName::Hash(sha(digit)),
            }),
            before: None,
            author: Author::Principal(Principal::from_stored("bob")),
            authors: [].into(),
            bundle: None,
            plan: None,
        });
        states.begin_run(origin).await.unwrap().0.reference()
    }

    /// Takes a run up to its wait for an approval.
    async fn waiting(&self, run: &RunReference) -> RunReference {
        match self.finish(run).await {
            JobAnswer::AwaitsApproval { run } => run,
            other => panic!("{other:?}: {}", self.scene.current_report(run).await.text),
        }
    }

    /// The one open run of the estate that `other` belongs to.
    async fn open_run(&self, other: &RunReference) -> RunReference {
        let [run] = self.open_runs(other.estate.0.as_str()).await.try_into().unwrap();
        RunReference { run, bundle: None, plan: None, job: None, ..other.clone() }
    }

    /// The run of a first push, in a status.
    async fn run_in(&self, status: Status) -> RunReference {
        self.head('a');
        self.archive('a', RESOURCE);
        let run = self.fetch_job(&self.push("network", '0', 'a').await).await;
        if status == Status::Planned {
            self.scene.try_to_plan(&run).await.unwrap();
        } else if status != Status::Fetched {
            let run = self.waiting(&run).await;
            if status != Status::WaitingForApproval {
                self.scene.approve(&run).await;
            }
        }
        if matches!(status, Status::Validated | Status::Applying) {
            self.step(self.start(&run).await.unwrap()).await;
        }
        if status == Status::Applying {
            let states = self.scene.environment.run_states().await.unwrap();
            states
                .change_run(&run.estate, &run.run, |state| forge_status(state, status))
                .await
                .unwrap();
        }
        assert_eq!(self.scene.state(&run).await.status(), status);
        run
    }
}

#[tokio::test]
async fn a_newer_push_supersedes_an_unapproved_run_and_waits_for_an_approved_one() {
    use Status::{Applying, Approved, Fetched, Planned, Validated, WaitingForApproval};
    for status in [Fetched, Planned, WaitingForApproval, Approved, Validated, Applying] {
        let rig = rig(GITHUB).await;
        let older = rig.run_in(status).await;
        rig.follows('a', 'b', NETWORK);
        rig.archive('b', RESOURCE);
        rig.head('b');
        let newer = rig.push("network", 'a', 'b').await;
        let last = rig.finish(&newer).await;
        let is_approved = matches!(status, Approved | Validated | Applying);
        assert_eq!(rig.successor(&older).await.is_none(), is_approved, "{status}");
        assert_eq!(last == JobAnswer::Done, is_approved, "{status}");
        if is_approved {
            let awaited = rig.scene.state(&newer).await.progress.waiting_for.unwrap();
            assert_eq!(awaited.run, Some(older.run.clone()));
            rig.scene.report(&older, Outcome::Failed, None).await;
            assert_eq!(rig.scene.started.runs().last().unwrap().run, newer.run);
            rig.waiting(&newer).await;
        }
    }
}

#[tokio::test]
async fn a_waiting_run_plans_again_with_new_upstream_outputs() {
    const READER: &str = r#"
data "terraform_remote_state" "service" {
  backend = "local"
  config  = { path = "../service/terraform.tfstate" }
}
resource "terraform_data" "a" { input = data.terraform_remote_state.service.outputs.id }
"#;
    let rig = rig(GITHUB).await;
    rig.follows('a', 'b', &[("service/main.tf", "service/main.tf")]);
    let mut runs = Vec::new();
    for (before, after, id) in [('0', 'a', "first-id"), ('a', 'b', "second-id")] {
        let output = format!("output \"id\" {{ value = {id:?} }}");
        rig.archive(after, &[FILES[0], ("network/main.tf", READER), ("service/main.tf", &output)]);
        rig.head(after);
        let service = rig.waiting(&rig.push("service", before, after).await).await;
        rig.scene.approve(&service).await;
        rig.finish(&service).await;
        let estate = "network".to_owned().try_into().unwrap();
        let run = rig.waiting(&rig.open_run(&RunReference { estate, ..service }).await).await;
        let text = rig.scene.current_report(&run).await.text;
        assert!(text.contains(id) && text.matches("-id").count() == 1, "{text}");
        runs.push(run);
    }
    assert_eq!(runs[0].run, runs[1].run);
    assert_ne!(runs[0].plan, runs[1].plan);
}

#[tokio::test]
async fn a_push_is_measured_from_the_last_run_and_a_rejected_commit_is_not_retried() {
    let rig = rig(GITHUB).await;
    rig.finish(&rig.fetched_push("network", '0', 'a').await).await;
    // The delivery of b is lost.
    for (before, after, files) in
        [('a', 'b', NETWORK), ('a', 'c', NETWORK), ('b', 'c', README), ('c', 'd', README)]
    {
        rig.follows(before, after, files);
    }
    rig.archive('c', RESOURCE);
    rig.head('c');
    let pushed = rig.push("network", 'b', 'c').await;
    rig.finish(&pushed).await;
    let run = rig.waiting(&rig.open_run(&pushed).await).await;
    rig.scene.submit(News::Declined { estate: run.estate.clone(), run: run.run.clone() }).await;
    rig.finish(&run).await;
    assert_eq!(rig.scene.state(&run).await.status(), Status::Declined);
    assert!(rig.is_skipped(&rig.push("network", '9', 'c').await).await, "the same commit");
    rig.head('d');
    let unrelated = rig.push("network", 'c', 'd').await;
    assert!(rig.is_skipped(&unrelated).await, "a commit that does not affect the estate");
    assert_eq!(rig.open_runs("network").await, []);
}

#[tokio::test]
async fn an_older_commit_is_a_rollback_and_so_is_one_of_unknown_order() {
    let rig = rig_with(GITHUB, "[approvals]\nrequired = false").await;
    rig.finish(&rig.fetched_push("network", '0', 'b').await).await;
    for (before, after) in [('a', 'b'), ('a', 'd'), ('c', 'd')] {
        rig.follows(before, after, NETWORK);
    }
    rig.follows('b', 'd', README);
    rig.head('d');
    rig.archive('a', RESOURCE);
    rig.archive('c', RESOURCE);
    for commit in ['a', 'c'] {
        let run = rig.waiting(&rig.submit(commit).await).await;
        let text = rig.scene.current_report(&run).await.text;
        assert!(text.contains(&sha('b')), "{text}");
    }
}

#[tokio::test]
async fn principals_with_a_login_in_common_are_one_person() {
    let principal = |name: &str, logins: &str| {
        format!(
            "[principals.{name}]\nestates = ['*']\nactions = ['approve']\ngit_logins = [{logins}]\n"
        )
    };
    let people = [
        ("bob", "'bob', 'b@example.com'"),
        ("role", "'B@example.com', 'rob'"),
        ("browser", "'rob'"),
        ("grace", "'grace'"),
    ];
    let rig =
        rig_with(GITHUB, &people.map(|(name, logins)| principal(name, logins)).concat()).await;
    rig.head('a');
    rig.archive('a', RESOURCE);
    let run = rig.waiting(&rig.submit('a').await).await;
    let environment = &rig.scene.environment;
    let states = environment.run_states().await.unwrap();
    let deployment = environment.deployment().await.unwrap();
    let state = states.read_run(&run.estate, &run.run).await.unwrap();
    approval::waiting_plan(&state, &run.plan.unwrap().plan_digest).unwrap();
    let board = rig.scene.board().await;
    let view = &View::new(&board);
    for (name, _) in people {
        let principal = Principal::from_stored(name);
        let checked =
            approval::check(&states, &deployment, view, &state, &principal, Occasion::Waiting)
                .await;
        assert_eq!(
            matches!(checked, Err(ApprovalError::Refused(Refusal::OwnChange { .. }))),
            name != "grace",
            "{name}"
        );
    }
}
