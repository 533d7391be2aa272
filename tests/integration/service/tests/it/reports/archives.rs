//! Archives that lack files of their commit, and the download that all estates share.

use super::rig::{FILES, PROJECT, Rig, rig};
use crate::reports::hosts::served_by;
use crate::steps::success;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use engine_model::environment::clock::Clock;
use http::Response;
use modules::bundle::{ArchiveLayout, Bounds, BundleFiles, CommitFiles, Gap, GapKind};
use run_model::deployment::Deployment;
use run_model::reference::{Answer, Mode, Outcome, RunReference};
use run_store::artifact;
use serde_json::{Value, json};
use test_runs::fake_host::{GITHUB, GITLAB, response, sha};
use vcs::clones::Clones;
use vcs::repository::{Comparison, Repositories};

const DATABASE: &str = "resource \"terraform_data\" \"database\" {}\n";
const POINTER: &str = "version https://git-lfs.github.com/spec/v1\n\
    oid sha256:4d7a214614ab2935c943f9e0ff69d22eadbb8f32b1258daaa5e2ca24d17e2393\nsize 12345\n";

impl Rig {
    /// Serves the tree of commit `a` on GitHub, from paths and modes.
    fn tree(&self, entries: &[(&str, &str)]) {
        let entry =
            |(path, mode): &(&str, &str)| json!({"path": path, "mode": mode, "sha": "b10b"});
        let tree =
            json!({"tree": entries.iter().map(entry).collect::<Value>(), "truncated": false});
        self.host.json(&format!("git/trees/{}?recursive=1", sha('a')), &tree);
    }

    async fn begin_a(&self, estate: &str) -> RunReference {
        self.begin(estate, Mode::Deploy, self.commit('a', None), None).await
    }

    /// The stored files of the estate `network` at commit `a`, or the text of the refusal.
    pub(super) async fn fetched(&self) -> Result<BundleFiles, String> {
        let run = match self.fetch(&self.begin_a("network").await).await.unwrap() {
            Answer::Failed { run, code } => {
                let text = self.scene.report(&run, Outcome::Failed, Some(&code)).await.text;
                return Err(text.split_whitespace().collect::<Vec<_>>().join(" "));
            }
            answer => success(answer),
        };
        let stores = self.scene.environment.stores(&run.estate.0).await.unwrap();
        let archive = artifact::get(&*stores.artifacts, &run.bundle.unwrap()).await.unwrap();
        Ok(BundleFiles::from_archive(&*archive, ArchiveLayout::Stored, Bounds::default()).unwrap())
    }
}

#[tokio::test]
async fn github_restores_an_export_ignored_file_even_if_gitattributes_hides_itself() {
    let rig = rig(GITHUB).await;
    rig.archive('a', FILES);
    rig.tree(&[("network", "040000"), ("network/main.tf", "100644"), ("network/db.tf", "100644")]);
    let content = format!("{}\n", STANDARD.encode(DATABASE));
    rig.host.json("git/blobs/b10b", &json!({"content": content, "encoding": "base64"}));
    assert_eq!(rig.fetched().await.unwrap().get("network/db.tf").unwrap().content, DATABASE);
    assert_eq!(rig.host.count("git/blobs"), 1);
}

#[tokio::test]
async fn gitlab_restores_it_from_any_page_of_the_tree() {
    let rig = rig(GITLAB).await;
    rig.archive('a', FILES);
    let entry = |id, path| json!([{"id": id, "type": "blob", "path": path, "mode": "100644"}]);
    let link = "<https://git.example.com/api/v4/projects/1/repository/tree?page_token=a1&per_page=100>; rel=\"next\"";
    rig.host
        .page("pagination=keyset", response(200, &[("link", link)], &entry("a1", "plumb.toml")));
    rig.host.json("page_token=a1", &entry("b2", "network/db.tf"));
    rig.host.page("blobs/b2/raw", Response::new(DATABASE.into()));
    assert_eq!(rig.fetched().await.unwrap().get("network/db.tf").unwrap().content, DATABASE);
}

