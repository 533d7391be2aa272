//! Modules in S3.

use super::fixture::{Fixture, zip};
use modules::S3ModuleObjects;
use std::sync::Arc;
use test_environment::OneBucket;
use test_servers::{Answer, BucketServer};

fn fixture(server: &BucketServer, key: &str) -> Fixture {
    let bucket = BucketServer::BUCKET;
    let source = format!("s3::{}/{bucket}/{key}", server.endpoint());
    let mut fixture = Fixture::new(&format!("module \"a\" {{\n  source = \"{source}\"\n}}\n"));
    fixture.packages.objects = Arc::new(S3ModuleObjects(Arc::new(OneBucket)));
    fixture
}

#[tokio::test]
async fn an_object_is_an_archive_and_a_prefix_is_a_folder() {
    let server = BucketServer::start();
    server.put("modules/m.zip", zip(&[("main.tf", "# zip"), ("sub/main.tf", "# sub")]));
    server.put("modules/plain/main.tf", "# plain");
    server.put("modules/plain/sub/main.tf", "# plain sub");
    server.put("modules/plainer/main.tf", "# another");
    let cases = [
        ("modules/m.zip", "a/main.tf", "# zip"),
        ("modules/m.zip//sub", "a/sub/main.tf", "# sub"),
        ("modules/plain", "a/main.tf", "# plain"),
        ("modules/plain/", "a/sub/main.tf", "# plain sub"),
    ];
    for (key, file, text) in cases {
        let fixture = fixture(&server, key);
        fixture.install().await.assert_installed();
        assert_eq!(fixture.read(&format!("root/.terraform/modules/{file}")), text, "{key}");
        assert!(!fixture.path("root/.terraform/modules/er").exists());
    }
    let outcome = fixture(&server, "absent.zip").install().await;
    outcome.assert_refused(
        "Failed to download module",
        "NoSuchKey: The specified key does not exist.",
    );
    let outcome = fixture(&server, "absent").install().await;
    outcome.assert_refused("Failed to download module", "there are no objects under \"absent\"");
    assert!(!outcome.is_retryable);
}

#[tokio::test]
async fn a_bucket_that_does_not_answer_may_in_a_moment() {
    let server = BucketServer::start();
    let mut busy = Answer::slow_down();
    busy.headers.push(("retry-after", "3600".to_owned()));
    server.intercept(move |_| Some(busy.clone()));
    let outcome = fixture(&server, "modules/m.zip").install().await;
    assert!(outcome.is_retryable, "{:?}", outcome.errors);
}
