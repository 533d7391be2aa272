mod socket_directory;

use super::client::Client;
use super::command;
use super::handshake::{self, Handshake};
use super::output;
use super::process::Process;
use super::provider::PluginProvider;
use super::tls::Identity;
use super::watchdog::{Watchdog, WatchdogCommand};
use super::{PluginCommand, RunningPlugin, connection, environment};
use crate::children::Parent;
use crate::schema_cache::SharedSchema;
use crate::{CommandEnd, CommandError, CommandRequest, Commands, ShowLine, StopSignal};
use crate::{ProviderError, StartFailure};
use async_trait::async_trait;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use values::address::ProviderAddress;

/// The magic cookie that shows a plugin that a Terraform-compatible host started it.
const COOKIE: (&str, &str) =
    ("TF_PLUGIN_MAGIC_COOKIE", "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2");

/// How long plugins may take.
#[derive(Clone, Copy, Debug)]
pub struct PluginTimeouts {
    /// The time allowed from the start of the process to its handshake.
    pub start: Duration,
    /// The time allowed for a graceful shutdown, after which the process is killed.
    pub shutdown: Duration,
}

impl Default for PluginTimeouts {
    /// 60 seconds to start, and 2 seconds to shut down.
    fn default() -> PluginTimeouts {
        PluginTimeouts { start: Duration::from_secs(60), shutdown: Duration::from_secs(2) }
    }
}

/// Starts plugins and provisioners' commands, so that none is orphaned if this process
/// dies.
pub struct PluginHost {
    watchdog: Arc<Watchdog>,
    environment: Vec<(OsString, OsString)>,
    /// Further variables, each with the type of the provider that gets it.
    provider_variables: Vec<(&'static str, (OsString, OsString))>,
    directory: Option<PathBuf>,
    parent: Parent,
    timeouts: PluginTimeouts,
}

impl PluginHost {
    /// Creates a host whose plugins and commands inherit `environment`. Plugins also get the
    /// handshake variables.
    pub fn new(
        watchdog: WatchdogCommand,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
        timeouts: PluginTimeouts,
    ) -> PluginHost {
        PluginHost {
            watchdog: Arc::new(Watchdog::new(watchdog)),
            environment: environment.into_iter().collect(),
            provider_variables: Vec::new(),
            directory: None,
            parent: Parent::Service,
            timeouts,
        }
    }

    /// Sets the plugins' working directory, usually the root module's, against which they resolve
    /// relative paths. Their programs must then have absolute paths.
    #[must_use]
    pub fn in_directory(mut self, directory: PathBuf) -> PluginHost {
        self.directory = Some(directory);
        self
    }

    /// Adds a variable to the environment of the providers of one type.
    #[must_use]
    pub fn with_variable_for(mut self, ty: &'static str, name: &str, value: &str) -> PluginHost {
        self.provider_variables.push((ty, (name.into(), value.into())));
        self
    }

    /// Lets plugins and commands use the terminal, and leaves their background processes running.
    #[must_use]
    pub fn in_cli(mut self) -> PluginHost {
        self.parent = Parent::Cli;
        self
    }

    /// A digest of the environment variables that may change a plugin's schema.
    pub(crate) fn feature_switches(&self) -> String {
        environment::digest(&self.environment, environment::FEATURE_SWITCHES)
    }

    /// A digest of the environment variables that may supply defaults for a provider block, such as
    /// `AWS_REGION`.
    pub(crate) fn default_arguments(&self) -> String {
        environment::digest(&self.environment, environment::DEFAULT_ARGUMENTS)
    }

