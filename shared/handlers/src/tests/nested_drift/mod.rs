//! Drift checks and saved plans agree on which arguments of a partly configured block are unset.

mod server;

use super::saved_plans::{Fixture, fixture};
use super::usual_requests::to_plan;
use crate::drift::suspects;
use crate::plan::{PlanKind, PlanRequest};
use engine_model::plan::PlanMode;
use engine_model::plan::options::PlanOptions;
use engine_model::saved_plan::SavedPlan;
use engine_model::source::{self, Modules};
use engine_model::unset::{Arguments, Setting};
use language::files::Memory;
use language::module::{LoadInputs, Queries};
use serde_json::json;
use server::{KNOWN, MANIFEST, Server, UNKNOWN, UNREAD_IMAGE};
use std::sync::Arc;
use values::PathStep;
use views::findings::{Finding, FindingKind, add_unconfigured, classify, unconfigured};

const SPEC: &str = "spec { image = 1 }";
const DISKS: &str = "disk { name = 1 }\ndisk { name = 2 }";
const ACCOUNT: &str = "/spec/0/account";
const REPLICAS: &str = "/spec/0/replicas";

struct Deployment {
    fixture: Fixture,
    server: Server,
    ty: &'static str,
    body: String,
}

impl Deployment {
    async fn new(ty: &'static str, body: &str) -> Deployment {
        let mut fixture = fixture("");
        let server = Server::default();
        fixture.context.environment.providers = Arc::new(server.providers());
        let deployment = Deployment { fixture, server, ty, body: body.into() };
        deployment.apply(PlanOptions::default()).await;
        deployment
    }

    fn edit(&self, pointer: &str, value: impl Into<serde_json::Value>) {
        *self.server.0.lock().unwrap().pointer_mut(pointer).unwrap() = value.into();
    }

    async fn plan(&self, options: PlanOptions) -> SavedPlan {
        let text = format!("resource \"{}\" \"a\" {{\n{}\n}}", self.ty, self.body);
        let files: Memory = [("main.tf", text.as_str())].into_iter().collect();
        let (source, diagnostics) =
            source::read(&LoadInputs::new(&files), Modules::All, Queries::Ignored);
        assert!(diagnostics.is_empty(), "{diagnostics:?}");
        let request = PlanRequest { options, ..to_plan(source) };
        let planned =
            crate::plan::plan(&self.fixture.context, request, PlanKind::Ordinary).await.unwrap();
        assert!(!planned.diagnostics.has_errors(), "{:?}", planned.diagnostics);
        planned.saved
    }

    async fn applies(&self, saved: &SavedPlan) -> bool {
        let bytes = saved.encode(&self.fixture.key).await.unwrap().bytes;
        let outcome = self.fixture.apply_saved(&bytes, &saved.id.to_string()).await.unwrap();
        outcome.applied.is_some() && !outcome.diagnostics.has_errors()
    }

    async fn apply(&self, options: PlanOptions) {
        assert!(self.applies(&self.plan(options).await).await);
    }

    async fn findings(&self) -> Vec<Finding> {
        let saved = self.plan(PlanOptions::default()).await;
        let suspects = suspects(&self.fixture.context, &saved).await.unwrap();
        let mut findings = classify(&saved);
        add_unconfigured(
            &mut findings,
            unconfigured(&saved, suspects.iter().map(|suspect| &suspect.change)),
        );
        findings.retain(Finding::needs_attention);
        findings
    }
}

fn in_mode(mode: PlanMode) -> PlanOptions {
    PlanOptions { mode, ..PlanOptions::default() }
}

