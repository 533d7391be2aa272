//! What a drift check finds pending on the branch. `tests/e2e/aws-drift` covers changes that are
//! made outside.

mod estate;
mod repairs;
mod reverts;
mod waiting;

use super::origin::without_approvals;
use super::{PLUMB, Scene, success};
use run_model::reference::{Answer, Mode, Outcome};
use run_model::status::Status;
use views::findings::{Finding, FindingKind};

const APPLIED: &str = r#"
resource "terraform_data" "updated" { input = "one" }
resource "terraform_data" "replaced" { triggers_replace = "one" }
resource "terraform_data" "secret" { input = sensitive("canary-one") }
resource "terraform_data" "same" { input = "same" }
output "name" { value = "one" }
"#;

async fn check(scene: &Scene, name: &str, main: &str) -> (Status, Vec<Finding>) {
    let files = [("plumb.toml", PLUMB), ("network/main.tf", main)];
    let run = success(scene.fetch(&scene.begin(name, Mode::Drift).await, &files).await);
    let report = scene.report(scene.plan(&run).await.run(), Outcome::Planned, None).await;
    let states = scene.environment.run_states().await.unwrap();
    let findings = states.findings(&run.estate).await.unwrap();
    assert!(!format!("{report:?}{findings:?}").contains("canary"), "{findings:?}");
    (report.status, findings)
}

#[tokio::test]
async fn changes_on_the_branch_are_pending_until_they_are_applied() {
    let scene = without_approvals();
    let files = [("plumb.toml", PLUMB), ("network/main.tf", APPLIED)];
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let run = success(scene.apply(&success(scene.plan(&run).await)).await);
    scene.report(&run, Outcome::Applied, None).await;
    assert_eq!(check(&scene, "r2", APPLIED).await, (Status::NothingToDo, Vec::new()));

    let (status, findings) = check(&scene, "r3", &APPLIED.replace("one", "two")).await;
    assert_eq!(status, Status::Told);
    assert!(findings.iter().all(|finding| finding.kind == FindingKind::Pending), "{findings:?}");
    let expected = [
        "output.name",
        "terraform_data.replaced",
        "terraform_data.secret: input",
        "terraform_data.updated: input",
    ];
    assert_eq!(findings.iter().map(Finding::title).collect::<Vec<_>>(), expected);

    let (_, again) = check(&scene, "r4", &APPLIED.replace("one", "two")).await;
    assert_eq!(again, findings);
    let (_, others) = check(&scene, "r5", &APPLIED.replace("one", "three")).await;
    for (first, other) in findings.iter().zip(&others) {
        assert!(first.id == other.id && first.fingerprint != other.fingerprint, "{other:?}");
    }
}

#[tokio::test]
async fn an_incomplete_check_closes_only_what_it_has_checked() {
    let main = |inputs: [&str; 3], is_broken: bool| {
        let [added, resolved, unchecked] = inputs;
        format!(
            r#"
resource "terraform_data" "added" {{ input = "{added}" }}
resource "terraform_data" "resolved" {{ input = "{resolved}" }}
resource "terraform_data" "unchecked" {{
  input      = "{unchecked}"
  depends_on = [data.terraform_remote_state.missing]
}}
data "terraform_remote_state" "missing" {{
  count   = {is_broken} ? 1 : 0
  backend = "local"
  config  = {{ path = "main.tf" }}
}}
"#
        )
    };
    let scene = without_approvals();
    let files = [("plumb.toml", PLUMB), ("network/main.tf", &main(["old"; 3], false))];
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let run = success(scene.apply(&success(scene.plan(&run).await)).await);
    scene.report(&run, Outcome::Applied, None).await;
    check(&scene, "r2", &main(["old", "new", "new"], false)).await;

    let files = [("plumb.toml", PLUMB), ("network/main.tf", &main(["new", "old", "old"], true))];
    let run = success(scene.fetch(&scene.begin("r3", Mode::Drift).await, &files).await);
    let Answer::Failed { run, code } = scene.plan(&run).await else { panic!("the check passed") };
    let report = scene.report(&run, Outcome::Failed, Some(&code)).await;
    assert_eq!(report.code.as_deref(), Some("plan"));
    assert!(format!("{report:?}").contains("Not checked: terraform_data.unchecked."), "{report:?}");
    let states = scene.environment.run_states().await.unwrap();
    let findings = states.findings(&run.estate).await.unwrap();
    let addresses = Vec::from_iter(findings.iter().map(|finding| &finding.address));
    assert_eq!(addresses, ["terraform_data.added", "terraform_data.unchecked"]);
}
