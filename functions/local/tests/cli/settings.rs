//! `plumb settings`, for a stack and for `plumb serve`.

use crate::scene::{Scene, flat};
use crate::stores::bucket;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command};
use test_servers::{Answer, BucketServer};

const OBJECT: &str = "settings/deployment.toml";
const COPY: &str = ".plumb/deployment.toml";
const SERVED: &str = ".plumb/serve/deployment.toml";
const DRAFT: &str = ".plumb/serve/deployment.draft.toml";
const RELEASE: &str = ".plumb/serve/release";
const PULL: &[&str] = &["settings", "pull"];
const PUSH: &[&str] = &["settings", "push", "-auto-approve"];
const RESTORE: &[&str] = &["settings", "restore", "-auto-approve"];
const INVALID: &str = "name = 'first'\n[aprovals]\n";

fn named(name: &str) -> String {
    format!("name = '{name}'\n")
}

fn stack() -> BucketServer {
    let server = BucketServer::start();
    server.put(OBJECT, named("first"));
    server
}

fn clone_of(server: &BucketServer) -> Scene {
    Scene::new(&[("plumb.toml", &bucket(server, ""))])
}

fn edit(scene: &Scene, copy: &str, text: &str) {
    scene.succeed(PULL);
    scene.write(copy, text.as_bytes());
}

/// A push that has read the settings, and waits at its prompt.
fn waiting_push(scene: &Scene) -> (Child, BufReader<ChildStdout>) {
    let mut child = scene.command(&["settings", "push"]).spawn().unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap());
    assert!((&mut output).lines().any(|line| line.unwrap().contains("Only 'yes'")));
    (child, output)
}

/// Approves the pushes at once. Asserts that one is refused, and returns the other's position.
fn only_success(mut pushes: [(Child, BufReader<ChildStdout>); 2]) -> usize {
    for (child, _) in &mut pushes {
        child.stdin.take().unwrap().write_all(b"yes\n").unwrap();
    }
    let outputs = pushes.map(|(child, _output)| child.wait_with_output().unwrap());
    let winner = outputs.iter().position(|output| output.status.success()).unwrap();
    let refused = &outputs[1 - winner];
    assert_eq!(refused.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("The settings have changed"));
    winner
}

#[test]
fn a_push_validates_shows_the_difference_and_asks() {
    let server = stack();
    let scene = clone_of(&server);
    scene.run(PUSH).assert_refused("Run \"plumb settings pull\" first");
    edit(&scene, COPY, INVALID);
    scene.run(PUSH).assert_refused("In .plumb/deployment.toml: line 2");
    scene.run(&["settings", "diff"]).assert_refused("line 2");

    scene.write(COPY, named("second").as_bytes());
    let difference = "--- old/deployment.toml\n+++ new/deployment.toml\n@@ -1 +1 @@\n-name = 'first'\n+name = 'second'\n";
    assert_eq!(scene.succeed(&["settings", "diff"]).stdout, difference);
    assert_eq!(scene.run_with(&["settings", "push"], &[], "no\n").code, 1);
    assert_eq!(server.get(OBJECT).unwrap(), named("first"));
    assert!(scene.succeed(PUSH).stdout.starts_with(difference));
    assert!(scene.succeed(PUSH).stdout.starts_with("No changes."));

    scene.write(COPY, named("third").as_bytes());
    scene.succeed(PUSH);
    assert_eq!(server.get(OBJECT).unwrap(), named("third"));
}

#[test]
fn a_colleagues_change_is_kept_and_so_is_the_refused_edit() {
    let server = stack();
    let scene = clone_of(&server);
    edit(&scene, COPY, &named("mine"));
    server.put(OBJECT, named("theirs"));
    assert!(scene.succeed(&["settings", "diff"]).stdout.contains("a push is refused"));
    scene.run(PUSH).assert_refused("The settings have changed since you pulled them");
    scene.succeed(PULL);
    assert_eq!(scene.read(COPY), named("theirs").as_bytes());
    assert_eq!(scene.read(".plumb/deployment.toml.backup"), named("mine").as_bytes());

    server.put(OBJECT, named("later"));
    assert!(!scene.succeed(PULL).stdout.contains("backup"));
}

#[test]
fn a_copy_that_was_not_pulled_replaces_nothing_without_force() {
    let server = BucketServer::start();
    let push_new = |name: &str, arguments: &[&str]| {
        let scene = clone_of(&server);
        scene.write(COPY, named(name).as_bytes());
        scene.run(arguments)
    };
    assert_eq!(push_new("first", PUSH).code, 0);
    push_new("second", PUSH).assert_refused("add -force");
    assert_eq!(push_new("third", &[PUSH, &["-force"]].concat()).code, 0);
    assert_eq!(server.get(OBJECT).unwrap(), named("third"));
}

