//! Which state a deployed estate is planned from: Terraform's, or that of a workspace.

use super::{DEPLOYMENT, PLUMB, Scene, scene, success};
use engine_model::environment::identifiers::Principal;
use engine_model::record_format::key::EstateName;
use engine_model::state::backend_location::BackendLocation;
use engine_transaction::estate::Estate;
use run_model::protection::ESTATES_VARIABLE;
use run_model::reference::{Answer, Mode, Outcome};
use std::sync::Arc;
use test_environment::OneBucket;
use test_servers::{BucketServer, HttpBackend, Page, Site};

const OUTPUT: &str = "output \"o\" { value = \"new\" }\n";

fn state(serial: u64, value: &str) -> String {
    format!(
        r#"{{"version":4,"serial":{serial},"lineage":"l","outputs":{{"o":{{"value":"{value}","type":"string"}}}},"resources":[]}}"#
    )
}

/// A root module whose backend lacks only its key.
fn in_bucket(server: &BucketServer) -> String {
    let bucket = BucketServer::BUCKET;
    let endpoint = server.endpoint();
    format!(
        "terraform {{\n  backend \"s3\" {{\n    bucket = {bucket:?}\n    endpoints = {{ s3 = {endpoint:?} }}\n    use_path_style = true\n  }}\n}}\n{OUTPUT}"
    )
}

fn deployed(settings: &str) -> Scene {
    let mut scene = scene("");
    scene.environment.store_environment = Arc::new(OneBucket);
    configure(&scene, settings);
    scene
}

fn configure(scene: &Scene, settings: &str) {
    let text =
        format!("{DEPLOYMENT}approvals.required = false\nbackend_config.key = 'net'\n{settings}");
    std::fs::write(scene.folder.path().join("deployment"), text).unwrap();
}

async fn plan(scene: &Scene, run: &str, mode: Mode, main: &str) -> Answer {
    let files = [("plumb.toml", PLUMB), ("network/main.tf", main)];
    scene.plan(&success(scene.fetch(&scene.begin(run, mode).await, &files).await)).await
}

async fn refusal(scene: &Scene, answer: Answer) -> String {
    let Answer::Failed { run, code } = answer else { panic!("{answer:?}") };
    let text = scene.report(&run, Outcome::Failed, Some(&code)).await.text;
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

async fn estate(scene: &Scene, name: &str) -> Estate {
    let environment = &scene.environment;
    let name = EstateName::new(name).unwrap();
    let records = environment.stores(&name).await.unwrap().records;
    Estate::open(records, "", name, environment.clock.clone(), environment.random.clone()).unwrap()
}

#[tokio::test]
async fn a_read_only_estate_is_planned_from_terraforms_state_and_never_applied() {
    let server = BucketServer::start();
    server.put("env:/prod/net", state(3, "old"));
    let scene = deployed("read_only = true\nworkspace = 'prod'");
    let main = in_bucket(&server);
    for (id, mode) in [("r1", Mode::Plan), ("r2", Mode::Deploy), ("r3", Mode::Drift)] {
        let Answer::NothingToDo { run } = plan(&scene, id, mode, &main).await else {
            panic!("{id} failed or would be applied")
        };
        let text = scene.report(&run, Outcome::Planned, None).await.text;
        assert!(text.contains("s3://records/env:/prod/net"), "{text}");
        assert!(text.contains(r#""old" -> "new""#), "{text}");
    }
    assert!(estate(&scene, "network..prod").await.read_header().await.unwrap().is_none());
    assert!(!server.take_received().iter().any(|request| request.is_write()));

    configure(&scene, "workspace = 'prod'");
    let message = refusal(&scene, plan(&scene, "r4", Mode::Deploy, &main).await).await;
    assert!(message.contains("migrate"), "{message}");
}

#[tokio::test]
async fn changes_by_terraform_after_the_migration_stop_plan_and_apply() {
    let server = BucketServer::start();
    server.put("net", state(3, "old"));
    let scene = deployed("");
    let main = in_bucket(&server);
    let migrated = engine_model::state_file::read(state(3, "old").as_bytes()).unwrap();
    let by = Principal::from_stored("ada");
    estate(&scene, "network")
        .await
        .take_over(&migrated, &Default::default(), "net", &by)
        .await
        .unwrap();
    let run = success(plan(&scene, "r1", Mode::Deploy, &main).await);

    server.put("net", state(4, "theirs"));
    let of_apply = refusal(&scene, scene.apply(&run).await).await;
    let of_plan = refusal(&scene, plan(&scene, "r2", Mode::Deploy, &main).await).await;
    for message in [of_apply, of_plan] {
        assert!(message.contains("has changes (serial 4)"), "{message}");
    }
}

#[tokio::test]
async fn a_pointer_to_another_store_stops_a_run_and_is_not_followed() {
    let server = BucketServer::start();
    let pointer = r#"[{"mode":"data","type":"terraform_remote_state","name":"plumbline_records","instances":[
        {"attributes":{"config":{"value":{"id":"1","store":"s3://records/elsewhere","estate":"network"}}}}]}]"#;
    server.put("net", state(3, "old").replace("[]", pointer));
    for settings in ["", "read_only = true"] {
        let scene = deployed(settings);
        let message =
            refusal(&scene, plan(&scene, "r1", Mode::Plan, &in_bucket(&server)).await).await;
        assert!(message.contains("was handed over"), "{message}");
    }
    assert!(server.take_received().iter().all(|request| !request.key.contains("elsewhere")));
}

