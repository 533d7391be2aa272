//! Mirrors on the network and in directories.

use crate::network::{Fixture, LINUX, MAC, release};
use providers::install::{
    InstallError, InstallMode, InstallationKind, InstallationMethod, Locks, PackageHash,
    ProviderPattern, write_mirror_indexes,
};
use providers::services::{Credentials, Token};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use test_servers::Page;

/// Mirrors the registry's packages into a directory, and serves that from its site too.
async fn mirrored(fixture: &Fixture, versions: &[&str]) -> PathBuf {
    let mirror = fixture.root.path().join("mirror");
    for version in versions {
        fixture.registry.publish(&release("x", version));
        for platform in [LINUX, MAC] {
            let mut installer = fixture.installer.clone();
            installer.platform = platform.parse().unwrap();
            let provider = fixture.provider("x");
            let version = version.parse().unwrap();
            installer.mirror_package(&mirror, &provider, &version).await.unwrap();
        }
    }
    write_mirror_indexes(&mirror).await.unwrap();
    serve(fixture, &mirror, &mirror);
    mirror
}

fn serve(fixture: &Fixture, root: &Path, folder: &Path) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            serve(fixture, root, &path);
            continue;
        }
        let content = std::fs::read(&path).unwrap();
        let page = if path.extension().is_some_and(|extension| extension == "json") {
            Page::json(String::from_utf8(content).unwrap())
        } else {
            Page::file(content)
        };
        let name = path.strip_prefix(root).unwrap().to_str().unwrap();
        fixture.registry.site.put(format!("/mirror/{name}"), page);
    }
}

fn network_mirror(fixture: &Fixture) -> InstallationKind {
    InstallationKind::NetworkMirror(fixture.registry.site.url("/mirror/").into())
}

fn path(fixture: &Fixture, file: &str) -> String {
    format!("/mirror/{}/acme/x/{file}", fixture.registry.site.host())
}

#[tokio::test]
async fn a_mirrored_directory_serves_as_mirror_on_the_network_and_on_disk() {
    let mut fixture = Fixture::new();
    let mirror = mirrored(&fixture, &["1.0.0", "2.0.0"]).await;
    let from_registry = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    let index = std::fs::read_to_string(
        mirror.join(format!("{}/acme/x/index.json", fixture.registry.site.host())),
    );
    assert_eq!(
        index.unwrap(),
        "{\n  \"versions\": {\n    \"1.0.0\": {},\n    \"2.0.0\": {}\n  }\n}"
    );
    let version: Value =
        serde_json::from_slice(&fixture.registry.site.page(&path(&fixture, "2.0.0.json")).body)
            .unwrap();
    let entry = &version["archives"][LINUX];
    assert_eq!(entry["url"], "terraform-provider-x_2.0.0_linux_amd64.zip");
    let provider = fixture.provider("x");
    let h1: PackageHash = entry["hashes"][0].as_str().unwrap().parse().unwrap();
    assert!(h1.as_str().starts_with("h1:") && from_registry.0[&provider].hashes.contains(&h1));

    for (kind, expected_event) in [
        (network_mirror(&fixture), "verified checksum"),
        (InstallationKind::FilesystemMirror(mirror), "unauthenticated"),
    ] {
        std::fs::remove_dir_all(&fixture.installer.directory).unwrap();
        fixture.only(kind);
        let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
        assert_eq!(fixture.events, ["incomplete", expected_event]);
        assert_eq!(locks.0[&provider].hashes, [h1.clone()].into());
        assert_eq!(fixture.program(&locks, "x"), "x 2.0.0 linux_amd64");
        // The checksums that the registry signed also cover the mirror's package.
        std::fs::remove_dir_all(&fixture.installer.directory).unwrap();
        assert_eq!(fixture.install(&[("x", "")], &from_registry).await.unwrap(), from_registry);
        assert_eq!(fixture.events, [expected_event]);
    }
}

