//! `plumb doctor` finds by parsing why a Terragrunt unit cannot run.

use crate::doctor_estates::{Report, SETTINGS, STORE, THING, doctor, settings};
use crate::scene::Scene;
use crate::setup::{git, repository};

const ROOT: &str =
    "include \"root\" {\n  path = find_in_parent_folders(\"root.hcl\")\n  expose = true\n}\n";

fn commit(scene: &Scene, files: &[(&str, &str)]) -> String {
    for (path, text) in files {
        scene.write(path, text.as_bytes());
    }
    git(scene, &["add", "--all"]);
    git(scene, &["commit", "--quiet", "--message=More"]);
    git(scene, &["rev-parse", "HEAD"]).trim().to_owned()
}

fn modules() -> Scene {
    repository(&[("modules/thing/main.tf", THING), (".gitignore", ".plumb\n")])
}

/// Commits each unit to `live/NAME`, and runs doctor with a `terragrunt` that must not be started.
fn check(scene: &Scene, units: &[(&str, String)]) -> Report {
    let mut project = STORE.to_owned();
    for (name, text) in units {
        project += &format!("[estates.{name}]\ndirectory = 'live/{name}'\nterragrunt = true\n");
        scene.write(&format!("live/{name}/terragrunt.hcl"), text.as_bytes());
    }
    commit(scene, &[("plumb.toml", &project), ("bin/terragrunt", "")]);
    let estates: Vec<_> =
        units.iter().map(|(name, _)| (*name, "", "environment.STAGE = 'dev'")).collect();
    let api = format!("file://{}", scene.path().display());
    scene.write(SETTINGS, settings(&api, &estates, "").as_bytes());
    doctor(scene, &[("PATH", &format!("{}/bin:{}", scene.path().display(), crate::search_path()))])
}

fn unit(source: &str, terraform: &str) -> String {
    format!("terraform {{\n  source = \"{source}\"\n{terraform}\n}}\n")
}

fn hook(kind: &str, lines: &str) -> String {
    format!("{kind} \"tidy\" {{\n  execute = [\"true\"]\n{lines}\n}}")
}

#[test]
fn refused_settings_are_found_in_units_and_their_includes() {
    let scene = modules();
    let thing = "../../modules//thing";
    let after = |lines: &str| hook("after_hook", &format!("commands = [\"apply\"]\n{lines}"));
    let root = format!(
        "locals {{\n  source = \"${{get_repo_root()}}/modules//thing\"\n}}\nterraform {{\n{}\n}}\n",
        after("")
    );
    scene.write("root.hcl", root.as_bytes());
    scene.write("live/stage.hcl", b"locals {\n  is_dev = get_env(\"STAGE\") == \"dev\"\n}\n");
    let by_stage =
        after("if = read_terragrunt_config(find_in_parent_folders(\"stage.hcl\")).locals.is_dev");
    let target = "extra_arguments \"one\" {\n  commands = get_terraform_commands_that_need_vars()\n  arguments = [\"-target=a.b\"]\n}";
    let units = [
        ("before", unit(thing, &hook("before_hook", "commands = [\"plan\", \"apply\"]"))),
        ("disabled", unit(thing, &after("if = get_env(\"PLUMB_ESTATE\", \"\") == \"\""))),
        ("included", ROOT.to_owned() + &unit("${include.root.locals.source}", "")),
        ("overridden", ROOT.to_owned() + &unit(thing, &after("if = false"))),
        ("role", unit(thing, "") + "iam_role = \"arn:aws:iam::111122223333:role/a\"\n"),
        ("staged", unit(thing, &by_stage)),
        ("targeted", unit(thing, target)),
        ("unknown", unit(thing, &after("if = run_cmd(\"false\") == \"a\""))),
        (
            "unset",
            unit(thing, "")
                + "inputs = { a = get_env(\"ABSENT\"), b = try(get_env(\"OTHER\"), 1) }\n",
        ),
    ];
    let report = check(&scene, &units);
    let refused = "- included, staged: Its after_hook \"tidy\" would never run";
    report.assert(
        "failed",
        &[("included role staged targeted", refused), ("unset", "ABSENT is not set")],
    );
    report.assert("passed", &[]);
}

