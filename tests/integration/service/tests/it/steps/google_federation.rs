//! On the long runner, Google's credential configurations lead to current AWS keys.
//! `tests/e2e/google-federation` shows that the real provider follows them.

use super::live::WATCHDOG;
use super::long_runner::{build, invocation, stays};
use super::{DEPLOYMENT, on_own_stack, scene, success};
use providers::plugin::watchdog::WatchdogCommand;
use run_model::reference::Outcome;
use run_worker::apply::apply_on;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use test_environment::{AwsAt, SetClock};
use test_servers::{Page, Site};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Prints three configurations, saves them as `SEEN`, and waits.
const MAIN: &str = r#"
resource "terraform_data" "a" {
  provisioner "local-exec" {
    command = <<-END
      echo "[$GOOGLE_CREDENTIALS, $(cat "$GOOGLE_APPLICATION_CREDENTIALS"), $GCLOUD_KEYFILE_JSON]" | tee SEEN.part
      mv SEEN.part SEEN
      WAIT
    END
  }
}
"#;

pub(super) fn session(key: &str) -> Page {
    Page::file(format!(
        "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>{key}</AccessKeyId>\
         <SecretAccessKey>{key}-secret</SecretAccessKey><SessionToken>{key}-token</SessionToken>\
         <Expiration>2026-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>"
    ))
}

async fn get(url: &str) -> String {
    let (host, path) = url.strip_prefix("http://").unwrap().split_once('/').unwrap();
    let mut stream = TcpStream::connect(host).await.unwrap();
    let request = format!("GET /{path} HTTP/1.1\r\nHost: {host}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

/// The access keys that a provisioner's configuration leads to, at first and five minutes later.
async fn keys_during_an_apply(settings: &str) -> Vec<Value> {
    let aws = Site::start_plain();
    let clock = Arc::new(SetClock::at(1_000_000));
    aws.put("/", session("FIRST"));
    let absent = aws.url("/no-metadata-server");
    let source =
        json!({"environment_id": "aws1", "url": absent, "imdsv2_session_token_url": absent});
    let federated = json!({"type": "external_account", "credential_source": source});
    let nested = json!({"type": "impersonated_service_account", "source_credentials": federated});
    let unrelated = json!({"type": "external_account", "credential_source": {"url": absent}});
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("google.json");
    let seen = folder.path().join("seen");
    std::fs::write(&file, nested.to_string()).unwrap();
    let mut scene = scene(&format!(
        "{DEPLOYMENT}{settings}\ndurations.terraform_data = '10s'\n[estates.network.environment]\n\
         GOOGLE_CREDENTIALS = '{federated}'\nGCLOUD_KEYFILE_JSON = '{unrelated}'\n\
         GOOGLE_APPLICATION_CREDENTIALS = '{}'\n",
        file.display()
    ));
    let args = ["-c", WATCHDOG, "watchdog"].map(Into::into).to_vec();
    scene.environment.watchdog = WatchdogCommand { program: "/bin/sh".into(), args };
    scene.environment.inherited.push(("PATH".into(), "/usr/bin:/bin".into()));
    scene.environment.store_environment = Arc::new(AwsAt(aws.url("")));
    scene.environment.clock = clock.clone();
    let run = scene.ready_to_apply("r1", &MAIN.replace("SEEN", seen.to_str().unwrap())).await;

    let runner = build(&scene);
    let mut apply = Box::pin(on_own_stack(apply_on(&scene.environment, invocation(&run), &runner)));
    while !seen.exists() {
        let ended = tokio::time::timeout(Duration::from_millis(50), &mut apply).await;
        assert!(ended.is_err(), "{ended:?}");
    }
    let seen: Value = serde_json::from_slice(&std::fs::read(seen).unwrap()).unwrap();
    let url = seen[0]["credential_source"]["url"].as_str().unwrap();
    assert_eq!(seen[0]["credential_source"], json!({"environment_id": "aws1", "url": url}));
    assert_eq!(&seen[1]["source_credentials"], &seen[0]);
    assert_eq!(&seen[2], &unrelated);
    let role = get(url).await;
    assert!(get(&format!("{url}0/{role}")).await.contains("AccessDenied"));
    aws.put("/", session("SECOND"));
    let mut keys = Vec::new();
    for seconds in [0, 300] {
        clock.advance(seconds);
        let served: Value = serde_json::from_str(&get(&format!("{url}/{role}")).await).unwrap();
        keys.push(served["AccessKeyId"].clone());
    }
    scene.release();
    success(stays(apply.await.unwrap()));
    let report = format!("{:?}", scene.report(&run, Outcome::Applied, None).await);
    assert!(!report.contains(url), "{report}");
    keys
}

#[tokio::test]
async fn the_keys_of_the_estates_role_are_renewed() {
    let roles = "plan.role = 'reader'\napply.role = 'writer'";
    assert_eq!(keys_during_an_apply(roles).await, ["FIRST", "SECOND"]);
}

#[tokio::test]
async fn an_estate_without_a_role_gets_the_keys_of_the_build() {
    assert_eq!(keys_during_an_apply("").await, ["AKIAIOSFODNN7EXAMPLE"; 2]);
}
