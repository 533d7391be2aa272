//! Finding a command: the overview, suggestions after a typo, and the generated reference.

use crate::scene::Scene;
use std::collections::BTreeSet;

#[test]
fn help_lists_each_command_once_and_one_screen_names_them_all() {
    let overview = Scene::new(&[]).succeed(&["help"]).stdout;
    let groups: Vec<(&str, Vec<&str>)> = overview
        .split("\n\n")
        .filter_map(|paragraph| paragraph.split_once(":\n"))
        .filter(|(title, _)| !title.starts_with("Global options"))
        .map(|(title, lines)| (title, lines.lines().map(|line| line[2..26].trim()).collect()))
        .collect();
    assert_eq!(groups[0].1, ["init", "validate", "plan", "apply", "destroy"]);
    assert_eq!(groups[1].1[..3], ["setup", "status", "approve"]);
    for (task, command) in
        [("undo", "rollback"), ("the state", "state mv"), ("configuration", "fmt")]
    {
        let (_, commands) = groups.iter().find(|(title, _)| title.contains(task)).unwrap();
        assert!(commands.contains(&command), "{overview}");
    }
    let all_commands: Vec<&str> = groups.into_iter().flat_map(|(_, commands)| commands).collect();
    assert_eq!(
        all_commands.len(),
        all_commands.iter().collect::<BTreeSet<_>>().len(),
        "{overview}"
    );

    let screen = Scene::new(&[]).succeed(&["-help"]).stdout;
    assert!(
        screen.lines().count() <= 24 && screen.lines().all(|line| line.len() <= 80),
        "{screen}"
    );
    let words: BTreeSet<&str> = screen.split([' ', ',', '\n']).collect();
    assert!(
        all_commands.iter().flat_map(|command| command.split(' ')).all(|word| words.contains(word)),
        "{screen}"
    );
    assert!(screen.contains("\n  runs        list | show\n"), "{screen}");
}

#[test]
fn the_help_of_a_group_lists_its_subcommands() {
    let scene = Scene::new(&[]);
    let state = scene.succeed(&["state", "-help"]).stdout;
    assert!(state.contains("  state mv ") && !state.contains("  taint "), "{state}");
    let providers = scene.succeed(&["providers", "-help"]).stdout;
    assert!(providers.contains("  providers lock "), "{providers}");
}

#[test]
fn mistakes_on_the_command_line_get_a_suggestion() {
    let scene = Scene::new(&[]);
    for (arguments, suggestion) in [
        ("plna", r#"Did you mean "plan"?"#),
        ("Apply", r#"Did you mean "apply"?"#),
        ("work", r#"Did you mean "workspace"?"#),
        ("log", r#"Did you mean "login", "logout" or "logs"?"#),
        ("mv", r#"Did you mean "state mv"?"#),
        ("state lsit", r#"Did you mean "state list"?"#),
        ("runs", r#"Choose "list" or "show"."#),
        ("force-unlock -force 1234", "plumb force-release PLAN"),
        ("apply -auto-aprove", "Did you mean -auto-approve?"),
        ("plan -chdir=network", "plumb -chdir=DIR COMMAND"),
        ("show saved.plan -json", "Put -json before the arguments"),
    ] {
        let arguments: Vec<&str> = arguments.split(' ').collect();
        scene.run(&arguments).assert_refused(suggestion);
    }
    for arguments in [&["xyzzy"][..], &[""], &["state", "é"], &["plan", "-x"]] {
        let output = scene.run(arguments);
        assert_eq!(output.code, 1, "{}", output.stderr);
        assert!(!output.stderr.contains("Did you mean"), "{}", output.stderr);
    }
    let help = scene.succeed(&["force-unlock", "-help"]);
    assert!(help.stderr.contains("force-release"), "{}", help.stderr);
}

#[test]
fn the_cli_reference_is_current() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/cli.md");
    let generated = Scene::new(&[]).succeed(&["__reference"]).stdout;
    if std::env::var_os("UPDATE_GENERATED").is_some() {
        std::fs::write(path, &generated).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).unwrap() == generated,
        "docs/reference/cli.md is out of date; run this test with UPDATE_GENERATED=1"
    );
}
