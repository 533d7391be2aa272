//! Installing from registries.

use crate::network::{Fixture, LINUX, MAC, release};
use providers::install::{
    Authentication, DownloadError, InstallError, InstallMode, Locks, PackageError, PackageHash,
    SignatureError, SourceError,
};
use providers::services::{Credentials, Token};
use serde_json::Value;
use test_servers::{AuthorKey, Page, Release, package, sha256};

/// Changes the registry's download metadata for a release.
fn edit_download(fixture: &Fixture, release: &Release<'_>, change: impl FnOnce(&mut Value)) {
    let path = release.download_path(LINUX);
    let mut download = serde_json::from_slice(&fixture.registry.site.page(&path).body).unwrap();
    change(&mut download);
    fixture.registry.site.put(path, Page::json(download.to_string()));
}

#[tokio::test]
async fn the_newest_release_that_will_do_is_installed_and_locked() {
    let mut fixture = Fixture::new();
    for version in ["1.0.0", "1.9.0", "1.10.0", "2.0.0", "1.11.0-beta1"] {
        fixture.registry.publish(&release("x", version));
    }
    let locks = fixture.install(&[("x", "~> 1.0")], &Locks::default()).await.unwrap();
    assert_eq!(fixture.events, ["self-signed"]);
    assert_eq!(fixture.program(&locks, "x"), "x 1.10.0 linux_amd64");
    let site = &fixture.registry.site;
    let archive =
        |platform| sha256(&site.page(&release("x", "1.10.0").archive_path(platform)).body);
    let linux = archive(LINUX);
    let mac = archive(MAC);
    let directory = fixture.packages(&locks).verified(&fixture.provider("x")).unwrap();
    let h1 = PackageHash::of_directory(directory.program.parent().unwrap()).unwrap();
    let mut hashes = [format!("zh:{linux}"), format!("zh:{mac}")];
    hashes.sort();
    assert_eq!(
        locks.to_string(),
        format!(
            "# This file is maintained automatically by \"terraform init\".\n# Manual edits may be lost in future updates.\n\nprovider \"{}\" {{\n  version     = \"1.10.0\"\n  constraints = \"~> 1.0\"\n  hashes = [\n    \"{h1}\",\n    \"{}\",\n    \"{}\",\n  ]\n}}\n",
            fixture.provider("x"),
            hashes[0],
            hashes[1]
        )
    );

    // A valid installed package needs no network.
    fixture.registry.site.take_visits();
    assert_eq!(fixture.install(&[("x", "~> 1.0")], &locks).await.unwrap(), locks);
    assert_eq!(fixture.events, ["already installed"]);
    assert!(fixture.registry.site.take_visits().is_empty());

    // A fresh checkout installs the locked version, although a newer one exists.
    std::fs::remove_dir_all(&fixture.installer.directory).unwrap();
    fixture.registry.publish(&release("x", "1.12.0"));
    assert_eq!(fixture.install(&[("x", "~> 1.0")], &locks).await.unwrap(), locks);
    let upgraded = fixture.install_by(&[("x", "~> 1.0")], &locks, InstallMode::Upgrade).await;
    assert_eq!(fixture.program(&upgraded.unwrap(), "x"), "x 1.12.0 linux_amd64");
}

#[tokio::test]
async fn nothing_that_is_not_whole_stays() {
    let mut fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let full_archive = fixture.registry.site.page(&x.archive_path(LINUX));
    let length = full_archive.body.len();
    for (page, cut) in [
        (full_archive.clone().cut_after(length / 2), true),
        (Page::file(full_archive.body[..length - 1].to_vec()), false),
        (Page::file(package("x", "1.0.0", "another program")), false),
    ] {
        fixture.registry.site.put(x.archive_path(LINUX), page);
        let error = fixture.refusal(&[("x", "")]).await;
        if cut {
            assert!(
                matches!(&error, InstallError::Download { reason: DownloadError::Https(_), .. }),
                "{error}"
            );
        } else {
            assert!(matches!(error, InstallError::WrongPackage { .. }), "{error}");
            assert!(error.to_string().contains("archive has incorrect checksum zh:"));
        }
        assert_eq!(error.summary(), "Failed to install provider");
        assert_eq!(fixture.files(), Vec::<std::path::PathBuf>::new());
    }
    fixture.registry.site.put(x.archive_path(LINUX), Page::status(503));
    let error = fixture.refusal(&[("x", "")]).await;
    assert!(error.to_string().contains("unsuccessful request to https://"), "{error}");
}

