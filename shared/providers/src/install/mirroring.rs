//! Builds a mirror in a directory: package archives, and the index files that let a web server
//! offer it as a network mirror.

use super::blocking::blocking;
use super::error::InstallError;
use super::event::Authentication;
use super::hash::PackageHash;
use super::installer::Installer;
use super::layout;
use super::placing::{download_error, fetch};
use super::platform::Platform;
use super::source::{Expected, PackageLocation};
use super::staging::Staging;
use super::version::{Version, VersionConstraints};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use values::address::ProviderAddress;

impl Installer {
    /// The newest available version that matches the constraints.
    ///
    /// # Errors
    /// If there is none, or a source cannot be queried.
    pub async fn newest(
        &self,
        provider: &ProviderAddress,
        constraints: &VersionConstraints,
    ) -> Result<Version, InstallError> {
        let available = self.available(provider).await?;
        let newest = constraints.newest(&available.versions).cloned();
        newest.ok_or_else(|| super::installer::no_version(provider, constraints, &available))
    }

    /// Adds a version's archive to a mirror, replacing any existing one.
    ///
    /// # Errors
    /// If the archive cannot be fetched or does not match its published checksum. The mirror is
    /// then unchanged.
    pub async fn mirror_package(
        &self,
        mirror: &Path,
        provider: &ProviderAddress,
        version: &Version,
    ) -> Result<Authentication, InstallError> {
        let files = |path: &Path, source| InstallError::Files {
            provider: provider.clone(),
            path: path.display().to_string(),
            source,
        };
        let directory = layout::provider_directory(mirror, provider);
        let location = self.locate(provider, version).await?;
        let parent = directory.clone();
        let staging = blocking(move || Staging::new_in(&parent))
            .await
            .map_err(|error| files(&directory, error))?;
        let archive = staging.path().join("archive.zip");
        let expected = match location {
            PackageLocation::Remote { url, expected, .. } => {
                fetch(self.network.as_ref(), &url, &archive, self.limits)
                    .await
                    .map_err(|failure| download_error(provider, version, &archive, failure))?;
                expected
            }
            PackageLocation::Packed(packed) => {
                let from = packed.clone();
                let to = archive.clone();
                // Do not copy its permissions, because a web server must be able to read it.
                let copied =
                    blocking(move || io::copy(&mut File::open(from)?, &mut File::create(to)?));
                copied.await.map_err(|error| files(&packed, error))?;
                Expected::Anything
            }
            PackageLocation::Unpacked(package) => {
                let error = io::Error::other(
                    "it is an unpacked directory, and only archives can be mirrored",
                );
                return Err(files(&package, error));
            }
        };
        let unreadable = |error| files(&archive, error);
        let packed =
            hash_file(&archive, PackageHash::of_archive_bytes).await.map_err(unreadable)?;
        let wrong = |got: PackageHash, expected| InstallError::WrongPackage {
            provider: provider.clone(),
            version: Box::new(version.clone()),
            got: Box::new(got),
            expected,
        };
        let authentication = match expected {
            Expected::Listed { archive, signer, .. } => {
                if archive != packed {
                    return Err(wrong(packed, vec![archive]));
                }
                signer.map_or(Authentication::VerifiedChecksum, Authentication::Signed)
            }
            Expected::AnyOf(hashes) => {
                let unpacked =
                    hash_file(&archive, PackageHash::of_archive).await.map_err(unreadable)?;
                if !hashes.contains(&packed) && !hashes.contains(&unpacked) {
                    return Err(wrong(packed, hashes));
                }
                Authentication::VerifiedChecksum
            }
            Expected::Anything => Authentication::Unauthenticated,
        };
        let target = directory.join(layout::archive_name(provider, version, &self.platform));
        std::fs::rename(&archive, &target).map_err(|error| files(&target, error))?;
        Ok(authentication)
    }
}

/// A file or directory that could not be read or written during indexing, and the error.
type IndexError = (PathBuf, io::Error);

/// Writes the indexes of all packed packages in a mirror.
///
/// # Errors
/// The file or directory that cannot be read or written, and why.
pub async fn write_mirror_indexes(mirror: &Path) -> Result<(), (PathBuf, io::Error)> {
    let mirror_directory = mirror.to_owned();
    let mirror = mirror.to_owned();
    let written = tokio::task::spawn_blocking(move || {
        for host in &directories(&mirror)? {
            for namespace in &directories(host)? {
                for provider in &directories(namespace)? {
                    index(&mirror, provider)?;
                }
            }
        }
        Ok(())
    });
    written.await.unwrap_or_else(|error| Err((mirror_directory, io::Error::other(error))))
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> IndexError {
    let path = path.to_owned();
    |error| (path, error)
}

fn directories(parent: &Path) -> Result<Vec<PathBuf>, IndexError> {
    let entries = std::fs::read_dir(parent)
        .and_then(|entries| entries.collect::<io::Result<Vec<_>>>())
        .map_err(at(parent))?;
    let mut directories: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).collect();
    directories.retain(|path| path.is_dir());
    directories.sort();
    Ok(directories)
}

/// Writes the indexes of one provider.
fn index(mirror: &Path, directory: &Path) -> Result<(), IndexError> {
    let relative = directory.strip_prefix(mirror).ok().and_then(Path::to_str);
    // Skip directories that are not a provider's.
    let Some(Ok(provider)) = relative.map(str::parse::<ProviderAddress>) else {
        return Ok(());
    };
    let mut archives = BTreeMap::<Version, BTreeMap<Platform, String>>::new();
    for entry in std::fs::read_dir(directory).map_err(at(directory))? {
        let name = entry.map_err(at(directory))?.file_name();
        let Some(name) = name.to_str() else { continue };
        if let Some((version, platform)) = layout::parse_archive_name(name, &provider) {
            archives.entry(version).or_default().insert(platform, name.to_owned());
        }
    }
    if archives.is_empty() {
        return Ok(());
    }
    let staging = Staging::new_in(directory).map_err(at(directory))?;
    // Replace each file atomically, because a client may be reading it.
    let write = |name: &str, content: &Value| {
        let staged = staging.path().join(name);
        let target = directory.join(name);
        let written = serde_json::to_string_pretty(content)
            .map_err(io::Error::from)
            .and_then(|text| std::fs::write(&staged, text));
        written.and_then(|()| std::fs::rename(&staged, &target)).map_err(at(&target))
    };
    let versions: Map<String, Value> =
        archives.keys().map(|version| (version.to_string(), json!({}))).collect();
    write("index.json", &json!({ "versions": versions }))?;
    for (version, platforms) in archives {
        let mut entries = Map::new();
        for (platform, name) in platforms {
            let archive = directory.join(&name);
            let hash = PackageHash::of_archive(&archive).map_err(at(&archive))?;
            let entry = json!({ "hashes": [hash.to_string()], "url": name });
            entries.insert(platform.to_string(), entry);
        }
        write(&format!("{version}.json"), &json!({ "archives": entries }))?;
    }
    Ok(())
}

/// Computes a checksum on a blocking thread.
async fn hash_file(
    file: &Path,
    hash: fn(&Path) -> io::Result<PackageHash>,
) -> io::Result<PackageHash> {
    let file = file.to_owned();
    blocking(move || hash(&file)).await
}