#[tokio::test]
async fn a_workspace_has_its_own_records_and_a_mistyped_one_is_refused() {
    let main = "output \"o\" { value = terraform.workspace }\n";
    let scene = deployed("workspace = 'prod'");
    let run = success(plan(&scene, "r1", Mode::Deploy, main).await);
    assert!(matches!(scene.apply(&run).await, Answer::Success { .. }));
    scene.report(&run, Outcome::Applied, None).await;
    let outputs = estate(&scene, "network..prod").await.outputs().await.unwrap();
    assert_eq!(outputs["o"].value.as_str(), Some("prod"));

    for (id, settings) in [("r2", "workspace = 'prdo'"), ("r3", "")] {
        configure(&scene, settings);
        let message = refusal(&scene, plan(&scene, id, Mode::Deploy, main).await).await;
        assert!(message.contains("another workspace"), "{message}");
    }
    configure(&scene, "workspace = 'default'");
    let run = success(plan(&scene, "r4", Mode::Deploy, main).await);
    configure(&scene, "workspace = 'default'\nread_only = true");
    scene.settle_in().await;
    let message = refusal(&scene, scene.apply(&run).await).await;
    assert!(message.contains("read-only"), "{message}");
}

#[tokio::test]
async fn a_backend_in_another_cloud_is_read_with_the_estates_environment() {
    let site = Site::start_plain();
    site.put("/b/states/o/net%2Fdefault.tfstate?alt=media", Page::json(state(3, "old")));
    let main = format!(
        "terraform {{\n  backend \"gcs\" {{\n    bucket = \"states\"\n    prefix = \"net\"\n    storage_custom_endpoint = {:?}\n  }}\n}}\n{OUTPUT}",
        site.url("/")
    );
    let settings = "read_only = true\nenvironment.GOOGLE_OAUTH_ACCESS_TOKEN = 'of-the-estate'";
    let unconfirmed = scene(&format!("{DEPLOYMENT}{settings}"));
    let message = refusal(&unconfirmed, plan(&unconfirmed, "r1", Mode::Plan, &main).await).await;
    assert!(
        message.contains("comes from the commit") && site.take_visits().is_empty(),
        "{message}"
    );

    let settings =
        format!("{settings}\nbackend_config.storage_custom_endpoint = {:?}", site.url("/"));
    let scene = scene(&format!("{DEPLOYMENT}{settings}"));
    let Answer::NothingToDo { run } = plan(&scene, "r1", Mode::Plan, &main).await else {
        panic!("the plan failed or would be applied")
    };
    let text = scene.report(&run, Outcome::Planned, None).await.text;
    assert!(text.contains(r#""old" -> "new""#), "{text}");
    assert_eq!(site.take_visits()[0].authorization.as_deref(), Some("Bearer of-the-estate"));
}

#[tokio::test]
async fn a_prefix_that_is_added_after_the_handover_names_another_state() {
    let site = Site::start_plain();
    let settings = format!(
        "backend_config.storage_custom_endpoint = {:?}\nbackend_config.access_token = 'token'",
        site.url("/")
    );
    let scene = scene(&format!("{DEPLOYMENT}{settings}"));
    let recorded =
        [("type", "gcs"), ("bucket", "b")].map(|(name, value)| (name.to_owned(), value.to_owned()));
    let estate = estate(&scene, "network").await.for_backend(BackendLocation(recorded.into()));
    let migrated = engine_model::state_file::read(state(3, "old").as_bytes()).unwrap();
    estate
        .take_over(&migrated, &Default::default(), "net", &Principal::from_stored("ada"))
        .await
        .unwrap();
    let main = format!(
        "terraform {{\nbackend \"gcs\" {{\nbucket = \"b\"\nprefix = \"p\"\n}}\n}}\n{OUTPUT}"
    );
    // If the migration did not mark Terraform's state, the recorded backend settings may be
    // incomplete.
    assert!(!matches!(plan(&scene, "r1", Mode::Plan, &main).await, Answer::Failed { .. }));

    estate.begin_handover(estate.read_header().await.unwrap().unwrap(), Some(3)).await.unwrap();
    let message = refusal(&scene, plan(&scene, "r2", Mode::Plan, &main).await).await;
    assert!(message.contains("the records stand for the state in"), "{message}");
}

#[tokio::test]
async fn the_backends_state_is_kept_as_the_mirror() {
    let server = HttpBackend::start();
    server.put(state(3, "old"));
    let main = format!(
        "terraform {{\n  backend \"http\" {{ address = {:?} }}\n}}\n{OUTPUT}",
        server.address()
    );
    let scene = scene(&format!("{DEPLOYMENT}approvals.required = false\nmirror = 'backend'"));
    let migrated = engine_model::state_file::read(state(3, "old").as_bytes()).unwrap();
    let by = Principal::from_stored("ada");
    estate(&scene, "network")
        .await
        .take_over(&migrated, &Default::default(), "net", &by)
        .await
        .unwrap();
    let run = success(plan(&scene, "r1", Mode::Deploy, &main).await);
    assert!(matches!(scene.apply(&run).await, Answer::Success { .. }));
    let mirror: serde_json::Value = serde_json::from_slice(&server.state().unwrap()).unwrap();
    assert_eq!(mirror["outputs"]["o"]["value"], "new");
}

/// A scene whose estate was migrated from the bucket, with that state as its mirror.
async fn with_default_mirror(server: &BucketServer, settings: &str) -> Scene {
    server.put("net", state(3, "old"));
    let scene = deployed(settings);
    let migrated = engine_model::state_file::read(state(3, "old").as_bytes()).unwrap();
    let estate = estate(&scene, "network").await;
    let by = Principal::from_stored("ada");
    estate.take_over(&migrated, &Default::default(), "net", &by).await.unwrap();
    estate.choose_mirror(true).await.unwrap();
    scene
}

fn mirrored_output(server: &BucketServer) -> serde_json::Value {
    let state: serde_json::Value = serde_json::from_slice(&server.get("net").unwrap()).unwrap();
    state["outputs"]["o"]["value"].clone()
}

#[tokio::test]
async fn a_denied_mirror_fails_the_run_and_the_next_run_repairs_it() {
    let server = BucketServer::start();
    let scene = with_default_mirror(&server, "").await;
    let main = in_bucket(&server);
    server.intercept(|request| {
        request.is_write().then(|| test_servers::Answer::s3_error(403, "AccessDenied", "No"))
    });
    let run = success(plan(&scene, "r1", Mode::Deploy, &main).await);
    let message = refusal(&scene, scene.apply(&run).await).await;
    assert!(message.contains("s3:PutObject"), "{message}");
    let outputs = estate(&scene, "network").await.outputs().await.unwrap();
    assert_eq!(outputs["o"].value.as_str(), Some("new"));

    server.pass_all();
    let run = success(plan(&scene, "r2", Mode::Deploy, &main).await);
    assert!(matches!(scene.apply(&run).await, Answer::Success { .. }));
    scene.report(&run, Outcome::Applied, None).await;
    assert_eq!(mirrored_output(&server), "new");
    assert!(matches!(plan(&scene, "r3", Mode::Deploy, &main).await, Answer::NothingToDo { .. }));
}

#[tokio::test]
async fn a_setting_or_protection_ends_the_default_mirror() {
    for (settings, protected) in [("mirror = 'off'", ""), ("", "network")] {
        let server = BucketServer::start();
        let mut scene = with_default_mirror(&server, settings).await;
        scene.environment.variables.insert(ESTATES_VARIABLE.to_owned(), protected.to_owned());
        let run = success(plan(&scene, "r1", Mode::Deploy, &in_bucket(&server)).await);
        assert!(matches!(scene.apply(&run).await, Answer::Success { .. }));
        assert_eq!(mirrored_output(&server), "old");
        let header = estate(&scene, "network").await.read_header().await.unwrap().unwrap();
        assert!(!header.mirrors_state());
    }
}

#[tokio::test]
async fn an_estate_that_is_proven_new_is_created_by_its_apply() {
    let server = BucketServer::start();
    let scene = deployed("");
    let main = in_bucket(&server);
    let run = success(plan(&scene, "r1", Mode::Deploy, &main).await);
    let estate = estate(&scene, "network").await;
    assert!(estate.origin().await.unwrap().is_none());
    assert!(matches!(scene.apply(&run).await, Answer::Success { .. }));
    assert_eq!(estate.origin().await.unwrap().unwrap().backend.unwrap().0["key"], "net");
}

#[tokio::test]
async fn an_empty_workspace_is_not_new_while_others_have_a_state_unless_it_is_confirmed() {
    let server = BucketServer::start();
    server.put("env:/prod/net", state(3, "old"));
    let main = in_bucket(&server);
    for settings in ["", "workspace = 'prdo'"] {
        let scene = deployed(settings);
        let message = refusal(&scene, plan(&scene, "r1", Mode::Deploy, &main).await).await;
        assert!(message.contains("have a Terraform state: prod."), "{message}");
    }
    success(plan(&deployed("workspace = 'default'"), "r1", Mode::Deploy, &main).await);
    let scene = deployed("workspace = 'pr-7'");
    estate(&scene, "network").await.note_workspace("pr-7").await.unwrap();
    success(plan(&scene, "r1", Mode::Deploy, &main).await);
}
