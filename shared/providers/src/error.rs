use values::address::ProviderAddress;
use values::remedy::PLUMB;

/// A provider could not be called, or violated its protocol. Errors that the provider itself
/// reports are diagnostics in a [`Response`](crate::Response).
#[derive(Debug, Clone, thiserror::Error)]
pub enum ProviderError {
    /// The provider is not installed.
    #[error(
        "provider {provider} is not installed: run `{PLUMB} init` to install the providers that the configuration requires"
    )]
    NotInstalled { provider: ProviderAddress },
    /// The package on disk is not the one that the lock file names.
    #[error(
        "the package of provider {provider} {version} does not match any of the checksums in the \
         dependency lock file, so it was not run. If the change is intended, run `{PLUMB} init \
         -upgrade`"
    )]
    ChecksumMismatch { provider: ProviderAddress, version: String },
    /// The process could not be started, or did not complete its handshake.
    #[error("provider {provider} could not be started: {reason}")]
    Start { provider: ProviderAddress, reason: Box<StartFailure> },
    /// The process ended, or its connection broke, before or during a call.
    #[error("the plugin of provider {provider} stopped responding during {call}: {detail}{}", tail(.stderr))]
    Died {
        provider: ProviderAddress,
        /// The call that got no response.
        call: &'static str,
        /// How the process ended.
        detail: String,
        /// The start of the plugin's crash report, or its last line of standard error if it chose
        /// to exit.
        stderr: String,
    },
    /// The response violates the plugin protocol, which is a bug in the provider.
    #[error(
        "provider {provider} returned an invalid response to {call}, which is a bug in the provider: {detail}"
    )]
    Protocol {
        provider: ProviderAddress,
        call: &'static str,
        /// What is wrong with the response.
        detail: String,
    },
    /// The call failed at the transport level, but the process is not known to have ended.
    #[error("{call} of provider {provider} failed: {detail}")]
    Transport {
        provider: ProviderAddress,
        call: &'static str,
        /// The gRPC status.
        detail: String,
    },
    /// A value could not be sent, because it does not match the schema's type.
    #[error("{call} of provider {provider} could not be sent: {detail}")]
    Encode {
        provider: ProviderAddress,
        call: &'static str,
        /// What is wrong with the value.
        detail: String,
    },
    /// The provider has no such resource type, data source, function or action.
    #[error("provider {provider} has no {kind} {name:?}")]
    UnknownName {
        provider: ProviderAddress,
        /// "resource type", "data source", "ephemeral resource type", "function", "action".
        kind: &'static str,
        /// The name asked for.
        name: String,
    },
    /// The provider does not offer this call.
    #[error("provider {provider} does not support {call}")]
    Unsupported { provider: ProviderAddress, call: &'static str },
    /// The provider was closed.
    #[error("provider {provider} was closed before {call}")]
    Closed { provider: ProviderAddress, call: &'static str },
}

impl ProviderError {
    /// Whether the call may have taken effect: it was sent, but no trustworthy response arrived.
    pub fn leaves_doubt(&self) -> bool {
        matches!(
            self,
            ProviderError::Died { .. }
                | ProviderError::Protocol { .. }
                | ProviderError::Transport { .. }
        )
    }
}

/// Why a plugin process failed to start.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StartFailure {
    /// The operating system could not run the program.
    #[error("{path} could not be run: {detail}")]
    Spawn {
        /// The executable.
        path: String,
        /// The operating system's error.
        detail: String,
    },
    /// It ended before its handshake.
    #[error("it exited ({status}) before the plugin handshake{}", tail(.stderr))]
    ExitedEarly {
        /// Exit status or signal.
        status: String,
        /// The last lines of the plugin's standard error.
        stderr: String,
    },
    /// The plugin's first line of output is not a valid handshake.
    #[error("its handshake line cannot be read ({detail}): {line:?}{}", tail(.stderr))]
    BadHandshake {
        /// The line that the plugin printed.
        line: String,
        detail: String,
        /// The last lines of the plugin's standard error.
        stderr: String,
    },
    /// The plugin uses an unsupported version of the plugin protocol.
    #[error(
        "it speaks plugin protocol {version}, and only 5 and 6 are supported: use another version of the provider"
    )]
    UnsupportedProtocol { version: String },
    /// Its certificate is too weak or malformed for a secure connection.
    #[error("its certificate was rejected: {detail}. Use a newer version of the provider")]
    Certificate { detail: String },
    /// Connecting to its address failed.
    #[error("cannot connect to {address}: {detail}{}", tail(.stderr))]
    Connect {
        /// The address from its handshake.
        address: String,
        detail: String,
        /// The last lines of the plugin's standard error.
        stderr: String,
    },
    /// It did not complete the handshake in time.
    #[error("it did not complete the plugin handshake within {seconds} s{}", tail(.stderr))]
    TimedOut {
        /// The time limit.
        seconds: u64,
        /// The last lines of the plugin's standard error.
        stderr: String,
    },
    /// A failure on Plumbline's side, such as generating a certificate or starting the watchdog.
    #[error("{detail}")]
    Own { detail: String },
}

impl ProviderError {
    /// The error for a call that a provider does not support.
    pub fn unsupported(provider: &ProviderAddress, call: &'static str) -> ProviderError {
        ProviderError::Unsupported { provider: provider.clone(), call }
    }
}

impl StartFailure {
    /// Attaches the last lines of the plugin's standard error, if this variant has a field for
    /// them.
    pub(crate) fn with_stderr(mut self, text: &str) -> StartFailure {
        match &mut self {
            StartFailure::ExitedEarly { stderr, .. }
            | StartFailure::BadHandshake { stderr, .. }
            | StartFailure::Connect { stderr, .. }
            | StartFailure::TimedOut { stderr, .. } => *stderr = text.into(),
            _ => {}
        }
        self
    }
}

fn tail(stderr: &str) -> String {
    match stderr.trim_end() {
        "" => String::new(),
        text => format!("\nIts output:\n{text}"),
    }
}