#[tokio::test]
async fn an_omitted_configuration_file_that_cannot_be_restored_is_refused_by_name() {
    let rig = rig(GITHUB).await;
    rig.archive('a', FILES);
    rig.tree(&[("network/db.tf", "100644")]);
    rig.host.page("git/blobs/b10b", response(422, &[], &json!({"message": "too large"})));
    let text = rig.fetched().await.unwrap_err();
    assert!(
        text.contains("The estate uses network/db.tf") && text.contains("export-ignore"),
        "{text}"
    );
    success(rig.fetch(&rig.begin_a("service").await).await.unwrap());
}

#[tokio::test]
async fn a_tree_that_is_truncated_or_not_served_does_not_pass_for_complete() {
    let rig = rig(GITHUB).await;
    rig.archive('a', &[FILES, &[("network/.gitattributes", "db.tf export-ignore\n")]].concat());
    let text = rig.fetched().await.unwrap_err();
    assert!(text.contains("network/.gitattributes uses export-ignore"), "{text}");
    rig.host.json("?recursive=1", &json!({"tree": [], "truncated": true}));
    let text = rig.fetched().await.unwrap_err();
    assert!(text.contains("cannot list all files"), "{text}");
}

#[tokio::test]
async fn a_submodule_or_an_lfs_file_stops_only_the_estates_that_use_it() {
    let local = |expression: &str| format!("locals {{\n  files = {expression}\n}}\n");
    for (main, used) in [
        (String::new(), None),
        (local(r#"file("${path.module}/policy.json")"#), None),
        (local(r#"fileset(path.module, "*.json")"#), None),
        (local(r#"fileset(path.module, "**/*.json")"#), Some("network/theme")),
        (local(r#"fileset(path.module, "site/*.json")"#), None),
        (local(r#"fileset(path.module, "site/*.mp4")"#), Some("network/site/intro.mp4")),
        (local(r#"fileset("${path.module}/site", "*")"#), Some("network/site/intro.mp4")),
        (local(r#"filemd5("site/intro.mp4")"#), Some("network/site/intro.mp4")),
        (local(r#"fileset("${path.module}/th*", "*.json")"#), Some("network/theme")),
        (local(r#"fileset("../vendor/policies", "*.json")"#), Some("vendor")),
        ("module \"m\" {\n  source = \"../vendor/vpc\"\n}\n".to_owned(), Some("vendor")),
    ] {
        let rig = rig(GITHUB).await;
        let lfs = ("network/site/intro.mp4", POINTER);
        rig.archive('a', &[("plumb.toml", PROJECT), ("network/main.tf", &main), lfs]);
        rig.tree(&[("vendor", "160000"), ("network/theme", "160000")]);
        match (rig.fetched().await, used) {
            (Ok(files), None) => assert_eq!(files.get(lfs.0), None, "a pointer is not content"),
            (Err(text), Some(path)) => {
                assert!(text.contains(&format!("The estate uses {path}, but")), "{main}: {text}");
            }
            (fetched, _) => panic!("{main}: {:?}", fetched.map(drop)),
        }
    }
}

#[tokio::test]
async fn a_configuration_file_that_links_into_a_submodule_is_refused() {
    let rig = rig(GITHUB).await;
    rig.archive('a', FILES);
    rig.tree(&[("vendor", "160000"), ("network/db.tf", "120000")]);
    rig.host.json("git/blobs/b10b", &json!({"content": STANDARD.encode("../vendor/db.tf")}));
    let text = rig.fetched().await.unwrap_err();
    assert!(text.contains("The estate uses network/db.tf, but it is a symbolic link"), "{text}");
}

#[tokio::test]
async fn estates_that_fetch_at_the_same_time_download_the_archive_once() {
    let rig = rig(GITLAB).await;
    rig.archive('a', FILES);
    let network = rig.begin_a("network").await;
    let service = rig.begin_a("service").await;
    let (started, downloading) = tokio::sync::oneshot::channel();
    let (finish, finished) = tokio::sync::oneshot::channel::<()>();
    rig.host.during("archive.tar.gz", async move {
        started.send(()).unwrap();
        finished.await.unwrap();
    });
    let second = async {
        downloading.await.unwrap();
        assert!(
            rig.fetch(&service).await.unwrap_err().is_retryable(),
            "it waits, and is then retried"
        );
        finish.send(()).unwrap();
    };
    success(tokio::join!(rig.fetch(&network), second).0.unwrap());
    success(rig.fetch(&service).await.unwrap());
    assert_eq!(rig.host.count("archive.tar.gz"), 1);
    assert_eq!(rig.host.count("repository/tree"), 1);
}

#[tokio::test]
async fn a_download_waits_for_the_rate_limit_and_a_failed_one_holds_up_no_other_estate() {
    let rig = rig(GITLAB).await;
    rig.archive('a', FILES);
    let network = rig.begin_a("network").await;
    let service = rig.begin_a("service").await;
    for _ in 0..4 {
        rig.host.once("archive", response(503, &[], &json!({})));
    }
    assert!(rig.fetch(&network).await.unwrap_err().is_retryable());
    let message = json!({
        "message": {"error": "This archive has been requested too many times. Try again later."},
    });
    rig.host.once("archive", response(429, &[("retry-after", "42")], &message));
    let start = rig.clock.seconds();
    success(rig.fetch(&service).await.unwrap());
    assert_eq!(rig.clock.seconds() - start, 42);
}

#[tokio::test]
async fn a_local_clone_lists_and_serves_what_git_archive_omits() {
    let folder = tempfile::tempdir().unwrap();
    let environment: Vec<_> = std::env::vars_os().filter(|(name, _)| name == "PATH").collect();
    let git = |arguments: &str| {
        let mut git = std::process::Command::new("git");
        git.current_dir(&folder).env_clear().envs(environment.clone());
        git.args(["-c", "user.name=Ada", "-c", "user.email=ada@example.com"]);
        let output = git.args(arguments.split(' ')).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    git("init");
    std::fs::write(folder.path().join(".gitattributes"), "db.tf export-ignore\n").unwrap();
    std::fs::write(folder.path().join("old.tf"), DATABASE).unwrap();
    git("add .");
    git("commit -m first");
    git("mv old.tf db.tf");
    git(&format!("update-index --add --cacheinfo 160000,{},vendor", sha('c')));
    git("commit -m second");
    let first = git("rev-parse HEAD~");
    let second = git("rev-parse HEAD");

    let rig = rig(GITHUB).await;
    let settings = format!("[repositories.'{GITHUB}']\napi = 'file://{}'", folder.path().display());
    let deployment = Deployment::parse(&settings).unwrap();
    let hosts = served_by(&rig.host, &rig.scene.environment).await;
    let clones = Clones { deployment: &deployment, environment, hosts: &hosts };
    let clone = clones.open(GITHUB).await.unwrap();
    let archive = clone.archive(&second, 1 << 20).await.unwrap();
    let mut files = CommitFiles::from_archive(&archive, Bounds::default()).unwrap();
    let missing = files.mark_missing(clone.tree(&second).await.unwrap().unwrap());
    let [entry] = &*missing else { panic!("{missing:?}") };
    assert_eq!(entry.path, "db.tf");
    files.restore(entry, clone.blob(&entry.id, 1 << 20).await.unwrap());
    let mut files = files.finish().unwrap();
    assert_eq!(files.take_gaps(), [Gap { path: "vendor".into(), kind: GapKind::Submodule }]);
    assert_eq!(files.get("db.tf").unwrap().content, DATABASE);
    let files = Some(["db.tf", "old.tf", "vendor"].map(String::from).into());
    assert_eq!(clone.compare(&first, &second).await.unwrap(), Comparison::Ahead { files });
}