    /// Starts a plugin and connects to it.
    ///
    /// # Errors
    /// [`ProviderError::Start`] with the reason. No plugin process is left running.
    pub async fn start(
        &self,
        address: &ProviderAddress,
        command: &PluginCommand,
        schema: Arc<SharedSchema>,
    ) -> Result<PluginProvider, ProviderError> {
        let failed =
            |reason| ProviderError::Start { provider: address.clone(), reason: Box::new(reason) };
        let identity = Identity::generate().map_err(|e| {
            failed(StartFailure::Own { detail: format!("could not generate a certificate: {e}") })
        })?;
        let plugin_variables = [
            (COOKIE.0, COOKIE.1),
            ("PLUGIN_PROTOCOL_VERSIONS", "5,6"),
            ("PLUGIN_MIN_PORT", "10000"),
            ("PLUGIN_MAX_PORT", "25000"),
            ("PLUGIN_CLIENT_CERT", identity.pem()),
        ];
        let log_levels = environment::log_levels(&self.environment, address);
        let own = self.provider_variables.iter().filter(|(ty, _)| *ty == &*address.ty);
        let own = Vec::from_iter(own.map(|(_, variable)| variable.clone()));
        let environment = self.environment.iter().cloned().chain(own).chain(log_levels);
        let sockets = socket_directory::fallback(&self.environment);
        let collection = environment::garbage_collection(&self.environment, &command.program);
        let plugin_variables = plugin_variables.into_iter().chain(sockets).chain(collection);
        let environment =
            environment.chain(plugin_variables.map(|(name, value)| (name.into(), value.into())));
        let (process, mut stdout) = Process::spawn(
            &self.watchdog,
            address,
            command,
            self.parent,
            self.directory.as_deref(),
            environment,
        )
        .await
        .map_err(failed)?;
        let process = Arc::new(process);
        let limit = self.timeouts.start;
        let connected = tokio::time::timeout(limit, async {
            let line = output::next_line(&mut stdout).await.ok().flatten();
            let handshake = self.handshake(&process, line).await?;
            let tls = connection::tls(&handshake, &identity)?;
            let channel = connection::connect(&handshake.address, tls).await?;
            Ok((handshake, channel))
        })
        .await
        .unwrap_or_else(|_| {
            Err(StartFailure::TimedOut { seconds: limit.as_secs(), stderr: String::new() })
        });
        let (Handshake { version, address: listens_at, .. }, channel) = match connected {
            Ok(connected) => connected,
            Err(reason) => {
                process.kill();
                process.exited().await;
                let reason = reason.with_stderr(&process.stderr_tail().await);
                return Err(failed(match reason {
                    StartFailure::ExitedEarly { .. } if sockets.is_some() => StartFailure::Own {
                        detail: format!("{reason}\n\n{}", socket_directory::HINT),
                    },
                    _ => reason,
                }));
            }
        };
        tokio::spawn(output::log_stdout(stdout, address.clone()));
        let client = Client::new(address.clone(), version, channel, Some(process));
        Ok(PluginProvider::new(client, schema, self.timeouts.shutdown, listens_at))
    }

    /// Connects to a plugin that is already running. Closing the provider ends only the connection.
    ///
    /// # Errors
    /// [`ProviderError::Start`] if the connection fails.
    pub async fn attach(
        &self,
        address: &ProviderAddress,
        running: &RunningPlugin,
    ) -> Result<PluginProvider, ProviderError> {
        let RunningPlugin { version, address: listens_at } = running.clone();
        let limit = self.timeouts.start;
        let connected = tokio::time::timeout(limit, connection::connect(&listens_at, None))
            .await
            .unwrap_or_else(|_| {
                Err(StartFailure::TimedOut { seconds: limit.as_secs(), stderr: String::new() })
            });
        let channel = connected.map_err(|reason| ProviderError::Start {
            provider: address.clone(),
            reason: Box::new(reason),
        })?;
        let client = Client::new(address.clone(), version, channel, None);
        // The plugin may be rebuilt at any time, so its schema is not shared.
        Ok(PluginProvider::new(client, Arc::default(), self.timeouts.shutdown, listens_at))
    }

    async fn handshake(
        &self,
        process: &Process,
        line: Option<String>,
    ) -> Result<Handshake, StartFailure> {
        let error = match line.as_deref().map(handshake::parse) {
            Some(Ok(handshake)) => return Ok(handshake),
            Some(Err(error)) => Some(error),
            None => None,
        };
        // Wait briefly for an exit, whose status explains a missing handshake.
        let exit = tokio::time::timeout(Duration::from_secs(1), process.exited()).await;
        Err(match (exit, error) {
            (_, Some(error @ StartFailure::UnsupportedProtocol { .. })) => error,
            (Ok(status), None) => {
                StartFailure::ExitedEarly { status: status.to_string(), stderr: String::new() }
            }
            (_, Some(error)) => error,
            (Err(_), None) => StartFailure::BadHandshake {
                line: String::new(),
                detail: "it closed its standard output".into(),
                stderr: String::new(),
            },
        })
    }
}

#[async_trait]
impl Commands for PluginHost {
    async fn run(
        &self,
        command: &CommandRequest,
        output: ShowLine<'_>,
        stop: StopSignal<'_>,
    ) -> Result<CommandEnd, CommandError> {
        let placement = self.parent.placement();
        command::run(&self.watchdog, placement, &self.environment, command, output, stop).await
    }
}
