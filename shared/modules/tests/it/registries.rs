//! Modules from registries.

use super::fixture::{Fixture, tar_gz, zip};
use providers::services::{Credentials, Token};
use test_servers::{Page, Site};

const HOST: &str = "registry.example.com";

fn versions(versions: &[&str]) -> String {
    let versions: Vec<String> =
        versions.iter().map(|version| format!("{{\"version\":\"{version}\"}}")).collect();
    format!("{{\"modules\":[{{\"versions\":[{}]}}]}}", versions.join(","))
}

fn registry() -> Site {
    let site = Site::start_plain();
    let at = |address: &str| Page::status(204).with_header("x-terraform-get", address);
    let all_versions = versions(&["0.9.0", "1.0.0", "1.2.0", "1.10.0", "2.0.0-beta1", "x"]);
    let newest = "{\"location\":\"../../../../../packages/1.10.0.zip\"}";
    let older = tar_gz(&[("top/main.tf", "# 1.2.0"), ("top/modules/x/main.tf", "# x")]);
    let newer = zip(&[("main.tf", "# 1.10.0"), ("modules/x/main.tf", "# x")]);
    let pages = [
        ("/v1/acme/net/aws/versions", Page::file(all_versions)),
        ("/v1/acme/none/aws/versions", Page::file(versions(&[]))),
        ("/v1/acme/odd/aws/versions", Page::file("{}")),
        ("/v1/acme/broken/aws/versions", Page::status(500)),
        ("/v1/acme/net/aws/1.2.0/download", at("/packages/1.2.0.tar.gz//*")),
        ("/v1/acme/net/aws/1.10.0/download", Page::file(newest)),
        ("/v1/acme/net/aws/2.0.0-beta1/download", at("file:///etc")),
        ("/v1/acme/net/aws/1.0.0/download", Page::status(204)),
        ("/packages/1.2.0.tar.gz", Page::file(older)),
        ("/packages/1.10.0.zip", Page::file(newer)),
    ];
    for (path, page) in pages {
        site.put(path, page);
    }
    site
}

fn fixture(server: &Site, source: &str, version: &str) -> Fixture {
    let version = match version {
        "" => String::new(),
        version => format!("  version = \"{version}\"\n"),
    };
    let main = format!("module \"a\" {{\n  source = \"{HOST}/{source}\"\n{version}}}\n");
    let mut credentials = Credentials::default();
    credentials.insert(HOST.parse().unwrap(), Token::new("canary"));
    Fixture::new(&main).with_registry(HOST, server.url("/v1/"), credentials)
}

#[tokio::test]
async fn the_newest_version_that_will_do_is_installed() {
    let server = registry();
    let fixture_for = |source, version| fixture(&server, source, version);
    let cases = [
        ("acme/net/aws", "", "1.10.0", "a/main.tf", ""),
        ("acme/net/aws", "< 1.10", "1.2.0", "a/top/main.tf", "/top"),
        ("acme/net/aws", "~> 1.2.0", "1.2.0", "a/top/main.tf", "/top"),
        ("acme/net/aws//modules/x", "", "1.10.0", "a/main.tf", "/modules/x"),
        ("acme/net/aws//modules/x", "1.2.0", "1.2.0", "a/top/main.tf", "/top/modules/x"),
    ];
    for (source, constraint, version, file, inside) in cases {
        let fixture = fixture_for(source, constraint);
        let outcome = fixture.install().await;
        outcome.assert_installed();
        let text = fixture.read(&format!("root/.terraform/modules/{file}"));
        assert_eq!(text, format!("# {version}"), "{source} {constraint}");
        let manifest_entry = format!(
            r#"{{"Key":"a","Source":"{HOST}/{source}","Version":"{version}","Dir":".terraform/modules/a{inside}"}}"#
        );
        assert!(outcome.manifest.contains(&manifest_entry), "{}", outcome.manifest);
        let package = format!("{HOST}/acme/net/aws");
        assert_eq!(outcome.progress[0], format!("a <- {package} {version}"));
        assert!(outcome.warnings[0].contains("invalid version string \"x\""));
    }
}

#[tokio::test]
async fn the_token_goes_to_the_registry_alone() {
    let server = registry();
    fixture(&server, "acme/net/aws", "").install().await.assert_installed();
    for request in server.take_visits() {
        let expected = request.path.starts_with("/v1/").then(|| "Bearer canary".to_owned());
        assert_eq!(request.authorization, expected, "{}", request.path);
    }
}

