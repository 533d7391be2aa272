//! Fetches packages by their download method.

mod github;
mod hosted;

pub use github::GITHUB;

use super::address::{DownloadMethod, PackageAddress, PackageUrl, describe_source_error, masked};
use super::checksum::Checksum;
use super::error::PackageError;
use super::folder::{self, LeftOut};
use super::git::GitProgram;
use super::http;
use super::objects::{ModuleObjects, ObjectLocation};
use crate::bundle::{ArchiveLayout, Bounds, BundleFiles};
use crate::reach::Reach;
use bytes::Bytes;
use bzip2::read::MultiBzDecoder;
use futures::future::BoxFuture;
use github::GitHubRevision;
use language::module::RemoteModule;
use lzma_rust2::XzReader;
use project_settings::secrets::Secret;
use providers::https::{Https, HttpsError, Netrc};
use providers::services::{HostName, Services};
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The size limit of a downloaded archive, which is held in memory.
const MAX_ARCHIVE_BYTES: u64 = 128 << 20;
/// The memory limit for decompressing xz, in KiB. A header can request 4 GiB; `xz -9` needs 65 MiB.
const XZ_MEMORY: u32 = 96 << 10;
/// The maximum number of `X-Terraform-Get` redirects.
const MAX_REDIRECTS: usize = 10;

/// Network clients. They are requested when a package first needs them, so a configuration with
/// only local modules needs none.
pub trait PackageClients: Send + Sync {
    /// The client for registry hosts.
    ///
    /// # Errors
    /// If the client cannot be created.
    fn services(&self) -> Result<Arc<Services>, PackageError>;
    /// The client for archives.
    fn https(&self) -> Arc<dyn Https>;
}

/// Clients that have already been created.
pub struct ReadyClients {
    /// The client for registry hosts.
    pub services: Arc<Services>,
    /// The client for archives.
    pub https: Arc<dyn Https>,
}

impl PackageClients for ReadyClients {
    fn services(&self) -> Result<Arc<Services>, PackageError> {
        Ok(self.services.clone())
    }
    fn https(&self) -> Arc<dyn Https> {
        self.https.clone()
    }
}

/// Where packages come from.
pub struct PackageSources<'a> {
    pub clients: Box<dyn PackageClients + 'a>,
    /// Users and passwords for archives and pages whose addresses have none.
    pub netrc: Netrc,
    /// The client for packages in S3.
    pub objects: Arc<dyn ModuleObjects>,
    /// The git program, if it is installed.
    pub git: Option<GitProgram>,
    /// The token for reading private GitHub repositories without git.
    pub github_token: Option<Secret>,
    /// Whether addresses may refer to this machine.
    pub reach: Reach,
    /// The size limits for a package.
    pub bounds: Bounds,
}

/// A package to fetch.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Package {
    pub(super) address: Arc<str>,
    pub(super) kind: PackageKind,
}

/// The kind of package that an address names.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum PackageKind {
    /// A module source, which selects its own download method.
    Source,
    /// The URL of an archive that a registry serves itself.
    Hosted {
        /// The registry, if it wants its token with the request.
        token_host: Option<HostName>,
    },
}

/// A supported archive format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ArchiveFormat {
    TarBz2,
    TarGz,
    TarXz,
    Zip,
}

/// The formats that Terraform supports, by file extension. Longer extensions come first.
const FORMATS: [(&str, Result<ArchiveFormat, SingleFile>); 11] = [
    ("tar.tbz2", Ok(ArchiveFormat::TarBz2)),
    ("tar.bz2", Ok(ArchiveFormat::TarBz2)),
    ("tar.gz", Ok(ArchiveFormat::TarGz)),
    ("tar.xz", Ok(ArchiveFormat::TarXz)),
    ("tgz", Ok(ArchiveFormat::TarGz)),
    ("txz", Ok(ArchiveFormat::TarXz)),
    ("tbz2", Ok(ArchiveFormat::TarBz2)),
    ("zip", Ok(ArchiveFormat::Zip)),
    ("bz2", Err(SingleFile("bzip2"))),
    ("gz", Err(SingleFile("gzip"))),
    ("xz", Err(SingleFile("xz"))),
];

