//! Provider results that exceed the size limit of one Kubernetes Secret.

use crate::OperationContext;
use crate::apply::{ApplyOutcome, PlanToApply};
use crate::tests::requests::{files, open_context, plan};
use crate::tests::usual_requests::to_apply;
use engine_model::applied::Ending;
use engine_model::environment::identifiers::Principal;
use engine_transaction::estate::history::Selection;
use serde_json::Value;
use std::path::Path;
use std::sync::Arc;
use test_servers::ClusterServer;

/// A large value that compresses poorly and is unknown until the apply, because it is derived from
/// an ID.
const LARGE: &str = r#"
resource "terraform_data" "small" {
  input = "GENERATION"
}
resource "terraform_data" "large" {
  input = join("", flatten([
    for page in range(24) : [
      for line in range(1000) : sha256("${terraform_data.small.id}-${page}-${line}")
    ]
  ]))
}
"#;

async fn estate(server: &ClusterServer, root: &Path, configuration: &str) -> OperationContext {
    let toml = format!(
        "[store.kubernetes]\nnamespace = \"team\"\nkubeconfig = {:?}\nallow_insecure = [\"tls_verification\"]\n\
         [artifacts.dir]\npath = \"artifacts\"\n",
        server.kubeconfig()
    );
    open_context(&toml, root, files(configuration)).await
}

async fn apply(context: &OperationContext, run: &str) -> ApplyOutcome {
    let plan = Box::new(plan(context).await.saved);
    let plan = PlanToApply::InMemory { plan, paused: false };
    crate::apply::apply(context, to_apply(plan, run), None, None).await.unwrap()
}

#[track_caller]
fn assert_done(outcome: &ApplyOutcome) {
    let applied = outcome.applied.as_ref().unwrap_or_else(|| panic!("{:?}", outcome.verdicts));
    assert_eq!(applied.ending, Ending::Done, "{:?}", outcome.diagnostics);
    assert!(!outcome.diagnostics.has_errors(), "{:?}", outcome.diagnostics);
}

fn parts(server: &ClusterServer) -> usize {
    let secrets = server.world.secrets("team");
    secrets.iter().filter(|secret| secret["type"] == "plumbline.dev/part").count()
}

fn keys(server: &ClusterServer) -> Vec<String> {
    let key = |secret: &Value| {
        secret["metadata"]["annotations"]["plumbline.dev/key"].as_str().map(str::to_owned)
    };
    server.world.secrets("team").iter().filter_map(key).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_result_that_is_too_large_is_kept_in_parts_and_can_be_destroyed() {
    let server = Arc::new(ClusterServer::start());
    let folder = tempfile::tempdir().unwrap();
    let first_generation = LARGE.replace("GENERATION", "one");

    assert_done(&apply(&estate(&server, folder.path(), &first_generation).await, "first").await);
    assert!(parts(&server) > 0, "it was not too large");
    let again = plan(&estate(&server, folder.path(), &first_generation).await).await;
    assert!(again.plan().changes.is_empty(), "something was lost");
    // Apply logs go to the artifact store, so listing the records does not fetch them.
    assert!(keys(&server).iter().all(|key| !key.contains("/j/")), "{:?}", keys(&server));
    let estate_now = estate(&server, folder.path(), &first_generation).await.estate;
    let history = estate_now.history().await.unwrap();
    assert_eq!(history.iter().map(|run| run.attempts.len()).collect::<Vec<_>>(), [1]);

    // An update needs room in the record for its result, so it is refused before it starts and
    // nothing is claimed.
    let changed = LARGE.replace("sha256", "sha1").replace("GENERATION", "one");
    let refused = estate(&server, folder.path(), &changed).await;
    let saved = Box::new(plan(&refused).await.saved);
    let request = to_apply(PlanToApply::InMemory { plan: saved, paused: false }, "second");
    let error = crate::apply::apply(&refused, request, None, None).await.unwrap_err().to_string();
    assert!(error.contains("the store's limit is"), "{error}");

    // A delete has no result to store, so it succeeds.
    let gone = "resource \"terraform_data\" \"small\" {\n  input = \"one\"\n}\n";
    assert_done(&apply(&estate(&server, folder.path(), gone).await, "third").await);
    // The history keeps the value, in parts too, until it expires or is purged.
    assert!(parts(&server) > 0);
    let by = Principal::from_stored("ada");
    estate_now.purge_history(&Selection::default(), &by).await.unwrap();
    assert_eq!(parts(&server), 0);
}
