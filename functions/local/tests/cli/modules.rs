//! Remote modules, from `init` to `apply`.

use crate::scene::Scene;
use modules::bundle::BundleFiles;
use std::io::{BufRead, BufReader};
use test_servers::{Page, Site};

const MAIN: &str = "module \"net\" {\n  source  = \"registry.example.com/acme/net/aws\"\n  version = \"1.0.0\"\n}\noutput \"path\" {\n  value = module.net.path\n}\n";
const MODULE: &str =
    "resource \"terraform_data\" \"a\" {}\noutput \"path\" {\n  value = path.module\n}\n";

fn registry() -> Site {
    let site = Site::start_plain();
    let versions = r#"{"modules":[{"versions":[{"version":"1.0.0"},{"version":"1.1.0"}]}]}"#;
    site.put("/v1/acme/net/aws/versions", Page::file(versions));
    for version in ["1.0.0", "1.1.0"] {
        let page = Page::status(204).with_header("x-terraform-get", "/net.tar.gz");
        site.put(format!("/v1/acme/net/aws/{version}/download"), page);
    }
    let files: BundleFiles = [("main.tf", MODULE)].into_iter().collect();
    site.put("/net.tar.gz", Page::file(files.to_archive().unwrap()));
    site
}

fn scene(server: &Site) -> Scene {
    let hosts = format!(
        "host \"registry.example.com\" {{\n  services = {{ \"modules.v1\" = \"{}\" }}\n}}\n",
        server.url("/v1/")
    );
    Scene::new(&[("main.tf", MAIN), (".terraformrc", &hosts)])
}

#[test]
fn a_const_variable_chooses_the_version_of_a_module() {
    let server = registry();
    let scene = scene(&server);
    let main = MAIN.replace("\"1.0.0\"", "var.release") + "variable \"release\" { const = true }\n";
    scene.write("main.tf", main.as_bytes());
    let init_output = scene.succeed(&["init", "-var=release=1.0.0"]).stdout;
    assert!(init_output.contains("acme/net/aws 1.0.0 for net"), "{init_output}");
    let newer = "-var=release=~> 1.1";
    scene.run(&["plan", newer]).assert_refused("Module version requirements have changed");
    let printed = scene.succeed(&["get", newer]).stdout;
    assert!(printed.contains("acme/net/aws 1.1.0 for net"), "{printed}");
    scene.succeed(&["plan", newer, "-out=p"]);
    scene.succeed(&["apply", "p"]);
}

#[test]
fn a_module_of_a_registry_is_installed_planned_and_applied() {
    let server = registry();
    let scene = scene(&server);
    scene.run(&["plan"]).assert_refused("Module not installed");
    let printed = scene.succeed(&["init"]).stdout;
    let lines = [
        "Initializing modules...",
        "Downloading registry.example.com/acme/net/aws 1.0.0 for net...",
        "- net in .terraform/modules/net",
    ];
    for line in lines {
        assert!(printed.contains(line), "{line}: {printed}");
    }
    assert_eq!(
        String::from_utf8(scene.read(".terraform/modules/modules.json")).unwrap(),
        r#"{"Modules":[{"Key":"","Source":"","Dir":"."},{"Key":"net","Source":"registry.example.com/acme/net/aws","Version":"1.0.0","Dir":".terraform/modules/net"}]}"#
    );
    scene.succeed(&["validate"]);
    scene.succeed(&["plan", "-out=p"]);
    // A saved plan contains its modules.
    std::fs::remove_dir_all(scene.path().join(".terraform/modules")).unwrap();
    scene.succeed(&["apply", "p"]);
    let path = scene.succeed(&["output", "-raw", "path"]).stdout;
    assert_eq!(path.trim(), ".terraform/modules/net");
}