/// A format that compresses a single file, and so cannot hold a package.
struct SingleFile(&'static str);

/// Determines the archive format from the extension, or from the `archive` parameter, which is
/// removed from the URL.
///
/// # Errors
/// If the format holds only a single file.
fn archive_format(url: &mut PackageUrl) -> Result<Option<ArchiveFormat>, PackageError> {
    let query_format = url.take("archive").filter(|value| !value.is_empty());
    let path = url.path.clone();
    let format = match &query_format {
        Some(value) => FORMATS.iter().find(|(name, _)| name == value),
        None => FORMATS
            .iter()
            .find(|(name, _)| path.strip_suffix(name).is_some_and(|before| before.ends_with('.'))),
    };
    match format {
        None => Ok(None),
        Some((_, Ok(format))) => Ok(Some(*format)),
        Some((_, Err(SingleFile(format)))) => Err(PackageError::SingleFile { format }),
    }
}

/// The result of fetching one address.
enum Fetched {
    /// A package, with the links that were left out of it.
    Package(LeftOut),
    /// A redirect to another address.
    Redirect(String),
}

impl PackageSources<'_> {
    /// Downloads one package into `to`, without installing the modules that it calls.
    pub async fn download(&self, package: &str, to: &Path) -> Result<(), PackageError> {
        let package = Package { address: package.into(), kind: PackageKind::Source };
        self.fetch(&package, to).await.map(drop)
    }

    /// Fetches a package into `to`, which must be an absolute path that does not exist yet.
    ///
    /// # Errors
    /// If it cannot be fetched, or is refused.
    pub(super) fn fetch<'a>(
        &'a self,
        package: &'a Package,
        to: &'a Path,
    ) -> BoxFuture<'a, Result<LeftOut, PackageError>> {
        Box::pin(async move {
            if let PackageKind::Hosted { token_host } = &package.kind {
                return self.fetch_hosted(&package.address, token_host.as_ref(), to).await;
            }
            let address = PackageAddress::parse(&package.address)?;
            let mut url = address.url.clone();
            let is_archive =
                address.way != DownloadMethod::Git && archive_format(&mut url)?.is_some();
            self.follow(&package.address, to).await.map_err(|source| {
                if is_archive {
                    source
                } else {
                    PackageError::Folder { url: url.to_string(), source: source.into() }
                }
            })
        })
    }

    async fn follow(&self, package: &str, to: &Path) -> Result<LeftOut, PackageError> {
        let mut package = package.to_owned();
        // The subdirectories named by each redirect, applied once the package is fetched.
        let mut inside: Vec<String> = Vec::new();
        let mut reach = self.reach;
        for _ in 0..=MAX_REDIRECTS {
            let address = PackageAddress::parse(&package)?;
            self.check_reach(&address, reach)?;
            let target = match self.fetch_one(address, to).await? {
                Fetched::Redirect(target) => target,
                Fetched::Package(mut left_out) => {
                    left_out.extend(self.narrow(to, &inside)?);
                    return Ok(left_out);
                }
            };
            let module =
                RemoteModule::parse(&target).map_err(|error| PackageError::InvalidSource {
                    address: masked(&target),
                    problem: describe_source_error(&error),
                })?;
            if !module.subdirectory.is_empty() {
                inside.push(module.subdirectory.to_string());
            }
            package = module.package.to_string();
            // An address from a server is not trusted with local files.
            reach = Reach::Networks;
        }
        Err(PackageError::TooManyRedirects { count: MAX_REDIRECTS + 1 })
    }

    /// Checks an address that came from a server.
    ///
    /// # Errors
    /// If it is invalid or not allowed.
    pub(super) fn check_remote(&self, package: &str) -> Result<(), PackageError> {
        self.check_reach(&PackageAddress::parse(package)?, Reach::Networks)
    }

    fn check_reach(&self, address: &PackageAddress, reach: Reach) -> Result<(), PackageError> {
        let is_file = address.way == DownloadMethod::File || address.url.scheme == "file";
        // Loopback is checked against the caller's own setting, not the stricter `reach` of a
        // redirect. On a user's own machine, a server may redirect to a loopback address, such as
        // that of a test server or mirror.
        let is_loopback = self.reach == Reach::Networks && address.url.is_loopback();
        if reach == Reach::Networks && (is_file || is_loopback) {
            return Err(PackageError::ThisMachine { address: address.url.to_string() });
        }
        // The other download methods refuse plain HTTP themselves.
        let is_clear = address.way == DownloadMethod::S3 && address.url.scheme != "https";
        if self.reach == Reach::Networks && is_clear {
            Err(HttpsError::Insecure(address.url.host.clone()).into())
        } else {
            Ok(())
        }
    }

    /// Fetches one address, without following `X-Terraform-Get` redirects.
    async fn fetch_one(&self, address: PackageAddress, to: &Path) -> Result<Fetched, PackageError> {
        let PackageAddress { way, mut url } = address;
        let checksum = url
            .take("checksum")
            .filter(|text| !text.is_empty())
            .map(|text| Checksum::parse(&text))
            .transpose()?;
        let format = match way {
            DownloadMethod::Git => {
                url.take("archive");
                None
            }
            _ => archive_format(&mut url)?,
        };
        if let Some(format) = format {
            let archive = self.archive(way, &url).await?;
            if let Some(checksum) = checksum {
                checksum.verify(&archive, &url.to_string())?;
            }
            return write_archive(format, &archive, self.bounds, to).map(Fetched::Package);
        }
        if checksum.is_some() {
            return Err(PackageError::InvalidChecksum {
                problem: "checksum cannot be specified for directory download".to_owned(),
            });
        }
        let left_out = match way {
            DownloadMethod::Http => {
                let target =
                    http::redirect_address(&*self.clients.https(), &self.netrc, &url).await?;
                return Ok(Fetched::Redirect(target));
            }
            DownloadMethod::Git if self.git.is_none() && self.reach == Reach::Networks => {
                let files = GitHubRevision::from_url(url, self)?.download().await?;
                files.write_to(to)?;
                files.left_out().to_vec()
            }
            DownloadMethod::Git => {
                let git = self.git.as_ref().ok_or(PackageError::NoGit)?;
                git.clone(&url, to, self.reach).await?;
                LeftOut::new()
            }
            DownloadMethod::S3 => {
                self.objects_under(&url).await?.write_to(to)?;
                LeftOut::new()
            }
            DownloadMethod::File => {
                let from = PathBuf::from(url.unescaped_path());
                match fs::metadata(&from) {
                    Ok(metadata) if metadata.is_dir() => {}
                    Ok(_) => {
                        return Err(PackageError::SourcePath("it must be a directory".to_owned()));
                    }
                    Err(error) => {
                        let problem = format!("{}: {error}", from.display());
                        return Err(PackageError::SourcePath(problem));
                    }
                }
                folder::copy(&from, to, self.bounds)?
            }
        };
        Ok(Fetched::Package(left_out))
    }

    async fn archive(&self, way: DownloadMethod, url: &PackageUrl) -> Result<Bytes, PackageError> {
        match way {
            DownloadMethod::S3 => {
                self.objects.get(&ObjectLocation::from_url(url)?, MAX_ARCHIVE_BYTES).await
            }
            DownloadMethod::File => {
                let path = url.unescaped_path();
                let length = fs::metadata(&path).map(|metadata| metadata.len());
                let content = length
                    .and_then(|length| {
                        if length > MAX_ARCHIVE_BYTES {
                            Err(std::io::ErrorKind::FileTooLarge.into())
                        } else {
                            fs::read(&path)
                        }
                    })
                    .map_err(|e| PackageError::SourcePath(format!("{path}: {e}")))?;
                Ok(content.into())
            }
            DownloadMethod::Http | DownloadMethod::Git => {
                http::get(&*self.clients.https(), &self.netrc, url, MAX_ARCHIVE_BYTES).await
            }
        }
    }

    /// Downloads all objects under a prefix, as if they were the files of a folder.
    async fn objects_under(&self, url: &PackageUrl) -> Result<BundleFiles, PackageError> {
        let location = ObjectLocation::from_url(url)?;
        let limit = usize::try_from(self.bounds.entries).unwrap_or(usize::MAX);
        let keys = self.objects.list(&location, limit).await?;
        let mut files = Vec::new();
        let mut bytes_left = self.bounds.bytes;
        let prefix = if location.key.ends_with('/') {
            location.key.clone()
        } else {
            format!("{}/", location.key)
        };
        for key in keys {
            // Skip folder markers, whose keys end in `/`.
            let Some(path) = key.strip_prefix(&prefix).filter(|path| !path.ends_with('/')) else {
                continue;
            };
            if path.is_empty() {
                continue;
            }
            let content = self.objects.get(&location.with_key(&key), bytes_left).await?;
            bytes_left = bytes_left.saturating_sub(content.len() as u64);
            files.push((path.to_owned(), content));
        }
        if files.is_empty() {
            return Err(PackageError::Objects(format!(
                "there are no objects under {:?} in the bucket {:?}",
                location.key, location.bucket
            )));
        }
        Ok(BundleFiles::from_entries(files, self.bounds)?)
    }

    /// Replaces the package with the subdirectory that the redirects named.
    fn narrow(&self, to: &Path, inside: &[String]) -> Result<LeftOut, PackageError> {
        // Remove escaping links first, because the subdirectory could itself link to anywhere on
        // this machine.
        let mut left_out = folder::remove_links_out(to, self.bounds)?;
        for path in inside.iter().rev() {
            let subdirectory = folder::subdirectory(to, path)?;
            let failed = |source| PackageError::Files { path: to.display().to_string(), source };
            let mut aside = to.as_os_str().to_owned();
            aside.push(".inside");
            let aside = PathBuf::from(aside);
            folder::remove(&aside).map_err(failed)?;
            fs::rename(to, &aside).map_err(failed)?;
            left_out.extend(folder::copy(&aside.join(subdirectory), to, self.bounds)?);
            folder::remove(&aside).map_err(failed)?;
        }
        Ok(left_out)
    }
}

/// Unpacks an archive into `to`.
fn write_archive(
    format: ArchiveFormat,
    archive: &[u8],
    bounds: Bounds,
    to: &Path,
) -> Result<LeftOut, PackageError> {
    let files = unpack(format, archive, bounds)?;
    if files.iter().next().is_none() {
        return Err(PackageError::EmptyArchive);
    }
    files.write_to(to)?;
    Ok(files.left_out().to_vec())
}

fn unpack(
    format: ArchiveFormat,
    archive: &[u8],
    bounds: Bounds,
) -> Result<BundleFiles, PackageError> {
    let tar = |tar: &mut dyn Read| BundleFiles::from_tar(tar, ArchiveLayout::Plain, bounds);
    Ok(match format {
        ArchiveFormat::TarBz2 => tar(&mut MultiBzDecoder::new(archive))?,
        ArchiveFormat::TarXz => tar(&mut XzReader::new_mem_limit(archive, true, XZ_MEMORY))?,
        ArchiveFormat::TarGz => BundleFiles::from_archive(archive, ArchiveLayout::Plain, bounds)?,
        ArchiveFormat::Zip => BundleFiles::from_zip(archive, bounds)?,
    })
}