#[test]
fn the_bucket_option_ignores_the_projects_layout_and_is_repeated_in_advice() {
    let server = stack();
    let project = bucket(&server, "prefix = 'team/'\n[artifacts.s3]\nbucket = 'other'\n");
    let scene = Scene::new(&[("plumb.toml", &project)]);
    let option = format!("-bucket={}", BucketServer::BUCKET);
    let pulled = scene.succeed(&["settings", "pull", &option]).stdout;
    assert!(pulled.contains(&format!("\"plumb settings push {option}\"")), "{pulled}");

    scene.write(COPY, named("second").as_bytes());
    let pushed = scene.run_with(&["settings", "push", &option], &[], "yes\n").stdout;
    assert!(pushed.contains(&format!("{}/{OBJECT}?", BucketServer::BUCKET)), "{pushed}");
    assert_eq!(server.get(OBJECT).unwrap(), named("second"));
    let checked = scene.run(&["doctor", &option]).stdout;
    assert!(checked.contains("deployment.toml is valid"), "{checked}");
}

#[test]
fn a_copy_from_another_deployment_is_refused_without_suggesting_force() {
    let server = stack();
    server.put(&format!("dev/{OBJECT}"), named("dev"));
    let scene = Scene::new(&[("plumb.toml", &bucket(&server, "prefix = 'dev/'"))]);
    scene.succeed(&["settings", "pull", &format!("-bucket={}", BucketServer::BUCKET)]);
    assert!(scene.succeed(&["settings", "diff"]).stdout.contains("was pulled from"));
    let refused = scene.run(PUSH);
    assert!(!refused.stderr.contains("-force"), "{}", refused.stderr);
    refused.assert_refused("Your copy is from another deployment");
}

#[test]
fn the_guides_pipeline_does_not_undo_a_return_to_an_earlier_version() {
    let guide = include_str!("../../../../docs/guides/deploy.md");
    let (_, check) = guide.split_once("        run: |\n").unwrap();
    let (check, _) = check.split_once("      - run:").unwrap();
    let tag = guide.lines().find(|line| line.contains("refs/tags/pushed")).unwrap();
    let tag = tag.trim_start_matches("      - run:");

    let server = stack();
    let scene = clone_of(&server);
    let shell = |script: &str| {
        let mut command = Command::new("sh");
        command.args(["-ec", script]).current_dir(scene.path());
        command.env("GIT_CONFIG_GLOBAL", "/dev/null").output().unwrap().status.success()
    };
    assert!(shell("git init && git remote add origin ."));
    let merge_is_pushed = |name: &str| {
        scene.write("deployment.toml", named(name).as_bytes());
        assert!(shell(
            "git add deployment.toml && git -c user.name=a -c user.email=a@b commit -m a"
        ));
        scene.succeed(PULL);
        if !shell(check) {
            return false;
        }
        scene.write(COPY, named(name).as_bytes());
        scene.succeed(PUSH);
        shell(tag)
    };
    assert!(merge_is_pushed("first") && merge_is_pushed("second"));
    server.put(OBJECT, named("first"));
    assert!(!merge_is_pushed("third"));
    assert!(merge_is_pushed("first") && merge_is_pushed("third"));
    assert_eq!(server.get(OBJECT).unwrap(), named("third"));
}

#[test]
fn of_two_simultaneous_pushes_to_a_stack_one_is_refused() {
    let server = stack();
    let names = ["ada", "bob"];
    let clones = names.map(|name| {
        let scene = clone_of(&server);
        edit(&scene, COPY, &named(name));
        scene
    });
    let winner = only_success(clones.each_ref().map(waiting_push));
    assert_eq!(server.get(OBJECT).unwrap(), named(names[winner]));
}

#[test]
fn of_two_simultaneous_pushes_to_a_server_one_is_refused() {
    let scene = Scene::new(&[(SERVED, &named("first"))]);
    let names = ["ada", "bob"];
    let winner = only_success(names.map(|name| {
        edit(&scene, DRAFT, &named(name));
        waiting_push(&scene)
    }));
    assert_eq!(scene.read(SERVED), named(names[winner]).as_bytes());
}

#[test]
fn a_difference_does_not_show_the_address_of_a_webhook() {
    let webhook =
        |path: &str| format!("[notifications.webhook]\nurl = 'https://h/{path}'\nsecret = 's'\n");
    let scene = Scene::new(&[(SERVED, &(webhook("canary") + "[broken"))]);
    edit(&scene, DRAFT, &webhook("canary-canary"));
    let printed = scene.succeed(PUSH).stdout;
    assert!(!printed.contains("canary"), "{printed}");
    assert!(printed.contains("+url = '(new sensitive value)'"), "{printed}");
}

#[test]
fn a_difference_shows_no_address_of_an_invalid_file() {
    for invalid in [
        "[notifications.webhook\nurl = \"https://h/canary\"\n",
        "[notification.webhook]\nurl = 'h/canary'\n",
        "[notifications.webhook]\nulr=https://h/canary\n",
    ] {
        let scene = Scene::new(&[(SERVED, invalid)]);
        scene.write(".plumb/serve/deployment.toml.valid", named("first").as_bytes());
        let printed = scene.succeed(RESTORE).stdout;
        assert!(!printed.contains("canary") && printed.contains("(sensitive value)"), "{printed}");
    }
}

