//! Parses a package's address: the download method, the URL and its parameters.

use super::error::PackageError;
use language::module::SourceError;
use percent_encoding::percent_decode_str;
use std::fmt::{self, Write};
use values::quote::query_decoded;

/// Parameters whose values may be shown. Others may be, or carry, credentials.
const SHOWN_PARAMETERS: [&str; 9] = [
    "ref",
    "depth",
    "archive",
    "checksum",
    "version",
    "region",
    "aws_profile",
    "filename",
    "terraform-get",
];

/// A parsed URL. It is displayed without credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PackageUrl {
    /// The scheme, in lower case.
    pub(super) scheme: String,
    /// The user information before `@`, as written.
    pub(super) user: Option<String>,
    /// Host and port.
    pub(super) host: String,
    /// The path from its first slash, still percent-encoded.
    pub(super) path: String,
    /// Whether it is written as `HOST:PATH`. The path then need not start with a slash, because it
    /// may be relative to the user's home directory on the server.
    is_scp_form: bool,
    /// The query parameters, still percent-encoded.
    query: Vec<(String, String)>,
}

/// How a package is fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DownloadMethod {
    Http,
    Git,
    S3,
    File,
}

/// A parsed package address.
#[derive(Clone, Debug)]
pub(super) struct PackageAddress {
    pub(super) way: DownloadMethod,
    pub(super) url: PackageUrl,
}

impl PackageAddress {
    /// Parses an address in its normalized form, `[METHOD::]URL`.
    ///
    /// # Errors
    /// If the URL is invalid or its download method is unsupported.
    pub(super) fn parse(text: &str) -> Result<PackageAddress, PackageError> {
        let (forced, address) = split_forced(text);
        // For a `transport::address`, git starts a helper program, which could run any command.
        if forced == Some("git") && split_forced(address).0.is_some() {
            return Err(PackageError::GitTransport {
                transport: split_forced(address).0.unwrap_or_default().to_owned(),
            });
        }
        let url = match forced {
            Some("git") if is_scp_form(address) => PackageUrl::parse_scp_form(address)?,
            _ => PackageUrl::parse(address)?,
        };
        // Git takes the host from brackets after any `@`, even one in the path.
        if url.scheme == "ssh" && url.unescaped_path().contains("@[") {
            return Err(PackageError::InvalidUrl { url: masked(address) });
        }
        let way = match forced.unwrap_or(&url.scheme) {
            "http" | "https" => DownloadMethod::Http,
            "git" => DownloadMethod::Git,
            "s3" => DownloadMethod::S3,
            "file" => DownloadMethod::File,
            "gcs" => return Err(PackageError::NotSupported { way: "Google Cloud Storage" }),
            "hg" => return Err(PackageError::NotSupported { way: "Mercurial" }),
            other => return Err(PackageError::UnknownScheme { scheme: other.to_owned() }),
        };
        if way == DownloadMethod::Git && !GIT_SCHEMES.contains(&&*url.scheme) {
            return Err(PackageError::GitTransport { transport: url.scheme });
        }
        if way == DownloadMethod::Http && !matches!(&*url.scheme, "http" | "https") {
            return Err(PackageError::UnknownScheme { scheme: url.scheme });
        }
        Ok(PackageAddress { way, url })
    }
}

/// Git's built-in schemes. Any other would start a helper program.
const GIT_SCHEMES: [&str; 5] = ["https", "http", "ssh", "git", "file"];

/// Whether a git address is `HOST:PATH`, which means SSH. The host is often an alias from
/// `~/.ssh/config`. One that is the name of a scheme shows a mistyped URL instead.
fn is_scp_form(address: &str) -> bool {
    address.split_once(':').is_some_and(|(host, path)| {
        host.starts_with(|c: char| c.is_ascii_alphabetic())
            && host.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
            && !GIT_SCHEMES.contains(&&*host.to_lowercase())
            && !path.starts_with("//")
    })
}

fn split_forced(text: &str) -> (Option<&str>, &str) {
    match text.split_once("::") {
        Some((forced, rest))
            if !forced.is_empty() && forced.bytes().all(|b| b.is_ascii_alphanumeric()) =>
        {
            (Some(forced), rest)
        }
        _ => (None, text),
    }
}

impl PackageUrl {
    /// Reads a URL.
    ///
    /// # Errors
    /// If the URL is invalid.
    pub(super) fn parse(text: &str) -> Result<PackageUrl, PackageError> {
        let invalid = || PackageError::InvalidUrl { url: masked(text) };
        if text.chars().any(|c| c.is_control()) {
            return Err(invalid());
        }
        let text = text.split('#').next().unwrap_or_default();
        let (address, query) = text.split_once('?').unwrap_or((text, ""));
        let (scheme, rest) = address.split_once(':').ok_or_else(invalid)?;
        let Some(rest) = rest.strip_prefix("//") else {
            return Err(PackageError::UnknownScheme { scheme: scheme.to_lowercase() });
        };
        let (authority, path) = match rest.find('/') {
            Some(at) => rest.split_at(at),
            None => (rest, ""),
        };
        let (user, host) = match authority.rsplit_once('@') {
            Some((user, host)) => (Some(user.to_owned()), host),
            None => (None, authority),
        };
        if host.starts_with('-') {
            return Err(invalid());
        }
        let query = query.split('&').filter(|parameter| !parameter.is_empty()).map(|parameter| {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            (name.to_owned(), value.to_owned())
        });
        Ok(PackageUrl {
            scheme: scheme.to_lowercase(),
            user,
            host: host.to_owned(),
            path: path.to_owned(),
            is_scp_form: false,
            query: query.collect(),
        })
    }

