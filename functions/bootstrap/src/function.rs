//! The process-wide state of a Lambda function: its environment, scratch directory and AWS
//! credentials.

use crate::WATCHDOG;
use async_trait::async_trait;
use aws_config::SdkConfig;
use backends::StoreEnvironment;
use engine_model::environment::clock::Clock;
use machine::{SystemRandom, WallClock};
use providers::SchemaCache;
use providers::plugin::watchdog::WatchdogCommand;
use records::kubernetes::{ClusterAccess, ManagedCluster};
use run_step::environment::built_in::{self, Call};
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::local::Handover;
use run_step::environment::provider_mirror::UnpackedChecksums;
use run_step::environment::step_folder::StepFolder;
use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// The name of the function's scratch directory.
const SCRATCH: &str = "plumbline";
/// The default disk budget for provider packages, in bytes: half of Lambda's smallest ephemeral
/// storage.
const PACKAGE_ROOM: u64 = 256 << 20;
/// Overrides the disk budget for provider packages, in megabytes.
const PACKAGE_ROOM_VARIABLE: &str = "PLUMB_PROVIDER_STORAGE_MB";

/// The state that a function keeps between invocations: only clients, and caches that are keyed by
/// digest.
pub struct Function {
    /// The settings and clients that handlers use.
    pub environment: FunctionEnvironment,
    store_environment: Arc<CredentialSource>,
    _scratch_lock: Option<File>,
}

impl Function {
    /// Builds the function's state from the environment of this process.
    pub(crate) fn from_process() -> Function {
        let process_variables: Vec<(OsString, OsString)> = std::env::vars_os().collect();
        let text = process_variables
            .iter()
            .filter_map(|(name, value)| Some((name.to_str()?, value.to_str()?)));
        let variables: std::collections::BTreeMap<String, String> =
            text.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let room = variables.get(PACKAGE_ROOM_VARIABLE).and_then(|text| text.parse::<u64>().ok());
        let (scratch, scratch_lock) = take_scratch();
        let inherited = StepFolder::in_scratch(&scratch).child_environment(&process_variables);
        let store_environment = Arc::new(CredentialSource::default());
        let program = std::env::current_exe().unwrap_or_else(|_| PathBuf::from("bootstrap"));
        let environment = FunctionEnvironment {
            variables,
            inherited,
            watchdog: WatchdogCommand { program, args: vec![WATCHDOG.into()] },
            scratch,
            package_room: room.map_or(PACKAGE_ROOM, |megabytes| megabytes << 20),
            package_checksums: UnpackedChecksums::default(),
            has_room_for_warming: Arc::default(),
            store_environment: store_environment.clone(),
            clock: Arc::new(WallClock),
            random: Arc::new(SystemRandom),
            schemas: Arc::new(SchemaCache::default()),
            local: None,
            handover: Handover::default(),
        };
        Function { environment, store_environment, _scratch_lock: scratch_lock }
    }

    /// Empties `HOME` and `TMPDIR`, so that no run finds the files of an earlier one in a warm
    /// sandbox.
    pub(crate) fn begin_invocation(&self) -> Result<(), String> {
        StepFolder::in_scratch(&self.environment.scratch)
            .reset()
            .map_err(|error| format!("cannot empty the step's temporary directory: {error}"))
    }

    /// The AWS configuration, with the function's region and credentials.
    pub async fn aws(&self) -> SdkConfig {
        self.store_environment.aws(None).await
    }

    /// The address of the deployment's API, if it has one.
    pub fn api(&self) -> Option<&str> {
        self.environment.api_address()
    }
}

/// Runs a program that a step has put on its `PATH`. The process has the environment of the
/// provider that started it.
pub(crate) fn run_built_in(arguments: &[OsString]) -> ExitCode {
    let environment: Vec<(OsString, OsString)> = std::env::vars_os().collect();
    let call = Call::new(std::env::current_dir().unwrap_or_default(), arguments, &environment);
    let reply = built_in::run(call, WallClock.seconds());
    built_in::print(reply, std::io::stdout(), std::io::stderr())
}

/// Locks the first scratch directory that no other process holds. In Lambda every function gets the
/// same path, which plans rely on. Lambda emulators run several functions on one machine, and each
/// needs its own directory.
fn take_scratch() -> (PathBuf, Option<File>) {
    let mut number = 0;
    loop {
        let folder = std::env::temp_dir().join(SCRATCH).join(number.to_string());
        // Errors are ignored here. The code that uses the directory reports them.
        let lock = std::fs::create_dir_all(&folder).and_then(|()| File::open(&folder)).ok();
        match lock.as_ref().map(File::try_lock) {
            Some(Err(TryLockError::WouldBlock)) => number += 1,
            _ => return (folder, lock),
        }
    }
}

/// The AWS configuration of the function's role, loaded on first use.
#[derive(Default)]
struct CredentialSource(OnceCell<SdkConfig>);

#[async_trait]
impl StoreEnvironment for CredentialSource {
    /// The profile is ignored: a function has only its execution role.
    async fn aws(&self, _profile: Option<&str>) -> SdkConfig {
        let variable = |name: &str| std::env::var(name).ok();
        let load = || backends::aws::configuration::load(&variable, None, None);
        self.0.get_or_init(load).await.clone()
    }

    fn cluster(&self, _context: Option<&str>) -> ClusterAccess {
        ClusterAccess::InCluster { server: None }
    }

    fn signs_in_to_eks(&self) -> bool {
        true
    }

    /// A function has only an AWS role, so it has no token for another cloud's cluster.
    fn provider_token(&self, _cluster: &ManagedCluster) -> Option<String> {
        None
    }
}
