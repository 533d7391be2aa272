//! Faults of AWS that a retry can fix must not end a run.

use super::{DEPLOYMENT, FILES, scene, success};
use backends::StoreEnvironment;
use providers::install::{Locks, Platform, ProviderLock};
use records::s3::{S3Artifacts, S3Connection, S3Settings};
use run_model::reference::{Answer, Mode};
use run_step::environment::function::FunctionEnvironmentError;
use run_step::environment::provider_mirror;
use run_step::environment::provider_mirror::{PackageFolder, UnpackedChecksums, package_key};
use run_step::error::StepError;
use serde_json::json;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;
use test_environment::{AwsAt, OneBucket};
use test_servers::{Answer as Response, BucketServer, Page, Received, Site};
use values::address::ProviderAddress;
use zip::write::SimpleFileOptions;

fn kms_error(status: u16, code: &str) -> Page {
    Page { status, ..Page::json(json!({"__type": code, "message": "try again"}).to_string()) }
}

#[tokio::test]
async fn a_step_is_retried_if_kms_fails_but_not_if_it_denies() {
    let kms = Site::start_plain();
    let mut scene = scene(DEPLOYMENT);
    scene.environment.store_environment = Arc::new(AwsAt(kms.url("")));
    scene.environment.variables.insert("PLUMB__PLANS__HMAC_KEY".into(), "alias/plans".into());
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, FILES).await);
    let faults = [
        (500, "KMSInternalException"),
        (500, "KeyUnavailableException"),
        (400, "ThrottlingException"),
    ];
    for (status, code) in faults {
        kms.put("/", kms_error(status, code));
        let planned = scene.try_to_plan(&run).await;
        assert!(planned.is_err_and(|error| error.is_retryable()), "{code}");
    }
    kms.put("/", Page::json(json!({"Mac": "bWFj", "KeyId": "alias/plans"}).to_string()));
    let run = scene.sign(&run).await;
    for (status, code) in faults {
        kms.put("/", kms_error(status, code));
        let validated = scene.try_to_validate(&run).await;
        assert!(validated.is_err_and(|error| error.is_retryable()), "{code}");
    }
    kms.put("/", kms_error(400, "AccessDeniedException"));
    assert!(matches!(scene.validate(&run).await, Answer::Failed { code, .. } if code == "signing"));
}

/// The error of a step whose download of a provider gets this response from S3.
async fn download(response: Response) -> StepError {
    download_of(b"zip".to_vec(), move |_| Some(response.clone())).await
}

async fn download_of(
    archive: Vec<u8>,
    respond: impl Fn(&Received) -> Option<Response> + Send + Sync + 'static,
) -> StepError {
    let server = BucketServer::start();
    let provider = ProviderAddress::implied("aws");
    server.put(&package_key(&provider, "1.0.0", &Platform::current()), archive);
    server.intercept(move |request| if request.is_read() { respond(request) } else { None });
    let mut settings = S3Settings::new(BucketServer::BUCKET);
    settings.endpoint = Some(server.endpoint());
    settings.path_style = true;
    settings.region = Some("eu-west-1".into());
    // The store retries by itself for three times as long.
    settings.timeouts.answer = Duration::from_secs(5);
    let connection = S3Connection::new(settings, &OneBucket.aws(None).await).unwrap();
    let mut locks = Locks::default();
    let version = "1.0.0".parse().unwrap();
    let constraints = "".parse().unwrap();
    let hashes = ["h1:bG9ja2Vk".parse().unwrap()].into();
    locks.0.insert(provider, ProviderLock { version, constraints, hashes });
    let root = tempfile::tempdir().unwrap();
    let folder = PackageFolder {
        root: root.path().to_owned(),
        room: 1 << 20,
        checksums: UnpackedChecksums::default(),
    };
    let mirror = S3Artifacts::new(connection).unwrap();
    let lists = records::MemoryStore::new();
    let error = provider_mirror::install(&mirror, &lists, &locks, &folder).await.err().unwrap();
    FunctionEnvironmentError::from(error).into()
}

#[tokio::test]
async fn a_step_is_retried_if_s3_fails_or_throttles_a_read_but_not_if_it_denies() {
    let (failed, throttled, denied) = tokio::join!(
        download(Response::s3_error(500, "InternalError", "We encountered an internal error.")),
        download(Response::slow_down()),
        download(Response::s3_error(403, "AccessDenied", "Access Denied")),
    );
    assert!(failed.is_retryable(), "{failed}");
    assert!(throttled.is_retryable(), "{throttled}");
    assert!(!denied.is_retryable(), "{denied}");
}

#[tokio::test]
async fn a_step_is_retried_if_a_download_breaks_off_but_not_if_it_is_the_wrong_package() {
    let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    let stored = SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
    zip.start_file("terraform-provider-aws", stored).unwrap();
    zip.write_all(&vec![0; 200_000]).unwrap();
    let archive = zip.finish().unwrap().into_inner();
    // The end of the archive arrives, and its start does not.
    let fail_start = |request: &Received| {
        let is_start = request.headers.get("range")?.starts_with("bytes=0-");
        is_start.then(|| Response::s3_error(400, "RequestTimeout", "The connection was idle."))
    };
    let broken = download_of(archive.clone(), fail_start).await;
    assert!(broken.is_retryable(), "{broken}");
    let wrong = download_of(archive, |_| None).await;
    assert!(!wrong.is_retryable() && wrong.to_string().contains("checksums"), "{wrong}");
}
