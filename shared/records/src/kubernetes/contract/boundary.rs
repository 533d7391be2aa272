//! Checks the admission policy that restricts each estate to its own records.

use std::collections::BTreeMap;

use k8s_openapi::api::admissionregistration::v1::{
    MatchResources, ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
    ValidatingAdmissionPolicySpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::Api;
use kube::api::ListParams;

use super::permission::{self, CONTRACT, Permission};
use super::{is_denial, unanswered};
use crate::contract::{Access, Finding, Remedy, Setting};
use crate::kubernetes::KubernetesStore;
use crate::kubernetes::access::{AccessRequest, review};
use crate::kubernetes::response::{Failure, answer};

/// The name of the admission policy that Plumbline ships.
pub const POLICY_NAME: &str = "plumbline-estate-boundary";
/// The name of its binding.
pub const BINDING_NAME: &str = "plumbline-estate-boundary";

const GROUP: &str = "plumbline.dev";
const RESOURCE: &str = "estates";
const VERB: &str = "use";

/// Matches Secrets that are records by type, label or name, before or after the write.
const CONDITION: &str = "[object, oldObject].exists(secret, secret != null && ((has(secret.type) && secret.type in ['plumbline.dev/record', 'plumbline.dev/part']) || (has(secret.metadata.labels) && 'plumbline.dev/estate' in secret.metadata.labels) || (has(secret.metadata.name) && secret.metadata.name.matches('^plumbline-[0-9a-f]{64}'))))";
const BEFORE: &str = "oldObject != null && has(oldObject.metadata.labels) && 'plumbline.dev/estate' in oldObject.metadata.labels ? oldObject.metadata.labels['plumbline.dev/estate'] : ''";
const AFTER: &str = "object != null && has(object.metadata.labels) && 'plumbline.dev/estate' in object.metadata.labels ? object.metadata.labels['plumbline.dev/estate'] : ''";
const VALIDATIONS: [&str; 2] = [
    "object == null || (variables.after != '' && authorizer.group('plumbline.dev').resource('estates').namespace(request.namespace).name(variables.after).check('use').allowed())",
    "variables.before == '' || variables.before == variables.after || authorizer.group('plumbline.dev').resource('estates').namespace(request.namespace).name(variables.before).check('use').allowed()",
];

pub(super) async fn finding(store: &KubernetesStore, access: Access) -> Finding {
    let setting = Setting::EstateBoundary;
    let client = store.requests.cluster.client.clone();
    let policies: Api<ValidatingAdmissionPolicy> = Api::all(client.clone());
    let policy = match answer(store.requests.time_out, policies.get(POLICY_NAME)).await {
        Ok(policy) => policy,
        Err(Failure::Status(status)) if status.code == 404 => {
            let message = format!("There is no admission policy {POLICY_NAME}.");
            return Finding::warned(setting, message, install_policy(store));
        }
        Err(failure) => {
            let remedy = allow_reading_policies(store).await;
            return unanswered(setting, "the admission policy", failure, remedy);
        }
    };
    let bindings: Api<ValidatingAdmissionPolicyBinding> = Api::all(client);
    let bindings = answer(store.requests.time_out, bindings.list(&ListParams::default())).await;
    let bindings = match bindings {
        Ok(bindings) => bindings.items,
        Err(failure) => {
            let remedy = allow_reading_policies(store).await;
            return unanswered(setting, "the admission policy's bindings", failure, remedy);
        }
    };
    let failed = |message: String| Finding::failed(setting, message, install_policy(store));
    if let Some(fault) = difference_from_shipped(&policy) {
        return failed(format!(
            "The admission policy {POLICY_NAME} differs from the one that Plumbline ships: {fault}."
        ));
    }
    let labels = namespace_labels(store).await;
    let bound: Vec<_> = bindings
        .iter()
        .filter(|binding| {
            binding
                .spec
                .as_ref()
                .is_some_and(|spec| spec.policy_name.as_deref() == Some(POLICY_NAME))
        })
        .collect();
    if bound.is_empty() {
        return failed(format!(
            "The admission policy {POLICY_NAME} has no binding, so it is not enforced."
        ));
    }
    if !bound.iter().any(|binding| denies(binding, labels.as_ref())) {
        return failed(format!(
            "No binding enforces the admission policy {POLICY_NAME} in {}: each one only warns or \
             audits, needs a parameter, or matches other resources.",
            store.requests.place
        ));
    }
    if let Some(warning) = type_warning(&policy) {
        return failed(format!("The API server reports a problem with {POLICY_NAME}: {warning}."));
    }
    if access >= Access::Write
        && let Some(finding) = check_own_writes(store).await
    {
        return finding;
    }
    let seen = policy.status.as_ref().and_then(|status| status.observed_generation);
    if seen != policy.metadata.generation || seen.is_none() {
        let message = format!(
            "The API server has not type-checked the current version of the admission policy \
             {POLICY_NAME} yet, so its expressions may be invalid."
        );
        return Finding::not_checked(setting, message);
    }
    let message = format!(
        "The admission policy {POLICY_NAME} restricts each estate in {} to its own records.",
        store.requests.place
    );
    Finding::passed(setting, message)
}

async fn allow_reading_policies(store: &KubernetesStore) -> Remedy {
    let permission = Permission {
        purpose: "Allow the identity to read admission policies (examples/kubernetes/applier.yaml).",
        role: CONTRACT,
        verbs: "get,list",
        resources: "validatingadmissionpolicies,validatingadmissionpolicybindings",
    };
    permission.in_cluster(store).await
}

fn install_policy(store: &KubernetesStore) -> Remedy {
    let kubectl = store.requests.place.kubectl_of_cluster();
    Remedy::command(
        "Install the policy and its binding.",
        format!("{kubectl} apply -f examples/kubernetes/estate-boundary.yaml"),
    )
}

/// Describes how a policy differs from the shipped one. Messages are not compared, so a team may
/// customize them.
fn difference_from_shipped(policy: &ValidatingAdmissionPolicy) -> Option<String> {
    let Some(spec) = &policy.spec else { return Some("it has no spec".to_owned()) };
    if spec.failure_policy.as_deref().unwrap_or("Fail") != "Fail" {
        return Some("its failurePolicy allows requests that it cannot evaluate".to_owned());
    }
    if spec.param_kind.is_some() {
        return Some("it takes parameters".to_owned());
    }
    if !covers_secrets(spec) {
        return Some("it does not match every create, update and delete of Secrets".to_owned());
    }
    let conditions: Vec<_> = spec
        .match_conditions
        .iter()
        .flatten()
        .map(|condition| condition.expression.as_str())
        .collect();
    if conditions != [CONDITION] {
        return Some("its match conditions differ".to_owned());
    }
    let variables: Vec<_> = spec
        .variables
        .iter()
        .flatten()
        .map(|variable| (variable.name.as_str(), variable.expression.as_str()))
        .collect();
    if variables != [("before", BEFORE), ("after", AFTER)] {
        return Some("its variables differ".to_owned());
    }
    let validations: Vec<_> = spec
        .validations
        .iter()
        .flatten()
        .map(|validation| validation.expression.as_str())
        .collect();
    // Extra validations are fine, because they can only deny more.
    let missing = VALIDATIONS.iter().any(|expression| !validations.contains(expression));
    missing.then(|| "its validations differ".to_owned())
}

fn covers_secrets(spec: &ValidatingAdmissionPolicySpec) -> bool {
    let Some(constraints) = &spec.match_constraints else { return false };
    if !is_everywhere(constraints)
        || constraints.exclude_resource_rules.iter().flatten().count() > 0
    {
        return false;
    }
    let has = |list: &Option<Vec<String>>, wanted_item: &str| {
        list.iter().flatten().any(|item| item == wanted_item || item == "*")
    };
    constraints.resource_rules.iter().flatten().any(|rule| {
        rule.resource_names.iter().flatten().count() == 0
            && rule.scope.as_deref() != Some("Cluster")
            && has(&rule.api_groups, "")
            && has(&rule.api_versions, "v1")
            && has(&rule.resources, "secrets")
            && ["CREATE", "UPDATE", "DELETE"]
                .iter()
                .all(|operation| has(&rule.operations, operation))
    })
}

/// Whether no selector limits the match to some namespaces or objects.
fn is_everywhere(resources: &MatchResources) -> bool {
    let empty = |selector: &Option<LabelSelector>| {
        selector.as_ref().is_none_or(|selector| {
            selector.match_labels.iter().flatten().count() == 0
                && selector.match_expressions.iter().flatten().count() == 0
        })
    };
    empty(&resources.namespace_selector) && empty(&resources.object_selector)
}

/// Whether a binding enforces the policy, with `Deny`, in a namespace that has these labels.
fn denies(
    binding: &ValidatingAdmissionPolicyBinding,
    namespace: Option<&BTreeMap<String, String>>,
) -> bool {
    let Some(spec) = &binding.spec else { return false };
    let denies = spec.validation_actions.iter().flatten().any(|action| action == "Deny");
    if !denies || spec.param_ref.is_some() {
        return false;
    }
    let Some(resources) = &spec.match_resources else { return true };
    if is_everywhere(resources) {
        return is_unrestricted(resources);
    }
    let objects = MatchResources { namespace_selector: None, ..resources.clone() };
    let (Some(selector), Some(labels)) = (&resources.namespace_selector, namespace) else {
        return false;
    };
    is_everywhere(&objects) && is_unrestricted(resources) && selects(selector, labels)
}

fn is_unrestricted(resources: &MatchResources) -> bool {
    resources.resource_rules.iter().flatten().count() == 0
        && resources.exclude_resource_rules.iter().flatten().count() == 0
}

fn selects(selector: &LabelSelector, labels: &BTreeMap<String, String>) -> bool {
    let by_label =
        selector.match_labels.iter().flatten().all(|(name, value)| labels.get(name) == Some(value));
    let by_expression = selector.match_expressions.iter().flatten().all(|requirement| {
        let label_value = labels.get(&requirement.key);
        let among = || {
            label_value.is_some_and(|value| {
                requirement.values.iter().flatten().any(|listed| listed == value)
            })
        };
        match requirement.operator.as_str() {
            "In" => among(),
            "NotIn" => !among(),
            "Exists" => label_value.is_some(),
            "DoesNotExist" => label_value.is_none(),
            _ => false,
        }
    });
    by_label && by_expression
}

async fn namespace_labels(store: &KubernetesStore) -> Option<BTreeMap<String, String>> {
    Some(store.requests.namespace().await.ok()?.metadata.labels.unwrap_or_default())
}

fn type_warning(policy: &ValidatingAdmissionPolicy) -> Option<String> {
    let checking = policy.status.as_ref()?.type_checking.as_ref()?;
    let warning = checking.expression_warnings.iter().flatten().next()?;
    Some(format!("{}: {}", warning.field_ref, warning.warning.trim()))
}

/// Returns a finding if the policy would deny this identity's own writes, or if that cannot be
/// checked.
async fn check_own_writes(store: &KubernetesStore) -> Option<Finding> {
    let setting = Setting::EstateBoundary;
    let place = &store.requests.place;
    let estate = store.estate.label.as_str();
    let request = AccessRequest {
        verb: VERB,
        group: GROUP,
        resource: RESOURCE,
        name: estate,
        namespace: &place.namespace,
    };
    let remedy = async || permission::grant_estate_access(store, (GROUP, RESOURCE, VERB)).await;
    match review(&store.requests.cluster, request, store.requests.time_out).await {
        Ok(review) if review.allowed => None,
        Ok(_) => {
            let message = format!(
                "This identity is not allowed to use estate {estate} in {place}, so the admission \
                 policy would deny all of its writes."
            );
            Some(Finding::failed(setting, message, remedy().await).never_waived())
        }
        Err(Failure::Status(status)) if is_denial(&status) => {
            let message = format!("Could not check access to the estate: {}.", status.message);
            Some(Finding::unreadable(setting, message, remedy().await))
        }
        Err(failure) => Some(unanswered(setting, "access to the estate", failure, remedy().await)),
    }
}
