//! Errors from fetching a module package.

use crate::bundle::BundleError;
use http::StatusCode;
use providers::https::HttpsError;
use retries::{advice, is_transient};
use std::io;

/// A package could not be fetched. The message contains no credentials.
#[derive(Debug, thiserror::Error)]
pub enum PackageError {
    /// An archive has no files.
    #[error(
        "the archive is empty, and using it as a module would destroy all of the module's resources. Publish the package again"
    )]
    EmptyArchive,
    /// A registry's own package is in no supported format.
    #[error(
        "the registry's package is not a zip, tar.gz, tar.xz or tar.bz2 archive. Publish it again"
    )]
    NotAnArchive,
    /// The network clients could not be created, or could not get a host's token.
    #[error("{0}")]
    Clients(String),
    /// A package that is not an archive, such as a folder or repository, could not be fetched.
    #[error("error downloading '{url}': {source}")]
    Folder {
        /// The URL, with credentials masked.
        url: String,
        source: Box<PackageError>,
    },
    /// The URL's scheme is unknown.
    #[error("download not supported for scheme '{scheme}'")]
    UnknownScheme { scheme: String },
    /// Terraform supports this download method, but Plumbline does not.
    #[error(
        "downloading modules from {way} is not supported; publish the module as an archive over HTTPS or in S3, or in a git repository"
    )]
    NotSupported {
        /// The method's name.
        way: &'static str,
    },
    /// The address is not a valid URL.
    #[error("{url:?} is not a supported download URL")]
    InvalidUrl {
        /// The URL, with credentials masked.
        url: String,
    },
    /// The git transport would start a helper program.
    #[error(
        "the git transport {transport:?} is not allowed, because it could run arbitrary commands; use https, ssh, http, git or file"
    )]
    GitTransport { transport: String },
    /// Git would treat a value as an option.
    #[error(
        "the {what} {value:?} must not start with a dash, because git would treat it as an option"
    )]
    GitOption {
        /// The parameter's name.
        what: &'static str,
        value: String,
    },
    /// Git is not installed.
    #[error(
        "git must be available and on the PATH; install it, or publish the module as a .zip or .tar.gz over HTTPS or in S3"
    )]
    NoGit,
    /// GitHub's archive of a repository lacks files, and they cannot be downloaded one by one.
    #[error(
        "GitHub's archive of this repository is incomplete: {0}. Remove export-ignore from its .gitattributes, or add a layer with git (GitLayerArn)"
    )]
    IncompleteArchive(String),
    /// Git failed.
    #[error("{program} exited with {code}: {output}")]
    Git {
        /// The path of the git program.
        program: String,
        /// The exit code, or a phrase such as "a signal" if there is none.
        code: String,
        /// Its standard error, with credentials masked.
        output: String,
    },
    /// The `sshkey` parameter is not valid base64.
    #[error("the sshkey parameter is not a base64-encoded private key")]
    InvalidSshKey,
    /// An address refers to this machine, but only remote addresses are allowed.
    #[error(
        "{address} refers to the machine that installs modules, which only a local configuration may do; use a remote address"
    )]
    ThisMachine {
        /// The address, with credentials masked.
        address: String,
    },
    /// The format compresses a single file, but a module is a folder.
    #[error("{format}-compressed files can only unarchive to a single file")]
    SingleFile {
        /// The name of the compression format.
        format: &'static str,
    },
    /// The archive is damaged, too large or unsafe to unpack.
    #[error(transparent)]
    Archive(#[from] BundleError),
    /// The archive does not match the checksum in its address.
    #[error("Checksums did not match for {url}.\nExpected: {expected}\nGot: {actual}")]
    ChecksumMismatch {
        /// The URL, with credentials masked.
        url: String,
        /// The expected checksum, in hexadecimal.
        expected: String,
        /// The actual checksum, in hexadecimal.
        actual: String,
    },
    /// The `checksum` parameter is invalid.
    #[error("invalid checksum: {problem}")]
    InvalidChecksum { problem: String },
    /// The HTTP request failed, or its response was not acceptable.
    #[error(transparent)]
    Https(#[from] HttpsError),
    /// The server returned an error status.
    #[error("bad response code: {}{}", .0.as_u16(), advice(.0.as_u16()))]
    Status(StatusCode),
    /// The server returned 403 because of a rate limit, as GitHub does.
    #[error(
        "bad response code: 403; the rate limit is exceeded. Try again later, or give the host a login, which has a higher limit"
    )]
    RateLimited,
    /// The server returned no source address.
    #[error("no source URL was returned")]
    NoSource,
    /// The server returned an invalid source address.
    #[error("the server returned {address:?}, which is not a valid module source: {problem}")]
    InvalidSource {
        /// The address, with credentials masked.
        address: String,
        problem: String,
    },
    /// There were too many `X-Terraform-Get` redirects.
    #[error("too many X-Terraform-Get redirects: {count}")]
    TooManyRedirects {
        /// How many were followed.
        count: usize,
    },
    /// The package could not be read from S3.
    #[error("{0}")]
    Objects(String),
    /// S3 did not respond, or returned a temporary error.
    #[error("{0}")]
    ObjectsUnanswered(String),
    /// A local source path is unreadable or is not a folder.
    #[error("source path error: {0}")]
    SourcePath(String),
    /// The subdirectory does not exist in the package.
    #[error("subdir {path:?} not found")]
    NoSubdirectory { path: String },
    /// The subdirectory pattern matches more than one path.
    #[error("subdir {path:?} matches multiple paths")]
    AmbiguousSubdirectory {
        /// The pattern.
        path: String,
    },
    /// Files cannot be written.
    #[error("{path}: {source}")]
    Files { path: String, source: io::Error },
}

impl PackageError {
    /// Whether a retry may succeed. Git failures never count, because git's output does not
    /// reliably give their cause.
    pub fn is_retryable(&self) -> bool {
        match self {
            PackageError::Folder { source, .. } => source.is_retryable(),
            PackageError::Https(error) => error.is_retryable(),
            PackageError::Status(status) => is_transient(status.as_u16()),
            PackageError::RateLimited | PackageError::ObjectsUnanswered(_) => true,
            _ => false,
        }
    }
}
