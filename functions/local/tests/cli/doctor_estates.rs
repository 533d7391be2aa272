//! `plumb doctor` tries each estate as a run would, and changes nothing.

use crate::scene::Scene;
use crate::setup::{ada, as_ada, git, repository};
use crate::stores::bucket;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use test_servers::{Answer, BucketServer, Page, Site};

pub(crate) const SETTINGS: &str = ".plumb/serve/deployment.toml";
pub(crate) const STORE: &str = "[store.dir]\npath = \".plumb\"\n";
const APPROVER: &str =
    "[principals.ada]\nestates = ['*']\nactions = ['approve']\ngit_logins = ['ada']\n";
pub(crate) const THING: &str = "resource \"terraform_data\" \"a\" {}\n";
pub(crate) const STATE: &str = r#"{"version": 4, "serial": 1, "lineage": "l", "outputs": {"o": {"value": 1, "type": "number"}}, "resources": []}"#;
const SHA: &str = "1a2b1a2b1a2b1a2b1a2b1a2b1a2b1a2b1a2b1a2b";

/// An estate in the directory of its name: that name, its `main.tf`, and its lines in
/// `deployment.toml`.
pub(crate) type Estate<'a> = (&'a str, &'a str, &'a str);

pub(crate) fn committed(store: &str, estates: &[Estate<'_>]) -> Scene {
    let table = |(name, ..): &Estate<'_>| format!("[estates.{name}]\ndirectory = '{name}'\n");
    let project = store.to_owned() + &estates.iter().map(table).collect::<String>();
    let paths: Vec<_> = estates.iter().map(|(name, ..)| format!("{name}/main.tf")).collect();
    let mains = paths.iter().zip(estates).map(|(path, (_, main, _))| (path.as_str(), *main));
    let others = [("plumb.toml", project.as_str()), (".gitignore", ".plumb\n.terraform\n")];
    repository(&mains.chain(others).collect::<Vec<_>>())
}

pub(crate) fn settings(api: &str, estates: &[Estate<'_>], extra_settings: &str) -> String {
    let table = |(name, _, lines): &Estate<'_>| {
        format!(
            "[estates.{name}]\nrepository = 'github.com/acme/infra'\nbranch = 'trunk'\n{lines}\n"
        )
    };
    let tables: String = estates.iter().map(table).collect();
    format!(
        "[repositories.'github.com/acme/infra']\napi = '{api}'\n{tables}{APPROVER}{extra_settings}"
    )
}

/// The set-up of `plumb serve` for a local clone.
pub(crate) fn served(estates: &[Estate<'_>], extra_settings: &str) -> Scene {
    let scene = committed(STORE, estates);
    let api = format!("file://{}", scene.path().display());
    scene.write(SETTINGS, settings(&api, estates, extra_settings).as_bytes());
    scene
}

/// A GitHub that serves the scene's commit.
pub(crate) fn github(scene: &Scene) -> Site {
    let site = Site::start_plain();
    let folder = tempfile::tempdir().unwrap();
    let archive = folder.path().join("source.tar.gz");
    git(scene, &["archive", "--prefix=infra/", "-o", archive.to_str().unwrap(), "HEAD"]);
    site.put("/repos/acme/infra/tarball/", Page::file(std::fs::read(archive).unwrap()));
    let head = json!({"object": {"type": "commit", "sha": SHA}});
    site.put("/repos/acme/infra/git/ref/heads/trunk", Page::json(head.to_string()));
    site.put("/repos/acme/infra/commits/", Page::json(r#"{"commit": {"message": "Start"}}"#));
    site.put("/repos/acme/infra/git/commits/", Page::json(r#"{"message": "Start"}"#));
    site
}

pub(crate) fn http_backend(site: &Site, path: &str) -> String {
    format!("terraform {{\n  backend \"http\" {{\n    address = {:?}\n  }}\n}}\n", site.url(path))
}

fn files_in(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path));
        }
        files.insert(path.clone(), std::fs::read(path).unwrap_or_default());
    }
    files
}

pub(crate) struct Report(Vec<Value>);

/// Runs doctor, and asserts that it changes no file and leaves none behind.
#[track_caller]
pub(crate) fn doctor(scene: &Scene, environment: &[(&str, &str)]) -> Report {
    let before = files_in(scene.path());
    let temporary = tempfile::tempdir().unwrap();
    let tmpdir = [("TMPDIR", temporary.path().to_str().unwrap())];
    let output =
        scene.run_with(&["doctor", "-json"], &[&ada()[..], &tmpdir, environment].concat(), "");
    assert!(!output.stdout.contains("canary"), "{}", output.stdout);
    assert_eq!(files_in(scene.path()), before);
    assert_eq!(files_in(temporary.path()), BTreeMap::new());
    let report = Report(output.json()["findings"].as_array().unwrap().clone());
    assert_eq!(output.code, i32::from(!report.with("failed").is_empty()), "{}", output.stdout);
    report
}

impl Report {
    /// The findings with this outcome that are about estates: their names, and the text.
    pub(crate) fn with(&self, outcome: &str) -> Vec<(String, String)> {
        self.0
            .iter()
            .filter(|finding| finding["outcome"] == outcome)
            .filter_map(|finding| {
                let names =
                    finding["estates"].as_array()?.iter().map(|name| name.as_str().unwrap());
                let text = format!(
                    "{} {}",
                    finding["message"].as_str()?,
                    finding["fix"].as_str().unwrap_or("")
                );
                Some((names.collect::<Vec<_>>().join(" "), text))
            })
            .filter(|(names, _)| !names.is_empty() || outcome == "failed")
            .collect()
    }

    /// Asserts that the findings with this outcome are for exactly these estates, and contain these
    /// texts.
    #[track_caller]
    pub(crate) fn assert(&self, outcome: &str, expected: &[(&str, &str)]) {
        let findings = self.with(outcome);
        assert_eq!(findings.len(), expected.len(), "{outcome}: {:#?}", self.0);
        for (names, text) in expected {
            let is_found =
                findings.iter().any(|finding| finding.0 == *names && finding.1.contains(text));
            assert!(is_found, "{names}: {text:?} is not in {findings:#?}");
        }
    }
}

#[test]
fn each_cause_of_a_failing_run_is_found_on_the_branch() {
    let site = Site::start_plain();
    site.put("/full", Page::json(STATE));
    site.put("/denied", Page::status(403));
    site.put("/hidden", crate::new_estates::not_found("404 Project Not Found"));
    let [full, denied, empty, hidden] =
        ["/full", "/denied", "/empty", "/hidden"].map(|path| http_backend(&site, path));
    let estates: [Estate<'_>; _] = [
        ("sound", THING, ""),
        ("variable", "variable \"region\" {}\nvariable \"set\" {}\n", "variables.set = '1'"),
        ("syntax", "resource \"terraform_data\" {}\n", ""),
        ("module", "module \"m\" { source = \"../absent\" }\n", ""),
        ("misspelt", &full, "backend_config.pasword = 'canary'"),
        ("unmigrated", &full, ""),
        ("readonly", &full, "read_only = true"),
        ("denied", &denied, ""),
        ("empty", &empty, ""),
        ("hidden", &hidden, ""),
        ("exposed", "variable \"key\" {}\n", "variables.key = { secret = 'key' }"),
    ];
    let scene = served(
        &estates,
        "[estates.unknown]\nrepository = 'github.com/acme/infra'\nbranch = 'trunk'\n",
    );
    crate::doctor::secret(&scene, "key", "canary", 0o600);
    // Runs see neither of these edits.
    scene.write("variable/terraform.tfvars", b"region = 1\n");
    scene.write("sound/main.tf", b"{");

    let report = doctor(&scene, &[]);
    report.assert("passed", &[("empty readonly sound", "")]);
    report.assert("not_checked", &[]);
    let failures = [
        ("variable", "without a value.\n- variable: \"region\""),
        ("syntax", "main.tf:1"),
        ("module", "absent"),
        ("misspelt", "setting \"pasword\""),
        ("unmigrated", "plumb -chdir=unmigrated -estate=unmigrated migrate"),
        ("denied", "403"),
        ("hidden", "-estate=hidden submit -new-estate -apply trunk"),
        ("exposed", "non-sensitive variable"),
    ];
    report.assert("failed", &failures);
    let warned = report.with("warned");
    assert!(
        warned
            .iter()
            .any(|finding| finding.0 == "unknown" && finding.1.contains("not enabled yet"))
    );
    assert!(site.take_visits().iter().all(|visit| visit.method == "GET"));
}

#[test]
fn an_estate_with_records_must_be_in_the_commit() {
    let scene = served(
        &[("app", THING, "")],
        "[estates.gone]\nrepository = 'github.com/acme/infra'\nbranch = 'trunk'\n",
    );
    let project = std::fs::read_to_string(scene.path().join("plumb.toml")).unwrap();
    scene.write("plumb.toml", format!("{project}[estates.gone]\ndirectory = 'gone'\n").as_bytes());
    scene.write("gone/main.tf", THING.as_bytes());
    as_ada(&scene, &["-chdir=gone", "init"]);
    as_ada(&scene, &["-chdir=gone", "apply", "-auto-approve"]);
    doctor(&scene, &[]).assert("failed", &[("gone", "-destroy -apply COMMIT")]);
    as_ada(&scene, &["-chdir=gone", "destroy", "-auto-approve"]);
    doctor(&scene, &[]).assert("failed", &[]);
}

#[test]
fn records_are_compared_with_the_state_that_they_replaced() {
    let site = Site::start_plain();
    site.put("/state", Page::json(STATE));
    let main = http_backend(&site, "/state");
    let scene = served(&[("app", &main, "")], "");
    as_ada(&scene, &["-chdir=app", "init"]);
    as_ada(&scene, &["-chdir=app", "migrate"]);
    let written = site.take_visits().into_iter().rfind(|visit| visit.method == "POST").unwrap();
    site.put("/state", Page::file(written.body.to_vec()));
    doctor(&scene, &[]).assert("passed", &[("app", "")]);

    let later =
        STATE.replace("\"serial\": 1", "\"serial\": 9").replace("\"value\": 1", "\"value\": 2");
    site.put("/state", Page::json(later));
    doctor(&scene, &[]).assert("failed", &[("app", "serial 9")]);

    // Runs work without the state, but cannot notice such a change.
    let api = format!("file://{}", scene.path().display());
    scene.write(
        SETTINGS,
        settings(&api, &[("app", "", "backend_config.usernam = 'a'")], "").as_bytes(),
    );
    let report = doctor(&scene, &[]);
    report.assert("failed", &[]);
    report.assert(
        "warned",
        &[("app", "setting \"usernam\""), ("app", "do not point to their records")],
    );
}

#[test]
fn thirty_estates_share_one_download_and_one_finding() {
    let names: Vec<_> = (10..40).map(|number| format!("e{number}")).collect();
    let estates: Vec<_> =
        names.iter().map(|name| (name.as_str(), "variable \"region\" {}\n", "")).collect();
    let scene = committed(STORE, &estates);
    let site = github(&scene);
    scene.write(SETTINGS, settings(&site.url(""), &estates, "").as_bytes());
    let assert_few_reads = || {
        let visits = site.take_visits();
        assert_eq!(visits.iter().filter(|visit| visit.path.contains("/tarball/")).count(), 1);
        assert!(
            visits.len() <= 5 && visits.iter().all(|visit| visit.method == "GET"),
            "{visits:#?}"
        );
    };
    doctor(&scene, &[]).assert("failed", &[(&names.join(" "), ": \"region\"")]);
    assert_few_reads();

    site.put("/repos/acme/infra/tarball/", Page::status(404));
    doctor(&scene, &[]).assert("failed", &[(&names.join(" "), "cannot be fetched")]);
    assert_few_reads();
}

#[test]
fn a_mute_rule_must_match_something() {
    let main = "resource \"terraform_data\" \"a\" { for_each = toset([\"x\"]) }\n";
    let rules = [
        ("address = 'terraform_data.a'\nattribute = 'input.key'", None),
        ("address = 'terraform_data.a[\"x\"]'\nestates = ['a*']", None),
        ("address = '*terraform_data.later[0]'\nestates = ['app']", None),
        ("address = 'terraform_data.a'\nestates = ['ap']", Some("matches no estate")),
        ("address = 'terraform_dat.a'\nestates = ['app']", Some("matches no resource")),
        ("address = 'terraform_data.a[\"y\"]'\nestates = ['app']", Some("matches no resource")),
        (
            "address = 'terraform_data.a'\nattribute = 'inptu'\nestates = ['app']",
            Some("matches no attribute"),
        ),
        ("address = 'terraform_data.b'", Some("was not checked")),
    ];
    let tables: String =
        rules.iter().map(|(rule, _)| format!("[[drift.mute]]\n{rule}\n")).collect();
    let scene = served(&[("app", main, ""), ("broken", "{", "")], &tables);
    as_ada(&scene, &["-chdir=app", "init"]);
    as_ada(&scene, &["-chdir=app", "apply", "-auto-approve"]);
    scene.write("app/more.tf", b"resource \"terraform_data\" \"later\" { count = 1 }\n");
    git(&scene, &["add", "app/more.tf"]);
    git(&scene, &["commit", "--quiet", "--message=More"]);

    let report = doctor(&scene, &[]);
    for (number, (_, expected)) in (1..).zip(rules) {
        let rule_message = report
            .0
            .iter()
            .map(|finding| finding["message"].as_str().unwrap())
            .find(|message| message.starts_with(&format!("Mute rule {number} ")));
        assert_eq!(rule_message.is_some(), expected.is_some(), "{number}: {rule_message:?}");
        assert!(rule_message.unwrap_or("").contains(expected.unwrap_or("")), "{rule_message:?}");
    }
}

#[test]
fn no_program_of_the_repository_runs() {
    let marks = tempfile::tempdir().unwrap();
    let cluster = Site::start_plain();
    let mark = marks.path().join("ran");
    let backend = "terraform {\n  backend \"kubernetes\" {\n    secret_suffix = \"a\"\n    config_path = \"kubeconfig\"\n  }\n}\n";
    let scene = served(
        &[("cluster", backend, ""), ("prepared", "", "")],
        &format!("[commands.generate]\nrun = 'touch {}'\n", mark.display()),
    );
    let kubeconfig = json!({
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": cluster.url("")}}],
        "users": [{"name": "a", "user": {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "touch", "args": [mark]}}}],
    });
    scene.write("cluster/kubeconfig", kubeconfig.to_string().as_bytes());
    scene.write("plumb.toml", &[&scene.read("plumb.toml")[..], b"prepare = 'generate'\n"].concat());
    git(&scene, &["add", "--all"]);
    git(&scene, &["commit", "--quiet", "--message=More"]);

    let report = doctor(&scene, &[]);
    report.assert("passed", &[]);
    report.assert("failed", &[]);
    report.assert("not_checked", &[("cluster", "submit"), ("prepared", "submit")]);
    assert!(!mark.exists());

    scene.write("cluster/main.tf", backend.replace("config_path", "# config_path").as_bytes());
    git(&scene, &["commit", "--quiet", "--all", "--message=Less"]);
    for name in ["KUBE_CONFIG_PATH", "KUBE_CONFIG_PATHS"] {
        let report = doctor(&scene, &[(name, "kubeconfig")]);
        report.assert("not_checked", &[("cluster", "submit"), ("prepared", "submit")]);
        assert!(!mark.exists());
    }
}

#[test]
fn what_a_stack_may_read_and_the_user_may_not_is_not_checked() {
    let server = BucketServer::start();
    let aws = Site::start_plain();
    let states = Site::start_plain();
    states.put("/state", Page::status(403));
    let denied = json!({"__type": "AccessDeniedException", "Message": "denied"});
    aws.put("/", Page { status: 400, ..Page::json(denied.to_string()) });
    let backend = http_backend(&states, "/state");
    let sensitive = "variable \"key\" { sensitive = true }\n";
    let estates: [Estate<'_>; _] = [
        (
            "sound",
            THING,
            "plan.role = 'arn:aws:iam::111122223333:role/reader'\napply.role = 'arn:aws:iam::111122223333:role/writer'",
        ),
        ("secret", sensitive, "variables.key = { secret = 'key' }"),
        ("state", &backend, "read_only = true"),
        ("records", THING, ""),
        ("misspelt", &backend, "read_only = true\nbackend_config.pasword = 'a'"),
        ("variable", "variable \"region\" {}\n", ""),
    ];
    let store = bucket(&server, "");
    let scene = committed(store.split("[estates").next().unwrap(), &estates);
    let site = github(&scene);
    server.put("settings/deployment.toml", settings(&site.url(""), &estates, ""));
    server.intercept(|request| {
        let is_denied = request.key.starts_with("records/records/");
        is_denied.then(|| Answer::s3_error(403, "AccessDenied", "Access Denied"))
    });
    let before = server.keys();
    let endpoint = aws.url("");
    let environment =
        [("AWS_REGION", "us-east-1"), ("AWS_ENDPOINT_URL", &*endpoint), ("TF_VAR_region", "mine")];

    let report = doctor(&scene, &environment);
    report.assert("passed", &[("sound", "With your credentials")]);
    report.assert("failed", &[("misspelt", "\"pasword\""), ("variable", "\"region\"")]);
    let skipped = [("secret", "secret key"), ("state", "403"), ("records", "their records")];
    report.assert("not_checked", &skipped);
    assert_eq!(server.keys(), before);
}

#[test]
fn a_tool_is_verified_once_and_not_mirrored() {
    let folder = tempfile::tempdir().unwrap();
    let archive = folder.path().join("tool");
    std::fs::write(&archive, "#!/bin/sh\n").unwrap();
    let right = hex::encode(Sha256::digest("#!/bin/sh\n"));
    let table = |name: &str, sum: &str| {
        format!("[tools.{name}]\nurl = 'file://{}'\nsha256 = '{sum}'\n", archive.display())
    };
    let tools = table("right", &right) + &table("wrong", &"0".repeat(64));
    let report = doctor(&served(&[("a", THING, ""), ("b", THING, "")], &tools), &[]);
    report.assert("passed", &[("a b", "")]);
    report.assert("failed", &[("", "[tools.wrong]")]);
}

#[test]
fn errors_that_need_no_provider_are_found() {
    let rule = "variable \"n\" {\n  type = number\n  validation {\n    condition = var.n > 1\n    error_message = \"Too small.\"\n  }\n}\n";
    let estates: [Estate<'_>; _] = [
        ("sound", rule, "variables.n = '2'"),
        ("rule", rule, "variables.n = '1'"),
        ("type", rule, "variables.n = 'abc'"),
        ("call", "module \"m\" { source = \"../sound\" }\n", ""),
        ("reference", "output \"o\" { value = var.nope }\n", ""),
        ("policy", THING, "policy.command = ['/nonexistent/policy']"),
    ];
    let failures = [
        ("rule", "Too small."),
        ("type", "a number is required"),
        ("call", "\"n\" is required"),
        ("reference", "\"nope\" has not been declared"),
        ("policy", "/nonexistent/policy"),
    ];
    doctor(&served(&estates, ""), &[]).assert("failed", &failures);
}
