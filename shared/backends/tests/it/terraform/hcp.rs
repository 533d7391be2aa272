use super::{NEVER, STATE, Scene, holder, settings};
use backends::remote_state::StateFiles;
use backends::resolver::{KnownEstates, Location, Resolver};
use backends::state_source::{StateSource, TerraformState};
use backends::terraform::{Absence, BackendError, BackendSettings, Held};
use backends::tfe_outputs;
use engine_model::environment::identifiers::Principal;
use project_settings::workspace::WorkspaceName;
use project_settings::{Project, unnamed_estate};
use providers::{ReadDataSourceRequest, ReadDataSourceResponse, Response};
use records::Opening;
use serde_json::{Value as Json, json};
use std::sync::Arc;
use std::time::Duration;
use test_environment::{Counter, Nowhere, SetClock};
use test_kit::{TestProvider, TestProviders};
use values::address::ProviderAddress;
use values::{Type, Value};

const WORKSPACE: &str = "GET https://app.terraform.io/api/v2/organizations/acme/workspaces/net";
const VERSION: &str = "/api/v2/workspaces/ws-1/current-state-version";
const DOWNLOAD: &str = "https://archive.test/1";
const TOKEN: (&str, &str) = ("TF_TOKEN_app_terraform_io", "canary");

fn backend(kind: &str, overrides: Json) -> BackendSettings {
    settings(kind, json!({ "organization": "acme", "workspaces": { "name": "net" } }), overrides)
}

fn workspace(may_read: bool) -> Json {
    json!({
        "data": {
            "id": "ws-1",
            "attributes": { "permissions": { "can-read-state-versions": may_read } },
        },
    })
}