#[test]
fn what_is_called_is_shown_with_its_versions() {
    let server = registry();
    let scene = scene(&server);
    let other = MAIN.replace("\"net\"", "\"other\"").replace("\"1.0.0\"", "\"~> 1.0, != 1.0.5\"");
    let other = other.replace("output \"path\"", "output \"other\"").replace(".net.", ".other.");
    let local = "module \"a\" {\n  source = \"./a\"\n  count  = 2\n}\n";
    scene.write("main.tf", format!("{MAIN}{other}{local}").as_bytes());
    scene.write("a/main.tf", b"module \"inner\" {\n  source = \"./b\"\n}\n");
    scene.write("a/b/main.tf", b"");
    let refused = scene.run(&["modules"]);
    assert!(
        refused.code == 1 && refused.stderr.contains("Module not installed"),
        "{}",
        refused.stderr
    );
    scene.succeed(&["init"]);
    // This is the output of Terraform 1.11.4.
    assert_eq!(
        scene.succeed(&["modules"]).stdout,
        "\nModules declared by configuration:\n.\n\
         ├── \"a\"[./a]\n\
         │\u{a0}\u{a0} └── \"inner\"[./b]\n\
         ├── \"net\"[registry.example.com/acme/net/aws] 1.0.0\n\
         └── \"other\"[registry.example.com/acme/net/aws] 1.1.0 (~> 1.0, != 1.0.5)\n\n"
    );
    let module = |key: &str, source: &str, version: &str| serde_json::json!({ "key": key, "source": source, "version": version });
    assert_eq!(
        scene.succeed(&["modules", "-json"]).json(),
        serde_json::json!({ "format_version": "1.0", "modules": [
            module("a", "./a", ""),
            module("inner", "./b", ""),
            module("net", "registry.example.com/acme/net/aws", "1.0.0"),
            module("other", "registry.example.com/acme/net/aws", "1.1.0"),
        ] })
    );
    let scene = Scene::new(&[("main.tf", "")]);
    assert_eq!(scene.succeed(&["modules"]).stdout, "No modules found in configuration.\n");
    assert_eq!(
        scene.succeed(&["modules", "-json"]).stdout,
        "{\"format_version\":\"1.0\",\"modules\":null}\n"
    );
}

#[test]
fn what_was_installed_has_to_be_what_is_called() {
    let server = registry();
    let scene = scene(&server);
    scene.succeed(&["init"]);
    scene.write("main.tf", MAIN.replace("\"1.0.0\"", "\"~> 1.1\"").as_bytes());
    let refused = scene.run(&["plan"]);
    refused.assert_refused("Module version requirements have changed");
    refused.assert_refused("(1.0.0) is no longer");
    scene.run(&["init", "-get=false"]).assert_refused("Module version requirements have changed");
    assert!(scene.succeed(&["get"]).stdout.contains("aws 1.1.0 for net..."));
    scene.succeed(&["validate"]);
    assert!(!scene.succeed(&["get"]).stdout.contains("Downloading"));
    assert!(scene.succeed(&["get", "-update"]).stdout.contains("Downloading"));
    assert!(scene.succeed(&["init", "-upgrade"]).stdout.contains("Upgrading modules..."));
    scene.write("main.tf", MAIN.replace("/net/aws", "/net/aws//sub").as_bytes());
    scene.run(&["validate"]).assert_refused("Module source has changed");
    scene.run(&["init"]).assert_refused("Unreadable module subdirectory");
}

#[test]
fn git_is_refused_by_name_where_it_is_not() {
    let scene = Scene::new(&[("main.tf", "module \"a\" {\n  source = \"github.com/a/b\"\n}\n")]);
    let refused = scene.run(&["init"]);
    refused.assert_refused("Failed to download module");
    refused.assert_refused("git must be available");
}

#[test]
fn each_without_for_each_in_a_call_is_found_by_planning() {
    let scene = Scene::new(&[
        ("main.tf", "module \"m\" {\n  source = \"./m\"\n  x      = each.value\n}\n"),
        ("m/main.tf", "variable \"x\" {}\n"),
    ]);
    scene.succeed(&["get"]);
    scene.succeed(&["validate"]);
    let refused = scene.run(&["plan"]);
    let summary = "each.value cannot be used in this context";
    assert!(refused.code == 1 && refused.stderr.contains(summary), "{}", refused.stderr);
}