#[test]
fn the_providers_of_a_unit_are_mirrored_through_terragrunt() {
    let scene = modules();
    let lock = "provider \"registry.terraform.io/hashicorp/aws\" {\n  version = \"6.0.0\"\n}\n";
    scene.write("live/a/.terraform.lock.hcl", lock.as_bytes());
    let report = check(&scene, &[("a", unit("../../modules//thing", ""))]);
    report.assert("failed", &[("", "--working-dir live/a -- providers mirror")]);
}

#[test]
fn sources_profiles_and_lock_files_are_checked() {
    let scene = modules();
    let released = commit(&scene, &[("modules/old/main.tf", THING)]);
    git(&scene, &["tag", "v1"]);
    git(&scene, &["switch", "--quiet", "--create", "side"]);
    let unmerged = commit(&scene, &[("modules/side/main.tf", THING)]);
    git(&scene, &["switch", "--quiet", "trunk"]);
    git(&scene, &["rm", "--quiet", "-r", "modules/old"]);
    scene.write("live/deployed-ref", format!("{released}\n").as_bytes());
    scene.write("modules/cloud/main.tf", b"resource \"aws_vpc\" \"a\" {}\n");
    let pinned = |rest: &str| unit(&format!("git::../..//modules/{rest}"), "");
    let generated = "generate \"p\" {\n  path = \"p.tf\"\n  contents = <<EOF\nprovider \"aws\" {\n  \
        profile = \"${get_env(\"STAGE\")}\"\n  allowed_account_ids = [${get_aws_account_id()}]\n}\nEOF\n}\n";
    let units = [
        ("branch", pinned("side?ref=side")),
        ("file", pinned("old?ref=${trimspace(file(\"../deployed-ref\"))}")),
        ("short", pinned(&format!("old?ref={}", &released[..8]))),
        ("tag", unit("git::${get_repo_root()}//modules/old?ref=v1", "")),
        ("url", unit("git::git@github.com:acme/infra.git//modules/old?ref=v1", "")),
        ("computed", pinned("old?ref=${run_cmd(\"false\")}")),
        ("early", pinned("cloud?ref=v1")),
        ("unmerged", pinned(&format!("side?ref={unmerged}"))),
        ("gone", unit("../../modules//old", "")),
        ("inner", unit("git::../../modules//thing?ref=v1", "")),
        ("profile", unit("../../modules//thing", "") + generated),
        ("unlocked", unit("../../modules//cloud", "")),
    ];
    let report = check(&scene, &units);
    let failures = [
        ("computed early unmerged", "v1 has no directory modules/cloud"),
        ("gone inner", "The directory modules/old is not in the commit"),
        ("profile", "\"dev\" in generate \"p\""),
        ("unlocked", "no lock file"),
    ];
    report.assert("failed", &failures);
    report.assert("warned", &[]);
}

#[test]
fn a_new_tag_or_branch_does_not_replace_a_pinned_commit() {
    let scene = modules();
    let released = commit(&scene, &[("modules/old/main.tf", THING)]);
    git(&scene, &["tag", "v1"]);
    git(&scene, &["switch", "--quiet", "--create", "side"]);
    commit(&scene, &[("modules/side/main.tf", THING)]);
    git(&scene, &["branch", "v1"]);
    git(&scene, &["branch", &released[..8]]);
    git(&scene, &["switch", "--quiet", "trunk"]);
    git(&scene, &["tag", "trunk", "side"]);
    let pinned = |name: &str| unit(&format!("git::../..//modules/side?ref={name}"), "");
    let units = [
        ("branch", pinned("trunk")),
        ("remote", pinned("origin/side")),
        ("short", pinned(&released[..8])),
        ("tag", pinned("v1")),
    ];
    check(&scene, &units).assert("failed", &[("branch short tag", "looks like a hash")]);
}

#[test]
fn a_dependency_must_be_a_unit() {
    let needing = |lines: &str| {
        unit("../../modules//thing", "") + &format!("dependency \"a\" {{\n{lines}\n}}\n")
    };
    let units = [
        ("disabled", needing("config_path = \"../gone\"\nenabled = false")),
        ("orphan", needing("config_path = \"../gone\"")),
        ("skipped", needing("config_path = \"../gone\"\nskip_outputs = true")),
        ("sound", needing("config_path = \"../disabled\"")),
    ];
    check(&modules(), &units).assert("failed", &[("orphan", "has no live/gone/terragrunt.hcl")]);
}