fn scene() -> Scene {
    let scene = Scene::new();
    scene.respond("/.well-known/terraform.json", 200, r#"{"tfe.v2":"/api/v2/"}"#);
    scene.respond(WORKSPACE, 200, workspace(true));
    let version = json!({ "id": "sv-1", "attributes": { "hosted-state-download-url": DOWNLOAD } });
    scene.respond(VERSION, 200, json!({ "data": version }));
    scene.respond(DOWNLOAD, 200, STATE);
    scene
}

#[tokio::test]
async fn the_token_goes_only_to_its_host() {
    let scene = scene();
    let cloud = backend("cloud", json!({ "organization": "" }));
    let organization = ("TF_CLOUD_ORGANIZATION", "acme");
    scene.assert_refused(&cloud, &[organization], "TF_TOKEN_app_terraform_io").await;
    assert!(scene.internet.requests.lock().unwrap().is_empty());
    assert_eq!(scene.read(&cloud, &[TOKEN, organization]).await, Ok(true));
    assert_eq!(scene.header(VERSION, "authorization"), "Bearer canary");
    assert_eq!(scene.header(DOWNLOAD, "authorization"), "");
}

#[tokio::test]
async fn a_404_counts_as_no_state_only_if_the_token_may_read_states() {
    let scene = scene();
    let remote = backend("remote", json!({}));
    scene.respond(VERSION, 404, "");
    assert_eq!(scene.read(&remote, &[TOKEN]).await, Ok(false));
    scene.respond(WORKSPACE, 200, workspace(false));
    scene.assert_refused(&remote, &[TOKEN], "may not read").await;
    scene.respond(WORKSPACE, 404, "");
    scene.assert_refused(&remote, &[TOKEN], "may not see it").await;
}

#[tokio::test]
async fn only_a_workspace_that_exists_is_proven_new() {
    let scene = scene();
    scene.respond(VERSION, 404, "");
    scene.respond("/workspaces?", 200, json!({ "data": [{ "attributes": { "name": "net" } }] }));
    let terraform = |workspace: &str| {
        TerraformState::new(
            backend("remote", json!({ "workspaces": { "prefix": "n" } })),
            WorkspaceName::new(workspace).unwrap(),
            unnamed_estate().unwrap(),
            scene.reader(&[TOKEN]),
            Arc::new(language::files::Memory::new()),
            Arc::new(SetClock::at(1_000_000)),
            Arc::new(Counter::default()),
        )
    };
    assert!(matches!(terraform("et").for_showing(None).await, Ok(StateSource::Empty)));
    let settings = backend("remote", json!({ "workspaces": { "prefix": "n" } }));
    assert_eq!(scene.reader(&[TOKEN]).confirm_absence(&settings).await.unwrap(), Absence::Proven);
    assert!(terraform("et").other_workspaces().await.is_empty());
    for missing in ["default", "other"] {
        let Ok(StateSource::Unknown(error)) = terraform(missing).for_showing(None).await else {
            panic!("{missing} counts as new")
        };
        assert!(error.to_string().contains("have a Terraform state: et."), "{error}");
    }
}

#[tokio::test]
async fn an_empty_download_is_an_error() {
    let scene = scene();
    scene.respond(DOWNLOAD, 200, "");
    scene.assert_refused(&backend("remote", json!({})), &[TOKEN], "is empty").await;
}

#[tokio::test]
async fn a_failed_attempt_to_lock_reports_the_lock_that_is_held() {
    let scene = scene();
    let remote = backend("remote", json!({}));
    let state = scene.reader(&[TOKEN]).open(&remote, "default", holder()).await.unwrap();
    scene.respond("actions/lock", 403, "");
    assert!(matches!(state.lock().await, Err(BackendError::Unwritable { .. })));
    scene.respond(WORKSPACE, 200, json!({ "data": { "attributes": { "locked": true } } }));
    assert!(matches!(state.lock().await, Err(BackendError::Locked { .. })));
}

#[tokio::test]
async fn the_lock_of_a_cancelled_write_to_the_mirror_is_released() {
    let scene = scene();
    let terraform = TerraformState::new(
        backend("remote", json!({})),
        WorkspaceName::default(),
        unnamed_estate().unwrap(),
        scene.reader(&[TOKEN]),
        Arc::new(language::files::Memory::new()),
        Arc::new(SetClock::at(1_000_000)),
        Arc::new(Counter::default()),
    );
    let mirror = terraform.as_mirror(&terraform.scratch_estate().unwrap()).await.unwrap();
    scene.respond("/actions/", 200, "{}");
    scene.respond(VERSION, NEVER, "");
    let write = mirror.write(STATE.into(), Some(Held { content: STATE.into(), version: None }));
    assert!(tokio::time::timeout(Duration::ZERO, write).await.is_err());
    mirror.release().await.unwrap();
    assert_eq!(scene.request("/actions/").uri().path(), "/api/v2/workspaces/ws-1/actions/unlock");
}

#[tokio::test]
async fn tags_select_the_workspaces() {
    let scene = scene();
    for (tags, query) in [
        (json!(["a", "b"]), "search%5Btags%5D=a%2Cb"),
        (json!({ "team": "web" }), "filter%5Btagged%5D%5B0%5D%5Bvalue%5D=web"),
    ] {
        scene.respond(query, 200, json!({ "data": [{ "attributes": { "name": "net" } }] }));
        let cloud = backend("cloud", json!({ "workspaces": { "tags": tags } }));
        let reader = scene.reader(&[TOKEN]);
        assert_eq!(Vec::from_iter(reader.workspaces(&cloud).await.unwrap()), ["net"]);
        assert!(reader.read(&cloud, "net").await.unwrap().file.is_some());
        scene.assert_refused(&cloud, &[TOKEN], "no default workspace").await;
        // The workspace exists, but the tags select only one with a similar name.
        scene.respond(query, 200, json!({ "data": [{ "attributes": { "name": "network" } }] }));
        let error = reader.read(&cloud, "net").await.unwrap_err().to_string();
        assert!(error.contains("lacks the block's tags"), "{error}");
        assert!(reader.open(&cloud, "net", holder()).await.is_err());
    }
}

/// A `tfe` provider whose every data source is the string `from HCP`.
fn tfe(address: &ProviderAddress) -> TestProvider<()> {
    TestProvider::new(address, ()).on_read_data_source(|(), _| async {
        let state = Value::string("from HCP");
        Ok(Response::ok(ReadDataSourceResponse { state, deferred: None }))
    })
}

/// Reads `tfe_outputs` of the workspace `net`, in a project with one estate.
async fn outputs(scene: &Scene) -> Response<Value> {
    let root = scene.folder.path().to_owned();
    let estates = KnownEstates {
        working_directory: root.clone(),
        project: Project::parse("[estates.default]\ndirectory = \".\"", [], None).unwrap(),
        root,
        store: "store".into(),
        store_environment: Arc::new(Nowhere),
        clock: Arc::new(SetClock::at(1_000_000)),
        random: Arc::new(Counter::default()),
    };
    let reader = scene.reader(&[("TFE_TOKEN", "canary"), ("TFE_ORGANIZATION", "acme")]);
    let states = StateFiles::new(Arc::new(language::files::Memory::new()));
    let states = Arc::new(states.with_estates(estates).with_backends(reader));
    let address = ProviderAddress::implied("tfe");
    let providers = tfe_outputs::redirect(Arc::new(TestProviders::new(tfe)), states);
    let unset = ["id", "organization", "values", "nonsensitive_values"];
    let unset = unset.map(|name| (name, Value::dynamic_null()));
    let config = Value::object(unset.into_iter().chain([("workspace", Value::string("net"))]));
    let request = ReadDataSourceRequest {
        ty: "tfe_outputs".into(),
        config,
        provider_meta: None,
        deferral_allowed: false,
    };
    let provider = providers.start(&address).await.unwrap();
    provider.read_data_source(request).await.unwrap().map(|read| read.state)
}

#[tokio::test]
async fn tfe_outputs_are_never_silently_stale() {
    let scene = scene();
    let from_hcp = Some(Value::string("from HCP"));
    let pointing = |mirrored: &str| {
        let config =
            json!({ "value": { "id": "1", "store": "s", "estate": "e", "mirrored": mirrored } });
        let pointer = json!([{
            "mode": "data",
            "type": "terraform_remote_state",
            "name": "plumbline_records",
            "instances": [{ "attributes": { "config": config } }],
        }]);
        STATE.replace("[]", &pointer.to_string())
    };
    for current in [STATE.to_owned(), pointing("true")] {
        scene.respond(DOWNLOAD, 200, current);
        let read = outputs(&scene).await;
        assert_eq!(&read.value, &from_hcp);
        assert_eq!(read.diagnostics.len(), 0);
    }
    scene.respond(DOWNLOAD, 200, pointing("false"));
    let read = outputs(&scene).await;
    assert!(read.has_errors() && read.diagnostics[0].detail.contains("handed over"), "{read:?}");
    scene.respond(DOWNLOAD, 403, "");
    let read = outputs(&scene).await;
    assert_eq!(&read.value, &from_hcp);
    assert_eq!(read.diagnostics.len(), 1);
    assert!(!read.has_errors());
}

/// A project whose estate has replaced `acme/net` on a host, with the organization from the
/// environment.
async fn migrated(host: &str) -> Scene {
    let scene = scene();
    let state = json!({ "version": 4, "serial": 1, "lineage": host, "outputs": {
        "zones": { "value": ["a"], "type": ["set", "string"] },
        "password": { "value": "p", "type": "string", "sensitive": true },
    } });
    let state = engine_model::state_file::read(state.to_string().as_bytes()).unwrap();
    let location =
        Location::in_directory(scene.folder.path().join("store"), unnamed_estate().unwrap());
    let cloud = backend("cloud", json!({ "organization": null, "hostname": host }));
    let reader = scene.reader(&[("TF_CLOUD_ORGANIZATION", "acme")]);
    let location = location.standing_for(reader.full_location(&cloud));
    let clock = Arc::new(SetClock::at(1_000_000));
    let random = Arc::new(Counter::default());
    let opened =
        Resolver::new(Arc::new(Nowhere), clock, random).open(&location, Opening::Create).await;
    let (estate, _) = opened.unwrap().unwrap();
    estate
        .take_over(&state, &Default::default(), "net", &Principal::from_stored("ada"))
        .await
        .unwrap();
    scene
}

#[tokio::test]
async fn a_workspace_of_the_same_name_on_another_host_is_another_state() {
    let read = outputs(&migrated("tfe.test").await).await;
    assert_eq!(read.value, Some(Value::string("from HCP")));
}

#[tokio::test]
async fn tfe_outputs_of_a_migrated_workspace_come_from_its_records() {
    let scene = migrated("App.Terraform.io").await;
    scene.respond(DOWNLOAD, 200, STATE.replace("\"l\"", "\"App.Terraform.io\""));
    let read = outputs(&scene).await;
    assert!(read.diagnostics.is_empty(), "{read:?}");
    let read = read.value.unwrap();
    let zones = Value::list(Type::String, vec![Value::string("a")]);
    assert_eq!(read.attribute("id"), Some(Value::string("acme-net")));
    let all_values = Value::object([("zones", zones.clone()), ("password", Value::string("p"))]);
    assert_eq!(read.attribute("values"), Some(all_values));
    assert_eq!(read.attribute("nonsensitive_values"), Some(Value::object([("zones", zones)])));
}
