//! Functions whose records are in a cluster of EKS.

use super::{DEPLOYMENT, FILES, scene, success};
use records::Key;
use run_model::reference::{Answer, Mode, Outcome};
use serde_json::json;
use std::sync::Arc;
use test_environment::AwsAt;
use test_servers::{BucketServer, ClusterServer, Page, Site};

const VARIABLE: &str = "PLUMB_RECORDS_IN_EKS";
const TABLE: &str =
    "{ managed_cluster = 'eks:eu-west-1/production', namespace = 'team', allow_insecure = [] }";

#[tokio::test]
async fn records_are_where_eks_says_and_a_run_tells_where_it_does_not() {
    let aws = Site::start_plain();
    let bucket = BucketServer::start();
    let cluster = ClusterServer::start();
    let mut scene = scene(DEPLOYMENT);
    let store =
        format!("{{ bucket = '{}', endpoint = '{}' }}", BucketServer::BUCKET, bucket.endpoint());
    scene.environment.variables = [("PLUMB__STORE__S3".to_owned(), store)].into();
    scene.environment.store_environment = Arc::new(AwsAt(aws.url("")));
    let run = scene.begin("r1", Mode::Plan).await;
    let run = success(scene.fetch(&run, FILES).await);

    scene.environment.variables.insert(VARIABLE.to_owned(), TABLE.to_owned());
    let Answer::Failed { code, run } = scene.plan(&run).await else { panic!("there is a cluster") };

    let described = json!({"cluster": {"endpoint": format!("http://{}", cluster.address)}});
    aws.put("/clusters/production", Page::json(described.to_string()));
    let stores = scene.environment.stores(&run.estate.0).await.unwrap();
    stores.records.put_if_absent(&Key::new("network/estate").unwrap(), "{}".into()).await.unwrap();
    assert_eq!(cluster.world.secrets("team").len(), 1);
    let report = scene.report(&run, Outcome::Failed, Some(&code)).await;
    assert!(report.text.contains("endpoint of the EKS cluster production"), "{}", report.text);
}
