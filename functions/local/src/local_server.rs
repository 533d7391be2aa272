//! Lets commands find the `plumb serve` that is running for their repository.
//!
//! The server writes its address to a file and keeps that file locked. A file that is not locked is
//! ignored, so a token never goes to an address that a killed server left behind or that somebody
//! committed.

use crate::failure::Failure;
use crate::project;
use crate::session::Session;
use crate::working_directory::STORE;
use project_settings::secrets::Secret;
use project_settings::{Project, StoreTable};
use run_model::deployment::OBJECT;
use run_step::environment::local::LocalDeployment;
use std::fs::{File, TryLockError};
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

const ADDRESS_FILE: &str = "address";
/// The folder in a state bucket under which `plumb setup` puts the records of a server.
pub(crate) const RECORDS_PREFIX: &str = "plumbline/";

/// The folder of the server for the project at `root`.
pub(crate) fn folder(root: &Path) -> PathBuf {
    root.join(STORE).join("serve")
}

/// Whether the session's project has settings for a server, running or not.
pub(crate) fn is_set_up(session: &Session) -> bool {
    project::locate(&session.directory.path, &session.environment).is_ok_and(|(root, project)| {
        LocalDeployment::new(project, folder(&root)).settings().exists()
    })
}

/// Whether a project with records in S3 is used with `plumb serve`, and not with a stack: it has
/// the prefix that `plumb setup` gives a server, or this clone has only a server's settings.
pub(crate) fn is_chosen(root: &Path, project: &Project) -> bool {
    matches!(&project.store, StoreTable::S3(table) if table.prefix.starts_with(RECORDS_PREFIX))
        || folder(root).join(OBJECT).exists() && !root.join(STORE).join(OBJECT).exists()
}

/// The user's name as a principal of the server. Falls back to the account's, because containers
/// and cron jobs often set neither `USER` nor `LOGNAME`.
pub(crate) fn principal(session: &Session) -> String {
    let uid = rustix::process::getuid().as_raw();
    let account = || operating_system::user_name(uid);
    session
        .environment
        .get("USER")
        .or_else(|| session.environment.get("LOGNAME"))
        .map(str::to_owned)
        .or_else(account)
        .unwrap_or_else(|| format!("uid-{uid}"))
}

/// Publishes the server's address until the returned file is dropped.
///
/// # Errors
/// If the file cannot be written.
pub(crate) fn announce(local: &LocalDeployment, mut address: SocketAddr) -> io::Result<File> {
    match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    let mut file = File::create(local.folder.join(ADDRESS_FILE))?;
    file.lock()?;
    file.write_all(address.to_string().as_bytes())?;
    Ok(file)
}

pub(crate) fn is_running(local: &LocalDeployment) -> bool {
    locked_address_file(local).is_some()
}

fn locked_address_file(local: &LocalDeployment) -> Option<File> {
    let file = File::open(local.folder.join(ADDRESS_FILE)).ok()?;
    matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)).then_some(file)
}

/// A running server.
pub(crate) struct LocalServer {
    /// The server's base URL.
    pub(crate) url: String,
    deployment: LocalDeployment,
}

impl LocalServer {
    /// The server of the session's project, if one is listening on a loopback address.
    pub(crate) fn find(session: &Session) -> Option<LocalServer> {
        let (root, project) =
            project::locate(&session.directory.path, &session.environment).ok()?;
        let deployment = LocalDeployment::new(project, folder(&root));
        let mut file = locked_address_file(&deployment)?;
        let mut text = String::new();
        file.read_to_string(&mut text).ok()?;
        let address =
            text.parse::<SocketAddr>().ok().filter(|address| address.ip().is_loopback())?;
        Some(LocalServer { url: format!("http://{address}"), deployment })
    }

    /// The token of the principal with the user's name, if `url` is this server's.
    ///
    /// # Errors
    /// If the token file is unreadable or invalid.
    pub(crate) fn token(&self, session: &Session, url: &str) -> Result<Option<Secret>, Failure> {
        if url.trim_end_matches('/') != self.url {
            return Ok(None);
        }
        self.deployment
            .token(&principal(session))
            .map_err(|error| Failure::from_error("Failed to read your token", &error))
    }
}
