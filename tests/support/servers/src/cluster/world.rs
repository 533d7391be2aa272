//! The server's state: namespaces, Secrets, permissions, policies, and the faults that a test has
//! injected.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard};

use serde_json::{Value, json};

use crate::wire::{self, Outcome, parameter};

use super::status::{
    Answer, conflict, forbidden, no_such_path, not_found, quota_conflict, unauthorized, unavailable,
};

/// A request to the API server.
#[derive(Clone, Debug)]
pub struct ClusterRequest {
    pub method: String,
    /// The raw path.
    pub path: String,
    /// The raw query string.
    pub query: String,
    /// The `authorization` header.
    pub token: String,
    /// The body. Null if it is not JSON.
    pub body: Value,
}

impl ClusterRequest {
    /// A parameter of the query, decoded.
    pub(super) fn parameter(&self, name: &str) -> Option<String> {
        parameter(&self.query, name)
    }
}

/// A fault to inject into the next request that it applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A write takes effect, and the connection is closed before the response.
    LoseAnswer,
    /// A write takes effect, and gets no response.
    WithholdAnswer,
    /// The connection is closed before a write is processed.
    CutBefore,
    /// A write takes effect, but gets this error status, as it might from a proxy.
    AnswerWith(u16),
    /// A request gets this error status, and has no effect.
    RefuseWith(u16),
    /// A write is not done, because quota admission loses a race to update its ResourceQuota.
    QuotaConflict,
    /// The continue token of a listing has expired.
    Gone,
    /// Every page reports the same number of remaining items.
    Endless,
    /// A listing ends early, although it reports remaining items.
    EndsEarly,
    /// A later page of a listing is empty, and has a continue token.
    EmptyPage,
    /// A later page of a listing returns its own continue token.
    SameToken,
    /// A later page of a listing has another resource version.
    VersionMoves,
    /// Just before a write, another client changes the Secret.
    OvertakenBy(Value),
}

/// The phase of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// In use.
    Active,
    /// Being deleted.
    Terminating,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) revision: u64,
    pub(super) namespaces: BTreeMap<String, Option<Phase>>,
    pub(super) secrets: BTreeMap<(String, String), Value>,
    pub(super) listings: BTreeMap<String, (String, Vec<Value>)>,
    pub(super) denied: BTreeSet<(String, String)>,
    groups: BTreeSet<String>,
    pub(super) admission: Option<String>,
    /// Objects of other kinds, by path.
    objects: BTreeMap<String, Value>,
    pub(super) faults: VecDeque<Fault>,
    log: Vec<ClusterRequest>,
}

/// The server's state, behind one lock so that each request is atomic.
#[derive(Debug, Default)]
pub struct World {
    state: Mutex<State>,
}

impl World {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Makes a namespace, or changes its phase.
    pub fn put_namespace(&self, name: &str, phase: Phase) {
        self.state().namespaces.insert(name.to_owned(), Some(phase));
    }

    /// Removes a permission, given as an RBAC verb and resource.
    pub fn deny(&self, verb: &str, resource: &str) {
        self.state().denied.insert((verb.to_owned(), resource.to_owned()));
    }

    /// Lets all members of a group read Secrets.
    pub fn allow_group(&self, group: &str) {
        self.state().groups.insert(group.to_owned());
    }

    /// Makes admission control refuse every write of a Secret.
    pub fn refuse_by_admission(&self, message: &str) {
        self.state().admission = Some(message.to_owned());
    }

    /// Stores an object other than a Secret, or a list of such objects, at an API path.
    pub fn put_object(&self, path: &str, object: Value) {
        self.state().objects.insert(path.to_owned(), object);
    }

    /// The object under a path, other than a Secret.
    pub fn object(&self, path: &str) -> Option<Value> {
        self.state().objects.get(path).cloned()
    }

    /// Injects these faults, in order, into the next requests that they apply to.
    pub fn fail(&self, faults: impl IntoIterator<Item = Fault>) {
        self.state().faults.extend(faults);
    }

    /// The number of injected faults that have not occurred yet.
    pub fn faults_left(&self) -> usize {
        self.state().faults.len()
    }

    /// The current Secrets of a namespace.
    pub fn secrets(&self, namespace: &str) -> Vec<Value> {
        let state = self.state();
        state
            .secrets
            .iter()
            .filter(|((ns, _), _)| ns == namespace)
            .map(|(_, secret)| secret.clone())
            .collect()
    }

