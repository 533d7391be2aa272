//! Migrating a Terraform state and exporting it again. The state file was written by Terraform 1.11
//! for this configuration.

mod state_files;

use crate::scene::Scene;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use test_servers::{BucketServer, ClusterServer};

const MAIN: &str = include_str!("migrate/main.tf");
const MODULE: &str = include_str!("migrate/module.tf");
const OTHER: &str = include_str!("migrate/other.tfstate");
const STATE: &str = include_str!("migrate/terraform.tfstate");
const OWN_STORE: (&str, &str) = ("plumb.toml", "[store.dir]\n");

fn scene(state: &str) -> Scene {
    Scene::new(&[
        ("main.tf", MAIN),
        ("m/main.tf", MODULE),
        ("o.tfstate", OTHER),
        ("terraform.tfstate", state),
    ])
}

#[test]
fn a_state_is_taken_over_and_comes_back_as_it_was() {
    let scene = scene(STATE);
    scene.succeed(&["init"]);
    scene.run(&["apply", "-auto-approve"]).assert_refused("plumb migrate");
    let taken = scene.succeed(&["migrate"]);
    assert!(taken.stdout.contains("verified: 10."), "{}", taken.stdout);
    let mut kept: Value = serde_json::from_str(STATE).unwrap();
    kept["terraform_version"] = views::product::TERRAFORM_VERSION.into();
    // The file with the pointer has the next serial, and the records are newer than that.
    kept["serial"] = (kept["serial"].as_u64().unwrap() + 2).into();
    assert_eq!(scene.succeed(&["state", "pull"]).json(), kept);
    let shown = scene.succeed(&["show", "-json"]).json();
    assert_eq!(shown["checks"][0]["address"]["to_display"], "check.c");
    assert_eq!(shown["checks"][0]["status"], "pass");
    // Only the tainted instance is replaced.
    let plan = scene.run(&["plan", "-detailed-exitcode"]);
    assert!(plan.stdout.contains("Plan: 1 to add, 0 to change, 1 to destroy."), "{}", plan.stdout);
    assert!(plan.stdout.contains("terraform_data.a[1] is tainted"), "{}", plan.stdout);
    scene.succeed(&["apply", "-auto-approve"]);
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 0);
    // Migrating again changes nothing, and a different state cannot overwrite the records.
    let again = scene.succeed(&["migrate"]);
    assert!(again.stdout.contains("was already migrated"), "{}", again.stdout);
    let other = STATE.replace("15f51882-754d-dd04-843c-cac745054395", "another");
    scene.write("other/terraform.tfstate", other.as_bytes());
    scene.run(&["migrate", "-state=other/terraform.tfstate"]).assert_refused("already has records");
}

#[test]
fn what_cannot_be_read_as_a_whole_is_not_taken_over() {
    let mut old: Value = serde_json::from_str(STATE).unwrap();
    old["version"] = 3.into();
    let mut flat: Value = serde_json::from_str(STATE).unwrap();
    let instance = &mut flat["resources"][0]["instances"][0];
    instance.as_object_mut().unwrap().remove("attributes");
    instance["attributes_flat"] = serde_json::json!({ "id": "x" });
    let mut twice: Value = serde_json::from_str(STATE).unwrap();
    let first = twice["resources"][0].clone();
    twice["resources"].as_array_mut().unwrap().push(first);
    for (state, message) in [
        (old.to_string(), "format version 3"),
        (flat.to_string(), "Terraform 0.11"),
        (twice.to_string(), "the same object twice"),
        (STATE[..STATE.len() / 2].to_owned(), "not a Terraform state file"),
        ("{\"encrypted_data\":\"x\"}".to_owned(), "encrypted"),
        (String::new(), "not a Terraform state file"),
    ] {
        let scene = scene(&state);
        scene.succeed(&["init"]);
        scene.run(&["migrate"]).assert_refused(message);
        scene.run(&["plan"]).assert_refused("plumb migrate");
    }
}

#[test]
fn a_state_that_is_not_read_is_asked_for() {
    let backend = "terraform {\n  backend \"gcs\" {\n    bucket = \"b\"\n  }\n}\n";
    let scene = Scene::new(&[("main.tf", backend)]);
    scene.run(&["migrate"]).assert_refused("terraform state pull > pulled.tfstate");
    let state = r#"{"version":4,"serial":1,"lineage":"l"}"#;
    scene.write("pulled.tfstate", state.as_bytes());
    scene.succeed(&["migrate", "-state=pulled.tfstate"]);
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 0);
}

