//! Whose pushes a plan includes.

use super::hosted::Hosted;
use super::paths::delivered;
use super::{DEPLOYMENT, FILES, PLUMB, scene, success};
use engine_model::environment::identifiers::Principal;
use run_model::approvers::{Occasion, Refusal};
use run_model::board::View;
use run_model::reference::{Mode, Outcome};
use run_store::approval::{self, ApprovalError};

const APPROVERS: &str = r#"
[principals.ada]
estates = ["*"]
actions = ["approve"]
git_logins = ["ada"]
[principals.sam]
estates = ["*"]
actions = ["approve"]
git_logins = ["sam"]
"#;

#[tokio::test]
async fn the_author_of_an_older_push_approves_a_later_one_only_if_theirs_is_applied() {
    use Outcome::{Applied, Declined, Failed, Planned, Superseded};
    let empty = [("plumb.toml", PLUMB), ("network/main.tf", "")];
    let changed = [empty[0], ("network/main.tf", "resource \"terraform_data\" \"c\" {}")];
    let commits = [("1a2b", ""), ("older", "network/main.tf"), ("later", "network/main.tf")];
    for ending in [Superseded, Failed, Declined, Applied, Planned] {
        let scene = scene(&format!("{DEPLOYMENT}{APPROVERS}"));
        scene.settle_in().await;
        let hosted = Hosted::with(if ending == Planned { &empty } else { FILES });
        hosted.advance(&commits[..2]);
        let older = delivered(&scene, "ada", "1a2b", "older").await;
        let mut older = success(scene.fetch_from(&hosted, &older).await.unwrap());
        match ending {
            Superseded | Declined | Applied => older = scene.plan_for_approval(&older).await,
            Planned => older = scene.plan(&older).await.run().clone(),
            _ => {}
        }
        if ending == Applied {
            scene.approve(&older).await;
            success(scene.apply(&older).await);
        }
        match ending {
            Superseded => {}
            Declined => scene.decline(&older).await,
            _ => scene.end_job(&older, ending, None).await,
        }
        // Ada's drift check makes her no author.
        scene.report(&scene.begin("check", Mode::Drift).await, Planned, None).await;

        let hosted = Hosted::with(&changed);
        hosted.advance(&commits);
        let later = delivered(&scene, "grace", "older", "later").await;
        let later = success(scene.fetch_from(&hosted, &later).await.unwrap());
        scene.plan_for_approval(&later).await;
        let states = scene.environment.run_states().await.unwrap();
        let deployment = scene.environment.deployment().await.unwrap();
        let state = states.read_run(&later.estate, &later.run).await.unwrap();
        let board = scene.board().await;
        let view = View::new(&board);
        let ada = Principal::from_stored("ada");
        let checked =
            approval::check(&states, &deployment, &view, &state, &ada, Occasion::Waiting).await;
        if matches!(ending, Applied | Planned) {
            assert!(checked.is_ok(), "{ending:?}: {checked:?}");
        } else {
            let is_refused =
                matches!(checked, Err(ApprovalError::Refused(Refusal::OwnChange { .. })));
            assert!(is_refused, "{ending:?}: {checked:?}");
        }
    }
}
