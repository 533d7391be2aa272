//! Attaching to plugins that are already running.

use crate::scene::{PROGRAM, address, configure, host};
use providers::plugin::RunningPlugin;
use providers::{Provider, ProviderError, StartFailure};
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use test_provider::World;

/// Starts a provider as a debugger would. Also returns the value for `TF_REATTACH_PROVIDERS`.
fn started(environment: &[(&str, &str)]) -> (Child, String) {
    let mut command = Command::new(PROGRAM);
    command
        .env(
            "TF_PLUGIN_MAGIC_COOKIE",
            "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2",
        )
        .envs(environment.iter().copied())
        .env_remove("PLUGIN_CLIENT_CERT")
        .stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let fields: Vec<&str> = line.trim().split('|').collect();
    let announcement = format!(
        r#"{{"{}":{{"Protocol":"grpc","ProtocolVersion":{},"Pid":{},"Test":true,"Addr":{{"Network":"{}","String":"{}"}}}}}}"#,
        address(),
        fields[1],
        child.id(),
        fields[2],
        fields[3]
    );
    (child, announcement)
}

#[tokio::test]
async fn its_stdio_stream_is_read_so_that_printing_does_not_block_it() {
    let (mut child, announcement) = started(&[("TEST_PROVIDER_PRINTS", "20000")]);
    let running = RunningPlugin::parse(&announcement).unwrap().remove(&address()).unwrap();
    let provider = host().attach(&address(), &running).await.unwrap();
    let schema = tokio::time::timeout(Duration::from_secs(300), provider.schema()).await;
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(schema.expect("the provider is blocked").unwrap().into_result().is_ok());
}

#[tokio::test]
async fn one_that_runs_already_is_used_and_left_running() {
    let (mut child, announcement) = started(&[]);
    let running = RunningPlugin::parse(&announcement).unwrap().remove(&address()).unwrap();
    let host = host();
    let folder = tempfile::tempdir().unwrap();
    let world = World::open(folder.path().join("world")).unwrap();
    for _ in 0..2 {
        let provider = host.attach(&address(), &running).await.unwrap();
        assert!(provider.schema().await.unwrap().into_result().is_ok());
        assert_eq!(provider.process_id(), None);
        provider.close().await;
        let error = provider.stop().await.unwrap_err();
        assert!(matches!(error, ProviderError::Closed { .. }), "{error}");
    }
    let provider = host.attach(&address(), &running).await.unwrap();
    configure(&provider, &world).await;
    drop(host);
    assert!(child.try_wait().unwrap().is_none(), "it is its starter's to end");

    child.kill().unwrap();
    child.wait().unwrap();
    let error = provider.stop().await.unwrap_err();
    assert!(matches!(error, ProviderError::Transport { .. }), "{error}");
    let Err(ProviderError::Start { reason, .. }) = self::host().attach(&address(), &running).await
    else {
        panic!("nothing listens there")
    };
    assert!(matches!(*reason, StartFailure::Connect { .. }), "{reason}");
}
