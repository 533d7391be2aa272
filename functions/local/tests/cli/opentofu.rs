//! OpenTofu's configurations: how they are recognised, their registry, their backends, and what is
//! refused.

use crate::scene::{Scene, flat};
use test_servers::{Page, ProviderRegistry, Release};

const DECODES: &str = "output \"a\" { value = urldecode(\"a%2Bb\") }\n";
const OPENTOFU: &str = "[language]\ndialect = \"opentofu\"\n";
const TERRAFORM: &str = "[language]\ndialect = \"terraform\"\n";
const LOCK: &str = "provider \"registry.opentofu.org/acme/x\" {\n  version = \"1.0.0\"\n}\n";

#[test]
fn a_setting_a_tofu_file_or_the_lock_file_selects_opentofu() {
    for evidence in [
        ("plumb.toml", OPENTOFU),
        ("a.tofu", ""),
        ("a.tofu.json", "{}"),
        (".terraform.lock.hcl", LOCK),
    ] {
        Scene::new(&[("main.tf", DECODES), evidence]).succeed(&["validate"]);
    }
    let comment = format!("# {}", LOCK.replace('\n', " "));
    for other in [(".hidden.tofu", ""), (".terraform.lock.hcl", &*comment)] {
        Scene::new(&[("main.tf", DECODES), other])
            .run(&["validate"])
            .assert_refused("dialect = \"opentofu\"");
    }
    let overruled =
        Scene::new(&[("main.tf", DECODES), ("a.tofu", "not read"), ("plumb.toml", TERRAFORM)]);
    overruled.run(&["validate"]).assert_refused("no function named \"urldecode\"");
}

#[test]
fn opentofus_syntax_in_a_terraform_configuration_names_the_setting() {
    for text in [
        "resource \"terraform_data\" \"a\" {\n lifecycle { enabled = true }\n}\n",
        "provider \"terraform\" {\n alias = \"a\"\n for_each = {}\n}\n",
        "output \"a\" { value = tofu.workspace }\n",
    ] {
        Scene::new(&[("main.tf", text)])
            .run(&["validate"])
            .assert_refused("dialect = \"opentofu\"");
    }
}

#[test]
fn tofu_files_in_a_module_are_never_skipped_without_a_decision() {
    let scene = Scene::new(&[
        ("main.tf", "module \"m\" { source = \"./child\" }\n"),
        ("child/main.tf", "resource \"terraform_data\" \"a\" {}\n"),
        ("child/versions.tf", ""),
        ("child/versions.tofu", ""),
    ]);
    scene.succeed(&["init"]);
    scene.succeed(&["apply", "-auto-approve"]);
    std::fs::rename(scene.path().join("child/main.tf"), scene.path().join("child/main.tofu"))
        .unwrap();
    scene.run(&["plan"]).assert_refused("child/main.tofu is not read");
    scene.write("plumb.toml", OPENTOFU.as_bytes());
    scene.succeed(&["plan", "-detailed-exitcode"]);
    scene.write("plumb.toml", TERRAFORM.as_bytes());
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 2);
}

#[test]
fn a_saved_plan_keeps_the_dialect_that_it_was_made_in() {
    let scene = Scene::new(&[("main.tf", DECODES)]);
    let planned =
        scene.run_with(&["plan", "-out=saved"], &[("PLUMB__LANGUAGE__DIALECT", "opentofu")], "");
    assert_eq!(planned.code, 0, "{}", planned.stderr);
    scene.succeed(&["apply", "saved"]);
    assert_eq!(scene.succeed(&["output", "-raw", "a"]).stdout, "a+b");
}

const OBJECT: &str = "resource \"terraform_data\" \"a\" {}\n";
const REMOVED: &str = "removed { from = terraform_data.a }\n";

/// Whether a plan destroys the object of a `removed` block, as only Terraform's dialect does.
fn destroys(scene: &Scene) -> bool {
    scene.write("main.tf", REMOVED.as_bytes());
    scene.succeed(&["plan", "-no-color"]).stdout.contains("1 to destroy")
}

fn remove(scene: &Scene, name: &str) {
    std::fs::remove_file(scene.path().join(name)).unwrap();
}

#[test]
fn an_estate_keeps_the_dialect_of_its_first_apply() {
    for evidence in [("a.tofu", ""), ("plumb.toml", OPENTOFU)] {
        let scene = Scene::new(&[("main.tf", OBJECT), evidence]);
        scene.succeed(&["apply", "-auto-approve"]);
        remove(&scene, evidence.0);
        scene.run(&["plan"]).assert_refused("The estate has another dialect");
        scene.succeed(&["init"]);
        scene.succeed(&["apply", "-auto-approve"]);
        assert!(!destroys(&scene));
    }
}

