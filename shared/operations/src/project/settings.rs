//! What `plumb.toml` may say.

use super::duration::{durations_by_type, zero_or_more};
use super::overrides::apply_overrides;
use super::{PolicyTable, ProjectError, Seconds};
use crate::project::MirrorTable;
use engine::durations::DurationSettings;
use engine::estate::TransactionConfig;
use engine::plan::clean::RefreshScope;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroUsize};
use std::path::PathBuf;
use std::time::Duration;

/// A whole `plumb.toml`. An empty one, or none, is a store in a directory beside each configuration.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Project {
    /// Where records are.
    pub store: StoreTable,
    /// Where plans, bundles and snapshots are, if not with the records.
    pub artifacts: Option<ArtifactsTable>,
    /// The store in the bucket of an `s3` backend, which is used if `store` is not set.
    pub backend_store: BackendStoreTable,
    /// Saved plans.
    pub plans: Plans,
    /// Who has to agree before a plan is applied.
    pub approvals: Approvals,
    /// The times and numbers that transactions go by.
    pub transactions: Transactions,
    /// How long a provider call may take, by resource type or action type.
    #[serde(deserialize_with = "durations_by_type")]
    pub durations: DurationSettings,
    /// How configuration files are read.
    pub language: LanguageTable,
    /// The estates, by name.
    pub estates: BTreeMap<String, EstateTable>,
}

/// Where records are: exactly one of the tables `store.dir`, `store.s3`, `store.kubernetes`.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StoreTable {
    /// A directory.
    Dir(DirectoryTable),
    /// A bucket.
    S3(S3Table),
    /// Secrets in a namespace.
    Kubernetes(KubernetesTable),
}

impl Default for StoreTable {
    fn default() -> StoreTable {
        StoreTable::Dir(DirectoryTable::default())
    }
}

/// Settings of the store next to a Terraform state in S3. The backend supplies all others.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackendStoreTable {
    /// Findings of the contract that are accepted, by the setting's name.
    pub allow_insecure: Vec<String>,
}

/// A store in a directory.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DirectoryTable {
    /// The directory, relative to `plumb.toml`. Where it is left out, each estate has its own, called `.plumb`, beside
    /// its configuration.
    pub path: Option<PathBuf>,
}

/// A store in a bucket of S3, or of a server that speaks its protocol.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct S3Table {
    /// The bucket.
    pub bucket: String,
    /// What all keys start with.
    #[serde(default)]
    pub prefix: String,
    /// The bucket's region, if the credentials' configuration names another one or none.
    pub region: Option<String>,
    /// The profile of the AWS configuration to use.
    pub profile: Option<String>,
    /// The account that the bucket has to belong to. Requests to any other one's bucket are refused by S3.
    pub bucket_owner: Option<String>,
    /// Another server than Amazon's.
    pub endpoint: Option<String>,
    /// Whether the bucket is in the path of requests, not in the host's name, as most other servers want it.
    #[serde(default)]
    pub path_style: bool,
    /// The most requests at once; 8 for each core where it is left out.
    pub parallelism: Option<NonZeroUsize>,
    /// Tags of every object.
    #[serde(default)]
    pub tags: BTreeMap<String, String>,
    /// Findings of the contract that are accepted, by the setting's name.
    #[serde(default)]
    pub allow_insecure: Vec<String>,
}

/// A store in Secrets of a Kubernetes namespace.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KubernetesTable {
    /// The namespace, which has to exist.
    pub namespace: String,
    /// The kubeconfig file, relative to `plumb.toml`; otherwise `KUBECONFIG`, `~/.kube/config`, or the Pod's own account.
    pub kubeconfig: Option<PathBuf>,
    /// The context in it.
    pub context: Option<String>,
    /// Which managed cluster this is, so that its provider can be asked how it keeps Secrets: `eks:REGION/CLUSTER`,
    /// `gke:PROJECT/LOCATION/CLUSTER` or `aks:SUBSCRIPTION/RESOURCE_GROUP/CLUSTER`.
    pub managed_cluster: Option<String>,
    /// Findings of the contract that are accepted, by the setting's name.
    #[serde(default)]
    pub allow_insecure: Vec<String>,
}

/// Where plans, bundles and snapshots are: exactly one of the tables `artifacts.dir`, `artifacts.s3`.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ArtifactsTable {
    /// A directory.
    Dir(DirectoryTable),
    /// A bucket.
    S3(S3Table),
}

