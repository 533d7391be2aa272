use crate::scene::Scene;

#[test]
fn wrong_usage_exits_with_1_and_says_where_help_is() {
    let scene = Scene::new(&[]);
    for (arguments, says) in [
        (&["plan", "-bogus"][..], "flag provided but not defined: -bogus"),
        (&["plan", "-out"], "flag needs an argument: -out"),
        (
            &["plan", "-refresh=perhaps"],
            "invalid boolean value \"perhaps\" for -refresh: parse error",
        ),
        (&["plan", "directory"], "use the global -chdir flag"),
        (&["apply", "one", "two"], "Expected at most one positional argument"),
        (&["plan", "-destroy", "-refresh-only"], "mutually-exclusive"),
        (&["plan", "-parallelism=0"], "must be a positive number"),
        (&["show", "-out=page.html"], "requires -html or -summary"),
    ] {
        let output = scene.run(arguments);
        output.assert_refused(says);
        assert!(
            output.stderr.contains(&format!("plumb {} -help", arguments[0])),
            "{}",
            output.stderr
        );
    }
    scene.run(&["bogus"]).assert_refused("Unknown command \"bogus\"");
    scene.run(&["runs", "show", "-out=f", "run"]).assert_refused("requires -html");
    scene.run(&["state"]).assert_refused("run: plumb state -help");
    scene.run(&["workspace", "bogus"]).assert_refused("run: plumb workspace -help");
    let help = scene.succeed(&["help", "state", "mv"]).stdout;
    assert!(help.contains("state mv [options] SOURCE DESTINATION"), "{help}");
    assert_eq!(scene.run(&[]).code, 127);
    assert_eq!(scene.run(&["-help"]).code, 0);
    assert_eq!(scene.run(&["plan", "-help"]).code, 0);
}

#[test]
fn flags_take_one_dash_or_two() {
    let scene = Scene::new(&[("main.tf", "output \"x\" {\n  value = 1\n}\n")]);
    assert_eq!(scene.run(&["plan", "--detailed-exitcode", "--input=false"]).code, 2);
}

#[test]
fn arguments_of_the_environment_come_before_those_of_the_command_line() {
    let scene =
        Scene::new(&[("main.tf", "variable \"a\" {}\noutput \"a\" {\n  value = var.a\n}\n")]);
    let environment = [("TF_CLI_ARGS_apply", "-auto-approve -var 'a=from the environment'")];
    assert_eq!(scene.run_with(&["apply"], &environment, "").code, 0);
    assert_eq!(scene.succeed(&["output", "-raw", "a"]).stdout, "from the environment");
    assert_eq!(scene.run_with(&["apply", "-var=a=given"], &environment, "").code, 0);
    assert_eq!(scene.succeed(&["output", "-raw", "a"]).stdout, "given");
}

/// Terraform 1.15.5 gives these values. A shell would keep the backslash in the first, and take the
/// last for a comment.
#[test]
fn arguments_of_the_environment_are_split_as_in_terraform() {
    let scene =
        Scene::new(&[("main.tf", "variable \"a\" {}\noutput \"a\" {\n  value = var.a\n}\n")]);
    for (argument, value) in [(r#""a=x\y""#, "xy"), (r"'a=x\y'", r"x\y"), (r"a=x\ #y", "x #y")] {
        let arguments = format!("-auto-approve -var {argument}");
        assert_eq!(scene.run_with(&["apply"], &[("TF_CLI_ARGS_apply", &arguments)], "").code, 0);
        assert_eq!(scene.succeed(&["output", "-raw", "a"]).stdout, value);
    }
    assert_eq!(scene.run_with(&["plan"], &[("TF_CLI_ARGS_plan", "-var a=x #y")], "").code, 1);
}

#[test]
fn errors_of_a_configuration_exit_with_1_also_with_detailed_exit_codes() {
    let scene = Scene::new(&[("main.tf", "output \"x\" {\n  value = local.nothing\n}\n")]);
    scene.run(&["plan", "-detailed-exitcode"]).assert_refused("undeclared local value");
    let validated = scene.run(&["validate", "-json"]);
    assert_eq!((validated.code, &validated.json()["valid"]), (1, &false.into()));
}

#[test]
fn another_directory_is_worked_in() {
    let scene = Scene::new(&[("inner/main.tf", "output \"x\" {\n  value = \"inner\"\n}\n")]);
    scene.succeed(&["-chdir=inner", "apply", "-auto-approve"]);
    assert_eq!(scene.succeed(&["-chdir=inner", "output", "-raw", "x"]).stdout, "inner");
    assert!(scene.path().join("inner/.plumb").is_dir());
    scene.run(&["-chdir=nowhere", "plan"]).assert_refused("Error handling -chdir option");
}

#[test]
fn without_outputs_or_records_there_is_a_warning_and_no_failure() {
    let scene = Scene::new(&[]);
    for arguments in [&["output"][..], &["output", "a"], &["output", "-raw", "a"]] {
        let output = scene.succeed(arguments);
        assert!(
            output.stdout.is_empty() && output.stderr.contains("No outputs found"),
            "{}",
            output.stdout
        );
    }
    scene.run(&["output", "-json", "a"]).assert_refused("not found");
    assert_eq!(scene.succeed(&["output", "-json"]).stdout, "{}\n");
    assert_eq!(scene.succeed(&["show"]).stdout, "No state.\n");
    assert_eq!(scene.succeed(&["show", "-json"]).json()["format_version"], "1.0");
    assert!(!scene.path().join(".plumb").exists(), "looking made a store");
}

#[test]
fn what_was_planned_before_an_error_is_among_the_messages() {
    let main = "resource \"terraform_data\" \"a\" { count = 1 }\noutput \"o\" { value = terraform_data.a[3] }\n";
    let output = Scene::new(&[("main.tf", main)]).run(&["plan", "-json"]);
    assert_eq!(output.code, 1);
    assert!(
        output
            .messages()
            .iter()
            .any(|message| message["@message"] == "terraform_data.a[0]: Plan to create")
    );
}

#[test]
fn the_variable_with_the_arguments_of_a_command_has_underscores_for_its_hyphens() {
    let output = Scene::new(&[]).run_with(
        &["state", "replace-provider", "a", "b"],
        &[("TF_CLI_ARGS_state_replace_provider", "-x")],
        "",
    );
    output.assert_refused("flag provided but not defined: -x");
}

#[test]
fn an_error_in_a_variable_file_exits_with_1() {
    let scene = Scene::new(&[
        ("main.tf", "variable \"a\" { default = 0 }\n"),
        (
            "main.tfquery.hcl",
            "list \"terraform_data\" \"all\" {\n  provider = terraform\n  config {}\n}\n",
        ),
        ("twice.tfvars", "a = 1\na = 2\n"),
    ]);
    for command in ["plan", "query", "refresh"] {
        scene.run(&[command, "-var-file=twice.tfvars"]).assert_refused("Attribute redefined");
    }
}

#[test]
fn flags_of_unsupported_features_are_refused_by_name() {
    let scene = Scene::new(&[("main.tf", "")]);
    for command in ["init", "plan", "apply", "query"] {
        scene.run(&[command, "-policies=policies"]).assert_refused("HCP Terraform");
    }
    scene.run(&["output", "-json-into=out.json"]).assert_refused("Unsupported option: -json-into");
    scene.run(&["validate", "-lint=all"]).assert_refused("Unsupported option: -lint");
    scene.run(&["providers", "lock", "-oci-mirror=x"]).assert_refused("OCI registries");
}
