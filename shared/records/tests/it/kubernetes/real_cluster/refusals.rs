//! Outside changes to Secrets on a real server: the refusals, and the commands that fix them.

use k8s_openapi::api::admissionregistration::v1::{
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
};
use k8s_openapi::api::core::v1::{ResourceQuota, Secret};
use kube::Api;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use records::RecordStore;
use records::kubernetes::{
    BINDING_NAME, ESTATE, KEY, KubernetesStore, MANAGED_BY, POLICY_NAME, Refusal,
};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::sync::MutexGuard;

use super::super::{key, put, refusal, store_of};
use super::{POLICY, RealCluster};

/// Creates a namespace with one record of the estate `prod`, and returns its Secret too.
async fn one_record(namespace: &str) -> (RealCluster, KubernetesStore, Secret) {
    let real = RealCluster::connect().await;
    real.create_namespace(namespace).await;
    let store = store_of(&real.cluster, namespace, "prod");
    put(&store, "prod/a", "body").await;
    let secret =
        real.secrets(namespace).list(&ListParams::default()).await.unwrap().items.remove(0);
    (real, store, secret)
}

async fn copy(secrets: &Api<Secret>, secret: &Secret, name: &str) {
    let mut copy = secret.clone();
    copy.metadata = kube::api::ObjectMeta {
        name: Some(name.to_owned()),
        labels: secret.metadata.labels.clone(),
        annotations: secret.metadata.annotations.clone(),
        ..Default::default()
    };
    secrets.create(&PostParams::default(), &copy).await.unwrap();
}

/// Removes any admission policy that another test left. None is installed while the guard is held.
async fn without_boundary() -> MutexGuard<'static, ()> {
    let held = POLICY.lock().await;
    let client = RealCluster::connect().await.client;
    let policies: Api<ValidatingAdmissionPolicy> = Api::all(client.clone());
    let bindings: Api<ValidatingAdmissionPolicyBinding> = Api::all(client);
    // It may not exist.
    let _ = bindings.delete(BINDING_NAME, &DeleteParams::default()).await;
    let _ = policies.delete(POLICY_NAME, &DeleteParams::default()).await;
    held
}

