//! Commits that exceed the limits of a source archive, and commits with submodules.

use super::rig::{FILES, PROJECT, Rig, rig, rig_with_repository};
use crate::reports::hosts::served_by;
use crate::steps::success;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::Response;
use modules::Reach;
use modules::bundle::BundleFiles;
use run_control::fetch::module_installation::ModuleNetwork;
use run_model::deployment::Deployment;
use run_model::reference::{Answer, Invocation, Mode, Outcome};
use run_model::source::Commit;
use serde_json::{Value, json};
use test_runs::fake_host::{GITHUB, GITLAB, sha};
use vcs::clones::Clones;

const MODULES: &str = "github.com/acme/modules";
const PARTIAL: &str = "partial_checkout = true\n";

fn paths(files: &BundleFiles) -> Vec<&str> {
    files.iter().map(|(path, _)| path).collect()
}

fn markers(files: &BundleFiles) -> Vec<&str> {
    files.markers().map(|(path, _)| path).collect()
}

fn gitmodules(path: &str, url: &str) -> String {
    format!("[submodule \"m\"]\n\tpath = {path}\n\turl = {url} # shared\n")
}

impl Rig {
    /// Serves the tree of a commit, from paths, modes and object IDs.
    fn tree_of(&self, digit: char, entries: &[(&str, &str, &str)]) {
        let entry =
            |(path, mode, id): &(&str, &str, &str)| json!({"path": path, "mode": mode, "id": id});
        let tree = entries.iter().map(entry).collect::<Value>();
        let sha = sha(digit);
        let page = format!("tree?ref={sha}&recursive=true&per_page=100&pagination=keyset");
        self.host.json(&page, &tree);
        self.host
            .json(&format!("trees/{sha}?recursive=1"), &json!({"tree": tree, "truncated": false}));
    }

    fn link(&self, id: &str, target: &str) {
        self.host.json(&format!("git/blobs/{id}"), &json!({"content": STANDARD.encode(target)}));
        self.host.page(&format!("blobs/{id}/raw"), Response::new(target.to_owned().into()));
    }

    /// Serves commit `a`, whose files exceed the size limit once a hundred links to 3 MiB are
    /// resolved.
    fn large_archive(&self, files: &[(&str, &str)]) {
        let video = "x".repeat(3 << 20);
        self.archive('a', &[files, &[("web/video", &video)]].concat());
        let links: Vec<_> = (0..100).map(|number| format!("web/copy{number}")).collect();
        self.tree_of('a', &links.iter().map(|link| (&**link, "120000", "11")).collect::<Vec<_>>());
        self.link("11", "video");
    }

    /// The output of a plan of the estate `network` at commit `a`, as an error if the plan fails.
    async fn planned(&self) -> Result<String, String> {
        let run = self.begin("network", Mode::Deploy, self.commit('a', None), None).await;
        let run = success(self.fetch(&run).await.unwrap());
        match self.scene.try_to_plan(&run).await.unwrap() {
            Answer::Failed { run, code } => {
                let text = self.scene.report(&run, Outcome::Failed, Some(&code)).await.text;
                Err(text.split_whitespace().collect::<Vec<_>>().join(" "))
            }
            answer => Ok(format!("{answer:?}")),
        }
    }
}

#[tokio::test]
async fn a_commit_within_the_limits_is_kept_whole() {
    let rig = rig(GITHUB).await;
    rig.archive('a', &[FILES, &[("web/index.html", "")]].concat());
    rig.tree_of('a', &[("theme", "160000", &sha('c'))]);
    let files = rig.fetched().await.unwrap();
    assert_eq!(
        paths(&files),
        ["network/main.tf", "plumb.toml", "service/main.tf", "web/index.html"]
    );
    assert_eq!(markers(&files), ["theme"], "only the submodule is missing");
}

async fn rig_with_memory(megabytes: u32) -> Rig {
    let mut rig = rig(GITHUB).await;
    let variables = &mut rig.scene.environment.variables;
    variables.insert("AWS_LAMBDA_FUNCTION_MEMORY_SIZE".to_owned(), megabytes.to_string());
    rig
}

