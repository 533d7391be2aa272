use crate::scene::Scene;

const ONE: (&str, &str) = ("main.tf", "resource \"terraform_data\" \"a\" {}\n");

#[test]
fn state_elsewhere_is_not_planned_over() {
    let scene = Scene::new(&[ONE, ("terraform.tfstate", "{}")]);
    scene.run(&["plan"]).assert_refused("plumb migrate");
    scene.run(&["apply", "-auto-approve"]).assert_refused("plumb migrate");
    scene.succeed(&["apply", "-auto-approve", "-new-estate"]);
    // Once there are records, the flag is no longer needed.
    scene.succeed(&["plan"]);
}

#[test]
fn remote_backends_are_read_and_not_used() {
    let scene = Scene::new(&[
        ONE,
        ("backend.tf", "terraform {\n  backend \"s3\" {\n    bucket = \"b\"\n  }\n}\n"),
    ]);
    let initialized = scene.succeed(&["init"]);
    assert!(initialized.stdout.contains("State may exist elsewhere"), "{}", initialized.stdout);
    scene.run(&["plan"]).assert_refused("plumb migrate");
    assert_eq!(scene.run(&["plan", "-new-estate", "-detailed-exitcode"]).code, 2);
}

#[test]
fn flags_that_are_not_supported_are_named() {
    let scene = Scene::new(&[ONE]);
    scene.run(&["plan", "-state=x"]).assert_refused("Unsupported option: -state");
    assert_eq!(scene.succeed(&["plan", "-lock=false", "-lock-timeout=3s"]).stderr, "");
    let output = scene.succeed(&["plan", "-lock-timeout=300"]);
    assert!(output.stderr.contains("-lock-timeout=300 has no effect"), "{}", output.stderr);
}

#[test]
fn nothing_is_planned_without_a_configuration() {
    let scene = Scene::new(&[]);
    scene.run(&["plan"]).assert_refused("No configuration files");
    assert!(!scene.path().join(".plumb").exists());
}

#[test]
fn variables_of_a_saved_plan_are_fixed() {
    let scene = Scene::new(&[(
        "main.tf",
        "variable \"a\" {\n  default = 1\n}\noutput \"a\" {\n  value = var.a\n}\n",
    )]);
    scene.succeed(&["plan", "-out=plan.bin"]);
    scene
        .run(&["apply", "-var=a=2", "plan.bin"])
        .assert_refused("Can't change variable when applying a saved plan");
    scene.succeed(&["plan", "-var=a=2", "-out=plan.bin"]);
    scene
        .run(&["apply", "-var=a=3", "plan.bin"])
        .assert_refused("Can't change variable when applying a saved plan");
    // Every spelling of the path is refused.
    scene.write("given/a.tfvars", b"a = 3\n");
    for file in ["given/a.tfvars", "./given/a.tfvars", "given/../given/a.tfvars"] {
        scene
            .run(&["apply", &format!("-var-file={file}"), "plan.bin"])
            .assert_refused("Can't change variable when applying a saved plan");
    }
    // An automatically loaded file is not an error, because the plan may have read it too.
    scene.write("terraform.tfvars", b"a = 4\n");
    scene.succeed(&["apply", "-var=a=2", "plan.bin"]);
}

#[test]
fn an_ephemeral_variable_that_was_given_is_given_again() {
    let scene = Scene::new(&[(
        "main.tf",
        "variable \"e\" {\n  default   = 1\n  ephemeral = true\n}\noutput \"o\" {\n  value = ephemeralasnull(var.e) == null\n}\n",
    )]);
    scene.succeed(&["plan", "-var=e=2", "-out=plan.bin"]);
    scene.run(&["apply", "plan.bin"]).assert_refused("No value for required variable");
    scene.succeed(&["apply", "-var=e=3", "plan.bin"]);
}

#[test]
fn destroying_is_no_refreshing() {
    let scene = Scene::new(&[("main.tf", "output \"a\" {\n  value = 1\n}\n")]);
    scene.run(&["destroy", "-refresh-only", "-auto-approve"]).assert_refused("Invalid mode option");
}

#[test]
fn destroy_has_no_other_mode() {
    let scene = Scene::new(&[ONE]);
    scene.succeed(&["apply", "-auto-approve"]);
    for (flag, says) in [
        ("-destroy", "The -destroy option is not valid for \"plumb destroy\""),
        ("-refresh-only", "The -refresh-only option is not valid for \"plumb destroy\""),
        ("-replace=terraform_data.a", "Unsupported plan mode"),
        ("-deadline=90s", "requires a plan file"),
    ] {
        scene.run(&["destroy", "-auto-approve", flag]).assert_refused(says);
    }
    assert_eq!(scene.succeed(&["state", "list"]).stdout, "terraform_data.a\n");
    let help = scene.succeed(&["destroy", "-help"]).stdout;
    assert!(help.contains("-refresh=false") && !help.contains("-refresh-only"), "{help}");
}

#[test]
fn drift_is_accepted_of_saved_plans_alone() {
    let scene = Scene::new(&[ONE]);
    for command in ["apply", "destroy", "validate"] {
        let output = scene.run(&[command, "-accept-drift=terraform_data.a"]);
        output.assert_refused("requires a saved plan");
    }
}

#[test]
fn flags_that_terraform_takes_everywhere_are_taken() {
    let scene = Scene::new(&[ONE]);
    scene.succeed(&["apply", "-auto-approve"]);
    for arguments in [
        &["version", "-no-color"][..],
        &["metadata", "functions", "-json", "-no-color"],
        &["state", "list", "-no-color"],
        &["show", "-compact-warnings"],
        &["output", "-compact-warnings"],
        &["validate", "-compact-warnings"],
        &["console", "-input=false"],
    ] {
        scene.succeed(arguments);
    }
}

#[test]
fn a_backend_that_does_not_say_where_its_state_is_fails_init() {
    for (argument, summary) in
        [("path = var.p", "Variables not allowed"), ("pth = \"p\"", "Unsupported argument")]
    {
        let text = format!("terraform {{\n  backend \"local\" {{ {argument} }}\n}}\n");
        let scene = Scene::new(&[("main.tf", &text)]);
        scene.run(&["init"]).assert_refused(summary);
        scene.succeed(&["init", "-backend=false"]);
    }
}

#[test]
fn what_an_overridden_block_ignores_is_a_warning() {
    let scene = Scene::new(&[
        ("main.tf", "resource \"terraform_data\" \"a\" { inpt = 1 }\n"),
        ("call.tf", "module \"m\" {\n  source = \"./m\"\n  size = 1\n}\n"),
        ("override.tf", "resource \"terraform_data\" \"a\" {}\nmodule \"m\" {}\n"),
        ("m/main.tf", ""),
    ]);
    scene.succeed(&["init"]);
    assert_eq!(scene.succeed(&["validate", "-json"]).json()["warning_count"], 2);
    scene.succeed(&["apply", "-auto-approve"]);
}

#[test]
fn hiding_the_message_about_a_sensitive_variable_adds_no_error() {
    let text = r#"
variable "v" {
  sensitive = true
  validation {
    condition     = var.v == "right"
    error_message = "Not ${var.v}."
  }
}
"#;
    let output = Scene::new(&[("main.tf", text)]).run(&["plan", "-json", "-var=v=SECRET"]);
    let errors: Vec<_> = output
        .messages()
        .into_iter()
        .filter(|message| message["@level"] == "error")
        .map(|error| error["diagnostic"]["summary"].clone())
        .collect();
    assert_eq!(errors, ["Invalid value for variable"]);
    assert!(!output.stdout.contains("SECRET"));
}
