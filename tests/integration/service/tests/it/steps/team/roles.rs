//! Gives each function the permissions that the table of keys gives its role in a stack. A call
//! that IAM would deny fails the test, even if the function would survive the error, unless it is
//! one of [`EXPECTED_DENIALS`].

use super::super::scene;
use super::git::{Commit, ESTATES, GUARDED, OPEN};
use super::people::Method as MergeMethod;
use super::{MERGER, STACK, Team};
use async_trait::async_trait;
use aws_config::SdkConfig;
use backends::StoreEnvironment;
use backends::directories::Directories;
use records::contract::Remedy;
use records::kubernetes::{ClusterAccess, ManagedCluster};
use records::{
    ArtifactStore, Denial, Method, Opening, RecordStore, RefusalCause, ServiceRefusal, StoreError,
};
use run_model::protection::{ESTATES_VARIABLE, KEYS_DENIED_TO_STANDARD, KEYS_OPEN_TO_PROTECTED};
use run_model::reference::RunReference;
use run_step::environment::function::FunctionEnvironment;
use run_store::board::BoardStore;
use run_store::keys::{PROTECTED_MARK, TABLE};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use test_environment::Nowhere;
use test_kit::{HookedStore, StoreCall};
use values::wildcard;

/// The calls that a function makes although a stack denies them. They get the denial.
const EXPECTED_DENIALS: &[(Role, &str, &str)] = &[
    // Planning tries to create a new estate, and otherwise leaves that to the first apply.
    (Role::Preview, "write", "records/*/estate"),
    (Role::Plan, "write", "records/*/estate"),
];

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Role {
    Api,
    Fetch,
    Preview,
    Plan,
    Validate,
    Apply,
    Report,
}

impl Role {
    /// The environment of this role's function.
    pub(super) fn restrict(self, environment: &FunctionEnvironment) -> FunctionEnvironment {
        Permissions { role: self, set: WorkerSet::Any }.restrict(environment)
    }

    /// The environment of the function that the state machine calls for this run.
    pub(super) fn restrict_for_run(
        self,
        environment: &FunctionEnvironment,
        run: &RunReference,
    ) -> FunctionEnvironment {
        let is_worker = matches!(self, Role::Preview | Role::Plan | Role::Validate | Role::Apply);
        let set = match environment.variables.get(ESTATES_VARIABLE) {
            Some(estate) if is_worker && estate == run.estate.0.as_str() => {
                WorkerSet::Protected(estate.clone())
            }
            Some(estate) if is_worker => WorkerSet::Standard(estate.clone()),
            _ => WorkerSet::Any,
        };
        Permissions { role: self, set }.restrict(environment)
    }

    fn name(self) -> &'static str {
        match self {
            Role::Api => "api",
            Role::Fetch => "fetch",
            Role::Preview => "preview",
            Role::Plan => "plan",
            Role::Validate => "validate",
            Role::Apply => "apply",
            Role::Report => "report",
        }
    }
}

/// A stack with protected estates has two sets of workers. Each variant has the one estate that the
/// simulation protects. `template::protected_search` covers patterns and workspaces.
#[derive(Clone)]
enum WorkerSet {
    /// The function is no worker, or no estate is protected.
    Any,
    Standard(String),
    Protected(String),
}

#[derive(Clone)]
struct Permissions {
    role: Role,
    set: WorkerSet,
}

impl Permissions {
    fn restrict(self, environment: &FunctionEnvironment) -> FunctionEnvironment {
        FunctionEnvironment { store_environment: Arc::new(self), ..environment.clone() }
    }

    fn allow(&self, access: &str, key: &str) -> bool {
        let role = self.role.name();
        if is_listed(role, &format!("deny_{access}"), key) {
            return false;
        }
        let is_allowed = is_listed(role, access, key);
        match &self.set {
            WorkerSet::Any => is_allowed,
            WorkerSet::Standard(estate) => {
                is_allowed && !is_protected(KEYS_DENIED_TO_STANDARD, estate, key)
            }
            WorkerSet::Protected(estate) => {
                let is_open = is_listed("protected", "open_to", key)
                    || is_protected(KEYS_OPEN_TO_PROTECTED, estate, key);
                (is_allowed || is_listed(role, &format!("protected_{access}"), key))
                    && is_open
                    && !is_listed(role, "protected_deny", key)
            }
        }
    }

    fn require(&self, access: &str, key: &str) -> Result<(), StoreError> {
        if self.allow(access, key) {
            return Ok(());
        }
        let is_expected = EXPECTED_DENIALS.iter().any(|(role, kind, pattern)| {
            *role == self.role && *kind == access && matches(pattern, key)
        });
        let has_protected_role = matches!(self.set, WorkerSet::Protected(_));
        let role = self.role.name();
        // A protected worker tries these keys, and does without them.
        let is_optional = has_protected_role && is_listed(role, "protected_deny", key);
        let set = if has_protected_role { "the protected " } else { "" };
        assert!(
            is_expected || is_optional,
            "keys/table.rs does not let {set}{role} {access} {key}"
        );
        Err(StoreError::Refused(Box::new(ServiceRefusal {
            location: key.to_owned(),
            operation: access.to_owned(),
            cause: RefusalCause::AccessDenied(Denial::default()),
            remedy: Remedy::default(),
            said: None,
            source: None,
        })))
    }

