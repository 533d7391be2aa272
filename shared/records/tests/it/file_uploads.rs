//! Artifacts that are written from a file.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use records::s3::{S3Artifacts, S3Connection, S3Settings};
use records::{ArtifactStore, MemoryArtifacts, PutMode, StoreError};
use tempfile::TempDir;
use test_servers::{Answer, BucketServer};

use crate::bucket::canned::sdk;
use crate::key;

/// Large enough that the file takes more than two reads.
const SIZE: usize = (2 << 20) + 5;

fn bucket(server: &BucketServer) -> S3Artifacts {
    let mut settings = S3Settings::new(BucketServer::BUCKET);
    settings.endpoint = Some(server.endpoint());
    settings.path_style = true;
    S3Artifacts::new(S3Connection::new(settings, &sdk()).unwrap()).unwrap()
}

fn content() -> Vec<u8> {
    (0..SIZE).map(|at| (at % 251) as u8).collect()
}

fn file(folder: &TempDir, content: &[u8]) -> PathBuf {
    let path = folder.path().join("file");
    std::fs::write(&path, content).unwrap();
    path
}

#[tokio::test]
async fn a_file_is_written_under_the_same_rules_as_bytes() {
    let server = BucketServer::start();
    let folder = TempDir::new().unwrap();
    let content = content();
    let stores: [&dyn ArtifactStore; 2] = [&bucket(&server), &MemoryArtifacts::default()];
    let key = key("package");
    let shorter = &content[..SIZE - 1];
    for store in stores {
        let put =
            async |content: &[u8], mode| store.put_file(&key, &file(&folder, content), mode).await;
        put(&content, PutMode::Create).await.unwrap();
        put(&content, PutMode::Create).await.unwrap();
        for other in [shorter, &[shorter, b"!"].concat(), &[&content[..], b"!"].concat()] {
            let error = put(other, PutMode::Create).await.unwrap_err();
            assert!(matches!(error, StoreError::AlreadyExists { .. }), "{error}");
        }
        assert!(store.get(&key).await.unwrap().unwrap() == content);
        put(b"", PutMode::Overwrite).await.unwrap();
        assert_eq!(store.get(&key).await.unwrap().unwrap(), "");
        let missing = folder.path().join("missing");
        let error = store.put_file(&key, &missing, PutMode::Overwrite).await.unwrap_err();
        assert!(matches!(error, StoreError::Io { path, .. } if path == missing));
    }
}

#[tokio::test]
async fn a_bucket_gets_a_file_as_a_stream_and_all_of_it_again_after_a_failure() {
    let server = BucketServer::start();
    let folder = TempDir::new().unwrap();
    let content = content();
    let store = bucket(&server);
    let failed = AtomicBool::new(false);
    server.intercept(move |request| {
        let is_upload = request.is_write() && request.key == "package";
        (is_upload && !failed.swap(true, Ordering::SeqCst)).then(Answer::slow_down)
    });
    store.put_file(&key("package"), &file(&folder, &content), PutMode::Create).await.unwrap();
    let mut uploads = server.take_received();
    uploads.retain(|request| request.is_write() && request.key == "package");
    assert_eq!(uploads.len(), 2);
    for upload in uploads {
        assert_eq!(upload.headers["content-length"], SIZE.to_string());
        assert_eq!(upload.headers["if-none-match"], "*");
        // The SDK signs the hash of any body that it holds in memory.
        assert_eq!(upload.headers["x-amz-content-sha256"], "UNSIGNED-PAYLOAD");
    }
    assert!(store.get(&key("package")).await.unwrap().unwrap() == content);
}
