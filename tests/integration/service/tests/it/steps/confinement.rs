//! What a configuration and the programs of a step can reach on the function's machine.

use super::{DEPLOYMENT, PLUMB, Scene, scene, success};
use run_model::reference::{Answer, Mode, Outcome};
use run_step::environment::step_folder::StepFolder;
use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;

/// A fixture that is set up like a Lambda function, with a file next to the scratch directory.
fn function() -> Scene {
    let mut scene = scene(DEPLOYMENT);
    let folder = StepFolder::in_scratch(&scene.environment.scratch);
    folder.reset().unwrap();
    let own_variables =
        [("HOME", "/root"), ("AWS_LAMBDA_RUNTIME_API", "127.0.0.1:9001"), ("LANG", "C")];
    let variables =
        own_variables.map(|(name, value)| (OsString::from(name), OsString::from(value)));
    scene.environment.inherited = folder.child_environment(&variables);
    fs::write(scene.folder.path().join("outside"), "canary").unwrap();
    scene
}

fn variable(scene: &Scene, name: &str) -> Option<PathBuf> {
    scene
        .environment
        .inherited
        .iter()
        .find(|(inherited_name, _)| inherited_name == name)
        .map(|(_, value)| value.into())
}

/// Plans an output with this value. Returns the text of the report, as an error if the plan failed.
async fn output(scene: &Scene, run: &str, value: &str) -> Result<String, String> {
    let main = format!("output \"o\" {{\n  value = {value}\n}}\n");
    let files = [("plumb.toml", PLUMB), ("network/main.tf", &*main), ("shared/a.txt", "inside")];
    let run = success(scene.fetch(&scene.begin(run, Mode::Deploy).await, &files).await);
    match scene.try_to_plan(&run).await.unwrap() {
        Answer::Failed { run, code } => {
            let text = scene.report(&run, Outcome::Failed, Some(&code)).await.text;
            Err(text.split_whitespace().collect::<Vec<_>>().join(" "))
        }
        answer @ Answer::Success { .. } => {
            let run = scene.await_approval(&run, &answer).await;
            Ok(scene.current_report(&run).await.text)
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn file_functions_refuse_paths_outside_the_archive_and_the_temporary_directory() {
    let scene = function();
    let outside = scene.folder.path().join("outside");
    symlink(&outside, variable(&scene, "HOME").unwrap().join("link")).unwrap();
    let values = [
        r#"filebase64("/proc/self/environ")"#.to_owned(),
        format!("file({outside:?})"),
        r#"file("../../../outside")"#.to_owned(),
        r#"file("~/link")"#.to_owned(),
        r#"filesha256("../../../outside")"#.to_owned(),
        r#"templatefile("../../../outside", {})"#.to_owned(),
        r#"fileexists("../../../outside")"#.to_owned(),
        r#"fileexists("../../../missing")"#.to_owned(),
        r#"fileset("../../..", "*")"#.to_owned(),
        r#"fileset(".", "../../../outside")"#.to_owned(),
    ];
    for (index, value) in values.iter().enumerate() {
        let text = output(&scene, &format!("r{index}"), value).await.unwrap_err();
        assert!(text.contains("outside the repository"), "{value}: {text}");
        assert!(!text.contains("canary"), "{value}: {text}");
    }
}

#[tokio::test]
async fn file_functions_read_the_whole_repository_and_the_temporary_directory() {
    let scene = function();
    fs::write(variable(&scene, "HOME").unwrap().join("b.txt"), "home").unwrap();
    let value = r#"join(" ", [
      file("../shared/a.txt"), file(abspath("../shared/a.txt")), file("~/b.txt"),
      fileexists("missing/c.txt"), one(fileset("..", "**/*.txt")), length(fileset("missing", "*")),
    ])"#;
    let text = output(&scene, "r1", value).await.unwrap();
    assert!(text.contains("inside inside home false shared/a.txt 0"), "{text}");
}

#[test]
fn children_get_no_runtime_api_and_find_nothing_of_an_earlier_invocation() {
    let scene = function();
    assert_eq!(variable(&scene, "AWS_LAMBDA_RUNTIME_API"), None);
    assert_eq!(variable(&scene, "LANG"), Some("C".into()));
    let directories = ["HOME", "TMPDIR"].map(|name| variable(&scene, name).unwrap());
    for directory in &directories {
        assert!(directory.starts_with(&scene.environment.scratch), "{directory:?}");
        fs::create_dir(directory.join(".aws")).unwrap();
        fs::write(directory.join(".aws/config"), "").unwrap();
        fs::set_permissions(directory.join(".aws"), Permissions::from_mode(0o500)).unwrap();
        symlink(scene.folder.path(), directory.join("link")).unwrap();
    }
    StepFolder::in_scratch(&scene.environment.scratch).reset().unwrap();
    for directory in &directories {
        assert_eq!(fs::read_dir(directory).unwrap().count(), 0, "{directory:?}");
    }
    assert!(scene.folder.path().join("outside").exists(), "links are not followed");
}