#[tokio::test]
async fn a_function_with_little_memory_refuses_an_archive_that_it_cannot_hold() {
    let rig = rig_with_memory(512).await;
    let archive = vec![0; (128 << 20) + 1];
    rig.host.page(&format!("tarball/{}", sha('a')), Response::new(archive.into()));
    let refusal = rig.fetched().await.unwrap_err();
    assert!(refusal.contains("exceeds 128 MiB, raise the stack's FunctionMemory"), "{refusal}");
}

#[tokio::test]
async fn a_function_with_little_memory_unpacks_only_a_part_of_a_smaller_commit() {
    let rig = rig_with_memory(512).await;
    let video = "x".repeat(3 << 20);
    rig.archive('a', &[FILES, &[("web/video", &video)]].concat());
    let links: Vec<_> = (0..22).map(|number| format!("web/copy{number}")).collect();
    rig.tree_of('a', &links.iter().map(|link| (&**link, "120000", "11")).collect::<Vec<_>>());
    rig.link("11", "video");
    assert_eq!(markers(&rig.fetched().await.unwrap()), ["web"]);
}

#[tokio::test]
async fn an_estate_gets_only_its_part_of_a_large_commit() {
    let rig = rig(GITHUB).await;
    let project = format!("{PROJECT}var_files = ['../settings/service.json']\n");
    rig.large_archive(&[
        ("plumb.toml", &project),
        ("network/main.tf", "module \"m\" {\n  source = \"../modules/m\"\n}\n"),
        ("network/data/listed.txt", "in paths"),
        (
            "modules/m/main.tf",
            "locals {\n  p = file(\"${path.module}/../../policies/a.json\")\n}\n",
        ),
        ("modules/m/templates/user_data.sh", ""),
        ("policies/a.json", "named"),
        ("policies/b.json", ""),
        ("service/main.tf", ""),
        ("service/app.zip", ""),
        ("settings/service.json", "{}"),
    ]);
    let files = rig.fetched().await.unwrap();
    assert_eq!(markers(&files), ["policies/b.json", "service/app.zip", "web"]);
    assert_eq!(files.get("policies/a.json").unwrap().content, "named");
    assert_eq!(files.get("network/data/listed.txt").unwrap().content, "in paths");
    rig.planned().await.unwrap();
    assert_eq!(rig.host.count("tarball"), 1);
}

#[tokio::test]
async fn a_path_that_was_left_out_fails_the_plan_that_needs_it() {
    for (expression, refused) in [
        ("file(local.path)", true),
        ("fileexists(local.path)", true),
        ("fileset(dirname(local.path), \"*\")", true),
        ("fileset(\"..\", join(\"\", [\"*\", \"*\"]))", true),
        ("try(file(local.path), \"\")", true),
        ("can(templatefile(local.path, {}))", true),
        ("try(file(\"missing\"), \"\")", false),
        ("fileexists(\"../missing\")", false),
        ("fileexists(\"../web/missing\")", false),
    ] {
        let rig = rig_with_repository(GITHUB, PARTIAL, "").await;
        let main = format!(
            "locals {{\n  parts = [\"..\", \"web\", \"a\"]\n  path = join(\"/\", local.parts)\n}}\n\
             resource \"terraform_data\" \"a\" {{ input = {expression} }}\n"
        );
        rig.archive('a', &[("plumb.toml", PROJECT), ("network/main.tf", &main), ("web/a", "")]);
        match rig.planned().await {
            Err(text) if refused => {
                assert!(text.contains("needs \"web\"") && text.contains("`paths`"), "{text}");
            }
            Ok(_) if !refused => {}
            planned => panic!("{expression}: {planned:?}"),
        }
    }
}