/// A state with one output, and nothing else.
fn output(value: &str) -> String {
    format!(
        r#"{{"version":4,"serial":7,"lineage":"l","outputs":{{"o":{{"value":"{value}","type":"string"}}}},"resources":[]}}"#
    )
}

fn s3_settings(server: &BucketServer) -> String {
    format!(
        "bucket = {:?}\n    region = \"us-east-1\"\n    use_path_style = true\n    endpoints = {{ s3 = {:?} }}\n    use_lockfile = true\n",
        BucketServer::BUCKET,
        server.endpoint()
    )
}

#[test]
fn a_state_in_a_bucket_is_taken_over_for_each_workspace() {
    let server = BucketServer::start();
    server.put("states/app.tfstate", output("default"));
    server.put("env:/dev/states/app.tfstate", output("dev"));
    let settings = s3_settings(&server);
    let main = format!(
        "terraform {{\n  backend \"s3\" {{\n    key = \"states/app.tfstate\"\n    {settings}  }}\n}}\noutput \"o\" {{\n  value = terraform.workspace\n}}\n"
    );
    let scene = Scene::new(&[("main.tf", &main), ("plumb.toml", "[store.dir]\n")]);
    scene.run(&["apply", "-auto-approve"]).assert_refused("plumb migrate");
    let taken = scene.succeed(&["migrate"]);
    assert!(taken.stdout.contains("/states/app.tfstate to "), "{}", taken.stdout);
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "default");
    // The state with the pointer has serial 8.
    assert_eq!(scene.succeed(&["state", "pull"]).json()["serial"], 9);
    scene.succeed(&["workspace", "select", "dev"]);
    scene.succeed(&["migrate"]);
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "dev");
    scene.succeed(&["workspace", "new", "none"]);
    scene.run(&["migrate"]).assert_refused("No state was found in s3://");
}

#[test]
fn what_was_given_to_init_completes_a_backend() {
    let server = BucketServer::start();
    server.put("k", output("noted"));
    let scene = Scene::new(&[(
        "main.tf",
        "terraform {\n  backend \"s3\" {}\n}\noutput \"o\" {\n  value = 1\n}\n",
    )]);
    scene.write("plumb.toml", b"[store.dir]\n");
    scene.run(&["migrate"]).assert_refused("\"bucket\" of the backend \"s3\" is not set");
    let noted = serde_json::json!({ "version": 3, "backend": { "type": "s3", "config": {
        "bucket": BucketServer::BUCKET, "key": "k", "region": "us-east-1", "use_path_style": true,
        "endpoints": { "s3": server.endpoint(), "iam": null }, "assume_role": null, "skip_s3_checksum": null,
    } } });
    scene.write(".terraform/terraform.tfstate", noted.to_string().as_bytes());
    scene.succeed(&["migrate"]);
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "noted");
    let unknown = noted.to_string().replace("\"assume_role\":null", "\"sse_customer_key\":\"k\"");
    scene.write(".terraform/terraform.tfstate", unknown.as_bytes());
    scene
        .run(&["migrate"])
        .assert_refused("\"sse_customer_key\" of the backend \"s3\" is not supported");
}

/// Starts an HTTP server that returns `state` to every request with the right password.
fn serve(state: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}/state", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let mut request_bytes = Vec::new();
            let mut lines = BufReader::new(stream.try_clone().unwrap());
            while !request_bytes.ends_with(b"\r\n\r\n")
                && lines.read_until(b'\n', &mut request_bytes).unwrap() > 0
            {}
            let request = String::from_utf8_lossy(&request_bytes).to_lowercase();
            // The Base64 of `me:secret`, in lower case.
            let answer = if request.contains("authorization: basic bwu6c2vjcmv0") {
                format!(
                    "HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{state}",
                    state.len()
                )
            } else {
                "HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
                    .to_owned()
            };
            let _ = stream.write_all(answer.as_bytes());
        }
    });
    address
}

#[test]
fn states_in_backends_are_read_as_data_too() {
    let server = BucketServer::start();
    server.put("k", output("bucket"));
    let address = serve(output("server"));
    let settings = s3_settings(&server);
    let main = format!(
        r#"
data "terraform_remote_state" "bucket" {{
  backend = "s3"
  config = {{
    key = "k"
    {settings}
  }}
}}
data "terraform_remote_state" "server" {{
  backend = "http"
  config = {{
    address  = {address:?}
    username = "me"
    password = "secret"
  }}
}}
output "both" {{
  value = "${{data.terraform_remote_state.bucket.outputs.o}} ${{data.terraform_remote_state.server.outputs.o}}"
}}
"#
    );
    let scene = Scene::new(&[("main.tf", &main)]);
    scene.succeed(&["apply", "-auto-approve"]);
    assert_eq!(scene.succeed(&["output", "-raw", "both"]).stdout, "bucket server");
    scene.write("main.tf", main.replace("\"secret\"", "\"wrong\"").as_bytes());
    scene.run(&["plan"]).assert_refused("401");
    scene.write("main.tf", main.replace("key = \"k\"", "key = \"none\"").as_bytes());
    scene.run(&["plan"]).assert_refused("Unable to find remote state");
}