#[test]
fn runs_of_tests_have_modules_of_registries_and_modules_that_call_some() {
    let server = registry();
    let scene = scene(&server);
    let tests = r#"
        run "direct" {
          module {
            source  = "registry.example.com/acme/net/aws"
            version = "1.0.0"
          }
          assert {
            condition     = output.path == ".terraform/modules/test.tests.a.direct"
            error_message = output.path
          }
        }
        run "example" {
          module { source = "./example" }
          assert {
            condition     = module.top.path == ".terraform/modules/test.tests.a.example.top.net"
            error_message = module.top.path
          }
        }
    "#;
    scene.succeed(&["init"]);
    scene.write("tests/a.tftest.hcl", tests.as_bytes());
    scene.write("example/main.tf", b"module \"top\" { source = \"../\" }\n");
    assert_eq!(scene.run(&["test"]).stderr.matches("Error: Module not installed").count(), 2);
    scene.succeed(&["init"]);
    scene.succeed(&["validate"]);
    assert!(scene.succeed(&["test"]).stdout.contains("2 passed, 0 failed"));
    scene.write("tests/a.tftest.hcl", tests.replace("1.0.0", "1.1.0").as_bytes());
    scene.run(&["test"]).assert_refused("Module version requirements have changed");
    scene.succeed(&["plan"]);
}

#[test]
fn a_module_is_copied_into_an_empty_directory_alone() {
    let server = registry();
    let scene = scene(&server);
    scene.write("local/main.tf", MODULE.as_bytes());
    scene.write("local/.hidden/key", b"");
    for (folder, source) in [("a", "registry.example.com/acme/net/aws"), ("b", "../local")] {
        std::fs::create_dir(scene.path().join(folder)).unwrap();
        let chdir = format!("-chdir={folder}");
        let from = format!("-from-module={source}");
        let absent = format!("-from-module={}", server.url("/absent.zip?token=canary"));
        let refused = scene.run(&[&chdir, "init", &absent]);
        refused.assert_refused("Failed to download module");
        assert!(!format!("{}{}", refused.stdout, refused.stderr).contains("canary"));
        scene.succeed(&[&chdir, "init", &from]);
        assert_eq!(scene.read(&format!("{folder}/main.tf")), MODULE.as_bytes());
        assert!(!scene.path().join(folder).join(".hidden").exists());
        scene.succeed(&[&chdir, "plan"]);
        scene.run(&[&chdir, "init", &from]).assert_refused("Can't populate non-empty directory");
    }
}

#[test]
fn an_archive_is_asked_for_with_the_password_that_netrc_has() {
    let server = registry();
    let main = format!("module \"a\" {{ source = {:?} }}\n", server.url("/net.tar.gz"));
    let netrc =
        format!("machine {} login ada password canary-1", server.url("").replace("http://", ""));
    let scene = Scene::new(&[("main.tf", &main), (".netrc", &netrc)]);
    assert!(!scene.succeed(&["get"]).stdout.contains("canary"));
    assert_eq!(server.take_visits()[0].authorization.as_deref(), Some("Basic YWRhOmNhbmFyeS0x"));
}

/// Serves a module whose only file is a comment with `content`, and returns a call of it.
fn served(site: &Site, name: &str, content: &str) -> String {
    let path = format!("/{content}.tar.gz");
    let text = format!("# {content}");
    let files: BundleFiles = [("main.tf".to_owned(), text)].into_iter().collect();
    site.put(&path, Page::file(files.to_archive().unwrap()));
    format!("module {name:?} {{ source = {:?} }}\n", site.url(&path))
}

#[test]
fn a_killed_installation_leaves_no_new_files_under_the_old_version() {
    let site = Site::start_plain();
    let old = served(&site, "a", "old");
    let scene = Scene::new(&[("main.tf", &old)]);
    scene.succeed(&["get"]);
    scene.write("main.tf", (served(&site, "a", "new") + &served(&site, "b", "slow")).as_bytes());
    site.put("/slow.tar.gz", site.page("/slow.tar.gz").stall_after(1));
    let mut child = scene.command(&["get"]).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains("for b")));
    child.kill().unwrap();
    child.wait().unwrap();
    scene.write("main.tf", old.as_bytes());
    scene.succeed(&["get"]);
    assert_eq!(scene.read(".terraform/modules/a/main.tf"), b"# old");
}

#[test]
fn installations_at_once_do_not_mix_their_modules() {
    let site = Site::start_plain();
    let names: Vec<String> = (0..20).map(|number| format!("m{number}")).collect();
    let main: String = names.iter().map(|name| served(&site, name, name)).collect();
    let scene = Scene::new(&[("main.tf", &main)]);
    std::thread::scope(|threads| {
        for _ in 0..4 {
            threads.spawn(|| scene.succeed(&["get"]));
        }
    });
    for name in names {
        assert_eq!(
            scene.read(&format!(".terraform/modules/{name}/main.tf")),
            format!("# {name}").as_bytes()
        );
    }
}