#[tokio::test]
async fn a_nested_change_needs_attention_until_it_is_undone() {
    let ignoring = |name| format!("{SPEC}\nlifecycle {{ ignore_changes = [spec[0].{name}] }}");
    for (ty, body, pointer, count) in [
        (KNOWN, SPEC, ACCOUNT, 1),
        (KNOWN, "spec {}", ACCOUNT, 1),
        (KNOWN, "spec { account = null }", ACCOUNT, 1),
        (KNOWN, DISKS, "/disk/1/size", 1),
        (KNOWN, &ignoring("image"), ACCOUNT, 1),
        (KNOWN, &ignoring("account"), ACCOUNT, 0),
        (KNOWN, SPEC, REPLICAS, 0),
        (UNKNOWN, SPEC, ACCOUNT, 0),
        (UNKNOWN, DISKS, "/disk/1/size", 0),
    ] {
        let deployment = Deployment::new(ty, body).await;
        deployment.edit(pointer, "other");
        for mode in [PlanMode::RefreshOnly, PlanMode::Normal, PlanMode::Normal] {
            assert_eq!(deployment.findings().await.len(), count, "{ty} {body} {pointer}");
            deployment.apply(in_mode(mode)).await;
        }
        deployment.edit(pointer, "default");
        assert!(deployment.findings().await.is_empty(), "{ty} {body} {pointer}");
    }
}

#[tokio::test]
async fn a_nested_finding_stays_the_same_through_rollouts_until_it_is_accepted() {
    let mut deployment = Deployment::new(KNOWN, SPEC).await;
    deployment.edit(ACCOUNT, "admin");
    let first = deployment.findings().await.remove(0);
    assert!(first.configuration.unwrap().instruction.contains("`spec[0].account`"));

    deployment.edit(REPLICAS, "5");
    deployment.body = "spec { image = 2 }".into();
    let kinds: Vec<_> = deployment.findings().await.iter().map(|finding| finding.kind).collect();
    assert_eq!(kinds, [FindingKind::Changed, FindingKind::Pending]);
    deployment.apply(PlanOptions::default()).await;
    let later = deployment.findings().await.remove(0);
    assert_eq!(later.id, first.id);
    assert_eq!(later.fingerprint, first.fingerprint);

    let targets = vec![format!("{KNOWN}.a").parse().unwrap()];
    deployment.apply(PlanOptions { targets, ..in_mode(PlanMode::RefreshOnly) }).await;
    assert!(deployment.findings().await.is_empty());
}

#[tokio::test]
async fn a_change_of_a_configured_argument_does_not_hide_that_of_an_unset_one() {
    for ty in [KNOWN, MANIFEST] {
        let deployment = Deployment::new(ty, SPEC).await;
        deployment.edit("/spec/0/image", "other");
        deployment.edit(ACCOUNT, "admin");
        let findings = deployment.findings().await;
        let are_unset: Vec<_> = findings.iter().map(Finding::is_unconfigured).collect();
        assert_eq!(are_unset, [false, true], "{ty}");
    }
}

#[tokio::test]
async fn a_change_that_the_configuration_adopts_is_quiet() {
    for (body, pointer, adopted) in [
        (SPEC, ACCOUNT, "spec { account = 3 }"),
        (DISKS, "/disk/1/name", "disk { name = 1 }\ndisk { name = 3 }"),
    ] {
        let mut deployment = Deployment::new(KNOWN, body).await;
        deployment.edit(pointer, "3");
        deployment.apply(in_mode(PlanMode::RefreshOnly)).await;
        deployment.body = adopted.into();
        assert!(deployment.findings().await.is_empty(), "{adopted}");
    }
}

#[tokio::test]
async fn only_an_unset_value_of_the_service_may_change_before_a_deletion() {
    let dynamic = "dynamic \"spec\" {\nfor_each = [1]\ncontent { replicas = 1 }\n}";
    for (body, pointer, applies) in [
        (SPEC, REPLICAS, true),
        (SPEC, ACCOUNT, false),
        ("spec { replicas = 1 }", REPLICAS, false),
        (dynamic, REPLICAS, false),
    ] {
        let replace = vec![format!("{KNOWN}.a").parse().unwrap()];
        let replace = PlanOptions { replace, ..PlanOptions::default() };
        for options in [replace, in_mode(PlanMode::Destroy)] {
            let deployment = Deployment::new(KNOWN, body).await;
            let saved = deployment.plan(options).await;
            deployment.edit(pointer, "5");
            assert_eq!(deployment.applies(&saved).await, applies, "{body} {pointer}");
        }
    }
}