#[test]
fn a_state_behind_an_address_is_taken_over() {
    let address = serve(output("server"));
    let main = format!(
        "terraform {{\n  backend \"http\" {{\n    address = {address:?}\n    username = \"me\"\n    password = \"secret\"\n    lock_address = \"x\"\n  }}\n}}\noutput \"o\" {{\n  value = 1\n}}\n"
    );
    let scene = Scene::new(&[("main.tf", &main), OWN_STORE]);
    scene.succeed(&["migrate"]);
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "server");
}

#[test]
fn what_authorises_in_an_address_is_used_and_not_shown() {
    let plain = serve(output("server"));
    let main = |password: &str| {
        let address = plain.replace("http://", &format!("http://me:{password}@"));
        format!(
            "terraform {{\n  backend \"http\" {{\n    address = \"{address}?token=canary\"\n  }}\n}}\noutput \"o\" {{\n  value = 1\n}}\n"
        )
    };
    let scene = Scene::new(&[("main.tf", &main("wrong")), OWN_STORE]);
    let refused = scene.run(&["migrate"]);
    refused.assert_refused("401");
    let refusal = refused.stderr;
    assert!(!refusal.contains("wrong") && !refusal.contains("canary"), "{refusal}");
    scene.write("main.tf", main("secret").as_bytes());
    let taken = scene.succeed(&["migrate"]);
    let printed = taken.stdout + &taken.stderr;
    assert!(!printed.contains("secret") && !printed.contains("canary"), "{printed}");
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "server");
}

/// Stores a state in Kubernetes Secrets as Terraform does, with at most `most` bytes in each.
fn put_in_secrets(server: &ClusterServer, name: &str, state: &str, most: usize) {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    packed.write_all(state.as_bytes()).unwrap();
    for (part, content) in packed.finish().unwrap().chunks(most).enumerate() {
        let name = if part == 0 { name.to_owned() } else { format!("{name}-part-{part}") };
        let secret = serde_json::json!({
            "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
            "metadata": {
                "labels": {
                    "tfstateSecretSuffix": "app",
                    "tfstateWorkspace": name.split('-').nth(1),
                    "tfstate": "true",
                    "app.kubernetes.io/managed-by": "terraform",
                },
                "annotations": { "encoding": "gzip" },
            },
            "data": { "tfstate": STANDARD.encode(content) },
        });
        server.world.plant("team", &name, secret);
    }
}

#[test]
fn a_state_in_secrets_is_taken_over_for_each_workspace_and_read_as_data() {
    let server = ClusterServer::start();
    put_in_secrets(&server, "tfstate-default-app", &output("default"), 1 << 20);
    put_in_secrets(&server, "tfstate-dev-app", &output("in parts"), 40);
    let settings = format!(
        "secret_suffix = \"app\"\n    namespace     = \"team\"\n    config_path   = {:?}\n",
        server.kubeconfig()
    );
    let main = format!(
        "terraform {{\n  backend \"kubernetes\" {{\n    {settings}    labels = {{ a = \"b\" }}\n  }}\n}}\noutput \"o\" {{\n  value = 1\n}}\n"
    );
    let scene = Scene::new(&[("main.tf", &main), OWN_STORE]);
    scene.run(&["apply", "-auto-approve"]).assert_refused("plumb migrate");
    let taken = scene.succeed(&["migrate"]).stdout;
    assert!(taken.contains("the Secret tfstate-default-app in namespace team"), "{taken}");
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "default");
    scene.run(&["workspace", "delete", "dev"]).assert_refused("terraform workspace delete");
    scene.succeed(&["workspace", "select", "dev"]);
    assert!(
        crate::scene::flat(&scene.succeed(&["migrate"]).stdout).contains("takes several Secrets")
    );
    scene.run(&["migrate", "-back"]).assert_refused("terraform state push");
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "in parts");
    scene.succeed(&["workspace", "new", "none"]);
    scene.run(&["migrate"]).assert_refused("No state was found in the Secret tfstate-none-app");
    let data = format!(
        "data \"terraform_remote_state\" \"s\" {{\n  backend   = \"kubernetes\"\n  workspace = \"dev\"\n  config = {{\n    {settings}  }}\n}}\n\
         output \"o\" {{\n  value = data.terraform_remote_state.s.outputs.o\n}}\n"
    );
    let scene = Scene::new(&[("main.tf", &data)]);
    scene.succeed(&["apply", "-auto-approve"]);
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "in parts");
    server.world.deny("get", "secrets");
    scene.run(&["plan"]).assert_refused("Unable to read remote state");
}