    /// Reads `HOST:PATH` as an SSH address.
    fn parse_scp_form(text: &str) -> Result<PackageUrl, PackageError> {
        let invalid = || PackageError::InvalidUrl { url: masked(text) };
        let (host, rest) = text.split_once(':').ok_or_else(invalid)?;
        // For a `transport::address`, git starts a helper program.
        if rest.starts_with(':') {
            return Err(PackageError::GitTransport { transport: host.to_owned() });
        }
        // Terraform reads the host as a URL's scheme, and so passes it on in lower case.
        let url = PackageUrl::parse(&format!("ssh://{}/{rest}", host.to_lowercase()));
        let url = url.map_err(|_| invalid())?;
        let path = url.path.strip_prefix('/').unwrap_or_default().to_owned();
        if path.is_empty() || path.starts_with('-') {
            return Err(invalid());
        }
        Ok(PackageUrl { path, is_scp_form: true, ..url })
    }

    /// Removes a parameter from the URL and returns its value.
    pub(super) fn take(&mut self, name: &str) -> Option<String> {
        let at = self.query.iter().position(|(key, _)| query_decoded(key) == name)?;
        let (_, value) = self.query.remove(at);
        self.query.retain(|(key, _)| query_decoded(key) != name);
        Some(query_decoded(&value))
    }

    /// Appends a query parameter. The name and value must already be percent-encoded.
    pub(super) fn add(&mut self, name: &str, value: &str) {
        self.query.push((name.to_owned(), value.to_owned()));
    }

    /// The percent-decoded path.
    pub(super) fn unescaped_path(&self) -> String {
        unescaped(&self.path)
    }

    /// The percent-decoded user name and password.
    pub(super) fn credentials(&self) -> Option<(String, String)> {
        let user = self.user.as_deref()?;
        let (name, password) = user.split_once(':').unwrap_or((user, ""));
        Some((unescaped(name), unescaped(password)))
    }

    /// The parameters whose values must be hidden, as written in the URL.
    pub(super) fn hidden_parameters(&self) -> impl Iterator<Item = (&str, &str)> {
        self.query
            .iter()
            .filter(|(name, _)| !SHOWN_PARAMETERS.contains(&&**name))
            .map(|(name, value)| (&**name, &**value))
    }

    /// Whether the host is the machine itself.
    pub(super) fn is_loopback(&self) -> bool {
        let name = match self.host.strip_prefix('[') {
            Some(address) => address.split(']').next().unwrap_or_default(),
            None => self.host.split(':').next().unwrap_or_default(),
        };
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        let address = name.parse::<std::net::IpAddr>().ok();
        name == "localhost"
            || name.ends_with(".localhost")
            || address.is_some_and(|ip| {
                let ip = ip.to_canonical();
                ip.is_loopback() || ip.is_unspecified()
            })
            // DNS resolvers also accept shortened, decimal and hexadecimal IPv4 addresses.
            || (address.is_none() && name.bytes().all(|b| b.is_ascii_digit() || b == b'.'))
            || name.starts_with("0x")
    }

    /// The URL with user and password. Use it for requests, never for display.
    pub(super) fn with_credentials(&self) -> String {
        if self.is_scp_form {
            return format!("{}:{}", self.host, self.after_host());
        }
        let user = self.user.as_deref().map(|user| format!("{user}@")).unwrap_or_default();
        format!("{}://{user}{}{}", self.scheme, self.host, self.after_host())
    }

    /// The URL without user and password. Its query may still hold secrets, so never display it.
    pub(super) fn without_user(&self) -> String {
        PackageUrl { user: None, ..self.clone() }.with_credentials()
    }

    fn after_host(&self) -> String {
        let mut text = self.path.clone();
        for (at, (name, value)) in self.query.iter().enumerate() {
            let before = if at == 0 { '?' } else { '&' };
            // Writing into a string does not fail.
            let _ = write!(text, "{before}{name}={value}");
        }
        text
    }
}

impl fmt::Display for PackageUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&masked(&self.with_credentials()))
    }
}

/// Formats an address for display, masking passwords, tokens and unrecognized parameters.
pub fn masked(address: &str) -> String {
    let (before_query, query) = match address.split_once('?') {
        Some((before, query)) => (before, Some(query)),
        None => (address, None),
    };
    let mut shown = match before_query.split_once("://") {
        None => before_query.to_owned(),
        Some((scheme, rest)) => {
            let (authority, path) = match rest.find('/') {
                Some(at) => rest.split_at(at),
                None => (rest, ""),
            };
            match authority.rsplit_once('@') {
                None => before_query.to_owned(),
                Some((user, host)) => {
                    // An SSH user name is not secret, but an HTTPS one is often a token.
                    let user = match user.split_once(':') {
                        None if scheme.ends_with("ssh") => user.to_owned(),
                        _ => "***".to_owned(),
                    };
                    format!("{scheme}://{user}@{host}{path}")
                }
            }
        }
    };
    let parameters = query.into_iter().flat_map(|query| query.split('&'));
    for (at, parameter) in parameters.enumerate() {
        shown.push(if at == 0 { '?' } else { '&' });
        match parameter.split_once('=') {
            Some((name, _)) if !SHOWN_PARAMETERS.contains(&name) => {
                shown.push_str(name);
                shown.push_str("=***");
            }
            _ => shown.push_str(parameter),
        }
    }
    shown
}

/// Explains why an address is invalid, without repeating it.
pub(super) fn describe_source_error(error: &SourceError) -> String {
    match error {
        SourceError::MaybeRelative { .. } => "it is not a supported module source".to_owned(),
        other => other.to_string(),
    }
}

/// Decodes a path, user name or password. Unlike `percent_decoded`, it keeps invalid escapes and
/// replaces invalid UTF-8. Unlike [`query_decoded`], it keeps `+`.
fn unescaped(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
