//! A step's programs and backends get the estate's named AWS profiles, with that step's roles.

use super::google_federation::session;
use super::live::WATCHDOG;
use super::{DEPLOYMENT, Scene, on_own_stack, scene, success};
use providers::plugin::watchdog::WatchdogCommand;
use run_model::reference::Outcome;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use test_environment::{AwsAt, SetClock};
use test_servers::{BucketServer, Site};

const PROFILES: &str = "durations.terraform_data = '10s'\n\
    profiles.shop = { plan_role = 'shop-reader', apply_role = 'shop-writer', region = 'ap-south-1' }";
/// Saves the provisioner's environment in `SEEN`, prints the profile's keys, and waits.
const MAIN: &str = r#"
resource "terraform_data" "a" {
  provisioner "local-exec" {
    command = <<-END
      env > SEEN.part
      sed -n 's/^credential_process = //p' "$AWS_CONFIG_FILE" | sh
      mv SEEN.part SEEN
      WAIT
    END
  }
}
"#;

fn scene_with_profiles() -> (Scene, Site) {
    let aws = Site::start_plain();
    aws.put("/", session("FIRST-KEY"));
    let mut scene = scene(&format!("{DEPLOYMENT}{PROFILES}"));
    let args = ["-c", WATCHDOG, "watchdog"].map(Into::into).to_vec();
    scene.environment.watchdog = WatchdogCommand { program: "/bin/sh".into(), args };
    for (name, value) in
        [("PATH", "/usr/bin:/bin"), ("AWS_REGION", "eu-west-1"), ("AWS_ACCESS_KEY_ID", "OWN")]
    {
        scene.environment.inherited.push((name.into(), value.into()));
    }
    scene.environment.store_environment = Arc::new(AwsAt(aws.url("")));
    (scene, aws)
}

/// The roles that were assumed since the last call.
fn assumed(aws: &Site) -> Vec<String> {
    let mut roles = Vec::new();
    for visit in aws.take_visits() {
        let body = String::from_utf8_lossy(&visit.body).into_owned();
        let role = body.split('&').find_map(|field| field.strip_prefix("RoleArn="));
        roles.extend(role.map(str::to_owned));
    }
    roles.dedup();
    roles
}

fn value<'a>(text: &'a str, start: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(start))
}

fn keys(config: &str) -> String {
    let command = value(config, "credential_process = ").unwrap();
    let output = std::process::Command::new("/bin/sh").args(["-c", command]).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn programs_get_renewed_keys_of_their_step() {
    let (mut scene, aws) = scene_with_profiles();
    let clock = Arc::new(SetClock::at(1_000_000));
    scene.environment.clock = clock.clone();
    let folder = tempfile::tempdir().unwrap();
    let seen = folder.path().join("seen");
    let run = scene.ready_to_apply("r1", &MAIN.replace("SEEN", seen.to_str().unwrap())).await;
    assert_eq!(assumed(&aws), ["shop-reader"]);

    let mut apply = Box::pin(on_own_stack(scene.apply(&run)));
    let mut run_until = async |is_reached: &dyn Fn() -> bool| {
        while !is_reached() {
            let ended = tokio::time::timeout(Duration::from_millis(50), &mut apply).await;
            assert!(ended.is_err(), "{ended:?}");
        }
    };
    run_until(&|| seen.exists()).await;
    assert_eq!(assumed(&aws), ["shop-writer"]);
    let environment = std::fs::read_to_string(&seen).unwrap();
    // The SDKs would prefer these to a profile's.
    for name in ["AWS_ACCESS_KEY_ID=", "AWS_REGION=", "AWS_DEFAULT_REGION="] {
        assert_eq!(value(&environment, name), None, "{name}");
    }
    let file = Path::new(value(&environment, "AWS_CONFIG_FILE=").unwrap());
    let config = std::fs::read_to_string(file).unwrap();
    let (shop, default) = config.split_once("[default]").unwrap();
    assert_eq!(value(shop, "region = "), Some("ap-south-1"));
    assert_eq!(value(default, "region = "), None);
    assert!(keys(shop).contains("FIRST-KEY"));

    aws.put("/", session("SECOND-KEY"));
    clock.advance(300);
    run_until(&|| keys(shop).contains("SECOND-KEY")).await;

    scene.release();
    success(apply.await);
    assert!(!file.exists());
    let report = format!("{:?}", scene.report(&run, Outcome::Applied, None).await);
    assert!(!report.contains("FIRST-KEY"), "{report}");
}

#[tokio::test]
async fn a_backend_gets_the_profile_that_it_names() {
    let (scene, _aws) = scene_with_profiles();
    let server = BucketServer::start();
    let state =
        r#"{"version":4,"terraform_version":"1.15.5","serial":1,"lineage":"l","outputs":{}}"#;
    server.put("shop", state);
    let main = format!(
        "data \"terraform_remote_state\" \"shop\" {{\nbackend = \"s3\"\nconfig = {{\n\
         bucket = {:?}\nkey = \"shop\"\nprofile = \"shop\"\nuse_path_style = true\n\
         shared_credentials_files = [\"~/.aws/credentials\"]\n\
         endpoints = {{ s3 = {:?} }}\n}}\n}}\nresource \"terraform_data\" \"a\" {{}}\n",
        BucketServer::BUCKET,
        server.endpoint()
    );
    scene.ready_to_apply("r1", &main).await;

    let received = server.take_received();
    assert!(received.iter().any(|request| request.key == "shop"));
    for request in received {
        let signature = request.headers["authorization"].clone();
        assert!(signature.contains("Credential=FIRST-KEY/"), "{signature}");
        assert!(signature.contains("/ap-south-1/s3/"), "{signature}");
    }
}
