use super::PluginCommand;
use super::gate::Gated;
use super::output::{self, Tail};
use super::watchdog::Watchdog;
use crate::StartFailure;
use crate::children::{Family, Parent};
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::OsString;
use std::io::IsTerminal;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::process::{ChildStdout, Command};
use tokio::sync::watch;
use values::address::ProviderAddress;

/// A running plugin. It is registered with the watchdog, and is killed on drop.
pub(super) struct Process {
    id: Pid,
    family: Family,
    /// Whether its descendants are killed when it exits.
    ends_family: Arc<AtomicBool>,
    exit: watch::Receiver<Option<ExitStatus>>,
    stderr: Tail,
    stderr_end: watch::Receiver<bool>,
}

/// How long to wait for the rest of a dead plugin's standard error.
const STDERR_DRAIN_TIMEOUT: Duration = Duration::from_millis(500);

impl Process {
    /// Starts a program with exactly this environment.
    pub(super) async fn spawn(
        watchdog: &Arc<Watchdog>,
        provider: &ProviderAddress,
        plugin: &PluginCommand,
        parent: Parent,
        directory: Option<&Path>,
        environment: impl Iterator<Item = (OsString, OsString)>,
    ) -> Result<(Process, BufReader<ChildStdout>), StartFailure> {
        let refused = |e: std::io::Error| StartFailure::Spawn {
            path: plugin.program.display().to_string(),
            detail: e.to_string(),
        };
        let placement = parent.placement();
        let mut command = watchdog.gate(Gated {
            program: &plugin.program,
            args: &plugin.args,
            environment: environment.collect(),
            placement,
            // An AWS `credential_process` inherits the provider's input, and may read a code there.
            reads_terminal: std::io::stdin().is_terminal(),
        });
        if let Some(directory) = directory {
            command.current_dir(directory);
        }
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = Command::from(command).kill_on_drop(true).spawn().map_err(refused)?;
        let id =
            child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw).ok_or_else(
                || StartFailure::Own { detail: "the plugin has no process id".into() },
            )?;
        let family = placement.family(id);
        watchdog.register(family).map_err(|e| StartFailure::Own {
            detail: format!("the plugin watchdog could not be started: {e}"),
        })?;
        let pipes = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let (Some(mut stdin), Some(stdout), Some(stderr)) = pipes else {
            return Err(StartFailure::Own { detail: "the plugin's output is missing".into() });
        };
        let tail = Tail::default();
        let log = output::log_stderr(BufReader::new(stderr), provider.clone(), tail.clone());
        let (ended, stderr_end) = watch::channel(false);
        tokio::spawn(async move {
            log.await;
            ended.send_replace(true);
        });
        let (sender, exit) = watch::channel(None);
        let watchdog = watchdog.clone();
        let ends_family = Arc::new(AtomicBool::new(parent == Parent::Service));
        let must_end_family = ends_family.clone();
        tokio::spawn(async move {
            let status = child.wait().await.unwrap_or_default();
            if must_end_family.load(Ordering::SeqCst) {
                family.kill();
            }
            watchdog.unregister(family);
            let _ = sender.send(Some(status));
        });
        // The gate runs the plugin once it reads this byte. If it has already exited, its exit
        // status explains more than this error.
        let _ = stdin.write_all(b"\n").await;
        Ok((
            Process { id, family, ends_family, exit, stderr: tail, stderr_end },
            BufReader::new(stdout),
        ))
    }

    /// The process ID.
    pub(super) fn id(&self) -> i32 {
        self.id.as_raw_nonzero().get()
    }
    /// The exit status, if the process has ended.
    pub(super) fn exit_status(&self) -> Option<ExitStatus> {
        *self.exit.borrow()
    }
    /// Waits until the process has ended and been reaped.
    pub(super) async fn exited(&self) -> ExitStatus {
        let mut exit = self.exit.clone();
        match exit.wait_for(Option::is_some).await {
            Ok(status) => (*status).unwrap_or_default(),
            Err(_) => ExitStatus::default(),
        }
    }
    /// Kills the plugin and its descendants.
    pub(super) fn kill(&self) {
        // After the process has ended, its ID may have been reused.
        if self.exit_status().is_none() {
            self.family.kill();
        }
    }
    /// Makes the plugin's descendants end when it exits.
    pub(super) fn end_family_on_exit(&self) {
        self.ends_family.store(true, Ordering::SeqCst);
    }
    /// Kills only the plugin. Its descendants are treated as if it had exited by itself.
    pub(super) fn force_exit(&self) {
        if self.exit_status().is_none() {
            let _ = kill_process(self.id, Signal::KILL);
        }
    }
    /// The last lines of its standard error. If the process has ended, waits briefly for the rest
    /// to arrive.
    pub(super) async fn stderr_tail(&self) -> String {
        if self.exit_status().is_some() {
            let mut end = self.stderr_end.clone();
            let _ = tokio::time::timeout(STDERR_DRAIN_TIMEOUT, end.wait_for(|ended| *ended)).await;
        }
        self.stderr.text()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}