#[test]
fn a_migration_stores_the_dialect() {
    let terraform = Scene::new(&[("main.tf", OBJECT)]);
    terraform.succeed(&["apply", "-auto-approve"]);
    let state = terraform.succeed(&["state", "pull"]).stdout;
    let scene = Scene::new(&[("main.tf", OBJECT), ("a.tofu", ""), ("pulled.json", &state)]);
    scene.succeed(&["migrate", "-state=pulled.json"]);
    remove(&scene, "a.tofu");
    scene.succeed(&["init"]);
    assert!(!destroys(&scene));
}

#[test]
fn a_new_workspace_has_the_dialect_of_the_others() {
    for first in ["default", "staging"] {
        let scene = Scene::new(&[("main.tf", OBJECT), ("a.tofu", "")]);
        scene.succeed(&["workspace", "select", "-or-create", first]);
        scene.succeed(&["apply", "-auto-approve"]);
        remove(&scene, "a.tofu");
        scene.succeed(&["workspace", "new", "prod"]);
        scene.succeed(&["init"]);
        scene.succeed(&["apply", "-auto-approve"]);
        assert!(!destroys(&scene));
    }
}

#[test]
fn init_finds_the_dialect_of_files_that_only_opentofu_accepts() {
    for text in [
        "resource \"terraform_data\" \"b\" {\n lifecycle { enabled = true }\n}\n",
        "locals { p = \"net.tfstate\" }\nterraform {\n backend \"local\" { path = local.p }\n}\n",
    ] {
        let scene = Scene::new(&[("main.tf", OBJECT), ("more.tf", text)]);
        for _ in 0..2 {
            assert_eq!(scene.run(&["init"]).code, 1);
        }
        scene.write("a.tofu", b"");
        scene.succeed(&["init"]);
        scene.succeed(&["apply", "-auto-approve"]);
        remove(&scene, "a.tofu");
        std::fs::remove_dir_all(scene.path().join(".terraform")).unwrap();
        scene.succeed(&["init"]);
        scene.succeed(&["plan", "-detailed-exitcode"]);
    }
}

#[test]
fn only_the_setting_changes_an_estates_dialect() {
    let scene = Scene::new(&[("main.tf", OBJECT)]);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write(".terraform.lock.hcl", LOCK.as_bytes());
    scene.succeed(&["init"]);
    assert!(destroys(&scene));
    scene.write("a.tofu", b"");
    scene.run(&["plan"]).assert_refused("a.tofu is not read");
    remove(&scene, "a.tofu");

    scene.write("main.tf", OBJECT.as_bytes());
    scene.succeed(&["plan", "-out=earlier"]);
    scene.write("plumb.toml", OPENTOFU.as_bytes());
    scene.succeed(&["apply", "-auto-approve"]);
    remove(&scene, "plumb.toml");
    scene.succeed(&["apply", "earlier"]);
    scene.succeed(&["init"]);
    assert!(!destroys(&scene));
}

#[test]
fn what_is_not_implemented_is_refused_by_name() {
    for (text, says) in [
        ("terraform {\n encryption {}\n}\n", "State encryption is not supported"),
        (
            "module \"m\" { source = \"oci://example.com/m?tag=1\" }\n",
            "OCI module sources are not supported",
        ),
        (
            "provider \"terraform\" {\n alias = \"a\"\n for_each = {}\n}\nimport {\n provider = terraform.a[\"x\"]\n to = terraform_data.a\n id = \"a\"\n}\n",
            "cannot use a provider block with for_each",
        ),
    ] {
        Scene::new(&[("main.tofu", text)]).run(&["init"]).assert_refused(says);
    }
    let scene = Scene::new(&[("main.tofu", "")]);
    scene.run_with(&["plan"], &[("TF_ENCRYPTION", "state {}")], "").assert_refused("TF_ENCRYPTION");
    scene.write(".tofurc", b"provider_installation {\n oci_mirror {}\n}\n");
    scene.run(&["init"]).assert_refused("oci_mirror is not supported");
}

#[test]
fn a_template_that_always_calls_itself_ends_with_a_short_error() {
    let scene = Scene::new(&[
        ("main.tofu", "output \"a\" { value = templatefile(\"loop.tpl\", {}) }\n"),
        ("loop.tpl", "${templatefile(\"loop.tpl\", {})}\n"),
    ]);
    let output = scene.run(&["validate"]);
    output.assert_refused("nested more than 1024 levels deep");
    assert!(output.stderr.len() < 1000, "{}", output.stderr);
}

#[test]
fn tofutest_files_replace_tftest_files_and_tofu_files_are_formatted() {
    let test = |value: &str| {
        format!(
            "run \"a\" {{\n assert {{\n condition = output.a == urldecode(\"{value}\")\n error_message = \"No.\"\n }}\n}}\n"
        )
    };
    let scene = Scene::new(&[
        ("main.tofu", &DECODES.replace(" = ", "=")),
        ("tests/a.tftest.hcl", &test("other")),
        ("tests/a.tofutest.hcl", &test("a%2bb")),
    ]);
    assert!(scene.succeed(&["test", "-no-color"]).stdout.contains("1 passed, 0 failed"));
    assert_eq!(scene.succeed(&["fmt"]).stdout, "main.tofu\n");
}

