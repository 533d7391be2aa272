//! Checks that tests/it/store-messages.md quotes every error of the stores, their contracts and
//! their connections.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::path::PathBuf;

use aws_config::{BehaviorVersion, Region, SdkConfig};
use records::contract::{ContractError, Finding, Setting, StoreKind, Waivers};
use records::kubernetes::{Cluster, ClusterAccess, ManagedCluster};
use records::s3::{S3Connection, S3Settings};
use records::{FileOperation, Key, KeyFault, MAX_KEY_LENGTH, StoreError, Version};

use crate::bucket::pretenders::faulty_server_errors;
use crate::key;
use crate::page::{matches_template, table};

/// The error for an invalid key.
fn no_key(text: &str) -> StoreError {
    Key::new(text).unwrap_err()
}

fn for_a_store_at_hand(fault: KeyFault) -> StoreError {
    StoreError::InvalidKey { key: "prod/r".to_owned(), fault }
}

fn io_error(kind: io::ErrorKind) -> StoreError {
    StoreError::Io {
        path: PathBuf::from("/srv/.plumb/records/a.record"),
        operation: FileOperation::Write,
        cause: kind.into(),
    }
}

fn settings_refused(change: impl FnOnce(&mut S3Settings)) -> StoreError {
    let sdk = SdkConfig::builder()
        .behavior_version(BehaviorVersion::latest())
        .region(Region::new("eu-central-1"))
        .build();
    let mut settings = S3Settings::new("records");
    change(&mut settings);
    S3Connection::new(settings, &sdk).unwrap_err()
}

fn store_errors() -> Vec<StoreError> {
    let mut errors: Vec<_> = ["", "a\0b", "/a", "a//b", "a/../b"].map(no_key).into();
    errors.push(no_key(&"k".repeat(MAX_KEY_LENGTH + 1)));
    errors.push(for_a_store_at_hand(KeyFault::PathTooLong));
    errors.push(for_a_store_at_hand(KeyFault::SegmentTooLong {
        segment: "prod".to_owned(),
        length: 307,
        limit: 255,
    }));
    errors.extend([
        StoreError::Conflict {
            key: key("prod/r"),
            expected: Version::absent(),
            actual: Version::new("7f"),
        },
        StoreError::AlreadyExists { key: key("prod/plans/1") },
        StoreError::RootMissing { root: "/srv/.plumb".to_owned() },
        StoreError::UnsupportedLayout {
            root: "/srv/.plumb".to_owned(),
            found: "plumbline directory store 2".to_owned(),
            supported: "plumbline directory store 1",
        },
        StoreError::TooLarge { key: key("prod/r"), size: 2, limit: 1 },
        StoreError::Corrupt { location: "s3://b".to_owned(), problem: "it is".to_owned() },
        StoreError::Unanswered { key: key("prod/r"), source: None },
        StoreError::Unanswered { key: key("prod/r"), source: Some("timeout".into()) },
        StoreError::Service {
            service: "s3://b".to_owned(),
            operation: "GetObject".to_owned(),
            source: "InternalError".into(),
        },
    ]);
    errors.extend(
        [
            io::ErrorKind::PermissionDenied,
            io::ErrorKind::StorageFull,
            io::ErrorKind::ReadOnlyFilesystem,
            io::ErrorKind::Unsupported,
            io::ErrorKind::IsADirectory,
        ]
        .map(io_error),
    );
    let tags = |tags: &[&str]| -> BTreeMap<String, String> {
        tags.iter().map(|tag| ((*tag).to_owned(), String::new())).collect()
    };
    let many: Vec<String> = (0..11).map(|number| number.to_string()).collect();
    let many = tags(&many.iter().map(String::as_str).collect::<Vec<_>>());
    errors.extend([
        settings_refused(|settings| settings.bucket = String::new()),
        settings_refused(|settings| settings.bucket = "mfzwi23gnjvgw.mrap".to_owned()),
        settings_refused(|settings| settings.bucket = "fast--euc1-az1--x-s3".to_owned()),
        settings_refused(|settings| settings.prefix = "../a".to_owned()),
        settings_refused(|settings| settings.expected_bucket_owner = Some("me".to_owned())),
        settings_refused(|settings| settings.tags = many),
        settings_refused(|settings| settings.tags = tags(&["aws:x"])),
    ]);
    errors
}