#[tokio::test]
async fn a_program_cannot_take_a_left_out_path_for_a_missing_one() {
    let rig = rig_with_repository(GITHUB, PARTIAL, "").await;
    rig.archive('a', &[FILES, &[("web/a", ""), ("service/app.zip", "")]].concat());
    let folder = tempfile::tempdir().unwrap();
    rig.fetched().await.unwrap().write_to(folder.path()).unwrap();
    for path in ["web", "web/a", "service/app.zip"] {
        let error = std::fs::metadata(folder.path().join(path)).unwrap_err();
        assert_ne!(error.kind(), std::io::ErrorKind::NotFound, "{path}");
    }
}

#[tokio::test]
async fn an_estate_that_runs_programs_gets_a_partial_checkout_only_if_the_deployment_asks() {
    let main = "resource \"terraform_data\" \"a\" {\n  provisioner \"local-exec\" { command = \"make\" }\n}\n";
    for setting in ["", PARTIAL] {
        let rig = rig_with_repository(GITHUB, setting, "").await;
        rig.large_archive(&[("plumb.toml", PROJECT), ("network/main.tf", main)]);
        match rig.fetched().await {
            Ok(files) => assert_eq!((setting, markers(&files)), (PARTIAL, vec!["web"])),
            Err(text) => assert!(setting.is_empty() && text.contains(PARTIAL.trim()), "{text}"),
        }
    }
}

#[tokio::test]
async fn paths_that_exceed_the_limits_are_refused() {
    let other = format!("[estates.web]\nrepository = '{GITHUB}'\npaths = ['web']\n");
    let rig = rig_with_repository(GITHUB, "", &other).await;
    rig.large_archive(&[("plumb.toml", "[estates.web]\ndirectory = 'web'\n")]);
    let run = rig.begin("web", Mode::Deploy, rig.commit('a', None), None).await;
    let Answer::Failed { run, code } = rig.fetch(&run).await.unwrap() else { panic!() };
    let text = rig.scene.report(&run, Outcome::Failed, Some(&code)).await.text;
    assert!(text.contains("narrow"), "{text}");
}

#[tokio::test]
async fn github_lists_a_truncated_tree_one_directory_at_a_time() {
    let rig = rig(GITHUB).await;
    rig.archive('a', FILES);
    rig.host.json(&format!("{}?recursive=1", sha('a')), &json!({"tree": [], "truncated": true}));
    let root_tree = json!([{"path": "network", "mode": "040000", "sha": sha('d')}]);
    rig.host.json(&format!("trees/{}", sha('a')), &json!({"tree": root_tree, "truncated": false}));
    rig.tree_of('d', &[("main.tf", "100644", "1"), ("db.tf", "120000", "2")]);
    rig.link("2", "main.tf");
    assert_eq!(rig.fetched().await.unwrap().links()["network/db.tf"], "main.tf");
}

/// A test deployment whose repository may use the repositories in `names` as submodules.
async fn allowing(repository: &'static str, names: &[&str]) -> Rig {
    let tables = names.iter().map(|name| format!("[repositories.'{name}']\n"));
    rig_with_repository(
        repository,
        &format!("submodules = {names:?}\nwebhook_secret = 's'\n"),
        &tables.collect::<String>(),
    )
    .await
}

#[tokio::test]
async fn allowed_submodules_are_fetched_at_any_depth_and_through_links() {
    for repository in [GITHUB, GITLAB] {
        let rig = allowing(repository, &["gitlab.com/acme/modules", "gitlab.com/acme/base"]).await;
        let urls = gitmodules("vendor", "git@gitlab.com:acme/modules.git");
        let main = "module \"m\" {\n  source = \"../vendor/vpc\"\n}\n";
        rig.archive(
            'a',
            &[("plumb.toml", PROJECT), (".gitmodules", &urls), ("network/main.tf", main)],
        );
        rig.tree_of('a', &[("vendor", "160000", &sha('c')), ("network/common.tf", "120000", "11")]);
        rig.link("11", "../vendor/base/common.tf");
        rig.archive('c', &[(".gitmodules", &gitmodules("base", "../base")), ("vpc/main.tf", "")]);
        rig.tree_of('c', &[("base", "160000", &sha('d'))]);
        rig.archive('d', &[("common.tf", "# common\n")]);
        let files = rig.fetched().await.unwrap();
        assert_eq!(files.links()["network/common.tf"], "../vendor/base/common.tf");
        assert_eq!(files.get("vendor/base/common.tf").unwrap().content, "# common\n");
        assert!(files.get("vendor/vpc/main.tf").is_some());
        assert_eq!(
            rig.host.count("https://gitlab.com/api/v4/projects/acme%2Fbase/repository/archive"),
            1
        );
    }
}

