//! Module and provider sources that depend on variables, and `required_version`, in a deployment.

use super::{DEPLOYMENT, Hosted, PLUMB, Scene, commit, scene, success};
use engine_model::environment::identifiers::RunId;
use http::Response;
use modules::Reach;
use modules::bundle::BundleFiles;
use run_control::fetch::module_installation::ModuleNetwork;
use run_model::author::Author;
use run_model::reference::Invocation;
use run_model::reference::{Answer, Mode, Outcome};
use run_model::source::RunSource;
use run_model::state::NewRun;
use run_step::environment::local::LocalDeployment;
use run_step::error::StepError;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use test_runs::fake_host::{FakeHost, response};
use test_runs::usual_kind;
use test_servers::{Page, Site};

/// The report of a fetch that has to fail on the configuration.
async fn refusal(scene: &Scene, files: &[(&str, &str)]) -> String {
    let run = scene.begin("refused", Mode::Deploy).await;
    let Answer::Failed { code, run } = scene.fetch(&run, files).await else { panic!("fetched") };
    assert_eq!(code, "configuration");
    let text = scene.report(&run, Outcome::Failed, Some(&code)).await.text;
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn the_deployment_and_the_commit_choose_the_module_that_is_fetched_and_applied() {
    let server = Site::start_plain();
    let module: BundleFiles =
        [("main.tf", "resource \"terraform_data\" \"chosen\" {}\n")].into_iter().collect();
    server.put("/net-2.tar.gz", Page::file(module.to_archive().unwrap()));
    let main = format!(
        "variable \"name\" {{ const = true }}\nvariable \"release\" {{ const = true }}\n\
         module \"m\" {{ source = \"{}${{var.name}}-${{var.release}}.tar.gz\" }}\n",
        server.url("/")
    );
    let project = format!("{PLUMB}var_files = [\"prod.tfvars\"]\n");
    let files = [
        ("plumb.toml", project.as_str()),
        ("network/main.tf", main.as_str()),
        ("network/prod.tfvars", "name = \"net\"\nrelease = 1\n"),
    ];
    let scene = scene(&format!("{DEPLOYMENT}variables.release = '2'"));
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let run = scene.plan_for_approval(&run).await;
    scene.approve(&run).await;
    let run = success(scene.apply(&success(scene.validate(&run).await)).await);
    let text = scene.report(&run, Outcome::Applied, None).await.text;
    assert!(text.contains("module.m.terraform_data.chosen"), "{text}");
    assert_eq!(server.take_visits().len(), 1);
}

#[tokio::test]
async fn the_deployment_chooses_the_provider() {
    let main = "variable \"from\" { const = true }\n\
        terraform {\nrequired_providers {\ncore = { source = \"${var.from}/terraform\" }\n}\n}\n\
        resource \"terraform_data\" \"a\" { provider = core }\n";
    let files =
        [("plumb.toml", PLUMB), ("network/main.tf", main), ("network/.terraform.lock.hcl", "")];
    let text = refusal(&scene(&format!("{DEPLOYMENT}variables.from = 'acme'")), &files).await;
    assert!(text.contains("requires registry.terraform.io/acme/terraform"), "{text}");

    let scene = scene(&format!("{DEPLOYMENT}variables.from = 'terraform.io/builtin'"));
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let run = scene.plan_for_approval(&run).await;
    scene.approve(&run).await;
    success(scene.apply(&success(scene.validate(&run).await)).await);
}

#[tokio::test]
async fn a_secret_cannot_choose_a_module() {
    let main = "variable \"dir\" {\n  const = true\n  default = \"m\"\n}\nmodule \"m\" { source = \"./${var.dir}\" }\n";
    let files = [("plumb.toml", PLUMB), ("network/main.tf", main), ("network/m/main.tf", "")];
    let scene = scene(&format!("{DEPLOYMENT}variables.dir = {{ secret = 'a' }}"));
    let text = refusal(&scene, &files).await;
    assert!(text.contains("Secret value not allowed"), "{text}");
}

#[tokio::test]
async fn plumb_toml_can_skip_required_version() {
    let main =
        "terraform { required_version = \">= 1.99\" }\nresource \"terraform_data\" \"a\" {}\n";
    let scene = scene(DEPLOYMENT);
    let text = refusal(&scene, &[("plumb.toml", PLUMB), ("network/main.tf", main)]).await;
    assert!(text.contains("ignore_required_version = true"), "{text}");

    let project = format!("{PLUMB}[language]\nignore_required_version = true\n");
    let files = [("plumb.toml", project.as_str()), ("network/main.tf", main)];
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let run = scene.plan_for_approval(&run).await;
    scene.approve(&run).await;
    success(scene.apply(&success(scene.validate(&run).await)).await);
}

const PINNED: &str = "0123456789abcdef0123456789abcdef01234567";

/// A GitHub that has one module, at [`PINNED`] and at the tag `v1`.
fn github() -> Arc<FakeHost> {
    let module: BundleFiles = [("top/main.tf", "output \"o\" { value = 1 }")].into_iter().collect();
    let host = Arc::new(FakeHost::default());
    for reference in [PINNED, "v1"] {
        host.page(&format!("tar.gz/{reference}"), Response::new(module.to_archive().unwrap()));
    }
    host
}

/// Fetches a scheduled run that calls the module.
async fn fetch_module(
    scene: &Scene,
    host: &Arc<FakeHost>,
    mode: Mode,
    reference: &str,
) -> Result<Answer, StepError> {
    scene.settle_in().await;
    let source = RunSource::Commit(commit());
    let author = Author::Schedule;
    let new = NewRun {
        run: RunId::new(&*scene.environment.random),
        estate: "network".to_owned().try_into().unwrap(),
        kind: usual_kind(mode, &source, &author),
        source,
        before: None,
        author,
        authors: BTreeSet::new(),
        bundle: None,
        plan: None,
    };
    let states = scene.environment.run_states().await.unwrap();
    let run = states.begin_run(states.new_origin(&new)).await.unwrap().0.reference();
    let main = format!("module \"m\" {{ source = \"github.com/acme/vpc?ref={reference}\" }}");
    let hosted = Hosted::with(&[("plumb.toml", PLUMB), ("network/main.tf", &main)]);
    let network = ModuleNetwork { https: host.clone(), reach: Reach::Networks };
    let invocation = Invocation { run };
    Box::pin(run_control::fetch::fetch(&scene.environment, &hosted, &network, invocation)).await
}

#[tokio::test]
async fn only_scans_share_a_pinned_module() {
    let scene = scene(DEPLOYMENT);
    let host = github();
    let mut bundles = Vec::new();
    for (mode, downloads) in
        [(Mode::Plan, 1), (Mode::Drift, 2), (Mode::Drift, 2), (Mode::Deploy, 3), (Mode::Plan, 4)]
    {
        bundles.push(success(fetch_module(&scene, &host, mode, PINNED).await.unwrap()).bundle);
        assert_eq!(host.count("tar.gz"), downloads, "{mode}");
    }
    assert!(bundles.iter().all(|bundle| *bundle == bundles[0]));
}

#[tokio::test]
async fn scans_do_not_share_a_tag() {
    let scene = scene(DEPLOYMENT);
    let host = github();
    for downloads in [1, 2] {
        success(fetch_module(&scene, &host, Mode::Drift, "v1").await.unwrap());
        assert_eq!(host.count("tar.gz"), downloads);
    }
}

#[tokio::test]
async fn a_scan_gets_no_module_that_another_login_has_downloaded() {
    let login = "modules.git.'github.com' = { username = 'x', token = 'a' }";
    let mut scene = scene("");
    let project = scene.environment.project().unwrap();
    let local = LocalDeployment::new(project, scene.folder.path().join("local"));
    let settings = local.settings();
    let secret = local.secrets_folder().join("a");
    std::fs::create_dir_all(local.secrets_folder()).unwrap();
    std::fs::write(&secret, "secret-token").unwrap();
    std::fs::set_permissions(&secret, Permissions::from_mode(0o600)).unwrap();
    std::fs::write(&settings, format!("{DEPLOYMENT}{login}")).unwrap();
    scene.environment.local = Some(local);
    let host = Arc::new(FakeHost::default());
    let module: BundleFiles = [("top/main.tf", "# private")].into_iter().collect();
    host.page(&format!("tarball/{PINNED}"), Response::new(module.to_archive().unwrap()));
    host.json("?recursive=1", &json!({"tree": [], "truncated": false}));
    success(fetch_module(&scene, &host, Mode::Drift, PINNED).await.unwrap());

    std::fs::write(&settings, DEPLOYMENT).unwrap();
    let answer = fetch_module(&scene, &host, Mode::Drift, PINNED).await.unwrap();
    assert!(matches!(answer, Answer::Failed { .. }), "{answer:?}");
}

#[tokio::test]
async fn a_403_is_retried_only_for_a_rate_limit() {
    for (headers, message, is_limit) in [
        (&[("x-ratelimit-remaining", "0")][..], "", true),
        (&[("retry-after", "60")], "", true),
        (&[], "You have exceeded a secondary rate limit", true),
        (&[("x-ratelimit-remaining", "59")], "Forbidden", false),
    ] {
        let host = github();
        host.once("tar.gz", response(403, headers, &json!({"message": message})));
        match fetch_module(&scene(DEPLOYMENT), &host, Mode::Deploy, "v1").await {
            Err(error) => assert!(is_limit && error.is_retryable(), "{error}"),
            Ok(answer) => assert!(!is_limit && matches!(answer, Answer::Failed { .. })),
        }
    }
}
