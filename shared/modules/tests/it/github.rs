//! Modules on GitHub without git: archives, completed with the files that `export-ignore` omits.

use super::fixture::{Fixture, tar_gz};
use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use modules::{Reach, ReadyClients};
use project_settings::secrets::Secret;
use providers::https::{Https, HttpsError};
use providers::services::{Credentials, Services};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

const CODELOAD: &str = "https://codeload.github.com/acme/vpc/tar.gz/v1";
const RAW: &str = "https://raw.githubusercontent.com/acme/vpc/v1";
const API: &str = "https://api.github.com/repos/acme/vpc";
const INSTALLED: &str = "root/.terraform/modules/m/subnets.tf";

/// Serves fixed responses by URL, and records the requests.
struct GitHub(BTreeMap<String, Bytes>, Mutex<Vec<String>>);

#[async_trait]
impl Https for GitHub {
    async fn send(&self, request: Request<Bytes>, _: u64) -> Result<Response<Bytes>, HttpsError> {
        let url = request.uri().to_string();
        let body = self.0.get(&url).cloned();
        self.1.lock().unwrap().push(url);
        let status = if body.is_some() { 200 } else { 404 };
        Ok(Response::builder().status(status).body(body.unwrap_or_default()).unwrap())
    }
}

fn fixture(pages: Vec<(String, Bytes)>) -> (Fixture, Arc<GitHub>) {
    let github = Arc::new(GitHub(pages.into_iter().collect(), Mutex::default()));
    let mut fixture =
        Fixture::new("module \"m\" {\n  source = \"github.com/acme/vpc?ref=v1\"\n}\n");
    let services = Arc::new(Services::new(github.clone(), Credentials::default()));
    fixture.packages.clients = Box::new(ReadyClients { services, https: github.clone() });
    fixture.packages.git = None;
    fixture.packages.reach = Reach::Networks;
    (fixture, github)
}

fn archive() -> Bytes {
    tar_gz(&[("vpc-1/main.tf", "")])
}

fn tree(paths: impl IntoIterator<Item = String>) -> (String, Bytes) {
    let entries =
        paths.into_iter().map(|path| json!({"path": path, "mode": "100644", "sha": "b10b"}));
    let tree = json!({"tree": entries.collect::<Vec<_>>(), "truncated": false});
    (format!("{API}/git/trees/v1?recursive=1"), tree.to_string().into())
}

#[tokio::test]
async fn a_public_module_without_export_ignore_needs_no_api_request() {
    let (fixture, github) = fixture(vec![(CODELOAD.into(), archive())]);
    fixture.install().await.assert_installed();
    assert!(github.1.lock().unwrap().iter().all(|url| !url.starts_with(API)));
}

#[tokio::test]
async fn omitted_files_of_a_public_module_are_restored() {
    let (fixture, _) = fixture(vec![
        (CODELOAD.into(), archive()),
        (
            format!("{RAW}/.gitattributes"),
            ".gitattributes export-ignore\nsubnets.tf export-ignore\n".into(),
        ),
        tree([".gitattributes", "main.tf", "subnets.tf"].map(String::from)),
        (format!("{RAW}/subnets.tf"), "# subnets\n".into()),
    ]);
    fixture.install().await.assert_installed();
    assert_eq!(fixture.read(INSTALLED), "# subnets\n");
}

#[tokio::test]
async fn a_token_restores_them_through_the_api_or_the_module_is_refused() {
    let many = (0..201).map(|n| format!("{n}.tf")).collect();
    for (paths, restored) in [(vec!["subnets.tf".to_owned()], true), (many, false)] {
        let blob = json!({"content": "IyBzdWJu\nZXRzCg==\n", "encoding": "base64"}).to_string();
        let (mut fixture, _) = fixture(vec![
            (format!("{API}/tarball/v1"), archive()),
            tree(paths),
            (format!("{API}/git/blobs/b10b"), blob.into()),
        ]);
        fixture.packages.github_token = Some(Secret::new("token"));
        let outcome = fixture.install().await;
        if restored {
            assert_eq!(fixture.read(INSTALLED), "# subnets\n", "{:?}", outcome.errors);
        } else {
            outcome.assert_refused("Failed to download module", "it omits 0.tf and 200 other");
        }
    }
}