#[tokio::test]
async fn a_url_only_chooses_among_the_allowed_repositories() {
    for (url, is_fetched) in [
        ("https://github.com/acme/modules", true),
        ("https://ada:canary@GitHub.com/Acme/modules.git/", true),
        ("ssh://git@github.com:22/acme/modules.git", true),
        ("../modules.git", true),
        ("https://github.com/acme/defined", false),
        ("../modules/../defined", false),
        ("https://ada:canary@other.example/acme/modules", false),
        ("https://github.com@other.example/acme/modules", false),
        ("file:///srv/modules", false),
    ] {
        let tables =
            format!("[repositories.'{MODULES}']\n[repositories.'github.com/acme/defined']\n");
        let rig =
            rig_with_repository(GITHUB, &format!("submodules = ['{MODULES}']\n"), &tables).await;
        let main = "module \"m\" {\n  source = \"../vendor\"\n}\n";
        let urls = gitmodules("vendor", url);
        rig.archive(
            'a',
            &[("plumb.toml", PROJECT), (".gitmodules", &urls), ("network/main.tf", main)],
        );
        rig.tree_of('a', &[("vendor", "160000", &sha('c'))]);
        rig.archive('c', &[("main.tf", "")]);
        match rig.fetched().await {
            Ok(_) => assert!(is_fetched, "{url}"),
            Err(text) => {
                assert!(!is_fetched && text.contains("`submodules`"), "{url}: {text}");
                assert!(!text.contains("canary"), "{text}");
            }
        }
        let own_requests = rig.host.count("https://api.github.com/repos/acme/infra/");
        let allowed = rig.host.count("https://api.github.com/repos/acme/modules/");
        assert_eq!(rig.host.count(""), own_requests + allowed, "{url}");
        assert_eq!(allowed > 0, is_fetched, "{url}");
    }
}

#[tokio::test]
async fn an_allowed_submodule_that_cannot_be_read_fails_the_run_and_another_one_is_marked() {
    let rig = allowing(GITHUB, &[MODULES]).await;
    rig.archive('a', &[FILES, &[(".gitmodules", &gitmodules("vendor", "../modules"))]].concat());
    rig.tree_of('a', &[("vendor", "160000", &sha('c')), ("theme", "160000", &sha('d'))]);
    let text = rig.fetched().await.unwrap_err();
    assert!(text.contains(&format!("\"vendor\" needs commit {}", sha('c'))), "{text}");
    rig.archive('c', &[("main.tf", "")]);
    assert_eq!(markers(&rig.fetched().await.unwrap()), ["theme"]);
}

#[tokio::test]
async fn a_push_that_moves_a_submodule_affects_the_estates_that_use_a_part_of_it() {
    let rig = allowing(GITHUB, &[MODULES]).await;
    let main = "module \"m\" {\n  source = \"../vendor/vpc\"\n}\n";
    let urls = gitmodules("vendor", "../modules");
    rig.follows('a', 'b', &[("vendor", "vendor")]);
    for (commit, submodule) in [('a', 'c'), ('b', 'd')] {
        rig.archive(commit, &[FILES, &[(".gitmodules", &urls), ("network/vpc.tf", main)]].concat());
        rig.tree_of(commit, &[("vendor", "160000", &sha(submodule))]);
        rig.archive(submodule, &[("vpc/main.tf", "")]);
    }
    rig.head('a');
    for estate in ["network", "service"] {
        rig.fetch_job(&rig.push(estate, '0', 'a').await).await;
        rig.record_plan(estate, 'a').await;
    }
    rig.head('b');
    let network = rig.push("network", 'a', 'b').await;
    rig.fetch_job(&network).await;
    assert_eq!(rig.host.count(&format!("tarball/{}", sha('d'))), 1);
    assert!(rig.is_skipped(&rig.push("service", 'a', 'b').await).await);
}

