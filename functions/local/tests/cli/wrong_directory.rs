//! Commands at the root of a repository whose estates are in directories below it.

use crate::scene::Scene;

fn repository() -> Scene {
    Scene::new(&[
        ("plumb.toml", "[estates.network]\ndirectory = \"network\"\n"),
        ("network/main.tf", "resource \"terraform_data\" \"a\" {}\n"),
        ("modules/vpc/main.tf", "variable \"name\" {}\n"),
    ])
}

#[test]
fn the_variable_does_not_take_a_command_to_another_directory() {
    let scene = repository();
    for command in ["validate", "init", "get", "test", "graph", "modules", "providers", "plan"] {
        let output = scene.run_with(&[command], &[("PLUMB_ESTATE", "network")], "");
        output.assert_refused("the directory \"network\"");
    }
    scene.run(&["-estate=netwrok", "validate"]).assert_refused("it defines network");
    scene.succeed(&["-chdir=network", "-estate=network", "validate"]);
}

#[test]
fn the_option_works_from_anywhere_in_the_repository() {
    let scene = repository();
    let estates =
        "[estates.network]\ndirectory = \"network\"\n[estates.app]\ndirectory = \"app\"\n";
    scene.write("plumb.toml", estates.as_bytes());
    scene.write("app/main.tf", b"invalid {");
    scene.succeed(&["-estate=network", "init"]);
    scene.succeed(&["-estate=network", "plan", "-out=saved"]);
    assert!(scene.path().join("network/saved").exists());
    let contradiction = ["-chdir=app", "-estate=network", "state", "list"];
    scene.run(&contradiction).assert_refused("the directory \"network\"");
    scene.succeed(&["-chdir=modules/vpc", "-estate=network", "apply", "saved"]);
    for chdir in ["-chdir=.", "-chdir=modules", "-chdir=network"] {
        let listed = scene.succeed(&[chdir, "-estate=network", "state", "list"]);
        assert_eq!(listed.stdout, "terraform_data.a\n");
        assert_eq!(listed.stderr.contains("working in"), chdir != "-chdir=network");
    }
}

#[test]
fn a_module_or_an_unnamed_empty_directory_is_still_validated() {
    let scene = repository();
    scene.write("network/main.tf", b"invalid {");
    scene.succeed(&["-chdir=modules/vpc", "-estate=network", "validate"]);
    scene.succeed(&["validate"]);
    scene.succeed(&["init"]);
}

#[test]
fn runs_that_are_not_here_may_be_those_of_a_deployment() {
    let scene = repository();
    for estate in [&[][..], &["-estate=network"], &["-chdir=network"]] {
        for command in [&["runs", "list"][..], &["runs", "show", "3ee7"]] {
            scene.run(&[estate, command].concat()).assert_refused("add -remote=URL");
        }
    }
}
