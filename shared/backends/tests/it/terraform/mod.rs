//! The backends `gcs`, `azurerm` and `remote`, against scripted responses in memory.
//! tests/e2e/backends runs them against emulators.

mod azure;
mod confinement;
mod gcs;
mod hcp;
mod outages;

use async_trait::async_trait;
use backends::terraform::{
    BackendEnvironment, BackendReader, BackendSettings, Confinement, LockHolder,
};
use bytes::Bytes;
use http::{Request, Response};
use language::files::{ConfinedDisk, Disk};
use providers::https::{Https, HttpsError};
use providers::services::{Credentials, Services};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;
use test_environment::{AwsAt, Counter, SetClock};

const STATE: &str = r#"{"version":4,"serial":1,"lineage":"l","resources":[]}"#;

/// The status of a response that never arrives.
const NEVER: u16 = 0;

/// Answers a request with the last response that was scripted for a part of its `METHOD URL`, or
/// else with 404.
#[derive(Default)]
struct Internet {
    responses: Mutex<Vec<(String, u16, String)>>,
    requests: Mutex<Vec<Request<Bytes>>>,
}

fn line(request: &Request<Bytes>) -> String {
    format!("{} {}", request.method(), request.uri())
}

#[async_trait]
impl Https for Internet {
    async fn send(&self, request: Request<Bytes>, _: u64) -> Result<Response<Bytes>, HttpsError> {
        let responses = self.responses.lock().unwrap().clone();
        let (status, body) = responses
            .iter()
            .rev()
            .find(|(part, ..)| line(&request).contains(part))
            .map_or((404, ""), |(_, status, body)| (*status, &**body));
        self.requests.lock().unwrap().push(request);
        if status == NEVER {
            std::future::pending::<()>().await;
        }
        let mut response =
            Response::builder().status(status).header("content-type", "application/json");
        if let Some(code) = body.strip_prefix("code:") {
            response = response.header("x-ms-error-code", code);
        }
        Ok(response.body(body.to_owned().into()).unwrap())
    }

    fn first_pause(&self) -> Duration {
        Duration::ZERO
    }
}

struct Scene {
    internet: Arc<Internet>,
    /// The root module and the home directory.
    folder: TempDir,
    /// The deployment's `backend_config`, if the backend is read in a run.
    deployed: Option<BTreeMap<String, String>>,
}

fn holder() -> LockHolder {
    LockHolder::new("ada", "test", &SetClock::at(1_000_000), &Counter::default())
}

impl Scene {
    fn new() -> Scene {
        Scene { internet: Arc::default(), folder: tempfile::tempdir().unwrap(), deployed: None }
    }

    fn respond(&self, to: &str, status: u16, body: impl ToString) {
        self.internet.responses.lock().unwrap().push((to.to_owned(), status, body.to_string()));
    }

    fn write(&self, name: &str, text: impl ToString) -> String {
        let path = self.folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text.to_string()).unwrap();
        path.display().to_string()
    }

    fn reader(&self, variables: &[(&str, &str)]) -> BackendReader {
        let folder = self.folder.path().to_str().unwrap();
        let variables = [&[("HOME", folder), ("PATH", folder)][..], variables].concat();
        let credentials = Credentials::of_environment(variables.iter().copied());
        let environment = BackendEnvironment {
            variables: variables.iter().map(|&(name, text)| (name.into(), text.into())).collect(),
            clock: Arc::new(SetClock::at(1_000_000)),
            hosts: Ok(Services::new(self.internet.clone(), credentials)),
            confinement: self.deployed.clone().map(|backend_config| Confinement {
                files: Arc::new(ConfinedDisk::new(Disk::new(folder), &[self.folder.path()])),
                backend_config,
            }),
        };
        BackendReader {
            directory: folder.into(),
            store_environment: Arc::new(AwsAt("https://aws.test".to_owned())),
            https: self.internet.clone(),
            environment: Some(Arc::new(environment)),
        }
    }

    /// Whether the default workspace has a state, or the error.
    async fn read(
        &self,
        backend: &BackendSettings,
        variables: &[(&str, &str)],
    ) -> Result<bool, String> {
        self.internet.requests.lock().unwrap().clear();
        let state = self.reader(variables).read(backend, "default").await;
        let outcome = state.map(|state| state.file.is_some()).map_err(|error| error.to_string());
        assert!(!format!("{outcome:?}").contains("canary"), "{outcome:?}");
        outcome
    }

    async fn assert_refused(
        &self,
        backend: &BackendSettings,
        variables: &[(&str, &str)],
        says: &str,
    ) {
        let error = self.read(backend, variables).await.unwrap_err();
        assert!(error.contains(says), "{error}");
    }

    /// The last request that contains `part`.
    fn request(&self, part: &str) -> Request<Bytes> {
        let requests = self.internet.requests.lock().unwrap();
        requests
            .iter()
            .rev()
            .find(|request| line(request).contains(part))
            .cloned()
            .unwrap_or_else(|| panic!("{part} is not among {requests:?}"))
    }

    fn header(&self, part: &str, name: &str) -> String {
        let request = self.request(part);
        request.headers().get(name).map_or("", |value| value.to_str().unwrap()).to_owned()
    }

    fn form(&self, part: &str) -> BTreeMap<String, String> {
        url::form_urlencoded::parse(self.request(part).body()).into_owned().collect()
    }
}

/// The settings in `usual`, overridden by those in `extra_settings`.
fn settings(kind: &str, usual: Json, extra_settings: Json) -> BackendSettings {
    let [usual, overrides] = [usual, extra_settings].map(|config| {
        let note = json!({ "backend": { "type": kind, "config": config } });
        BackendSettings::of_note(note.to_string().as_bytes()).unwrap().unwrap()
    });
    usual.overridden_by(overrides)
}