#[test]
fn a_state_in_a_secret_is_handed_over_and_back_under_its_lease() {
    let server = ClusterServer::start();
    put_in_secrets(&server, "tfstate-default-app", &output("old"), 1 << 20);
    let main = format!(
        "terraform {{\nbackend \"kubernetes\" {{\nsecret_suffix = \"app\"\nnamespace = \"team\"\nconfig_path = {:?}\n}}\n}}\noutput \"o\" {{ value = \"new\" }}\n",
        server.kubeconfig()
    );
    let [first, second] = [(); 2].map(|()| Scene::new(&[("main.tf", &main), OWN_STORE]));
    let path = "/apis/coordination.k8s.io/v1/namespaces/team/leases/lock-tfstate-default-app";
    let lease = |holder: Option<&str>| {
        let annotations = serde_json::json!({ "app.terraform.io/lock-info": r#"{"ID":"abc"}"# });
        let metadata = serde_json::json!({ "resourceVersion": "1", "annotations": annotations });
        serde_json::json!({ "metadata": metadata, "spec": { "holderIdentity": holder } })
    };
    server.world.put_object(path, lease(Some("abc")));
    first.run(&["migrate"]).assert_refused("terraform force-unlock abc");
    server.world.put_object(path, lease(None));
    first.succeed(&["migrate"]);
    second.run(&["migrate"]).assert_refused("was handed over");
    first.succeed(&["apply", "-auto-approve"]);
    first.succeed(&["migrate", "-back"]);
    assert_eq!(second.succeed(&["output", "-raw", "o"]).stdout, "new");
    assert!(server.world.object(path).unwrap()["spec"]["holderIdentity"].is_null());
    assert_eq!(server.world.secrets("team")[0]["metadata"]["labels"]["tfstate"], "true");
}

#[test]
fn the_environment_says_which_cluster_where_settings_do_not() {
    let server = ClusterServer::start();
    put_in_secrets(&server, "tfstate-default-app", &output("there"), 1 << 20);
    let main = "terraform {\n  backend \"kubernetes\" {\n    secret_suffix = \"app\"\n  }\n}\noutput \"o\" {\n  value = 1\n}\n";
    let scene = Scene::new(&[("main.tf", main), OWN_STORE]);
    let config = std::fs::read(server.kubeconfig()).unwrap();
    scene.write("kube/config", &config);
    let path = ("KUBE_CONFIG_PATH", "kube/config");
    let token = [path, ("KUBE_TOKEN", "canary")];
    let refused = scene.run_with(&["migrate"], &token, "");
    refused
        .assert_refused("\"KUBE_TOKEN\" of the backend \"kubernetes\" is set in the environment");
    assert!(!refused.stderr.contains("canary"), "{}", refused.stderr);
    let several = [("KUBE_CONFIG_PATHS", "kube/config:other")];
    scene.run_with(&["migrate"], &several, "").assert_refused("lists several files");
    let context = [path, ("KUBE_CTX", "unknown")];
    scene.run_with(&["migrate"], &context, "").assert_refused("with the context");
    let output = scene.run_with(&["migrate"], &[path, ("KUBE_NAMESPACE", "team")], "");
    assert_eq!(output.code, 0, "{}", output.stderr);
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "there");
}

#[test]
fn a_state_in_secrets_that_is_not_whole_is_not_taken_over() {
    let server = ClusterServer::start();
    put_in_secrets(&server, "tfstate-default-app", &output("cut off"), 40);
    let main = format!(
        "terraform {{\n  backend \"kubernetes\" {{\n    secret_suffix = \"app\"\n    namespace = \"team\"\n    config_path = {:?}\n  }}\n}}\n",
        server.kubeconfig()
    );
    let scene = Scene::new(&[("main.tf", &main)]);
    // Make the second part of the state go missing.
    server.world.edit("team", "tfstate-default-app-part-1", |secret| {
        secret["metadata"]["name"] = "elsewhere".into();
    });
    scene.run(&["migrate"]).assert_refused("incomplete or damaged");
    scene.write("main.tf", main.replace("\"app\"", "\"App\"").as_bytes());
    scene.run(&["migrate"]).assert_refused("valid Secret name");
}