/// An OpenTofu configuration, and a registry that serves its module at `/hosted`.
fn hosting(use_credentials: bool) -> (Site, Fixture) {
    let server = registry();
    let location =
        format!(r#"{{"location":"/hosted","use_registry_credentials":{use_credentials}}}"#);
    server.put("/v1/acme/net/aws/1.10.0/download", Page::json(location));
    server.put("/hosted", Page::file(zip(&[("modules/x/main.tf", "# hosted")])));
    let fixture = fixture(&server, "acme/net/aws//modules/x", "");
    fixture.write("root/dialect.tofu", "");
    (server, fixture)
}

#[tokio::test]
async fn a_hosted_archive_gets_the_token_on_request() {
    for use_credentials in [true, false] {
        let (server, fixture) = hosting(use_credentials);
        fixture.install().await.assert_installed();
        assert_eq!(fixture.read("root/.terraform/modules/a/modules/x/main.tf"), "# hosted");
        let download = server.take_visits().pop().unwrap();
        assert_eq!(download.path, "/hosted");
        assert_eq!(download.authorization.as_deref(), use_credentials.then_some("Bearer canary"));

        server.put("/hosted", Page::file("<html>"));
        fixture.install().await.assert_refused("Failed to download module", "is not a zip");
    }
}

#[tokio::test]
async fn the_token_does_not_follow_a_redirect() {
    let (server, fixture) = hosting(true);
    let storage = Site::start_plain();
    storage.put("/blob", Page::file(tar_gz(&[("modules/x/main.tf", "")])));
    server.put("/hosted", Page::redirect(storage.url("/blob")));
    fixture.install().await.assert_installed();
    assert_eq!(storage.take_visits().pop().unwrap().authorization, None);
}

#[tokio::test]
async fn a_version_that_will_do_stays_until_it_is_upgraded() {
    let server = registry();
    let fixture = fixture(&server, "acme/net/aws", "1.2.0");
    let first = fixture.install().await;
    let main = fixture.read("root/main.tf");
    fixture.write("root/main.tf", &main.replace("1.2.0", ">= 1.0"));
    server.take_visits();
    let again = fixture.again(&first, false).await;
    assert_eq!(again.progress.len(), 0);
    assert_eq!(again.manifest.clone(), first.manifest.clone());
    assert!(server.take_visits().is_empty(), "nothing is asked");
    assert!(fixture.again(&first, true).await.manifest.contains("\"Version\":\"1.10.0\""));
    fixture.write("root/main.tf", &main.replace("1.2.0", "> 1.2.0"));
    assert!(fixture.again(&first, false).await.manifest.contains("\"Version\":\"1.10.0\""));
}

#[tokio::test]
async fn what_the_registry_does_not_give_is_said_as_terraform_says_it() {
    let server = registry();
    let cases = [
        (
            "acme/net/aws",
            "~> 3.0",
            "Unresolvable module version constraint: There is no available version of module \"registry.example.com/acme/net/aws\" (main.tf:1) which matches the given version constraint. The newest available version is 1.10.0.",
        ),
        (
            "acme/net/aws",
            ">= 2.0.0-beta1",
            "Unresolvable module version constraint: There is no available version of module \"registry.example.com/acme/net/aws\" (main.tf:1) which matches the given version constraint. The newest available version is 1.10.0.",
        ),
        (
            "acme/absent/aws",
            "",
            "Module not found: Module \"a\" (from main.tf:1) cannot be found in the module registry at registry.example.com.",
        ),
        (
            "acme/none/aws",
            "",
            "Module has no versions: Module \"registry.example.com/acme/none/aws\" (main.tf:1) has no versions available on registry.example.com.",
        ),
        (
            "acme/odd/aws",
            "",
            "Invalid response from remote module registry: The registry at registry.example.com returned an invalid response when Terraform requested available versions for module \"a\" (main.tf:1).",
        ),
        (
            "acme/broken/aws",
            "",
            "Error accessing remote module registry: Failed to retrieve available versions for module \"a\" (main.tf:1) from registry.example.com: error looking up module versions: 500 Internal Server Error (this may be temporary; try again later).",
        ),
        (
            "acme/net/aws",
            "0.9.0",
            "Error accessing remote module registry: Failed to retrieve a download URL for registry.example.com/acme/net/aws 0.9.0 from registry.example.com: module \"registry.example.com/acme/net/aws\" version \"0.9.0\" not found",
        ),
    ];
    for (source, version, expected) in cases {
        let outcome = fixture(&server, source, version).install().await;
        assert_eq!(outcome.errors, [expected], "{source} {version}");
        assert_eq!(outcome.is_retryable, source == "acme/broken/aws", "{source} {version}");
    }
    let outcome = fixture(&server, "acme/net/aws", "2.0.0-beta1").install().await;
    outcome.assert_refused("Error accessing remote module registry", "refers to the machine");
    let outcome = fixture(&server, "acme/net/aws", "1.0.0").install().await;
    outcome
        .assert_refused("Error accessing remote module registry", "no source address in response");
}

#[tokio::test]
async fn another_build_does_not_displace_the_version_that_is_asked_for() {
    let server = registry();
    server.put("/v1/acme/net/aws/versions", Page::file(versions(&["1.2.0", "1.2.0+fork"])));
    fixture(&server, "acme/net/aws", "1.2.0").install().await.assert_installed();
}

#[tokio::test]
async fn an_empty_archive_is_no_module() {
    let server = registry();
    server.put("/packages/1.10.0.zip", Page::file(zip(&[])));
    fixture(&server, "acme/net/aws", "")
        .install()
        .await
        .assert_refused("Failed to download module", "the archive is empty");
}

#[tokio::test]
async fn a_subdirectory_that_the_registry_names_may_call_its_neighbours() {
    let server = registry();
    server.put(
        "/v1/acme/net/aws/1.2.0/download",
        Page::status(204).with_header("x-terraform-get", "/both.zip//a"),
    );
    server.put(
        "/both.zip",
        Page::file(zip(&[("a/main.tf", "module \"b\" { source = \"../b\" }"), ("b/main.tf", "")])),
    );
    fixture(&server, "acme/net/aws", "1.2.0").install().await.assert_installed();
}