/// Gives the bucket the policy of a stack, with this `Id`.
fn set_policy(server: &BucketServer, id: Option<&str>) {
    let policy = serde_json::json!({"Id": id, "Statement": [{"Sid": "NoAdministration"}]});
    server.set("policy", &policy.to_string());
}

#[test]
fn an_older_plumb_does_not_replace_the_settings_of_a_stack() {
    const NEWER: &str = "future_key = true\n";
    let server = stack();
    let scene = clone_of(&server);
    set_policy(&server, Some("plumbline-99.0.0"));
    server.put(OBJECT, NEWER);
    edit(&scene, COPY, &named("second"));
    for command in [RESTORE, PUSH, &[PUSH, &["-force"]].concat(), &["settings", "diff"]] {
        scene.run(command).assert_refused("Run this command with plumb 99.0.0.");
    }
    assert_eq!(server.get(OBJECT).unwrap(), NEWER);
    let checked = flat(&scene.run(&["doctor"]).stdout);
    assert!(checked.contains("runs release 99.0.0") && !checked.contains("restore"), "{checked}");
}

#[test]
fn a_newer_plumb_pushes_once_the_stack_is_upgraded_or_deleted() {
    let server = stack();
    let scene = clone_of(&server);
    edit(&scene, COPY, &named("second"));
    for id in [None, Some("plumbline-bucket-policy")] {
        set_policy(&server, id);
        scene.run(PUSH).assert_refused("Upgrade the stack first");
    }
    assert_eq!(server.get(OBJECT).unwrap(), named("first"));

    let template = include_str!("../../../../template.yaml");
    let id = template.lines().find(|line| line.trim_start().starts_with("Id: plumbline-"));
    set_policy(&server, id.unwrap().trim_start().strip_prefix("Id: "));
    scene.succeed(PUSH);

    server.unset("policy");
    scene.write(COPY, named("third").as_bytes());
    scene.succeed(PUSH);
}

#[test]
fn an_empty_copy_is_not_pushed() {
    let server = stack();
    let scene = clone_of(&server);
    edit(&scene, COPY, "\n");
    scene.run(PUSH).assert_refused("is empty");
    assert_eq!(server.get(OBJECT).unwrap(), named("first"));
}

#[test]
fn a_push_needs_the_permission_to_read_the_stacks_release() {
    let server = stack();
    let scene = clone_of(&server);
    server.intercept(|request| {
        request.query.starts_with("policy").then(|| Answer::s3_error(403, "AccessDenied", "No."))
    });
    edit(&scene, COPY, &named("second"));
    scene.run(PUSH).assert_refused("s3:GetBucketPolicy");
}

#[test]
fn a_server_of_another_release_keeps_its_settings_unless_it_is_stopped_for_an_upgrade() {
    let scene = Scene::new(&[(SERVED, INVALID), (RELEASE, "99.0.0\n")]);
    scene.write(".plumb/serve/deployment.toml.valid", named("first").as_bytes());
    scene.run(RESTORE).assert_refused("Run this command with plumb 99.0.0.");

    scene.write(RELEASE, b"0.0.1\n");
    let running = File::create(scene.path().join(".plumb/serve/address")).unwrap();
    running.lock().unwrap();
    scene.run(RESTORE).assert_refused("Restart the server with this plumb");
    assert_eq!(scene.read(SERVED), INVALID.as_bytes());

    running.unlock().unwrap();
    scene.succeed(RESTORE);
    assert_eq!(scene.read(SERVED), named("first").as_bytes());
}

#[test]
fn a_stack_gets_back_its_newest_valid_version() {
    let server = stack();
    let scene = clone_of(&server);
    assert!(scene.succeed(RESTORE).stdout.contains("nothing was restored"));

    server.put(OBJECT, INVALID);
    let versions = [
        ("settings/deployment.toml.old", named("other")),
        (OBJECT, INVALID.to_owned()),
        (OBJECT, "[".to_owned()),
        (OBJECT, String::new()),
        (OBJECT, named("newest")),
        (OBJECT, named("oldest")),
    ];
    server.intercept(move |request| {
        let parameters: Vec<&str> = request.query.split('&').collect();
        let body = if parameters.iter().any(|parameter| parameter.starts_with("versions")) {
            let mut listing = "<ListVersionsResult>".to_owned();
            for (id, (key, _)) in versions.iter().enumerate() {
                listing +=
                    &format!("<Version><Key>{key}</Key><VersionId>{id}</VersionId></Version>");
            }
            listing + "</ListVersionsResult>"
        } else {
            let id =
                parameters.iter().find_map(|parameter| parameter.strip_prefix("versionId="))?;
            versions[id.parse::<usize>().unwrap()].1.clone()
        };
        Some(Answer { status: 200, headers: Vec::new(), body: body.into() })
    });
    assert!(flat(&scene.run(&["doctor"]).stdout).contains("plumb settings restore"));
    assert!(scene.succeed(RESTORE).stdout.contains("is invalid: line 2"));
    assert_eq!(server.get(OBJECT).unwrap(), named("newest"));

    server.put(OBJECT, "");
    assert!(scene.succeed(RESTORE).stdout.contains("is empty"));
    assert_eq!(server.get(OBJECT).unwrap(), named("newest"));
}
