//! Addresses of remote module packages, including shorthands such as `github.com/user/repository`.

use std::fmt;
use std::sync::Arc;

use super::url::{self, escape_path, sorted_query};
use super::{SourceError, clean, split_subdirectory, subdirectory};

/// A module in a remote package, such as a Git repository or an archive.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RemoteModule {
    /// The package's normalized address: a URL, optionally prefixed with a fetch method such as
    /// `git::`.
    pub package: Arc<str>,
    /// The path inside the package, which may be a glob pattern. Empty for its root.
    pub subdirectory: Arc<str>,
}

/// The expansion of a shorthand address.
struct Detected {
    package: String,
    subdirectory: String,
}

impl RemoteModule {
    /// Parses an address, expanding shorthands.
    ///
    /// # Errors
    /// If no fetch method matches the address, or its subdirectory leads out of the package.
    pub fn parse(text: &str) -> Result<RemoteModule, SourceError> {
        let (package, inside) = split_subdirectory(text);
        let inside = subdirectory(&inside)?;
        let (forced, address) = split_forced(&package);
        if url::is_url(address) {
            return Ok(RemoteModule { package: package.into(), subdirectory: inside.into() });
        }
        let detected = detect(address)?
            .ok_or_else(|| SourceError::MaybeRelative { package: address.to_owned() })?;
        let (by_detection, address) = split_forced(&detected.package);
        let package = match forced.or(by_detection) {
            Some(forced) => format!("{forced}::{address}"),
            None => address.to_owned(),
        };
        Ok(RemoteModule {
            package: package.into(),
            subdirectory: join_subdirectories(&detected.subdirectory, &inside)?.into(),
        })
    }

    /// The module at `path` relative to this one, in the same package.
    ///
    /// # Errors
    /// If the path leads out of the package.
    pub fn below(&self, path: &str) -> Result<RemoteModule, SourceError> {
        let subdirectory = join_subdirectories(&self.subdirectory, path)?.into();
        Ok(RemoteModule { package: self.package.clone(), subdirectory })
    }
}

/// The subdirectory is written before the query.
impl fmt::Display for RemoteModule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.subdirectory.is_empty() {
            return f.write_str(&self.package);
        }
        match self.package.split_once('?') {
            Some((address, query)) => write!(f, "{address}//{}?{query}", self.subdirectory),
            None => write!(f, "{}//{}", self.package, self.subdirectory),
        }
    }
}

fn join_subdirectories(outer: &str, inner: &str) -> Result<String, SourceError> {
    if outer.is_empty() {
        subdirectory(inner)
    } else if inner.is_empty() {
        subdirectory(outer)
    } else {
        subdirectory(&clean(&format!("{outer}/{inner}")))
    }
}

/// Splits `git::https://…` into the forced fetch method, if any, and the address.
fn split_forced(text: &str) -> (Option<&str>, &str) {
    match text.split_once("::") {
        Some((forced, rest))
            if !forced.is_empty()
                && !rest.is_empty()
                && forced.bytes().all(|b| b.is_ascii_alphanumeric()) =>
        {
            (Some(forced), rest)
        }
        _ => (None, text),
    }
}

/// Expands a shorthand address. Returns `None` if the text is not one.
fn detect(text: &str) -> Result<Option<Detected>, SourceError> {
    let (address, query) = match text.split_once('?') {
        Some((address, query)) => (address, format!("?{query}")),
        None => (text, String::new()),
    };
    if address.starts_with("github.com/") {
        return github(address, &query).map(Some);
    }
    if let Some(package) = scp(text) {
        return Ok(Some(whole(package)));
    }
    if address.starts_with("bitbucket.org/") {
        return Ok(Some(whole(bitbucket(address, &query))));
    }
    if text.contains(".googleapis.com/") {
        return google_storage(text).map(Some);
    }
    if text.contains(".amazonaws.com/") {
        return s3(text).map(Some);
    }
    Ok(text.strip_prefix('/').map(|path| whole(format!("file:///{path}"))))
}

fn whole(package: String) -> Detected {
    Detected { package, subdirectory: String::new() }
}

/// Expands `github.com/user/repository/path`. Whatever follows the repository is the subdirectory.
fn github(address: &str, query: &str) -> Result<Detected, SourceError> {
    let mut parts = address.splitn(4, '/');
    let (Some(host), Some(user), Some(repository)) = (parts.next(), parts.next(), parts.next())
    else {
        return Err(SourceError::Other(
            "GitHub URLs should be github.com/username/repo".to_owned(),
        ));
    };
    let path = escape_path(&format!("{user}/{repository}"));
    let ending = git_ending(repository);
    Ok(Detected {
        package: format!("git::https://{host}/{path}{ending}{query}"),
        subdirectory: parts.next().unwrap_or_default().to_owned(),
    })
}

/// Bitbucket has hosted only Git repositories for years, so there is no need to ask its API for the
/// type.
fn bitbucket(address: &str, query: &str) -> String {
    format!("git::https://{}{}{query}", escape_path(address), git_ending(address))
}

fn git_ending(path: &str) -> &'static str {
    if path.ends_with(".git") { "" } else { ".git" }
}

/// Expands the scp-style address `git@host:path`.
fn scp(text: &str) -> Option<String> {
    let (user, rest) = text.split_once('@')?;
    let (host, path) = rest.split_once(':')?;
    let path = path.strip_prefix('/').unwrap_or(path);
    if user != "git" || host.is_empty() || path.is_empty() {
        return None;
    }
    let (path, query) = match path.split_once('?') {
        Some((path, query)) => (path, format!("?{}", sorted_query(query))),
        None => (path, String::new()),
    };
    Some(format!("git::ssh://git@{host}/{}{query}", escape_path(path)))
}

fn google_storage(text: &str) -> Result<Detected, SourceError> {
    let parts: Vec<&str> = text.splitn(5, '/').collect();
    match *parts.as_slice() {
        [_, _, version, bucket, object] => Ok(whole(format!(
            "gcs::https://www.googleapis.com/storage/{version}/{bucket}/{object}"
        ))),
        _ => Err(SourceError::Other("URL is not a valid GCS URL".to_owned())),
    }
}

/// Expands `bucket.s3.amazonaws.com/key` and similar forms to a path-style URL.
fn s3(text: &str) -> Result<Detected, SourceError> {
    let invalid = || SourceError::Other("URL is not a valid S3 URL".to_owned());
    let (host, path) = text.split_once('/').ok_or_else(invalid)?;
    let labels: Vec<&str> = host.split('.').collect();
    let package = match *labels.as_slice() {
        [region, _, _] => format!("s3::https://{region}.amazonaws.com/{path}"),
        [bucket, region, _, _] => format!("s3::https://{region}.amazonaws.com/{bucket}/{path}"),
        [bucket, "s3", region, _, _] => {
            format!("s3::https://s3.{region}.amazonaws.com/{bucket}/{path}")
        }
        _ => return Err(invalid()),
    };
    Ok(whole(package))
}
