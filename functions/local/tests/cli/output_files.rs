//! Output files that already exist, or are links, pipes or descriptors.

use crate::scene::Scene;
use std::fs::{File, Permissions};
use std::io::Read;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt, symlink};
use std::process::Command;

const MAIN: &str = r#"
variable "size" { default = "1" }
resource "terraform_data" "a" { input = tonumber(var.size) }
"#;

/// Commands that write the file `out`.
const WRITERS: [&[&str]; 4] = [
    &["plan", "-out=out"],
    &["show", "-html", "-out=out", "plan"],
    &["test", "-junit-xml=out"],
    &["state", "rm", "-backup=out", "terraform_data.a"],
];

/// An applied configuration, with a plan to destroy it in the file `plan`.
fn applied() -> Scene {
    let scene = Scene::new(&[("main.tf", MAIN)]);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.succeed(&["plan", "-destroy", "-out=plan"]);
    scene
}

fn content(mut file: File) -> Vec<u8> {
    let mut content = Vec::new();
    file.read_to_end(&mut content).unwrap();
    content
}

#[test]
fn a_failed_plan_invalidates_the_earlier_plan() {
    let scene = applied();
    let earlier = scene.read("plan");
    symlink("plan", scene.path().join("link")).unwrap();
    for mistake in ["-var=size=large", "-var=undeclared=1", "-target=?"] {
        for out in ["-out=plan", "-out=link"] {
            scene.write("plan", &earlier);
            assert_eq!(scene.run(&["plan", mistake, out]).code, 1);
            scene.run(&["apply", "plan"]).assert_refused("has invalidated the earlier plan");
        }
    }
    scene.succeed(&["plan", "-out=plan"]);
    scene.succeed(&["apply", "plan"]);
    assert_eq!(scene.succeed(&["state", "list"]).stdout, "terraform_data.a\n");
}

#[test]
fn a_killed_plan_invalidates_the_earlier_plan() {
    let scene = applied();
    scene.write("asked.tf", b"variable \"asked\" {}\n");
    let mut planning = scene.command(&["plan", "-out=plan"]).spawn().unwrap();
    // The first output is the prompt for the variable.
    planning.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    planning.kill().unwrap();
    planning.wait().unwrap();
    scene.run(&["apply", "plan"]).assert_refused("has invalidated the earlier plan");
}

#[test]
fn a_failed_plan_leaves_other_files_alone() {
    let scene = Scene::new(&[("main.tf", MAIN)]);
    for out in ["-out=main.tf", "-out=new"] {
        assert_eq!(scene.run(&["plan", "-var=size=large", out]).code, 1);
    }
    assert_eq!(scene.read("main.tf"), MAIN.as_bytes());
    assert!(!scene.path().join("new").exists());
}

#[test]
fn an_empty_name_saves_no_plan() {
    let planned = Scene::new(&[("main.tf", MAIN)]).succeed(&["plan", "-out="]);
    assert!(!planned.stdout.contains("Saved the plan"), "{}", planned.stdout);
}

#[test]
fn the_target_of_links_is_created_and_then_replaced_atomically() {
    let scene = applied();
    std::fs::create_dir(scene.path().join("kept")).unwrap();
    symlink("kept/link", scene.path().join("out")).unwrap();
    symlink("target", scene.path().join("kept/link")).unwrap();
    scene.succeed(&["plan", "-out=out"]);
    scene.succeed(&["show", "kept/target"]);
    for arguments in WRITERS {
        scene.write("kept/target", b"old");
        let reader = File::open(scene.path().join("out")).unwrap();
        scene.succeed(arguments);
        assert_ne!(scene.read("kept/target"), b"old", "{arguments:?}");
        assert_eq!(content(reader), b"old");
    }
}

#[test]
fn a_pipe_gets_the_output_and_stays_a_pipe() {
    let scene = applied();
    let pipe = scene.path().join("out");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    for arguments in WRITERS {
        let path = pipe.clone();
        let reader = std::thread::spawn(move || std::fs::read(path).unwrap());
        scene.succeed(arguments);
        assert!(pipe.metadata().unwrap().file_type().is_fifo(), "{arguments:?}");
        assert!(!reader.join().unwrap().is_empty());
    }
}

#[test]
fn a_file_that_is_named_by_its_descriptor_is_written_in_place() {
    let scene = applied();
    let path = scene.path().join("redirected");
    let writer = File::create(&path).unwrap();
    let reader = File::open(&path).unwrap();
    symlink("/dev/fd/1", scene.path().join("out")).unwrap();
    let status = scene.command(&["show", "-summary", "-out=out", "plan"]).stdout(writer).status();
    assert!(status.unwrap().success());
    assert_eq!(content(reader), scene.succeed(&["show", "-summary", "plan"]).stdout.as_bytes());
}

#[test]
fn a_replaced_file_keeps_its_mode_unless_it_gets_secrets() {
    let scene = Scene::new(&[("main.tf", MAIN), ("out", "")]);
    let path = scene.path().join("out");
    std::fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
    for (arguments, mode) in [(["test", "-junit-xml=out"], 0o640), (["plan", "-out=out"], 0o600)] {
        scene.succeed(&arguments);
        assert_eq!(path.metadata().unwrap().mode() & 0o777, mode);
    }
}
