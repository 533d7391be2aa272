//! Planning in one job and applying in another.

use crate::scene::{Scene, flat};
use crate::stores::{bucket, cluster};
use test_servers::{Answer, BucketServer, ClusterServer};

const MAIN: &str = "resource \"terraform_data\" \"a\" {}\n";

/// A fresh checkout.
fn job(project: &str) -> Scene {
    Scene::new(&[("main.tf", MAIN), ("plumb.toml", project)])
}

/// A fresh checkout with the plan that another job saved.
fn job_after(planner: &Scene, project: &str) -> Scene {
    let job = job(project);
    job.write("saved", &planner.read("saved"));
    job
}

fn deny_writes(server: &BucketServer) {
    server.intercept(|request| {
        request.is_write().then(|| Answer::s3_error(403, "AccessDenied", "Access Denied"))
    });
}

#[test]
fn any_job_with_access_to_a_shared_store_applies_a_plan() {
    let bucket_server = BucketServer::start();
    let cluster_server = ClusterServer::start();
    for project in [bucket(&bucket_server, ""), cluster(&cluster_server)] {
        let planner = job(&project);
        planner.succeed(&["plan", "-out=saved"]);
        assert!(!planner.path().join(".plumb/key").exists());
        job_after(&planner, &project).succeed(&["validate", "-plan=saved"]);
        job_after(&planner, &project).succeed(&["apply", "saved"]);
        assert_eq!(planner.succeed(&["state", "list"]).stdout, "terraform_data.a\n");
    }
}

#[test]
fn a_job_that_may_only_read_signs_with_the_key_that_init_created() {
    let server = BucketServer::start();
    let project = bucket(&server, "");
    job(&project).succeed(&["init"]);
    deny_writes(&server);
    let planner = job(&project);
    planner.succeed(&["init"]);
    planner.succeed(&["plan", "-out=saved"]);
    server.pass_all();
    job_after(&planner, &project).succeed(&["apply", "saved"]);
}

#[test]
fn a_plan_signed_without_the_shared_key_is_applied_only_where_it_was_made() {
    let server = BucketServer::start();
    let project = bucket(&server, "");
    // Planning without -out creates the estate and no key, as earlier versions did.
    job(&project).succeed(&["plan"]);
    deny_writes(&server);
    let planner = job(&project);
    let planned = planner.succeed(&["plan", "-out=saved"]);
    assert!(
        flat(&planned.stdout).contains("can be applied only in this directory"),
        "{}",
        planned.stdout
    );
    server.pass_all();
    let applier = job_after(&planner, &project);
    applier.succeed(&["init"]);
    let refused = applier.run(&["apply", "saved"]);
    refused.assert_refused("that is not the plan key of this estate");
    refused.assert_refused("plans.hmac_key");
    planner.succeed(&["apply", "saved"]);
}

#[test]
fn a_key_that_may_not_be_read_is_named_and_validating_creates_none() {
    let server = BucketServer::start();
    let project = bucket(&server, "");
    let planner = job(&project);
    planner.succeed(&["plan", "-out=saved"]);
    let denial = "User: arn:aws:iam::111122223333:user/ci is not authorized to perform: s3:GetObject on resource: \"arn:aws:s3:::records/records/production/key\" because no identity-based policy allows the s3:GetObject action";
    server.intercept(move |request| {
        request.key.ends_with("/key").then(|| Answer::s3_error(403, "AccessDenied", denial))
    });
    let applier = job_after(&planner, &project);
    applier
        .run(&["apply", "saved"])
        .assert_refused("allow this job to read the estate's record `key`");

    let other = BucketServer::start();
    let foreign = job_after(&planner, &bucket(&other, ""));
    assert_eq!(foreign.run(&["validate", "-verdict-exitcode", "-plan=saved"]).code, 5);
    assert!(!other.keys().iter().any(|key| key.ends_with("/key")), "{:?}", other.keys());
    assert!(!foreign.path().join(".plumb/key").exists());
}

#[test]
fn a_plan_from_another_checkout_without_a_shared_store_says_what_to_set() {
    let planner = job("");
    planner.succeed(&["plan", "-out=saved"]);
    let refused = job_after(&planner, "").run(&["apply", "saved"]);
    for words in [".plumb/key does not hold that key", "[store.s3]", "plans.hmac_key"] {
        refused.assert_refused(words);
    }
}

#[test]
fn the_key_moves_with_the_records() {
    let bucket_server = BucketServer::start();
    let cluster_server = ClusterServer::start();
    let old = bucket(&bucket_server, "");
    let new = cluster(&cluster_server);
    let planner = job(&old);
    planner.succeed(&["plan", "-out=saved"]);
    let applier = job_after(&planner, &new);
    applier.write("old.toml", old.as_bytes());
    applier.succeed(&["migrate-store", "-from=old.toml"]);
    let validated = applier.run(&["validate", "-json", "-plan=saved"]).json();
    let verdicts = validated["verdicts"].as_array().unwrap();
    let authenticity = verdicts.iter().find(|verdict| verdict["stage"] == "authenticity").unwrap();
    assert_eq!(authenticity["outcome"], "pass", "{validated:#}");
}
