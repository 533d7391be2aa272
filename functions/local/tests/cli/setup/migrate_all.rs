//! `plumb migrate -all`: its warnings, the states that it skips or leaves behind, and `-back`.

use super::next_steps::state;
use super::{as_ada, assert_has, project, repository, text};
use crate::handover::team::Team;
use crate::scene::Scene;

const STORE: &str = "[store.dir]\npath = '.plumb'\n";
const EMPTY: &str = r#"{"version":4,"terraform_version":"1.9.0","serial":1,"lineage":"e","outputs":{},"resources":[]}"#;
const ALL: [&str; 2] = ["migrate", "-all"];
const BACK: [&str; 3] = ["migrate", "-all", "-back"];

/// A repository whose estates each have a name, further settings and a local state.
fn with_estates(estates: &[(&str, &str)]) -> Scene {
    let scene = repository(&[("README", "")]);
    let mut tables = STORE.to_owned();
    for (name, settings) in estates {
        tables += &format!("[estates.{name}]\ndirectory = '{name}'\n{settings}\n");
        scene.write(&format!("{name}/main.tf"), b"");
        scene.write(&format!("{name}/terraform.tfstate"), state(name).as_bytes());
    }
    scene.write("plumb.toml", tables.as_bytes());
    scene
}

fn has_pointer(scene: &Scene, folder: &str) -> bool {
    text(scene, &format!("{folder}/terraform.tfstate")).contains("plumbline_records")
}

#[test]
fn an_estate_that_has_gone_back_is_skipped_until_it_is_migrated_by_name() {
    let scene = with_estates(&[("a", ""), ("b", "")]);
    as_ada(&scene, &ALL);
    scene.succeed(&["-estate=a", "migrate", "-back"]);
    std::fs::remove_dir_all(scene.path().join("a/.terraform")).unwrap();
    let printed = as_ada(&scene, &ALL).stdout;
    assert_has(&printed, &["gone back", "a: plumb -chdir=a -estate=a migrate", "1 migrated"]);
    assert!(!has_pointer(&scene, "a"));

    scene.succeed(&["-chdir=a", "-estate=a", "migrate"]);
    assert_has(&as_ada(&scene, &ALL).stdout, &["2 migrated"]);
}

#[test]
fn readers_go_back_only_after_every_workspace_of_their_upstream_estates() {
    let scene = with_estates(&[("a", "depends_on = ['b']"), ("b", ""), ("c", ""), ("d", "")]);
    let reader = "data \"terraform_remote_state\" \"c\" {\nbackend = \"local\"\nconfig = { path = \"../c/terraform.tfstate\" }\n}\n";
    scene.write("b/main.tf", reader.as_bytes());
    let dev = "c/terraform.tfstate.d/dev/terraform.tfstate";
    scene.write(dev, state("dev").as_bytes());
    as_ada(&scene, &ALL);
    assert_eq!(scene.run_with(&["-estate=c", "migrate"], &[("TF_WORKSPACE", "dev")], "").code, 0);

    let migrated = scene.read(dev);
    scene.write(dev, state("foreign").as_bytes());
    let output = scene.run(&BACK);
    assert_eq!(output.code, 1);
    assert_has(&output.stdout, &["1 returned, 0 without records, 2 skipped, 1 failed"]);
    assert_eq!(["a", "b", "d"].map(|estate| has_pointer(&scene, estate)), [true, true, false]);

    scene.write(dev, &migrated);
    let printed = scene.succeed(&BACK).stdout;
    assert_has(&printed, &["[1/4] Returning c", "[2/4] Returning b", "3 returned, 1 without"]);
    for folder in ["a", "b", "c", "c/terraform.tfstate.d/dev"] {
        assert!(!has_pointer(&scene, folder), "{folder}");
    }
}

#[test]
fn the_printed_lines_take_along_the_states_that_were_left_behind() {
    let scene = with_estates(&[("a", "workspace = 'default'")]);
    scene.write("a/terraform.tfstate.d/dev/terraform.tfstate", state("dev").as_bytes());
    scene.write("a/terraform.tfstate.d/unused/terraform.tfstate", EMPTY.as_bytes());
    scene.write("b/main.tf", b"");
    scene.write("b/terraform.tfstate", state("b").as_bytes());
    let setup_output = as_ada(&scene, &["setup"]).stdout;
    let printed = as_ada(&scene, &ALL).stdout;
    for output in [&setup_output, &printed] {
        assert_has(output, &["\"dev\" next to a", "\"default\" in b"]);
        assert!(!output.contains("unused"), "{output}");
    }
    let lines: Vec<&str> = printed.lines().filter(|line| line.starts_with("    ")).collect();
    scene.write("plumb.toml", &[scene.read("plumb.toml"), lines.join("\n").into_bytes()].concat());
    let again = as_ada(&scene, &ALL).stdout;
    assert!(again.contains("3 migrated") && !again.contains("left behind"), "{again}");
}

#[test]
fn an_empty_state_gets_no_estate() {
    let scene = repository(&[
        ("a/main.tf", ""),
        ("a/terraform.tfstate", EMPTY),
        ("a/terraform.tfstate.d/prod/terraform.tfstate", &state("prod")),
        ("a/terraform.tfstate.d/unused/terraform.tfstate", EMPTY),
    ]);
    as_ada(&scene, &["setup"]);
    assert_eq!(Vec::from_iter(project(&scene).estates.into_keys()), ["a-prod"]);
}

#[test]
fn a_warning_is_printed_once_with_its_estates() {
    let team = Team::s3("default", "");
    let other = team.main_tf().replace("key = \"net\"", "key = \"app\"");
    team.bucket().put("app", state("app"));
    let scene = repository(&[("app/main.tf", &other), ("net/main.tf", &team.main_tf())]);
    as_ada(&scene, &["setup"]);
    let waived = "allow_insecure = [\"lifecycle\", \"conditional_writes\"]\nbucket =";
    let written = String::from_utf8(scene.read("plumb.toml")).unwrap();
    scene.write("plumb.toml", written.replace("bucket =", waived).as_bytes());
    let printed = as_ada(&scene, &ALL).stdout;
    assert_has(&printed, &["For app, net:"]);
    for warning in printed.lines().filter(|line| line.contains("Warning: ")) {
        assert_eq!(printed.matches(warning).count(), 1, "{printed}");
    }
}

#[test]
fn the_directory_of_an_estate_may_be_a_symbolic_link() {
    let scene = with_estates(&[("a", "")]);
    std::fs::rename(scene.path().join("a"), scene.path().join("real")).unwrap();
    std::os::unix::fs::symlink("real", scene.path().join("a")).unwrap();
    assert!(!as_ada(&scene, &ALL).stdout.contains("left behind"));
    assert_eq!(scene.succeed(&["-estate=a", "output", "-raw", "o"]).stdout, "a");
}