#[tokio::test]
async fn without_facts_a_computed_value_refuses_no_deletion() {
    for (body, pointer, applies) in
        [(SPEC, ACCOUNT, true), (DISKS, "/disk/1/size", true), (SPEC, "/spec/0/image", false)]
    {
        let replace = vec![format!("{UNKNOWN}.a").parse().unwrap()];
        let replace = PlanOptions { replace, ..PlanOptions::default() };
        for options in [replace, in_mode(PlanMode::Destroy)] {
            let deployment = Deployment::new(UNKNOWN, body).await;
            let saved = deployment.plan(options).await;
            deployment.edit(pointer, "5");
            assert_eq!(deployment.applies(&saved).await, applies, "{body} {pointer}");
        }
    }
}

#[tokio::test]
async fn a_new_object_drifts_only_if_it_is_changed() {
    let deployment = Deployment::new(KNOWN, &format!("spec {{ image = {UNREAD_IMAGE:?} }}")).await;
    assert!(deployment.findings().await.is_empty());
    deployment.edit(ACCOUNT, "admin");
    assert_eq!(deployment.findings().await.len(), 1);
}

#[tokio::test]
async fn each_empty_element_is_a_change() {
    for (body, pointer) in [(SPEC, "/spec/0/rules"), (DISKS, "/disk/1/rules")] {
        let deployment = Deployment::new(KNOWN, body).await;
        for rules in [json!([{}]), json!([{}, {}])] {
            deployment.edit(pointer, rules.clone());
            assert_eq!(deployment.findings().await.len(), 1, "{pointer} {rules}");
            deployment.apply(PlanOptions::default()).await;
            assert_eq!(deployment.findings().await.len(), 1, "{pointer} {rules}");
            let targets = vec![format!("{KNOWN}.a").parse().unwrap()];
            deployment.apply(PlanOptions { targets, ..in_mode(PlanMode::RefreshOnly) }).await;
            assert!(deployment.findings().await.is_empty(), "{pointer} {rules}");
        }
    }
}

#[tokio::test]
async fn a_plan_of_a_release_still_says_which_attributes_are_configured() {
    let deployment = Deployment::new(KNOWN, &format!("{SPEC}\n{DISKS}")).await;
    deployment.edit(ACCOUNT, "admin");
    deployment.edit("/disk/0/size", "9");
    let mut saved = deployment.plan(PlanOptions::default()).await;
    let released = format!(r#"{{"{KNOWN}.a":["disk"]}}"#).into_bytes();
    saved.bundle.files.insert(".terraform/plumbline-configured.json".into(), released.into());
    let suspected = suspects(&deployment.fixture.context, &saved).await.unwrap();
    assert_eq!(Vec::from_iter(suspected.iter().map(|suspect| &suspect.change.attribute)), ["spec"]);
}

#[test]
fn a_manifest_sets_the_paths_of_its_object_except_the_computed_fields() {
    let listed = json!(["spec.ports[0].name", "data[\"ca.crt\"]"]);
    for (fields, path, expected) in [
        (&json!(null), "metadata labels team", Setting::ByService),
        (&json!(null), "spec ports 0 name", Setting::Configured),
        (&json!(null), "spec ports 0 protocol", Setting::Unset),
        (&listed, "metadata labels team", Setting::Unset),
        (&listed, "metadata annotations deployment.kubernetes.io/revision", Setting::ByService),
        (&listed, "spec ports 0 name", Setting::ByService),
        (&listed, "data ca.crt", Setting::ByService),
        (&listed, "data ca", Setting::Unset),
    ] {
        let manifest = json!({"spec": {"ports": [{"name": "web"}]}});
        let config = json!({"manifest": manifest, "computed_fields": fields}).to_string();
        let ty = "kubernetes_manifest";
        let arguments =
            Arguments::from_config(ty, &values::json::decode(config.as_bytes()).unwrap());
        let steps: Vec<_> = std::iter::once("object")
            .chain(path.split(' '))
            .map(|name| PathStep::Attribute(name.into()))
            .collect();
        assert_eq!(arguments.at(ty, &steps), expected, "{fields} {path}");
    }
}
