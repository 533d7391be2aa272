//! Modules in local folders, at relative and absolute paths.

use super::fixture::Fixture;
use std::os::unix::fs::symlink;

#[tokio::test]
async fn local_paths_are_noted_where_they_lead() {
    let fixture = Fixture::new(
        "module \"b\" {\n  source = \"./link\"\n}\nmodule \"a\" {\n  source = \"../shared\"\n}\n",
    );
    fixture.write("shared/main.tf", "module \"inner\" {\n  source = \"./inner\"\n}\n");
    fixture.write("shared/inner/main.tf", "");
    fixture.write("root/real/main.tf", "");
    symlink("real", fixture.path("root/link")).unwrap();
    let outcome = fixture.install().await;
    outcome.assert_installed();
    assert_eq!(
        outcome.manifest,
        r#"{"Modules":[{"Key":"","Source":"","Dir":"."},{"Key":"a","Source":"../shared","Dir":"../shared"},{"Key":"a.inner","Source":"./inner","Dir":"../shared/inner"},{"Key":"b","Source":"./link","Dir":"real"}]}"#
    );
    assert_eq!(
        outcome.progress,
        ["a in ../shared", "a.inner in ../shared/inner", "b in real"],
        "each before what it calls, by name"
    );
    assert_eq!(fixture.again(&outcome, false).await.progress, Vec::<String>::new());
}

#[tokio::test]
async fn a_module_that_calls_itself_is_refused() {
    for source in ["./", "./x/.."] {
        let fixture = Fixture::new(&format!("module \"a\" {{\n  source = \"{source}\"\n}}\n"));
        fixture.write("root/x/y", "");
        fixture.install().await.assert_refused("Module calls itself", "calls itself, directly");
    }
}

#[tokio::test]
async fn what_is_not_there_is_said_with_its_place() {
    let fixture = Fixture::new("\nmodule \"a\" {\n  source = \"./nope\"\n}\n");
    let outcome = fixture.install().await;
    let [cause, location] = &*outcome.errors else { panic!("{:?}", outcome.errors) };
    assert!(
        cause.starts_with("Unreadable module directory: The path nope cannot be resolved"),
        "{cause}"
    );
    assert_eq!(
        location,
        "Unreadable module directory: The directory nope could not be read for module \"a\" at main.tf:2."
    );
    assert_eq!(outcome.manifest, r#"{"Modules":[{"Key":"","Source":"","Dir":"."}]}"#);
}

#[tokio::test]
async fn absolute_paths_are_copied_as_packages() {
    let fixture = Fixture::new("");
    let shared = fixture.path("shared").display().to_string();
    fixture.write(
        "root/main.tf",
        &format!("module \"a\" {{\n  source = \"{shared}//sub\"\n}}\nmodule \"b\" {{\n  source = \"{shared}//s*b\"\n}}\n"),
    );
    fixture.write("shared/sub/main.tf", "module \"x\" {\n  source = \"../other\"\n}\n");
    fixture.write("shared/other/main.tf", "# other");
    fixture.write("secret", "canary");
    symlink("../secret", fixture.path("shared/out")).unwrap();
    symlink("other", fixture.path("shared/in")).unwrap();
    let outcome = fixture.install().await;
    outcome.assert_installed();
    let manifest_entry = format!(
        r#"{{"Key":"a","Source":"file://{shared}//sub","Dir":".terraform/modules/a/sub"}},{{"Key":"a.x","Source":"../other","Dir":".terraform/modules/a/other"}},{{"Key":"b","Source":"file://{shared}//s*b","Dir":".terraform/modules/b/sub"}}"#
    );
    assert!(outcome.manifest.contains(&manifest_entry), "{}", outcome.manifest);
    assert_eq!(fixture.read("root/.terraform/modules/a/other/main.tf"), "# other");
    assert!(!fixture.path("root/.terraform/modules/a/out").exists(), "links out are left out");
    assert!(fixture.path("root/.terraform/modules/a/in/main.tf").exists(), "links inside stay");
    assert!(outcome.warnings.iter().any(|warning| warning.contains("link out in the package")));
    let again = fixture.again(&outcome, true).await;
    assert_eq!(again.progress, outcome.progress, "the same once more");
    assert_eq!(again.manifest, outcome.manifest, "the same once more");
}

/// Terraform 1.15 finds the same directories.
#[tokio::test]
async fn a_subdirectory_may_have_wildcards_but_braces_are_literal() {
    for (pattern, expected) in [
        ("s**b", Some("sub")),
        ("[r-t]ub", Some("sub")),
        ("[^a]u*", Some("sub")),
        ("{a,b}*", Some("{a,b}x")),
        ("su[b", None),
    ] {
        let fixture = Fixture::new("");
        let source = format!("{}//{pattern}", fixture.path("shared").display());
        fixture.write("root/main.tf", &format!("module \"a\" {{\n  source = \"{source}\"\n}}\n"));
        for name in ["sub", "{a,b}x", "ax"] {
            fixture.write(&format!("shared/{name}/main.tf"), "");
        }
        let outcome = fixture.install().await;
        match expected {
            Some(name) => {
                let directory = format!("\".terraform/modules/a/{name}\"");
                assert!(outcome.manifest.contains(&directory), "{pattern}: {:?}", outcome.errors);
            }
            None => outcome.assert_refused("Failed to expand subdir globs", pattern),
        }
    }
}

#[tokio::test]
async fn relative_paths_stay_inside_their_package() {
    let fixture = Fixture::new("");
    let shared = fixture.path("shared").display().to_string();
    fixture.write("root/main.tf", &format!("module \"a\" {{\n  source = \"{shared}//sub\"\n}}\n"));
    fixture.write("shared/sub/main.tf", "module \"x\" {\n  source = \"../../../other\"\n}\n");
    let outcome = fixture.install().await;
    outcome
        .assert_refused("Local module path escapes module package", "module.a.module.x would be");
}

#[tokio::test]
async fn a_package_is_bounded() {
    let fixture = Fixture::new("");
    let shared = fixture.path("shared").display().to_string();
    fixture.write("root/main.tf", &format!("module \"a\" {{\n  source = \"{shared}\"\n}}\n"));
    for at in 0..101 {
        fixture.write(&format!("shared/{at}.txt"), "");
    }
    fixture.install().await.assert_refused("Failed to download module", "limit of 100 entries");
    assert!(!fixture.path("root/.terraform/modules/a").exists());
}
