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
        self.compare("1a2b", sha, compared);
    }

    pub(super) fn compare(&self, base: &str, head: &str, compared: &Value) {
        let path = format!("/repos/acme/infra/compare/{base}...{head}");
        self.site.put(path, Page::json(compared.to_string()));
    }

    /// Moves `main` from the first of these commits to the last. Each changes one file.
    pub(super) fn advance(&self, commits: &[(&str, &str)]) {
        for (end, (head, _)) in commits.iter().enumerate() {
            self.site.put(format!("/repos/acme/infra/tarball/{head}"), self.archive.clone());
            self.points("ref/heads/main", "commit", head);
            for (start, (base, _)) in commits[..end].iter().enumerate() {
                let added = &commits[start + 1..=end];
                let shas: Value = added.iter().map(|(sha, _)| json!({"sha": sha})).collect();
                let files: Value =
                    added.iter().map(|(_, file)| json!({"filename": file})).collect();
                let count = added.len();
                let ahead =
                    json!({"ahead_by": count, "behind_by": 0, "commits": shas, "files": files});
                self.compare(base, head, &ahead);
                let behind = json!({"ahead_by": 0, "behind_by": count, "commits": [], "files": []});
                self.compare(head, base, &behind);
            }
        }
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