#[tokio::test]
async fn a_mirror_may_not_contradict_itself() {
    let mut fixture = Fixture::new();
    mirrored(&fixture, &["1.0.0"]).await;
    fixture.only(network_mirror(&fixture));
    let index = path(&fixture, "1.0.0.json");
    let good = fixture.registry.site.page(&index);
    let archive = |hashes: Value| {
        let url = "terraform-provider-x_1.0.0_linux_amd64.zip";
        json!({ "archives": { LINUX: { "url": url, "hashes": hashes } } }).to_string()
    };
    let wrong =
        [Page::json(archive(json!(["h1:wrong"]))), Page::json(archive(json!(["zh:0", "h1:1"])))];
    for page in wrong {
        fixture.registry.site.put(index.clone(), page);
        let error = fixture.refusal(&[("x", "")]).await;
        assert!(matches!(error, InstallError::WrongPackage { .. }), "{error}");
        assert!(fixture.files().is_empty());
    }
    for (page, words) in [
        (Page::json(archive(json!(["no hash"]))), "invalid provider hash"),
        (Page::file("{}"), "must be application/json"),
        (Page::json("nonsense"), "invalid response content"),
        (Page::status(500), "unsuccessful status 500"),
        (Page::json(r#"{"archives": {}}"#), "does not have a package available"),
        (Page::status(404), "does not have a package available"),
    ] {
        fixture.registry.site.put(index.clone(), page);
        let error = fixture.refusal(&[("x", "")]).await.to_string();
        assert!(error.contains(words), "{error}");
    }
    // A mirror without checksums is trusted.
    fixture.registry.site.put(index.clone(), Page::json(archive(Value::Null)));
    fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    assert_eq!(fixture.events, ["incomplete", "unauthenticated"]);
    fixture.registry.site.put(index, good);
    let error = fixture.refusal(&[("y", "")]).await;
    assert!(matches!(error, InstallError::NotFound { .. }), "{error}");
    assert!(error.to_string().contains("provider mirror at https://"), "{error}");
}

#[tokio::test]
async fn a_mirror_gets_its_own_hosts_token() {
    let mut fixture = Fixture::with_credentials(|host| {
        let mut credentials = Credentials::default();
        credentials.insert(host.parse().unwrap(), Token::new("secret"));
        credentials
    });
    mirrored(&fixture, &["1.0.0"]).await;
    fixture.only(network_mirror(&fixture));
    fixture.registry.site.take_visits();
    fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    let visits = fixture.registry.site.take_visits();
    let authorized: Vec<bool> = visits.iter().map(|visit| visit.authorization.is_some()).collect();
    assert_eq!(authorized, [true, true, false], "the archive may lie anywhere: {visits:?}");
    fixture.registry.site.put(path(&fixture, "index.json"), Page::status(403));
    let error = fixture.refusal(&[("x", "")]).await.to_string();
    assert!(error.contains("rejected the given authentication credentials"), "{error}");
}

#[tokio::test]
async fn a_name_and_password_in_an_address_are_used_and_not_shown() {
    let mut fixture = Fixture::new();
    mirrored(&fixture, &["1.0.0"]).await;
    let url = fixture.registry.site.url("/mirror/?key=canary").replace("://", "://me:p%40ss@");
    fixture.only(InstallationKind::NetworkMirror(url.into()));
    fixture.registry.site.take_visits();
    fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    let visits = fixture.registry.site.take_visits();
    assert_eq!(visits.len(), 3);
    for visit in visits {
        assert_eq!(visit.authorization.as_deref(), Some("Basic bWU6cEBzcw=="), "{}", visit.path);
    }
    for page in [Page::status(500), Page::status(404)] {
        fixture.registry.site.put(path(&fixture, "index.json"), page);
        let error = fixture.refusal(&[("x", "")]).await.to_string();
        let secrets = ["p%40ss", "p@ss", "canary"];
        assert!(!secrets.iter().any(|secret| error.contains(secret)), "{error}");
    }
    for unusable in ["me:p%40ss@mirror", "https//me:p%40ss@mirror/"] {
        fixture.only(InstallationKind::NetworkMirror(unusable.into()));
        let error = fixture.refusal(&[("x", "")]).await.to_string();
        assert!(error.contains("mirror") && !error.contains("p%40ss"), "{error}");
    }
}

#[tokio::test]
async fn mirrors_are_reached_over_https_alone() {
    let mut fixture = Fixture::new();
    for url in ["http://localhost/", "nonsense", "file:///tmp/"] {
        fixture.only(InstallationKind::NetworkMirror(url.into()));
        let error = fixture.refusal(&[("x", "")]).await.to_string();
        assert!(error.contains("must be at an https: URL"), "{error}");
    }
}

fn method(kind: InstallationKind, include: &[&str], exclude: &[&str]) -> InstallationMethod {
    let patterns =
        |texts: &[&str]| texts.iter().map(|text| ProviderPattern::parse(text).unwrap()).collect();
    InstallationMethod { kind, include: patterns(include), exclude: patterns(exclude) }
}

#[tokio::test]
async fn the_first_way_that_has_a_version_provides_it() {
    let mut fixture = Fixture::new();
    let mirror = mirrored(&fixture, &["1.0.0"]).await;
    fixture.registry.publish(&release("x", "2.0.0"));
    fixture.registry.publish(&release("y", "1.0.0"));
    let host = fixture.registry.site.host();
    let every_provider = format!("{host}/*/*");
    let x = format!("{host}/acme/x");
    let directory = InstallationKind::FilesystemMirror(mirror);
    let methods = vec![
        method(directory.clone(), &[&every_provider], &[]),
        method(InstallationKind::Direct, &[], &[]),
    ];
    fixture.installer.config.installation = Some(methods);
    fixture.install(&[("x", "1.0.0")], &Locks::default()).await.unwrap();
    assert_eq!(fixture.events, ["incomplete", "unauthenticated"]);
    // Versions from all installation methods are candidates.
    fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    assert_eq!(fixture.events, ["self-signed"]);

    let apart = vec![method(directory, &[&x], &[]), method(InstallationKind::Direct, &[], &[&x])];
    fixture.installer.config.installation = Some(apart);
    let locks = fixture.install(&[("x", ""), ("y", "")], &Locks::default()).await.unwrap();
    assert_eq!(locks.0[&fixture.provider("x")].version.to_string(), "1.0.0");
    assert_eq!(fixture.events, ["incomplete", "unauthenticated", "self-signed"]);
    fixture.installer.config.installation = Some(vec![]);
    let error = fixture.refusal(&[("x", "")]).await;
    assert!(matches!(error, InstallError::NotFound { .. }), "{error}");
}

#[tokio::test]
async fn what_is_mirrored_is_what_the_author_has_signed() {
    let fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    fixture.registry.site.put(x.archive_path(LINUX), Page::file("forged"));
    let mirror = fixture.root.path().join("mirror");
    let provider = fixture.provider("x");
    let version = "1.0.0".parse().unwrap();
    let error = fixture.installer.mirror_package(&mirror, &provider, &version).await.unwrap_err();
    assert!(
        matches!(error, InstallError::Files { .. } | InstallError::WrongPackage { .. }),
        "{error}"
    );
    let remaining = walk(&mirror);
    assert!(remaining.is_empty(), "{remaining:?}");
    assert_eq!(fixture.installer.newest(&provider, &"".parse().unwrap()).await.unwrap(), version);
    let error = fixture.installer.newest(&provider, &"> 1.0".parse().unwrap()).await.unwrap_err();
    assert!(matches!(error, InstallError::NoVersion { .. }), "{error}");
}

#[tokio::test]
async fn an_index_that_is_not_complete_names_the_file() {
    let fixture = Fixture::new();
    let mirror = mirrored(&fixture, &["1.0.0"]).await;
    let folder = mirror.join(format!("{}/acme/x", fixture.registry.site.host()));
    let spoilt = folder.join("terraform-provider-x_2.0.0_linux_amd64.zip");
    std::fs::write(&spoilt, "no archive").unwrap();
    let (path, _) = write_mirror_indexes(&mirror).await.unwrap_err();
    assert_eq!(path, spoilt);
    std::fs::remove_file(spoilt).unwrap();
    std::fs::remove_file(folder.join("index.json")).unwrap();
    std::fs::create_dir_all(folder.join("index.json/in-the-way")).unwrap();
    let (path, _) = write_mirror_indexes(&mirror).await.unwrap_err();
    assert_eq!(path, folder.join("index.json"));
}

#[tokio::test]
async fn what_a_web_server_is_to_publish_can_be_read_by_it() {
    use std::os::unix::fs::PermissionsExt;
    let mut fixture = Fixture::new();
    let mirror = mirrored(&fixture, &["1.0.0"]).await;
    for file in walk(&mirror) {
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).unwrap();
    }
    fixture.only(InstallationKind::FilesystemMirror(mirror));
    let copy = fixture.root.path().join("copy");
    let provider = fixture.provider("x");
    let version = "1.0.0".parse().unwrap();
    fixture.installer.mirror_package(&copy, &provider, &version).await.unwrap();
    write_mirror_indexes(&copy).await.unwrap();
    for file in walk(&copy) {
        let mode = std::fs::metadata(&file).unwrap().permissions().mode();
        assert_eq!(mode & 0o044, 0o044, "{}", file.display());
    }
}

fn walk(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { walk(&path) } else { vec![path] }).collect()
}

#[tokio::test]
async fn checksums_of_other_platforms_are_recorded_beside_those_known() {
    let mut fixture = Fixture::new();
    mirrored(&fixture, &["1.0.0"]).await;
    fixture.only(network_mirror(&fixture));
    let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    fixture.installer.platform = MAC.parse().unwrap();
    let error = fixture.install(&[("x", "")], &locks).await.unwrap_err().remove(0);
    assert!(matches!(error, InstallError::ChecksumMismatch { .. }), "{error}");
    let merged_locks =
        fixture.install_by(&[("x", "")], &locks, InstallMode::RecordChecksums).await.unwrap();
    assert_eq!(merged_locks.0[&fixture.provider("x")].hashes.len(), 2);
    assert_eq!(fixture.install(&[("x", "")], &merged_locks).await.unwrap(), merged_locks);
}