#[tokio::test]
async fn checksums_have_to_be_signed_by_the_author() {
    let mut fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let sums = fixture.registry.site.page(&x.checksums_path());
    let signature = fixture.registry.site.page(&format!("{}.sig", x.checksums_path()));
    let refused = |error: InstallError| match error {
        InstallError::Source { reason, .. } => match *reason {
            SourceError::Signature(reason) => reason,
            other => panic!("{other}"),
        },
        other => panic!("{other}"),
    };

    // The checksums were changed.
    let forged = String::from_utf8(sums.body.clone()).unwrap().replace('0', "1");
    fixture.registry.site.put(x.checksums_path(), Page::file(forged));
    assert_eq!(refused(fixture.refusal(&[("x", "")]).await), SignatureError::Mismatch);
    fixture.registry.site.put(x.checksums_path(), sums.clone());

    // Another key made the signature.
    let theirs = AuthorKey::new(9).sign(&sums.body);
    let path = format!("{}.sig", x.checksums_path());
    fixture.registry.site.put(path.clone(), Page::file(theirs));
    assert_eq!(refused(fixture.refusal(&[("x", "")]).await), SignatureError::UnknownIssuer);

    // The signature file is empty or invalid.
    for page in [Page::file(""), Page::file("not a signature"), Page::json("{}")] {
        fixture.registry.site.put(path.clone(), page);
        let reason = refused(fixture.refusal(&[("x", "")]).await);
        assert!(matches!(reason, SignatureError::Malformed(_)), "{reason}");
    }
    fixture.registry.site.put(path.clone(), Page::status(404));
    let error = fixture.refusal(&[("x", "")]).await.to_string();
    assert!(error.contains("failed to retrieve cryptographic signature"), "{error}");
    fixture.registry.site.put(path, signature);

    // The registry lists no key.
    edit_download(&fixture, &x, |download| {
        download["signing_keys"]["gpg_public_keys"] = Value::Array(vec![])
    });
    let error = fixture.refusal(&[("x", "")]).await;
    assert!(error.to_string().contains("not signed with a valid signing key"), "{error}");
    assert_eq!(refused(error), SignatureError::UnknownIssuer);
    assert_eq!(fixture.files(), Vec::<std::path::PathBuf>::new());
}

