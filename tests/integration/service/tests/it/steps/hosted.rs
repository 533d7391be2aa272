//! A repository behind the part of GitHub's API that `fetch` uses. Its branch `main` is at the
//! commit `1a2b`.

use async_trait::async_trait;
use modules::bundle::BundleFiles;
use providers::https::HttpsClient;
use run_model::host_error::RepositoryError;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use test_servers::{Page, Site};
use vcs::host::GitHub;
use vcs::repository::{Repositories, Repository};

pub(super) struct Hosted {
    site: Site,
    archive: Page,
}

impl Hosted {
    /// Every commit has these files.
    pub(super) fn with(files: &[(&str, &str)]) -> Hosted {
        let nested = files.iter().map(|(path, text)| (format!("infra/{path}"), (*text).to_owned()));
        let archive = Page::file(nested.collect::<BundleFiles>().to_archive().unwrap());
        let hosted = Hosted { site: Site::start_plain(), archive };
        hosted.commit("1a2b", &json!({"ahead_by": 0, "files": []}));
        hosted.points("ref/heads/main", "commit", "1a2b");
        hosted
    }

    /// Adds a commit, with its comparison to `main`.
    pub(super) fn commit(&self, sha: &str, compared: &Value) {
        self.site.put(format!("/repos/acme/infra/tarball/{sha}"), self.archive.clone());
        let path = format!("/repos/acme/infra/compare/1a2b...{sha}");
        self.site.put(path, Page::json(compared.to_string()));
    }

    /// Makes a ref or an annotated tag point at an object.
    pub(super) fn points(&self, from: &str, kind: &str, sha: &str) {
        let pointer = json!({"object": {"type": kind, "sha": sha}});
        self.site.put(format!("/repos/acme/infra/git/{from}"), Page::json(pointer.to_string()));
    }
}

#[async_trait]
impl Repositories for Hosted {
    async fn open(&self, repository: &str) -> Result<Arc<dyn Repository>, RepositoryError> {
        let https = Arc::new(HttpsClient::new(Duration::from_secs(60)));
        Ok(Arc::new(GitHub::new(https, repository, Some(&self.site.url("")), None)))
    }
}
