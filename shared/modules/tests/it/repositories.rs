//! Modules in git repositories, through the git program.

use super::fixture::Fixture;
use modules::GitProgram;
use std::path::Path;
use std::process::Command;
use test_servers::{Page, Site};

fn git(folder: &Path, arguments: &[&str]) {
    let output = Command::new("git")
        .args([
            "-c",
            "user.name=Ada",
            "-c",
            "user.email=ada@example.com",
            "-c",
            "protocol.file.allow=always",
        ])
        .args(["-c", "init.defaultBranch=main"])
        .args(arguments)
        .current_dir(folder)
        .output()
        .expect("these tests need the git program");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// A root module, and next to it a repository that has a tag `v1` and a branch `next`.
fn fixture() -> (Fixture, String) {
    let fixture = Fixture::new("");
    let repository = fixture.path("repository");
    fixture.write("repository/main.tf", "module \"o\" {\n  source = \"./other\"\n}\n");
    fixture.write("repository/other/main.tf", "# one");
    git(&repository, &["init", "-q"]);
    git(&repository, &["add", "."]);
    git(&repository, &["commit", "-qm", "one"]);
    git(&repository, &["tag", "v1"]);
    git(&repository, &["checkout", "-q", "-b", "next"]);
    fixture.write("repository/other/main.tf", "# next");
    git(&repository, &["commit", "-qam", "next"]);
    git(&repository, &["checkout", "-q", "main"]);
    fixture.write("repository/other/main.tf", "# main");
    git(&repository, &["commit", "-qam", "main"]);
    let address = format!("git::file://{}", repository.display());
    (fixture, address)
}

fn calls(fixture: &Fixture, sources: &[(&str, String)]) {
    let calls = sources
        .iter()
        .map(|(name, source)| format!("module \"{name}\" {{\n  source = \"{source}\"\n}}\n"));
    fixture.write("root/main.tf", &calls.collect::<String>());
}

#[tokio::test]
async fn repositories_are_noted_as_terraform_notes_them() {
    let (fixture, address) = fixture();
    fixture.write("root/l/main.tf", "");
    calls(
        &fixture,
        &[
            ("a", address.clone()),
            ("b", format!("{address}//other?ref=v1")),
            ("d", address.replace("file://", "")),
            ("z", format!("{address}?ref=next&depth=1")),
            ("l", "./l/../l".to_owned()),
        ],
    );
    let outcome = fixture.install().await;
    outcome.assert_installed();
    let expected = r#"{"Modules":[{"Key":"","Source":"","Dir":"."},{"Key":"a","Source":"REPO","Dir":".terraform/modules/a"},{"Key":"a.o","Source":"./other","Dir":".terraform/modules/a/other"},{"Key":"b","Source":"REPO//other?ref=v1","Dir":".terraform/modules/b/other"},{"Key":"d","Source":"REPO","Dir":".terraform/modules/d"},{"Key":"d.o","Source":"./other","Dir":".terraform/modules/d/other"},{"Key":"l","Source":"./l","Dir":"l"},{"Key":"z","Source":"REPO?ref=next\u0026depth=1","Dir":".terraform/modules/z"},{"Key":"z.o","Source":"./other","Dir":".terraform/modules/z/other"}]}"#;
    assert_eq!(outcome.manifest, expected.replace("REPO", &address));
    let contents =
        [("a/other", "# main"), ("b/other", "# one"), ("d/other", "# main"), ("z/other", "# next")];
    for (path, text) in contents {
        assert_eq!(
            fixture.read(&format!("root/.terraform/modules/{path}/main.tf")),
            text,
            "{path}"
        );
    }
    assert_eq!(outcome.progress[0], format!("a <- {address}"));
}

#[tokio::test]
async fn branches_and_commits_are_checked_out() {
    let (fixture, address) = fixture();
    let commit = Command::new("git")
        .args(["rev-parse", "v1"])
        .current_dir(fixture.path("repository"))
        .output()
        .unwrap();
    let commit = String::from_utf8(commit.stdout).unwrap();
    let commit = commit.trim();
    for (reference, text) in [(commit, "# one"), ("next", "# next"), ("main", "# main")] {
        calls(&fixture, &[("a", format!("{address}?ref={reference}"))]);
        fixture.install().await.assert_installed();
        assert_eq!(fixture.read("root/.terraform/modules/a/other/main.tf"), text, "{reference}");
    }
    calls(&fixture, &[("a", format!("{address}?ref={commit}&depth=1"))]);
    let note = "setting 'depth' requires 'ref' to be a branch or tag name";
    fixture.install().await.assert_refused("Failed to download module", note);
    calls(&fixture, &[("a", format!("{address}?ref=nope"))]);
    let refused = fixture.install().await;
    refused.assert_refused("Failed to download module", "git exited with");
    let path = fixture.path("repository").display().to_string();
    let downloading = format!("error downloading 'file://{path}?ref=nope': ");
    refused.assert_refused("Failed to download module", &downloading);
}

/// Replaces `ssh` with a script that notes its arguments in the file `ssh.log`, and serves the
/// fixture's repository.
fn use_fake_ssh(fixture: &mut Fixture) {
    let folder = fixture.path("").display().to_string();
    fixture.write(
        "ssh",
        &format!("echo \"$@\" >{folder}/ssh.log\nexec git upload-pack {folder}/repository\n"),
    );
    let mut environment: Vec<_> = std::env::vars_os().filter(|(name, _)| name == "PATH").collect();
    environment.push(("GIT_SSH_COMMAND".into(), format!("sh {folder}/ssh").into()));
    environment.push(("GIT_SSH_VARIANT".into(), "simple".into()));
    fixture.packages.git = GitProgram::find(environment, false);
}

#[tokio::test]
async fn an_alias_and_a_path_mean_ssh() {
    let (mut fixture, _) = fixture();
    use_fake_ssh(&mut fixture);
    fixture.packages.reach = modules::Reach::Networks;
    for path in ["acme/library.git", "/srv/library.git"] {
        calls(&fixture, &[("a", format!("git::modules-host:{path}//other?ref=v1"))]);
        fixture.install().await.assert_installed();
        assert_eq!(fixture.read("root/.terraform/modules/a/other/main.tf"), "# one");
        assert_eq!(fixture.read("ssh.log"), format!("modules-host git-upload-pack '{path}'\n"));
    }
    std::fs::remove_file(fixture.path("ssh.log")).unwrap();
    for (source, problem) in [
        ("git::LocalHost:library.git", "refers to the machine that installs modules"),
        ("git::modules-host:x@[other-host]:library.git", "is not a supported download URL"),
        ("git::modules-host:-library.git", "is not a supported download URL"),
        ("git::my-helper::library.git", "the git transport \"my-helper\""),
        ("git::https:/modules-host/library.git", "download not supported for scheme"),
    ] {
        calls(&fixture, &[("a", source.to_owned())]);
        fixture.install().await.assert_refused("Failed to download module", problem);
    }
    assert!(!fixture.path("ssh.log").exists());
}

#[tokio::test]
async fn git_is_given_no_options_and_no_programs() {
    let fixture = Fixture::new("");
    let trace = fixture.path("trace");
    let touch = format!("touch {}", trace.display());
    let sources = [
        ("git::ext::sh -c touch% /tmp/x".to_owned(), "the git transport \"ext\""),
        ("git::fd::17".to_owned(), "the git transport \"fd\""),
        ("git::foo://h/x".to_owned(), "the git transport \"foo\""),
        (
            format!("git::file:///x?ref=--upload-pack={}", touch.replace(' ', "%20")),
            "must not start with a dash",
        ),
        ("git::ssh://-oProxyCommand=x/y".to_owned(), "is not a supported download URL"),
    ];
    for (source, problem) in sources {
        calls(&fixture, &[("a", source)]);
        fixture.install().await.assert_refused("Failed to download module", problem);
    }
    assert!(!trace.exists());
}

#[tokio::test]
async fn submodules_lead_to_no_folder_of_this_machine() {
    let (fixture, _) = fixture();
    let inner = fixture.path("repository").display().to_string();
    let outer = fixture.path("outer");
    fixture.write("outer/main.tf", "");
    git(&outer, &["init", "-q"]);
    git(&outer, &["submodule", "--quiet", "add", &inner, "inner"]);
    git(&outer, &["add", "."]);
    git(&outer, &["commit", "-qm", "one"]);
    calls(&fixture, &[("a", format!("git::file://{}", outer.display()))]);
    fixture.install().await.assert_refused("Failed to download module", "not allowed");
}

#[tokio::test]
async fn a_package_that_calls_itself_is_refused_before_it_is_fetched_again() {
    let (fixture, address) = fixture();
    let again = format!("module \"again\" {{\n  source = \"{address}\"\n}}\n");
    fixture.write("repository/main.tf", &again);
    git(&fixture.path("repository"), &["commit", "-qam", "again"]);
    calls(&fixture, &[("a", address)]);
    let outcome = fixture.install().await;
    outcome.assert_refused("Module calls itself", "calls itself, directly");
    assert!(!fixture.path("root/.terraform/modules/a.again").exists());
}

#[tokio::test]
async fn without_git_that_is_said() {
    let (mut fixture, address) = fixture();
    fixture.packages.git = None;
    calls(&fixture, &[("a", address)]);
    let outcome = fixture.install().await;
    outcome.assert_refused("Failed to download module", "git must be available and on the PATH");
}

#[tokio::test]
async fn what_git_says_holds_no_credentials() {
    let (fixture, _) = fixture();
    calls(
        &fixture,
        &[("a", "git::http://ada:canary-3@127.0.0.1:1/x?ref=v1&key=canary-4".to_owned())],
    );
    let outcome = fixture.install().await;
    let shown = format!("{:?}{:?}", outcome.progress, outcome.errors);
    assert!(shown.contains("127.0.0.1") && !shown.contains("canary"), "{shown}");
}

#[tokio::test]
async fn a_link_that_a_server_names_as_the_subdirectory_is_not_followed() {
    let (mut fixture, _) = fixture();
    let repository = fixture.path("repository");
    fixture.write("private/key", "canary");
    std::os::unix::fs::symlink(fixture.path("private"), repository.join("link")).unwrap();
    git(&repository, &["add", "."]);
    git(&repository, &["commit", "-qm", "link"]);
    fixture
        .write(".gitconfig", &format!("[url {repository:?}]\ninsteadOf = https://git.invalid/x\n"));
    let environment = vec![
        ("PATH".into(), std::env::var_os("PATH").unwrap()),
        ("HOME".into(), fixture.path("").into()),
    ];
    fixture.packages.git = GitProgram::find(environment, false);
    let site = Site::start_plain();
    site.put(
        "/m?terraform-get=1",
        Page::status(204).with_header("x-terraform-get", "git::https://git.invalid/x//link"),
    );
    calls(&fixture, &[("a", site.url("/m"))]);
    fixture.install().await.assert_refused("Failed to download module", "link");
    assert!(!fixture.path("root/.terraform/modules/a/key").exists());
}
