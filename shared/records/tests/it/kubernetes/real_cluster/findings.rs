//! The findings on a real server, and their remedies run as printed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use k8s_openapi::api::admissionregistration::v1::{
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::rbac::v1::RoleBinding;
use kube::Api;
use kube::api::{Patch, PatchParams, PostParams};
use records::contract::{Access, Finding, Outcome, Setting, StoreContract};
use records::kubernetes::{BINDING_NAME, Cluster, ClusterContract, POLICY_NAME};
use serde_json::json;

use super::super::{put, store_of};
use super::{POLICY, RealCluster, finding_for, findings};

/// Waits for the finding to have this outcome, since RBAC changes take a moment.
async fn becomes(
    cluster: &Cluster,
    namespace: &str,
    (setting, outcome): (Setting, Outcome),
) -> Finding {
    let started = Instant::now();
    loop {
        let finding =
            finding_for(&findings(cluster, namespace, Access::Write).await, setting).clone();
        if finding.outcome == outcome {
            return finding;
        }
        assert!(started.elapsed() < Duration::from_secs(60), "{finding:#?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test]
#[ignore = "needs a real API server"]
async fn who_else_may_read_is_found() {
    let real = RealCluster::connect().await;
    real.create_namespace("reading").await;
    let everywhere =
        becomes(&real.cluster, "reading", (Setting::ReadIsolation, Outcome::Warned)).await;
    assert!(everywhere.found.contains("of every namespace of"), "{}", everywhere.found);

    real.apply("applier.yaml", "reading", "production").await;
    let applier = real.connect_as("system:serviceaccount:reading:plumbline-applier").await;
    let alone = becomes(&applier, "reading", (Setting::ReadIsolation, Outcome::Passed)).await;
    assert!(alone.found.ends_with("holds the records of only one estate."), "{}", alone.found);
    put(&store_of(&real.cluster, "reading", "other"), "other/a", "body").await;
    let shared = becomes(&applier, "reading", (Setting::ReadIsolation, Outcome::Warned)).await;
    assert!(shared.found.contains("other estates (other)"), "{}", shared.found);

    let binding = json!({
        "metadata": { "name": "everybody" },
        "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "plumbline-applier" },
        "subjects": [{ "apiGroup": "rbac.authorization.k8s.io", "kind": "Group", "name": "system:authenticated" }],
    });
    let bindings: Api<RoleBinding> = Api::namespaced(real.client.clone(), "reading");
    let binding = serde_json::from_value(binding).unwrap();
    bindings.create(&PostParams::default(), &binding).await.unwrap();
    let failed = becomes(&applier, "reading", (Setting::ReadIsolation, Outcome::Failed)).await;
    assert!(failed.waivable && failed.found.contains("system:authenticated"), "{failed:#?}");
    bindings.delete("everybody", &Default::default()).await.unwrap();

    let stranger = real.connect_as("nobody-in-particular").await;
    let unreadable =
        becomes(&stranger, "reading", (Setting::ReadIsolation, Outcome::Unreadable)).await;
    assert!(unreadable.waivable, "{unreadable:#?}");
    let denied = becomes(&stranger, "reading", (Setting::NamespaceAccess, Outcome::Failed)).await;
    assert!(!denied.waivable && denied.found.contains("get denied"), "{denied:#?}");
}

#[tokio::test]
#[ignore = "needs a real API server"]
async fn a_certificate_that_is_not_verified_fails() {
    let real = RealCluster::connect().await;
    let unverified = real
        .connect_with("unverified", |config| {
            let cluster = config["clusters"][0]["cluster"].as_object_mut().unwrap();
            cluster.retain(|name, _| name == "server");
            cluster.insert("insecure-skip-tls-verify".to_owned(), json!(true));
        })
        .await;
    let results = findings(&unverified, "default", Access::Read).await;
    let finding = finding_for(&results, Setting::TlsVerification);
    assert_eq!(finding.outcome, Outcome::Failed, "{finding:#?}");
    assert!(finding.waivable, "{finding:#?}");
    assert_eq!(
        finding_for(
            &findings(&real.cluster, "default", Access::Read).await,
            Setting::TlsVerification
        )
        .outcome,
        Outcome::Passed
    );
}

#[tokio::test]
#[ignore = "needs a real API server"]
async fn a_boundary_that_is_missing_or_only_looks_like_one_is_found() {
    let real = RealCluster::connect().await;
    real.create_namespace("bounded").await;
    real.apply("applier.yaml", "bounded", "production").await;
    let applier = real.connect_as("system:serviceaccount:bounded:plumbline-applier").await;
    let _policy = POLICY.lock().await;
    real.install_policy("bounded").await;
    let boundary = |outcome| (Setting::EstateBoundary, outcome);
    becomes(&applier, "bounded", boundary(Outcome::Passed)).await;

    // An estate that the identity may not use.
    let other = ClusterContract::new(Arc::new(store_of(&applier, "bounded", "other")));
    let results = other.check(Access::Write).await;
    let finding = finding_for(&results, Setting::EstateBoundary);
    assert_eq!(finding.outcome, Outcome::Failed, "{finding:#?}");
    assert!(!finding.waivable, "{finding:#?}");
    let results = other.check(Access::Read).await;
    assert_eq!(finding_for(&results, Setting::EstateBoundary).outcome, Outcome::Passed);

    let policies: Api<ValidatingAdmissionPolicy> = Api::all(real.client.clone());
    let bindings: Api<ValidatingAdmissionPolicyBinding> = Api::all(real.client.clone());
    let params = PatchParams::default();
    for (change, text) in [
        (json!({ "failurePolicy": "Ignore" }), "its failurePolicy allows"),
        (
            json!({ "failurePolicy": "Fail", "matchConditions": null }),
            "its match conditions differ",
        ),
    ] {
        let change = json!({ "spec": change });
        policies.patch(POLICY_NAME, &params, &Patch::Merge(&change)).await.unwrap();
        let finding = becomes(&applier, "bounded", boundary(Outcome::Failed)).await;
        assert!(finding.waivable && finding.found.contains(text), "{finding:#?}");
    }
    real.install_policy("bounded").await;
    let change = json!({ "spec": { "validationActions": ["Warn"] } });
    bindings.patch(BINDING_NAME, &params, &Patch::Merge(&change)).await.unwrap();
    let finding = becomes(&applier, "bounded", boundary(Outcome::Failed)).await;
    assert!(finding.found.contains("No binding enforces the admission policy"), "{finding:#?}");
    bindings.delete(BINDING_NAME, &Default::default()).await.unwrap();
    let finding = becomes(&applier, "bounded", boundary(Outcome::Failed)).await;
    assert!(finding.found.contains("has no binding"), "{finding:#?}");
    policies.delete(POLICY_NAME, &Default::default()).await.unwrap();
    let finding = becomes(&applier, "bounded", boundary(Outcome::Warned)).await;
    assert!(finding.found.contains("There is no admission policy"), "{finding:#?}");

    // Add an API server without encryption to the one with encryption that another test started.
    let pod = json!({
        "metadata": { "name": "kube-apiserver-2", "labels": { "component": "kube-apiserver" } },
        "spec": { "containers": [{ "name": "kube-apiserver", "image": "kube-apiserver",
            "command": ["kube-apiserver"] }] }
    });
    let pods: Api<Pod> = Api::namespaced(real.client.clone(), "kube-system");
    pods.create(&PostParams::default(), &serde_json::from_value(pod).unwrap()).await.unwrap();
    let finding = becomes(&applier, "bounded", (Setting::EncryptionAtRest, Outcome::Failed)).await;
    assert!(finding.waivable && finding.found.contains("kube-apiserver-2"), "{finding:#?}");
    let now = kube::api::DeleteParams { grace_period_seconds: Some(0), ..Default::default() };
    pods.delete("kube-apiserver-2", &now).await.unwrap();
}

/// An administrator runs the commands of each finding as printed.
#[tokio::test]
#[ignore = "needs a real API server"]
async fn kubectl_remedies_give_an_identity_what_it_lacks() {
    let real = RealCluster::connect().await;
    real.create_namespace("granting").await;
    let newcomer = real.connect_as("newcomer@example.com").await;
    let _policy = POLICY.lock().await;
    real.install_policy("granting").await;
    for (setting, outcome) in [
        (Setting::ReadIsolation, Outcome::Unreadable),
        (Setting::NamespaceAccess, Outcome::Failed),
        (Setting::EstateBoundary, Outcome::Unreadable),
        // The identity can now read the policy, but may not use the estate yet.
        (Setting::EstateBoundary, Outcome::Failed),
    ] {
        let finding = becomes(&newcomer, "granting", (setting, outcome)).await;
        let remedy = finding.remedy.unwrap();
        for command in &remedy.commands {
            assert!(!command.contains("IDENTITY"), "{command}");
            real.paste(command);
        }
        // Running the command twice is harmless.
        real.paste(&remedy.commands[0]);
    }
    for setting in [Setting::ReadIsolation, Setting::NamespaceAccess, Setting::EstateBoundary] {
        becomes(&newcomer, "granting", (setting, Outcome::Passed)).await;
    }
    let store = store_of(&newcomer, "granting", "production");
    put(&store, "production/a", "body").await;
}