#[tokio::test]
async fn the_registry_may_not_contradict_itself() {
    let mut fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let good = fixture.registry.site.page(&x.download_path(LINUX));
    type Change = fn(&mut Value);
    let cases: [(Change, &str); 5] = [
        (
            |download| download["shasum"] = "00".repeat(32).into(),
            "checksum list has unexpected SHA-256 hash",
        ),
        (|download| download["shasum"] = "xyz".into(), "invalid SHA256 hash"),
        (
            |download| download["filename"] = "other.zip".into(),
            "checksum list has no SHA-256 hash for",
        ),
        (|download| download["os"] = "plan9".into(), "incorrect target plan9_amd64"),
        (
            |download| download["download_url"] = "ftp://example.com/x".into(),
            "invalid download URL",
        ),
    ];
    for (change, words) in cases {
        edit_download(&fixture, &x, change);
        let error = fixture.refusal(&[("x", "")]).await.to_string();
        assert!(error.contains(words), "{error}");
        fixture.registry.site.put(x.download_path(LINUX), good.clone());
    }
    for (page, words) in [
        (Page::json("{"), "could not query provider registry"),
        (Page::json("\"versions\""), "could not query provider registry"),
        (Page::status(500), "500 Internal Server Error"),
        (Page::json(r#"{"versions": [{"version": "one"}]}"#), "invalid version"),
    ] {
        fixture.registry.site.put(x.versions_path(), page);
        let error = fixture.refusal(&[("x", "")]).await;
        assert!(error.to_string().contains(words), "{error}");
        assert_eq!(error.summary(), "Failed to query available provider packages");
    }
}

#[tokio::test]
async fn what_there_is_not_is_said_as_terraform_says_it() {
    let mut fixture = Fixture::new();
    fixture.registry.publish(&release("x", "1.0.0"));
    fixture.registry.publish(&Release { platforms: &[MAC], ..release("mac", "1.0.0") });
    let old = release("old", "1.0.0");
    fixture.registry.publish(&Release { protocols: &["4.0"], ..old });
    fixture.registry.publish(&release("mixed", "1.0.0"));
    fixture.registry.publish(&Release { protocols: &["7.0"], ..release("mixed", "2.0.0") });
    for (required, summary, words) in [
        (
            ("x", "~> 7.0"),
            "Failed to query available provider packages",
            "no available releases match the given constraints ~> 7.0; available versions: 1.0.0",
        ),
        (
            ("nope", ""),
            "Failed to query available provider packages",
            "does not have a provider named",
        ),
        (
            ("mac", ""),
            "Incompatible provider version",
            "does not have a package available for the platform linux_amd64",
        ),
        (("old", ""), "Incompatible provider version", "no other version is compatible"),
        (("mixed", ""), "Incompatible provider version", "version = \"1.0.0\""),
    ] {
        let error = fixture.refusal(&[required]).await;
        assert_eq!(error.summary(), summary);
        assert!(error.to_string().contains(words), "{error}");
    }
    // The other providers are still installed.
    let errors = fixture.install(&[("x", ""), ("nope", "")], &Locks::default()).await.unwrap_err();
    assert_eq!(errors.len(), 1);
    assert_eq!(fixture.events, ["self-signed"]);
}

#[tokio::test]
async fn hosts_that_are_no_registries() {
    let mut fixture = Fixture::new();
    fixture.registry.publish(&release("x", "1.0.0"));
    let document = "/.well-known/terraform.json";
    for (page, summary, words) in [
        (Page::status(404), "Invalid provider registry host", "does not offer"),
        (Page::json("{}"), "Invalid provider registry host", "does not offer"),
        (
            Page::json(r#"{"providers.v9": "/"}"#),
            "Invalid provider registry host",
            "offers providers.v9",
        ),
        (
            Page::status(500),
            "Failed to query available provider packages",
            "failed to request discovery document: 500",
        ),
        (
            Page::file("<html>"),
            "Failed to query available provider packages",
            "content type is not application/json",
        ),
        (
            Page::json(r#"{"providers.v1": 5}"#),
            "Failed to query available provider packages",
            "not a string",
        ),
    ] {
        fixture.registry.site.put(document, page);
        let mut fresh = Fixture::new();
        fresh.registry = fixture.registry;
        fresh.installer.network.as_mut().unwrap().services = std::sync::Arc::new(
            crate::network::services(&fresh.registry.site, Credentials::default()),
        );
        let error = fresh.refusal(&[("x", "")]).await;
        assert_eq!(error.summary(), summary);
        assert!(error.to_string().contains(words), "{error}");
        fixture = fresh;
    }
}

#[tokio::test]
async fn the_locked_package_is_the_only_one() {
    let mut fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    // The author has replaced the release, and signed it again.
    let replaced = package("x", "1.0.0", "replaced");
    fixture.registry.publish_packages(&x, &[(LINUX.to_owned(), replaced)]);
    std::fs::remove_dir_all(&fixture.installer.directory).unwrap();
    for mode in [InstallMode::Locked, InstallMode::Upgrade] {
        let error = fixture.install_by(&[("x", "")], &locks, mode).await.unwrap_err().remove(0);
        assert!(matches!(error, InstallError::ChecksumMismatch { .. }), "{error}");
        assert!(error.to_string().contains("plumb providers lock"), "{error}");
    }
    let packages = fixture.packages(&locks);
    assert!(matches!(packages.verified(&fixture.provider("x")), Err(PackageError::NotInstalled)));
    // Recording checksums accepts the new package, and keeps the locked checksums.
    let new = fixture.install_by(&[("x", "")], &locks, InstallMode::RecordChecksums).await.unwrap();
    assert_eq!(fixture.program(&new, "x"), "replaced");
    let provider = fixture.provider("x");
    assert!(new.0[&provider].hashes.is_superset(&locks.0[&provider].hashes));
}

#[tokio::test]
async fn an_archive_of_the_locked_platforms_verifies_by_its_signed_checksum_alone() {
    let mut fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    fixture.installer.platform = MAC.parse().unwrap();
    assert_eq!(fixture.current().os(), "darwin");
    let merged_locks = fixture.install(&[("x", "")], &locks).await.unwrap();
    let provider = fixture.provider("x");
    assert_eq!(merged_locks.0[&provider].hashes.len(), locks.0[&provider].hashes.len() + 1);
    assert_eq!(fixture.program(&merged_locks, "x"), "x 1.0.0 darwin_arm64");
}

#[tokio::test]
async fn a_locked_release_that_is_gone_is_named() {
    let mut fixture = Fixture::new();
    fixture.registry.publish(&release("x", "1.0.0"));
    let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    let errors = fixture.install(&[("x", "> 1.0")], &locks).await.unwrap_err();
    assert!(matches!(&errors[..], [InstallError::LockedOut { .. }]), "{errors:?}");
    std::fs::remove_dir_all(&fixture.installer.directory).unwrap();
    let x = release("x", "1.0.0");
    fixture.registry.site.put(x.download_path(LINUX), Page::status(404));
    let list = r#"{"versions": [{"version": "2.0.0"}]}"#;
    fixture.registry.site.put(x.versions_path(), Page::json(list));
    let error = fixture.install(&[("x", "")], &locks).await.unwrap_err().remove(0).to_string();
    assert!(error.contains("version 1.0.0 is no longer available"), "{error}");
    assert!(error.ends_with("plumb init -upgrade"), "{error}");
}

#[tokio::test]
async fn a_token_goes_to_its_registry_and_nowhere_else() {
    let mut fixture = Fixture::with_credentials(|host| {
        let mut credentials = Credentials::default();
        credentials.insert(host.parse().unwrap(), Token::new("secret"));
        credentials
    });
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    let visits = fixture.registry.site.take_visits();
    assert_eq!(visits.len(), 6);
    for visit in visits {
        let expected = (!visit.path.starts_with("/files/")).then(|| "Bearer secret".to_owned());
        assert_eq!(visit.authorization, expected, "{}", visit.path);
    }
    for (status, words) in [(401, "rejected the given"), (403, "rejected the given")] {
        fixture.registry.site.put(x.versions_path(), Page::status(status));
        let error = fixture.refusal(&[("x", "")]).await.to_string();
        assert!(error.contains(words), "{error}");
        assert!(!error.contains("secret"), "{error}");
    }
    let mut without = Fixture::new();
    without.registry.publish(&x);
    without.registry.site.put(x.versions_path(), Page::status(401));
    let error = without.refusal(&[("x", "")]).await.to_string();
    assert!(error.contains("requires authentication credentials"), "{error}");
}

#[tokio::test]
async fn redirections_are_followed_but_not_for_ever() {
    let mut fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let archive = fixture.registry.site.page(&x.archive_path(LINUX));
    fixture.registry.site.put("/elsewhere/x.zip", archive);
    fixture.registry.site.put(x.archive_path(LINUX), Page::redirect("../elsewhere/x.zip"));
    fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    std::fs::remove_dir_all(&fixture.installer.directory).unwrap();
    fixture.registry.site.put("/elsewhere/x.zip", Page::redirect("/elsewhere/x.zip"));
    let error = fixture.refusal(&[("x", "")]).await.to_string();
    assert!(error.contains("redirected too many times"), "{error}");
    for location in ["http://example.invalid/x.zip", "gopher://example.invalid/"] {
        fixture.registry.site.put("/elsewhere/x.zip", Page::redirect(location));
        let error = fixture.refusal(&[("x", "")]).await;
        assert!(matches!(error, InstallError::Download { .. }), "{error}");
    }
}

#[tokio::test]
async fn warnings_of_the_registry_are_passed_on() {
    let mut fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let list = r#"{"versions": [{"version": "1.0.0"}], "warnings": ["use y"]}"#;
    fixture.registry.site.put(x.versions_path(), Page::json(list));
    fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    assert_eq!(fixture.events, ["use y", "self-signed"]);
}

#[test]
fn hashicorps_own_key_is_called_so() {
    assert_eq!(Authentication::Unauthenticated.to_string(), "unauthenticated");
    assert_eq!(Authentication::VerifiedChecksum.third_party_key(), None);
}

#[tokio::test]
async fn malformed_versions_in_the_list_are_skipped() {
    let mut fixture = Fixture::new();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let platforms = serde_json::json!([{"os": "linux", "arch": "amd64"}]);
    let list = serde_json::json!({"versions": [
        {"version": "2.0.0.rc1", "protocols": ["5.0"], "platforms": platforms},
        {"version": "1.0.0", "protocols": ["5.0"], "platforms": platforms},
        {"version": null, "protocols": null, "platforms": []},
    ]});
    fixture.registry.site.put(x.versions_path(), Page::json(list.to_string()));
    let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    assert_eq!(fixture.program(&locks, "x"), "x 1.0.0 linux_amd64");
}