#[tokio::test]
async fn a_local_clone_gets_a_submodule_from_the_allowed_clone() {
    let folder = tempfile::tempdir().unwrap();
    let infra = folder.path().join("infra");
    let modules = folder.path().join("modules");
    let environment: Vec<_> = std::env::vars_os().filter(|(name, _)| name == "PATH").collect();
    let git = |clone: &std::path::Path, arguments: &str| {
        let mut git = std::process::Command::new("git");
        git.current_dir(clone).env_clear().envs(environment.clone());
        git.args(["-c", "user.name=Ada", "-c", "user.email=ada@example.com"]);
        let output = git.args(arguments.split(' ')).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    let add = |clone: &std::path::Path, files: &[(&str, &str)]| {
        files
            .iter()
            .map(|(path, text)| (*path, (*text).to_owned()))
            .collect::<BundleFiles>()
            .write_to(clone)
            .unwrap();
        git(clone, "init -b main");
        git(clone, "add .");
    };
    add(&modules, &[("main.tf", "")]);
    git(&modules, "commit -m first");
    let urls = gitmodules("vendor", &modules.display().to_string());
    let main = "module \"m\" {\n  source = \"../vendor\"\n}\n";
    add(&infra, &[("plumb.toml", PROJECT), (".gitmodules", &urls), ("network/main.tf", main)]);
    let pinned = git(&modules, "rev-parse HEAD");
    git(&infra, &format!("update-index --add --cacheinfo 160000,{pinned},vendor"));
    git(&infra, "commit -m first");

    let table = format!("[repositories.'{MODULES}']\napi = 'file://{}'\n", modules.display());
    for (allowed, is_fetched) in [(vec![MODULES], true), (vec![], false)] {
        let keys = format!("api = 'file://{}'\nsubmodules = {allowed:?}\n", infra.display());
        let rig = rig_with_repository(GITHUB, &keys, &table).await;
        let commit = Commit { sha: git(&infra, "rev-parse HEAD"), ..rig.commit('a', None) };
        let run = rig.begin("network", Mode::Deploy, commit, None).await;
        let hosts = served_by(&rig.host, &rig.scene.environment).await;
        let deployment = &hosts.deployment;
        let environment = environment.clone();
        let clones = Clones { deployment, environment, hosts: &hosts };
        let network = ModuleNetwork { https: rig.host.clone(), reach: Reach::Networks };
        let answer = run_control::fetch::fetch(
            &rig.scene.environment,
            &clones,
            &network,
            Invocation { run },
        );
        let answer = answer.await.unwrap();
        assert_eq!(matches!(answer, Answer::Success { .. }), is_fetched, "{answer:?}");
    }
}

#[test]
fn a_submodule_must_be_a_repository_of_the_deployment() {
    let settings = format!("[repositories.'{GITHUB}']\nsubmodules = ['{MODULES}']\n");
    let error = Deployment::parse(&settings).unwrap_err().to_string();
    assert!(error.contains(&format!("add [repositories.\"{MODULES}\"]")), "{error}");
}

#[tokio::test]
async fn an_action_that_runs_a_program_gets_no_partial_checkout() {
    let rig = rig(GITHUB).await;
    let main = "action \"local_command\" \"c\" {\n  config { command = \"make\" }\n}\n";
    rig.large_archive(&[("plumb.toml", PROJECT), ("network/main.tf", main)]);
    let text = rig.fetched().await.unwrap_err();
    assert!(text.contains("action.local_command.c"), "{text}");
}

#[tokio::test]
async fn a_link_out_of_a_submodule_is_not_taken_for_a_missing_file() {
    let rig = allowing(GITHUB, &[MODULES]).await;
    let main = "module \"m\" {\n  source = \"../vendor\"\n}\n";
    let urls = gitmodules("vendor", "../modules");
    let files = [("plumb.toml", PROJECT), (".gitmodules", &urls), ("network/main.tf", main)];
    rig.archive('a', &[&files[..], &[("site.yaml", "real")]].concat());
    rig.tree_of('a', &[("vendor", "160000", &sha('c'))]);
    let reader = "resource \"terraform_data\" \"a\" { input = try(file(\"${path.module}/site.yaml\"), \"\") }\n";
    rig.archive('c', &[("main.tf", reader)]);
    rig.tree_of('c', &[("site.yaml", "120000", "11")]);
    rig.link("11", "../site.yaml");
    let text = rig.planned().await.unwrap_err();
    assert!(text.contains("needs \"vendor/site.yaml\""), "{text}");
}

#[tokio::test]
async fn a_linked_module_is_loaded_from_the_target_of_its_link() {
    let app = r#"
        module "label" { source = "../label" }
        output "users" { value = file("${path.module}/../users.txt") }
    "#;
    for settings in ["", PARTIAL] {
        let rig = rig_with_repository(GITHUB, settings, "").await;
        let files = [
            ("plumb.toml", PROJECT),
            ("network/main.tf", r#"module "app" { source = "./app" }"#),
            ("network/label/main.tf", ""),
            ("lib/app/main.tf", app),
            ("lib/label/main.tf", ""),
            ("lib/users.txt", "ada"),
        ];
        rig.archive('a', &files);
        rig.tree_of('a', &[("network/app", "120000", "11")]);
        rig.link("11", "../lib/app");
        let files = rig.fetched().await.unwrap();
        let manifest = &files.get("network/.terraform/modules/modules.json").unwrap().content;
        let manifest = String::from_utf8_lossy(manifest);
        assert!(manifest.contains("../lib/app") && manifest.contains("../lib/label"), "{manifest}");
        assert!(files.get("lib/users.txt").is_some(), "{settings}");
    }
}

#[tokio::test]
async fn the_paths_of_a_linked_root_module_start_at_its_target() {
    let main = r#"
        module "label" { source = "./label" }
        resource "terraform_data" "a" { input = [file("../users.txt"), file("note")] }
    "#;
    for settings in ["", PARTIAL] {
        let rig = rig_with_repository(GITHUB, settings, "").await;
        let files = [
            ("plumb.toml", PROJECT),
            ("stacks/web/main.tf", main),
            ("stacks/users.txt", ""),
            ("lib/main.tf", ""),
            ("notes/web", ""),
        ];
        rig.archive('a', &files);
        let links = [
            ("network", "11", "stacks/web"),
            ("stacks/web/label", "12", "../../lib"),
            ("stacks/web/note", "13", "../../links/note"),
            ("links/note", "14", "../notes/web"),
        ];
        rig.tree_of('a', &links.map(|(path, id, _)| (path, "120000", id)));
        for (_, id, text) in links {
            rig.link(id, text);
        }
        rig.planned().await.unwrap();
    }
}

#[tokio::test]
async fn a_linked_directory_with_a_unit_is_a_copy_if_the_project_uses_terragrunt() {
    for is_copy in [false, true] {
        let rig = rig(GITHUB).await;
        let project =
            format!("{PROJECT}\n[estates.unit]\ndirectory = 'live'\nterragrunt = {is_copy}\n");
        let files =
            [("plumb.toml", &*project), ("network/main.tf", ""), ("unit/terragrunt.hcl", "")];
        rig.archive('a', &files);
        rig.tree_of('a', &[("live", "120000", "11")]);
        rig.link("11", "unit");
        assert_eq!(rig.fetched().await.unwrap().get("live/terragrunt.hcl").is_some(), is_copy);
    }
}