    /// Changes a Secret as another client would, with a new version.
    pub fn edit(&self, namespace: &str, name: &str, change: impl FnOnce(&mut Value)) {
        let mut state = self.state();
        let key = (namespace.to_owned(), name.to_owned());
        let mut secret = state.secrets.get(&key).unwrap().clone();
        change(&mut secret);
        state.revision += 1;
        secret["metadata"]["resourceVersion"] = json!(state.revision.to_string());
        let renamed = secret["metadata"]["name"].as_str().unwrap().to_owned();
        if renamed != name {
            state.secrets.remove(&key);
        }
        state.secrets.insert((namespace.to_owned(), renamed), secret);
    }

    /// Creates a Secret as another client would.
    pub fn plant(&self, namespace: &str, name: &str, mut secret: Value) {
        let mut state = self.state();
        state.revision += 1;
        let revision = state.revision;
        secret["metadata"]["name"] = json!(name);
        secret["metadata"]["namespace"] = json!(namespace);
        secret["metadata"]["uid"] = json!(format!("uid-{revision}"));
        secret["metadata"]["resourceVersion"] = json!(revision.to_string());
        state.secrets.insert((namespace.to_owned(), name.to_owned()), secret);
    }

    /// Returns and clears the log of requests, each as `METHOD path`.
    pub fn take_log(&self) -> Vec<String> {
        let log = std::mem::take(&mut self.state().log);
        log.into_iter().map(|request| format!("{} {}", request.method, request.path)).collect()
    }

    /// The queries of every request so far.
    pub fn queries(&self) -> Vec<String> {
        self.state().log.iter().map(|request| request.query.clone()).collect()
    }

    pub(super) fn outcome(&self, request: &ClusterRequest) -> Outcome {
        let mut state = self.state();
        state.log.push(request.clone());
        if request.token != "Bearer secret-token"
            && !request.token.starts_with("Bearer k8s-aws-v1.")
        {
            return to_outcome(unauthorized());
        }
        let is_write = request.path.contains("/secrets") && request.method != "GET";
        let fault = match state.faults.front() {
            Some(Fault::RefuseWith(_)) => state.faults.pop_front(),
            Some(
                Fault::LoseAnswer
                | Fault::WithholdAnswer
                | Fault::CutBefore
                | Fault::QuotaConflict
                | Fault::AnswerWith(_)
                | Fault::OvertakenBy(_),
            ) if is_write => state.faults.pop_front(),
            _ => None,
        };
        match &fault {
            Some(Fault::RefuseWith(code)) => {
                return to_outcome(unavailable(*code));
            }
            Some(Fault::CutBefore) => return Outcome::Cut,
            Some(Fault::QuotaConflict) => return to_outcome(quota_conflict()),
            Some(Fault::OvertakenBy(change)) => state.overtake(request, change),
            _ => {}
        }
        let answer = state.respond(request);
        match fault {
            Some(Fault::LoseAnswer) => Outcome::Cut,
            Some(Fault::WithholdAnswer) => Outcome::Silent,
            Some(Fault::AnswerWith(code)) => to_outcome(unavailable(code)),
            _ => to_outcome(answer),
        }
    }
}

impl State {
    fn respond(&mut self, request: &ClusterRequest) -> Answer {
        let words: Vec<&str> = request.path.trim_matches('/').split('/').collect();
        match words.as_slice() {
            ["api", "v1", "namespaces", name] if request.method == "GET" => self.namespace(name),
            ["api", "v1", "namespaces", namespace, "secrets"] => {
                self.secret_collection(namespace, request)
            }
            ["api", "v1", "namespaces", namespace, "secrets", name] => {
                self.secret(namespace, name, request)
            }
            ["apis", "coordination.k8s.io", "v1", "namespaces", _, "leases", ..] => {
                self.lease(request)
            }
            ["apis", "authorization.k8s.io", "v1", "selfsubjectaccessreviews"] => {
                if self.is_denied("create", "selfsubjectaccessreviews") {
                    forbidden("create", "selfsubjectaccessreviews", "")
                } else {
                    self.review(&request.body)
                }
            }
            [
                "apis",
                "authorization.k8s.io",
                "v1",
                "namespaces",
                _,
                "localsubjectaccessreviews",
            ] => {
                let groups = request.body["spec"]["groups"].as_array();
                let allowed = groups
                    .into_iter()
                    .flatten()
                    .filter_map(Value::as_str)
                    .into_iter()
                    .any(|group| self.groups.contains(group));
                let mut answer = request.body.clone();
                answer["status"] = json!({ "allowed": allowed });
                (201, answer)
            }
            ["apis", "authentication.k8s.io", "v1", "selfsubjectreviews"] => {
                let mut answer = request.body.clone();
                answer["status"] = json!({ "userInfo": { "username": "tester" } });
                (201, answer)
            }
            _ => self.other(request, &words),
        }
    }

