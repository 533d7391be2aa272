//! The state mirror, as the functions update it.

use super::{CONFIGURATION, DEPLOYMENT, PLUMB, scene, success};
use run_model::reference::{Answer, Mode, Outcome};
use std::sync::Arc;
use test_environment::OneBucket;
use test_servers::BucketServer;

#[tokio::test]
async fn the_state_goes_where_the_deployment_says_and_nowhere_that_a_commit_says() {
    let server = BucketServer::start();
    server.put("taken", "something else");
    let mirror = |key: &str| {
        let bucket = BucketServer::BUCKET;
        let endpoint = server.endpoint();
        format!(
            "mirror.s3 = {{ bucket = '{bucket}', key = '{key}', endpoint = '{endpoint}', path_style = true }}"
        )
    };
    let plumb = format!("{PLUMB}{}", mirror("of-the-commit"));
    for (entry, warns, fails) in [
        (String::new(), true, false),
        (mirror("taken"), true, true),
        (mirror("state"), false, false),
    ] {
        let mut scene = scene(&format!("{DEPLOYMENT}approvals.required = false\n{entry}"));
        scene.environment.store_environment = Arc::new(OneBucket);
        let run = scene.begin("r1", Mode::Deploy).await;
        let files = [("plumb.toml", plumb.as_str()), ("network/main.tf", CONFIGURATION)];
        let run = success(scene.plan(&success(scene.fetch(&run, &files).await)).await);
        assert_eq!(matches!(scene.apply(&run).await, Answer::Success { .. }), !fails);
        let outcome = if fails { Outcome::Failed } else { Outcome::Applied };
        let text = scene.report(&run, outcome, None).await.text;
        assert_eq!(text.contains("The state mirror is out of date"), warns, "{text}");
    }
    assert_eq!(server.keys(), ["state", "taken"]);
}