/// The errors that connecting to a cluster can produce.
async fn cluster_errors() -> Vec<Box<dyn Error>> {
    let folder = tempfile::tempdir().unwrap();
    let kubeconfig = |name: &str, user: &str| {
        let path = folder.path().join(name);
        let text = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\nclusters:\n- name: c\n  cluster: {{server: \
             \"https://10.0.0.1\"}}\nusers:\n- name: c\n  user: {user}\ncontexts:\n- name: c\n  context: {{cluster: \
             c, user: c}}\n"
        );
        std::fs::write(&path, text).unwrap();
        path
    };
    let at = |path: PathBuf, context: Option<&str>| ClusterAccess::Kubeconfig {
        path,
        context: context.map(str::to_owned),
    };
    let failing = "{exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: \"false\"}}";
    let no_key = "{client-certificate-data: bm90aGluZw==, client-key-data: bm90aGluZw==}";
    let mut errors: Vec<Box<dyn Error>> = Vec::new();
    for access in [
        at(folder.path().join("missing"), None),
        at(kubeconfig("a", "{token: a}"), Some("nowhere")),
        at(kubeconfig("b", failing), None),
        at(kubeconfig("c", no_key), None),
        ClusterAccess::InCluster { server: None },
        ClusterAccess::InCluster { server: Some("no address".to_owned()) },
    ] {
        errors.push(Cluster::connect(&access).await.unwrap_err().into());
    }
    let proxied = at(kubeconfig("d", "{token: a}"), None);
    let invalid = Cluster::connect_through(&proxied, |_| Err("it is invalid".to_owned()));
    errors.push(invalid.await.unwrap_err().into());
    errors.push("production".parse::<ManagedCluster>().unwrap_err().into());
    errors
}

fn contract_errors() -> Vec<Box<dyn Error>> {
    let not_listed =
        || ContractError::NotListed { location: "s3://b".to_owned(), key: key("prod/estate") };
    let bucket_settings = StoreKind::S3.settings();
    vec![
        not_listed().into(),
        ContractError::SentinelKept {
            refused: Box::new(not_listed()),
            key: key("prod/estate"),
            cause: Box::new(StoreError::Unanswered { key: key("prod/estate"), source: None }),
        }
        .into(),
        Waivers::parse(["versioned"], &bucket_settings).unwrap_err().into(),
        Waivers::parse(["read_isolation"], &bucket_settings).unwrap_err().into(),
        Waivers::parse(["versioning"], &[]).unwrap_err().into(),
    ]
}

#[tokio::test]
async fn every_error_is_on_the_page_and_the_page_says_nothing_else() {
    let mut errors: Vec<Box<dyn Error>> = store_errors().into_iter().map(Into::into).collect();
    errors.extend(faulty_server_errors().await.into_iter().map(Into::into));
    errors.extend(cluster_errors().await);
    errors.extend(contract_errors());
    let rows = table("Errors of all stores");
    let mut seen = vec![false; rows.len()];
    for error in errors {
        let message = error.to_string().replace('\n', " ");
        let row = rows
            .iter()
            .position(|row| matches_template(&row[1].replace('`', ""), &message.replace('`', "")));
        seen[row.unwrap_or_else(|| panic!("store-messages.md does not say: {message}"))] = true;
    }
    let unseen: Vec<_> = rows.iter().zip(seen).filter(|(_, seen)| !seen).collect();
    assert!(unseen.is_empty(), "store-messages.md says what nothing comes to: {unseen:#?}");
}

/// store-messages.md lists the settings in the order of reports, each with the risk that it guards
/// against.
#[test]
fn every_setting_is_on_the_page_with_what_it_protects() {
    for (kind, heading) in
        [(StoreKind::S3, "S3 settings"), (StoreKind::Kubernetes, "Kubernetes settings")]
    {
        let rows: Vec<_> =
            table(heading).into_iter().map(|row| (row[0].clone(), row[2].clone())).collect();
        let expected_row =
            |setting: Setting| (format!("`{setting}`"), setting.protects().to_owned());
        let settings: Vec<_> = kind.settings().into_iter().map(expected_row).collect();
        assert_eq!(rows, settings, "{heading}");
    }
    let unfilled = Finding::unfilled(Setting::Lifecycle);
    assert!(!unfilled.waivable, "{unfilled:?}");
}