/// How configuration files are read and evaluated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct LanguageTable {
    /// Whether `required_version` constraints go unchecked.
    pub ignore_required_version: bool,
    /// Whether configurations follow Terraform or OpenTofu. By default each is detected from its files.
    pub dialect: Option<language::Dialect>,
    /// Types of data source whose read has effects, in addition to the built-in ones. A saved plan reads them once.
    pub read_once: Vec<String>,
}

/// Saved plans.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Plans {
    /// How long a saved plan may be applied.
    pub expiry: Seconds,
    /// The HMAC key of AWS KMS that authenticates plans (its ARN or alias). Where it is left out, a key file beside the
    /// configuration does, and a plan can be applied where it was made alone.
    pub hmac_key: Option<String>,
    /// Which instances a plan reads, unless the estate or a flag says otherwise.
    pub refresh: Refresh,
    /// How long ago a skipped instance may have been read.
    pub refresh_max_age: Seconds,
}

impl Default for Plans {
    fn default() -> Plans {
        Plans {
            expiry: Seconds(engine::saved_plan::DEFAULT_EXPIRY),
            hmac_key: None,
            refresh: Refresh::All,
            refresh_max_age: Seconds(24 * 60 * 60),
        }
    }
}

impl Plans {
    /// What a plan reads, given the choice of an estate or a flag.
    pub fn refresh_scope(&self, chosen: Option<Refresh>) -> RefreshScope {
        let max_age = Duration::from_secs(self.refresh_max_age.0.unsigned_abs());
        match chosen.unwrap_or(self.refresh) {
            Refresh::All => RefreshScope::All,
            Refresh::Changed => RefreshScope::Changed { max_age },
        }
    }
}

/// Which instances a plan reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Refresh {
    /// All of them.
    All,
    /// Those that have changed since they last planned clean, and what the changes read.
    Changed,
}

/// Who has to agree before a plan is applied, where functions apply it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Approvals {
    /// Whether anybody has to.
    pub required: bool,
    /// Whether that may be who made the change.
    pub author_may_approve: bool,
    /// Whether an approving review of a pull request approves the changes that its comment showed.
    pub by_review: bool,
}

impl Default for Approvals {
    fn default() -> Approvals {
        Approvals { required: true, author_may_approve: false, by_review: false }
    }
}

/// The times and numbers that transactions go by. Whoever works on an estate has to use the same ones.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Transactions {
    /// How long the lease of a local process lasts, which it renews three times as often.
    pub lease: Seconds,
    /// How many seconds a request that was sent may take to arrive, after whoever sent it is gone.
    #[serde(deserialize_with = "zero_or_more")]
    pub margin: i64,
    /// How many seconds two clocks may be apart.
    #[serde(deserialize_with = "zero_or_more")]
    pub skew: i64,
    /// How many seconds to wait for a transaction that is still claiming.
    #[serde(deserialize_with = "zero_or_more")]
    pub wait_for_busy: i64,
    /// After how many invocations in a row without progress the remaining calls count as too long for them.
    pub attempts_without_progress: NonZeroU32,
}

impl Default for Transactions {
    fn default() -> Transactions {
        let terms = TransactionConfig::default();
        Transactions {
            lease: Seconds(terms.lease),
            margin: terms.margin,
            skew: terms.skew,
            wait_for_busy: terms.wait_for_busy,
            attempts_without_progress: NonZeroU32::new(terms.attempts_without_progress)
                .unwrap_or(NonZeroU32::MIN),
        }
    }
}

impl Transactions {
    fn check(&self) -> Result<(), ProjectError> {
        // The heartbeat comes after a third of the lease, and the skew is taken off it before each call.
        match self.lease.0 > 2 * self.skew {
            true => Ok(()),
            false => Err(ProjectError::Lease { lease: self.lease.0, skew: self.skew }),
        }
    }
}

/// One estate.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EstateTable {
    /// The root module's directory, relative to `plumb.toml`.
    pub directory: PathBuf,
    /// Files of values for its variables, relative to its directory.
    #[serde(default)]
    pub var_files: Vec<PathBuf>,
    /// When its drift is looked for: `rate(...)` or `cron(...)`, as EventBridge has them.
    pub schedule: Option<String>,
    /// Estates whose outputs it reads.
    #[serde(default)]
    pub depends_on: Vec<String>,
    /// Who has to agree, where it is this estate's own rule.
    pub approvals: Option<Approvals>,
    /// What looks at its plans before anybody is asked to approve them.
    pub policy: Option<PolicyTable>,
    /// Where its state is kept as a file of Terraform, too.
    pub mirror: Option<MirrorTable>,
    /// Which instances its plans read, in place of `plans.refresh`.
    pub refresh: Option<Refresh>,
}