    fn check(&self, prefix: &str, call: &StoreCall) -> Result<(), StoreError> {
        let key = format!("{prefix}/{}", call.target);
        // S3 requires s3:GetObject for a write with If-Match.
        if call.expected.as_ref().is_some_and(|version| !version.is_absent()) {
            self.require("read", &key)?;
        }
        match call.method {
            // Every role may list the bucket.
            Method::List => Ok(()),
            Method::Get => self.require("read", &key),
            Method::GetAll => self.require("read", &format!("{key}*")),
            Method::Put | Method::PutIfAbsent | Method::PutIfVersion => self.require("write", &key),
            Method::Delete => self.require("delete", &key),
        }
    }

    /// `prefix` is where a stack's bucket has this store.
    fn guard<S>(&self, store: S, prefix: String) -> HookedStore<S> {
        let permissions = self.clone();
        let check = move |call: StoreCall| std::future::ready(permissions.check(&prefix, &call));
        HookedStore::new(store).with_holds().before(check)
    }
}

/// Whether a row that matches the key lists the role under `access`.
fn is_listed(role: &str, access: &str, key: &str) -> bool {
    TABLE.iter().any(|row| {
        let mut lists = row.access.iter();
        lists.any(|(kind, roles)| *kind == access && roles.contains(&role))
            && matches(row.pattern, key)
    })
}

/// Whether a key has the mark of the protected workers, or one of the shapes of this estate's keys.
fn is_protected(shapes: &[&str], estate: &str, key: &str) -> bool {
    key.contains(&format!("/{PROTECTED_MARK}"))
        || shapes.iter().any(|shape| matches(&shape.replace("{estate}", estate), key))
}

fn matches(pattern: &str, key: &str) -> bool {
    match pattern.strip_suffix("{digest}") {
        Some(folder) => key.strip_prefix(folder).is_some_and(|digest| digest.len() == 64),
        None => wildcard::matches(pattern, key),
    }
}

/// The folder `store` holds what a bucket has under `records` and `artifacts`. The other folders
/// have the names of their prefixes.
fn prefix_of(path: &Path, in_store: &str) -> String {
    let folder = path.file_name().unwrap().to_str().unwrap();
    if folder == "store" { in_store.to_owned() } else { folder.to_owned() }
}

#[async_trait]
impl Directories for Permissions {
    async fn records(
        &self,
        path: PathBuf,
        opening: Opening,
    ) -> Result<Arc<dyn RecordStore>, StoreError> {
        let prefix = prefix_of(&path, "records");
        let store = Nowhere.directories().records(path, opening).await?;
        Ok(Arc::new(self.guard(store, prefix)))
    }

    async fn artifacts(
        &self,
        path: PathBuf,
        opening: Opening,
    ) -> Result<Arc<dyn ArtifactStore>, StoreError> {
        let prefix = prefix_of(&path, "artifacts");
        let store = Nowhere.directories().artifacts(path, opening).await?;
        Ok(Arc::new(self.guard(store, prefix)))
    }

    async fn estates(&self, path: &Path) -> Vec<String> {
        Nowhere.directories().estates(path).await
    }
}

#[async_trait]
impl StoreEnvironment for Permissions {
    async fn aws(&self, profile: Option<&str>) -> SdkConfig {
        Nowhere.aws(profile).await
    }

    fn cluster(&self, context: Option<&str>) -> ClusterAccess {
        Nowhere.cluster(context)
    }

    fn directories(&self) -> &dyn Directories {
        self
    }

    fn provider_token(&self, cluster: &ManagedCluster) -> Option<String> {
        Nowhere.provider_token(cluster)
    }
}

#[tokio::test]
#[should_panic(expected = "keys/table.rs does not let plan read runs/~board/board.gz")]
async fn a_call_that_the_table_does_not_allow_fails_the_test() {
    let scene = scene("");
    let states = Role::Plan.restrict(&scene.environment).run_states().await.unwrap();
    BoardStore::new(&states).read_or_empty().await.unwrap();
}

#[test]
fn both_sets_of_workers_take_a_pull_request_to_its_apply() {
    stacker::grow(STACK, || {
        let mut team = Team::new(0, &[GUARDED, OPEN]);
        let variables = &mut team.scene.environment.variables;
        variables.insert(ESTATES_VARIABLE.to_owned(), ESTATES[GUARDED].to_owned());
        team.api_environment = Role::Api.restrict(&team.scene.environment);
        team.deploy();

        let mut tree = team.with(GUARDED, 0, 3);
        tree[OPEN][0] = 3;
        let (number, opened) = team.open("ada", Commit::new(team.head(), tree, "ada"));
        team.handle(opened);
        let merged = team.merge(&[number], MERGER, MergeMethod::Squash, 0);
        team.handle(merged);
        team.settle();
        for estate in [GUARDED, OPEN] {
            assert_eq!(team.inputs(estate), tree[estate]);
        }
    });
}