async fn edit(secrets: &Api<Secret>, name: &str, metadata: Value) {
    let patch = json!({ "metadata": metadata });
    let begun = Instant::now();
    loop {
        let patched = secrets.patch(name, &PatchParams::default(), &Patch::Merge(&patch)).await;
        match patched {
            // The removed policy stays in effect for a moment.
            Err(kube::Error::Api(status))
                if status.code == 403 && begun.elapsed() < Duration::from_secs(60) =>
            {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            patched => break drop(patched.unwrap()),
        }
    }
}

#[tokio::test]
#[ignore = "needs a real API server"]
async fn copies_and_records_under_other_names_are_refused() {
    let (real, store, secret) = one_record("copies").await;
    let secrets = real.secrets("copies");
    let name = secret.metadata.name.clone().unwrap();
    copy(&secrets, &secret, "a-copy").await;
    let error = refusal(store.list("").await);
    assert!(
        matches!(&error, Refusal::DuplicateKey { right, other, .. } if *right == name && other == "a-copy"),
        "{error}"
    );
    // The record itself is read by its name.
    assert!(store.get(&key("prod/a")).await.unwrap().is_some());
    secrets.delete(&name, &Default::default()).await.unwrap();
    let error = refusal(store.list("").await);
    assert!(matches!(&error, Refusal::Misnamed { secret, .. } if secret == "a-copy"), "{error}");
}

#[tokio::test]
#[ignore = "needs a real API server"]
async fn annotations_and_labels_of_others_are_refused() {
    // The admission policy would forbid the outside changes that this test makes.
    let _policy = without_boundary().await;
    let (real, store, secret) = one_record("annotations").await;
    let secrets = real.secrets("annotations");
    let name = secret.metadata.name.clone().unwrap();
    for wrong in [Value::Null, json!("/no/key")] {
        edit(&secrets, &name, json!({ "annotations": { KEY: wrong } })).await;
        for error in [refusal(store.get(&key("prod/a")).await), refusal(store.list("").await)] {
            assert!(matches!(error, Refusal::Unannotated { .. }), "{error}");
        }
    }
    edit(&secrets, &name, json!({ "annotations": { KEY: "prod/b" } })).await;
    let error = refusal(store.get(&key("prod/a")).await);
    assert!(
        matches!(&error, Refusal::KeyCollision { found, .. } if *found == key("prod/b")),
        "{error}"
    );
    edit(&secrets, &name, json!({ "annotations": { KEY: "other/a" } })).await;
    let error = refusal(store.list("").await);
    assert!(
        matches!(&error, Refusal::KeyOutsideEstate { secret: Some(secret), .. } if *secret == name),
        "{error}"
    );
    edit(
        &secrets,
        &name,
        json!({ "annotations": { KEY: "prod/a" }, "labels": { MANAGED_BY: "Helm" } }),
    )
    .await;
    let error = refusal(store.list("").await);
    assert!(
        matches!(&error, Refusal::Unlabelled { found: Some(manager), .. } if manager == "Helm"),
        "{error}"
    );
}

#[tokio::test]
#[ignore = "needs a real API server"]
async fn a_token_that_is_not_accepted_is_named() {
    let real = RealCluster::connect().await;
    let nobody = real
        .connect_with("nobody", |config| config["users"][0]["user"] = json!({ "token": "expired" }))
        .await;
    let error = refusal(store_of(&nobody, "default", "prod").get(&key("prod/a")).await);
    assert!(matches!(error, Refusal::Unauthenticated { .. }), "{error}");
}

#[tokio::test]
#[ignore = "needs a real API server"]
async fn a_quota_is_admission_and_no_missing_role() {
    let (real, store, _) = one_record("quota").await;
    let quotas: Api<ResourceQuota> = Api::namespaced(real.client.clone(), "quota");
    let hard = json!({ "count/secrets": "1" });
    let quota = json!({ "metadata": { "name": "records" }, "spec": { "hard": hard } });
    quotas.create(&PostParams::default(), &serde_json::from_value(quota).unwrap()).await.unwrap();
    // Set the status that the quota controller would have written.
    let counted = json!({ "status": { "hard": hard, "used": { "count/secrets": "1" } } });
    let params = PatchParams::default();
    quotas.patch_status("records", &params, &Patch::Merge(&counted)).await.unwrap();
    let started = std::time::Instant::now();
    let mut number = 0;
    let error = loop {
        number += 1;
        match store.put_if_absent(&key(&format!("prod/{number}")), "x".into()).await {
            Ok(_) => assert!(started.elapsed().as_secs() < 60, "the quota refuses nothing"),
            refused => break refusal(refused),
        }
    };
    assert!(matches!(&error, Refusal::AdmissionDenied { verb: "create", .. }), "{error}");
    assert!(error.to_string().contains("exceeded quota"), "{error}");
    assert!(!error.is_authorizers_denial());
}

/// Runs the commands of each refusal as printed.
#[tokio::test]
#[ignore = "needs a real API server"]
async fn kubectl_mends_what_a_refusal_names() {
    // The admission policy would forbid the outside changes that this test makes.
    let _policy = without_boundary().await;
    let (real, store, secret) = one_record("mended").await;
    let secrets = real.secrets("mended");
    let name = secret.metadata.name.clone().unwrap();
    let mend = async |error: Refusal| {
        let message = error.to_string();
        let start = message.rfind("kubectl").unwrap();
        let end = message.trim_end_matches(')').len();
        real.paste(&message[start..end]);
        assert_eq!(store.list("").await.unwrap().len(), 1, "{message}");
        assert!(store.get(&key("prod/a")).await.unwrap().is_some(), "{message}");
    };
    copy(&secrets, &secret, "a-copy").await;
    mend(refusal(store.list("").await)).await;
    edit(&secrets, &name, json!({ "labels": { ESTATE: "other" } })).await;
    mend(refusal(store.list("").await)).await;
    edit(&secrets, &name, json!({ "labels": { ESTATE: null, MANAGED_BY: null } })).await;
    mend(refusal(store.list("").await)).await;
    edit(&secrets, &name, json!({ "annotations": { KEY: "prod/b" } })).await;
    mend(refusal(store.get(&key("prod/a")).await)).await;

    edit(&secrets, &name, json!({ "finalizers": ["example.com/keep"] })).await;
    let version = store.get(&key("prod/a")).await.unwrap().unwrap().version;
    let message = refusal(store.delete(&key("prod/a"), &version).await).to_string();
    real.paste(&message[message.rfind("kubectl").unwrap()..]);
    assert!(store.get(&key("prod/a")).await.unwrap().is_none(), "{message}");

    let nowhere = store_of(&real.cluster, "mended-elsewhere", "prod");
    let message = nowhere.list("").await.unwrap_err().to_string();
    let start = message.find("kubectl").unwrap();
    real.paste(&message[start..start + message[start..].find(')').unwrap()]);
    assert!(nowhere.list("").await.unwrap().is_empty());
}