#[test]
fn an_empty_target_file_does_not_plan_everything() {
    let scene = Scene::new(&[("main.tofu", ""), ("targets", "# None.\n")]);
    let output = scene.run(&["plan", "-target-file=targets"]);
    assert_eq!(output.code, 1);
    assert!(flat(&output.stderr).contains("targets has no addresses"), "{}", output.stderr);
}

fn release(version: &'static str) -> Release<'static> {
    Release {
        namespace: "acme",
        ty: "x",
        version,
        protocols: &["5.0"],
        platforms: &["linux_amd64"],
    }
}

/// Replaces a field of the registry's response about the download of version 1.0.0.
fn change_download(registry: &ProviderRegistry, field: &str, value: serde_json::Value) {
    let path = release("1.0.0").download_path("linux_amd64");
    let mut download: serde_json::Value =
        serde_json::from_slice(&registry.site.page(&path).body).unwrap();
    download[field] = value;
    registry.site.put(path, Page::json(download.to_string()));
}

#[test]
fn only_opentofus_registry_may_have_no_key_and_a_locked_version_moves_there() {
    let registry = ProviderRegistry::start();
    registry.publish(&release("1.0.0"));
    let discovery: serde_json::Value =
        serde_json::from_slice(&registry.site.page("/.well-known/terraform.json").body).unwrap();
    let url =
        format!("https://{}{}", registry.site.host(), discovery["providers.v1"].as_str().unwrap());
    let host = |name: &str| {
        format!("host \"{name}\" {{\n services = {{ \"providers.v1\" = \"{url}\" }}\n}}\n")
    };
    let scene = Scene::new(&[
        ("main.tf", "terraform {\n required_providers {\n x = { source = \"acme/x\" }\n }\n}\n"),
        (".terraformrc", &(host("registry.terraform.io") + &host("registry.opentofu.org"))),
    ]);
    scene.write("site.pem", registry.site.certificate().as_bytes());
    let roots = scene.path().join("site.pem");
    let init = || {
        let _ = std::fs::remove_dir_all(scene.path().join(".terraform"));
        scene.run_with(&["init"], &[("SSL_CERT_FILE", roots.to_str().unwrap())], "")
    };
    assert_eq!(init().code, 0);
    registry.publish(&release("2.0.0"));
    change_download(&registry, "signing_keys", serde_json::json!({}));
    assert_eq!(init().code, 1);

    scene.write("a.tofu", b"");
    scene.run(&["plan"]).assert_refused("To select the same versions");
    let output = init();
    assert!(
        output.stdout.contains("registry.opentofu.org/acme/x v1.0.0 (verified checksum)"),
        "{}{}",
        output.stdout,
        output.stderr
    );
    let locks = String::from_utf8(scene.read(".terraform.lock.hcl")).unwrap();
    assert!(locks.contains("zh:") && !locks.contains("registry.terraform.io"), "{locks}");
    change_download(&registry, "shasum", "0".repeat(64).into());
    init().assert_refused("checksum");
}

const BACKEND: &str = r#"
variable "env" {}
locals { folder = "states/${var.env}" }
terraform {
  backend "local" { path = "${local.folder}/terraform.tfstate" }
}
output "env" { value = var.env }
"#;

#[test]
fn a_backend_with_variables_is_never_used_with_other_values_or_without_them() {
    let scene = Scene::new(&[("main.tofu", BACKEND)]);
    scene.run(&["init"]).assert_refused("No value for required variable");
    scene.succeed(&["init", "-var=env=dev"]);
    scene.run(&["plan", "-input=false"]).assert_refused("No value for required variable");
    scene.succeed(&["plan", "-var=env=dev", "-out=saved"]);
    scene.succeed(&["apply", "saved"]);
    assert_eq!(scene.succeed(&["output", "-raw", "env"]).stdout, "dev");
    scene.run(&["apply", "-auto-approve", "-var=env=prod"]).assert_refused("states/dev");
    scene.run(&["output", "-var=env=prod"]).assert_refused("states/dev");
}

#[test]
fn a_backend_cannot_use_a_resource_or_a_sensitive_variable() {
    let sensitive = BACKEND.replace("\"env\" {}", "\"env\" { sensitive = true }");
    let output = Scene::new(&[("main.tofu", &sensitive)]).run(&["init", "-var=env=hunter2"]);
    output.assert_refused("Backend config contains sensitive values");
    assert!(!output.stderr.contains("hunter2"), "{}", output.stderr);
    let dynamic = BACKEND.replace("${var.env}", "${terraform_data.a.id}")
        + "resource \"terraform_data\" \"a\" {}\n";
    Scene::new(&[("main.tofu", &dynamic)])
        .run(&["init"])
        .assert_refused("Dynamic value in static context");
}
