//! Programs that a step provides itself. Each is a script that starts this executable again, with
//! [`ARGUMENT`].

use super::function::FunctionEnvironment;
use backends::aws::eks_command::GetToken;

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use values::quote::shell_word;

/// The hidden argument that makes an executable call [`run`].
pub const ARGUMENT: &str = "__built-in";
/// The variable that names the socket to which [`BuiltIn::Terraform`] sends its call.
pub const SOCKET_VARIABLE: &str = "PLUMB_TERRAFORM_SOCKET";

#[derive(Clone, Copy, Debug)]
pub enum BuiltIn {
    /// `aws eks get-token`.
    Aws,
    /// The program that Terragrunt runs instead of Terraform. It passes each call on to the step.
    Terraform,
}

/// How a program was started.
#[derive(Debug, Serialize, Deserialize)]
pub struct Call {
    pub directory: PathBuf,
    pub arguments: Vec<String>,
    pub environment: BTreeMap<String, String>,
}

/// A program's standard output, or the error with which it fails.
pub type Reply = Result<String, String>;

impl BuiltIn {
    fn name(self) -> &'static str {
        match self {
            BuiltIn::Aws => "aws",
            BuiltIn::Terraform => "terraform",
        }
    }

    /// Writes the program's script into a folder, and returns its path.
    pub fn install(self, function: &FunctionEnvironment, folder: &Path) -> io::Result<PathBuf> {
        let program = function.watchdog.program.to_string_lossy().replace('\'', r"'\''");
        let mut script = "#!/bin/sh\n".to_owned();
        // The estate may have no region, and a token for EKS can be signed in any.
        if let (BuiltIn::Aws, Some(region)) = (self, function.stack_region()) {
            let region = shell_word(region);
            script += &format!("export AWS_DEFAULT_REGION=\"${{AWS_DEFAULT_REGION:-{region}}}\"\n");
        }
        script += &format!("exec '{program}' {ARGUMENT} {} \"$@\"\n", self.name());
        let path = folder.join(self.name());
        if std::fs::read(&path).is_ok_and(|content| content == script.as_bytes()) {
            return Ok(path);
        }
        std::fs::create_dir_all(folder)?;
        let mut staged = tempfile::NamedTempFile::new_in(folder)?;
        staged.write_all(script.as_bytes())?;
        staged.as_file().set_permissions(std::fs::Permissions::from_mode(0o755))?;
        staged.persist(&path)?;
        Ok(path)
    }
}

impl Call {
    /// `arguments` are those after [`ARGUMENT`].
    pub fn new(
        directory: PathBuf,
        arguments: &[OsString],
        environment: &[(OsString, OsString)],
    ) -> Call {
        let text = |text: &OsString| text.to_string_lossy().into_owned();
        Call {
            directory,
            arguments: arguments.iter().map(text).collect(),
            environment: environment
                .iter()
                .map(|(name, value)| (text(name), text(value)))
                .collect(),
        }
    }
}

/// Runs the program that the first argument names, as the whole work of a process. `now` is in
/// seconds since the epoch.
pub fn run(mut call: Call, now: i64) -> Reply {
    let name = (!call.arguments.is_empty()).then(|| call.arguments.remove(0));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(async {
        if name.as_deref() == Some(BuiltIn::Aws.name()) {
            let request = GetToken::parse(&call.arguments)?;
            return request.credential(&call.environment, now).await;
        }
        pass_on(&call).await.map_err(|error| format!("The step cannot be reached: {error}"))?
    })
}

async fn pass_on(call: &Call) -> io::Result<Reply> {
    let socket = call.environment.get(SOCKET_VARIABLE).ok_or(io::ErrorKind::NotFound)?;
    let mut stream = UnixStream::connect(socket).await?;
    let mut reply = Vec::new();
    stream.write_all(&serde_json::to_vec(call)?).await?;
    stream.shutdown().await?;
    stream.read_to_end(&mut reply).await?;
    Ok(serde_json::from_slice(&reply)?)
}

/// Writes a reply to the process's streams, and returns its exit code.
pub fn print(reply: Reply, mut output: impl Write, mut errors: impl Write) -> ExitCode {
    let written =
        reply.and_then(|text| write!(output, "{text}").map_err(|error| error.to_string()));
    match written {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            #[expect(clippy::let_underscore_must_use, reason = "no other output is left")]
            let _ = writeln!(errors, "{problem}");
            ExitCode::FAILURE
        }
    }
}