    /// Reads a Lease, or writes it if it has the version in the request.
    fn lease(&mut self, request: &ClusterRequest) -> Answer {
        let name = request.body["metadata"]["name"].as_str().unwrap_or_default();
        let path = match request.method.as_str() {
            "POST" => format!("{}/{name}", request.path),
            _ => request.path.clone(),
        };
        let present = self.objects.get(&path).cloned();
        if request.method == "GET" {
            return present.map_or_else(|| not_found("leases", name), |lease| (200, lease));
        }
        let version = |lease: &Value| lease["metadata"]["resourceVersion"].clone();
        if version(&present.unwrap_or_default()) != version(&request.body) {
            return conflict(name, "the object has been modified");
        }
        self.revision += 1;
        let mut lease = request.body.clone();
        lease["metadata"]["resourceVersion"] = json!(self.revision.to_string());
        self.objects.insert(path, lease.clone());
        (200, lease)
    }

    fn namespace(&self, name: &str) -> Answer {
        if self.is_denied("get", "namespaces") {
            return forbidden("get", "namespaces", name);
        }
        match self.namespaces.get(name) {
            Some(Some(phase)) => {
                let status = json!({ "phase": format!("{phase:?}") });
                let labels = json!({ "kubernetes.io/metadata.name": name });
                let metadata = json!({ "name": name, "labels": labels });
                (
                    200,
                    json!({ "kind": "Namespace", "apiVersion": "v1", "metadata": metadata, "status": status }),
                )
            }
            _ => not_found("namespaces", name),
        }
    }

    fn review(&self, body: &Value) -> Answer {
        let attributes = &body["spec"]["resourceAttributes"];
        let text = |name: &str| attributes[name].as_str().unwrap_or_default().to_owned();
        let verb = text("verb");
        let resource = text("resource");
        let namespace = text("namespace");
        let scoped =
            if namespace.is_empty() { format!("all {resource}") } else { resource.clone() };
        let allowed = !self.is_denied(&verb, &resource) && !self.is_denied(&verb, &scoped);
        let reason = if allowed { "RBAC: allowed by RoleBinding" } else { "" };
        let mut answer = body.clone();
        answer["status"] = json!({ "allowed": allowed, "reason": reason });
        (201, answer)
    }

    fn other(&self, request: &ClusterRequest, words: &[&str]) -> Answer {
        let known_resources =
            ["pods", "validatingadmissionpolicies", "validatingadmissionpolicybindings"];
        let Some(resource) = words.iter().rev().find(|word| known_resources.contains(word)) else {
            return no_such_path();
        };
        let is_list = words.last() == Some(resource);
        let verb = if is_list { "list" } else { "get" };
        if self.is_denied(verb, resource) {
            return forbidden(verb, resource, "");
        }
        match self.objects.get(&request.path) {
            Some(object) => (200, object.clone()),
            None if is_list => {
                (200, json!({ "kind": "List", "apiVersion": "v1", "metadata": {}, "items": [] }))
            }
            None => not_found(resource, words.last().unwrap_or(&"")),
        }
    }

    pub(super) fn is_denied(&self, verb: &str, resource: &str) -> bool {
        self.denied.contains(&(verb.to_owned(), resource.to_owned()))
    }

    /// Simulates another client's write just before this request.
    fn overtake(&mut self, request: &ClusterRequest, change: &Value) {
        let name = request.path.rsplit('/').next().unwrap_or_default().to_owned();
        let entry = self.secrets.iter_mut().find(|((_, secret_name), _)| *secret_name == name);
        if let Some((_, secret)) = entry {
            self.revision += 1;
            secret["data"] = change.clone();
            secret["metadata"]["resourceVersion"] = json!(self.revision.to_string());
        }
    }
}

fn to_outcome((status, value): Answer) -> Outcome {
    let headers = vec![("content-type", "application/json".to_owned())];
    Outcome::Answered(wire::Answer { status, headers, body: value.to_string().into() })
}
