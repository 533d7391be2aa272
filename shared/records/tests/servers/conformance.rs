//! The conformance suite against real servers, where writes really race.

use std::sync::Arc;

use records::conformance::{Report, Workload, artifacts_with, records_with};
use records::s3::{S3Artifacts, S3Store};
use records::{ArtifactStore, RecordStore};

use crate::server::{Server, connection, is_soak};

/// Asserts that the only violations are a server's known faults: SeaweedFS treats `\` as `/`. Keys
/// of estates contain no backslash.
#[track_caller]
fn assert_breaks_only(report: &Report, known_violations: &[&str]) {
    let violated: Vec<_> = report.violations().map(|(property, _)| property).collect();
    assert_eq!(violated, known_violations, "\n{report}");
}

/// Pagination is tested on only one server, because that is enough to show that the store follows
/// it.
fn workload(server: Server) -> Workload {
    match server {
        _ if is_soak() => Workload::FULL,
        Server::SeaweedFs => Workload::FULL.with_few_races(),
        _ => Workload::FULL.with_few_races().with_few_keys(),
    }
}

async fn records_on(server: Server) -> Report {
    let connection = connection(server.bucket().await);
    let prefixed = connection.at_prefix("team/a b").unwrap();
    let store = S3Store::new(prefixed).unwrap();
    records_with(workload(server), || async { Arc::new(store.clone()) as Arc<dyn RecordStore> })
        .await
}

async fn artifacts_on(server: Server) -> Report {
    let store = S3Artifacts::new(connection(server.bucket().await)).unwrap();
    artifacts_with(workload(server), || async { Arc::new(store.clone()) as Arc<dyn ArtifactStore> })
        .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn records_on_seaweedfs() {
    assert_breaks_only(&records_on(Server::SeaweedFs).await, &["backslashes_round_trip"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn records_on_ministack() {
    assert_breaks_only(&records_on(Server::MiniStack).await, &[]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn artifacts_on_seaweedfs() {
    assert_breaks_only(&artifacts_on(Server::SeaweedFs).await, &["backslashes_round_trip"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn artifacts_on_ministack() {
    assert_breaks_only(&artifacts_on(Server::MiniStack).await, &[]);
}