impl Project {
    /// Whether a `plumb.toml`, or a variable that overrides it, has a `store` table. An empty `[store.dir]` counts.
    pub fn names_store<'v>(
        text: &str,
        variables: impl IntoIterator<Item = (&'v str, &'v str)>,
    ) -> bool {
        let overrides = |name: &str| {
            let key =
                name.strip_prefix(super::OVERRIDE_PREFIX).and_then(|it| it.split("__").next());
            key.is_some_and(|key| key.eq_ignore_ascii_case("store"))
        };
        toml::from_str::<toml::Table>(text).is_ok_and(|table| table.contains_key("store"))
            || variables.into_iter().any(|(name, _)| overrides(name))
    }

    /// Reads a `plumb.toml`. `variables` are those of the environment, of which some override it.
    ///
    /// # Errors
    /// With the place of the mistake, where there is one.
    pub fn parse<'v>(
        text: &str,
        variables: impl IntoIterator<Item = (&'v str, &'v str)>,
    ) -> Result<Project, ProjectError> {
        // What the file says alone is checked first, since its mistakes can be shown where they are.
        let written = toml::from_str::<Project>(text).map_err(ProjectError::Invalid)?;
        let project = match apply_overrides(text, variables)? {
            Some(overridden) => overridden,
            None => written,
        };
        project.check()?;
        Ok(project)
    }

    /// The times and numbers that transactions of these estates go by.
    pub fn terms(&self) -> TransactionConfig {
        let Transactions { lease, margin, skew, wait_for_busy, attempts_without_progress } =
            self.transactions;
        TransactionConfig {
            plan_expiry: self.plans.expiry.0,
            lease: lease.0,
            margin,
            skew,
            wait_for_busy,
            attempts_without_progress: attempts_without_progress.get(),
            ..TransactionConfig::default()
        }
    }

    fn check(&self) -> Result<(), ProjectError> {
        self.transactions.check()?;
        for (name, estate) in &self.estates {
            estate
                .check()
                .and_then(|()| named(name))
                .map_err(|problem| ProjectError::Estate { estate: name.clone(), problem })?;
            for other in &estate.depends_on {
                if !self.estates.contains_key(other) {
                    return Err(ProjectError::Estate {
                        estate: name.clone(),
                        problem: format!(
                            "depends_on refers to {other:?}, which is not a defined estate"
                        ),
                    });
                }
            }
        }
        self.circle().map_or(Ok(()), |circle| Err(ProjectError::Circle { circle }))
    }

    /// Estates that depend on each other, if there are any.
    fn circle(&self) -> Option<Vec<String>> {
        let mut settled = std::collections::BTreeSet::new();
        for start in self.estates.keys() {
            // Each step is an estate and how many of its dependencies have been looked at.
            let mut path: Vec<(&String, usize)> = vec![(start, 0)];
            while let Some((name, next)) = path.last_mut() {
                let depends_on = self.estates.get(*name).map_or(&[][..], |e| &e.depends_on);
                let Some(dependency) = depends_on.get(*next) else {
                    settled.insert((*name).clone());
                    path.pop();
                    continue;
                };
                *next += 1;
                if let Some(index) = path.iter().position(|(name, _)| *name == dependency) {
                    let circle = path[index..].iter().map(|(name, _)| (*name).clone());
                    return Some(circle.chain([dependency.clone()]).collect());
                }
                if !settled.contains(dependency) {
                    path.push((dependency, 0));
                }
            }
        }
        None
    }
}

fn named(name: &str) -> Result<(), String> {
    engine::record::key::EstateName::new(name).map(|_| ()).map_err(|error| error.to_string())
}

impl EstateTable {
    fn check(&self) -> Result<(), String> {
        let outside = |path: &PathBuf| {
            path.is_absolute()
                || path.components().any(|part| matches!(part, std::path::Component::ParentDir))
        };
        if outside(&self.directory) {
            return Err(format!(
                "directory = {:?} is outside the directory of plumb.toml; use a relative path inside it",
                self.directory
            ));
        }
        match self.schedule.as_deref() {
            Some(schedule)
                if !(schedule.starts_with("rate(") || schedule.starts_with("cron("))
                    || !schedule.ends_with(')') =>
            {
                Err(format!(
                    "schedule = {schedule:?} is not a valid schedule; use a form such as rate(1 day) or cron(0 6 * * ? *)"
                ))
            }
            _ => Ok(()),
        }?;
        self.mirror.as_ref().map_or(Ok(()), MirrorTable::check)?;
        self.policy.as_ref().map_or(Ok(()), PolicyTable::check)
    }
}
