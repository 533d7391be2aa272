//! Mirrors in a directory.

use super::PackageLocation;
use crate::install::layout::parse_archive_name;
use crate::install::platform::Platform;
use crate::install::version::Version;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use values::address::ProviderAddress;

/// All versions of a provider that a mirror has, for any platform. Entries that do not look like
/// packages are skipped.
pub(in crate::install) fn versions(
    root: &Path,
    provider: &ProviderAddress,
) -> io::Result<BTreeSet<Version>> {
    Ok(packages(root, provider)?.into_iter().map(|(version, ..)| version).collect())
}

/// A version's package for a platform. An unpacked package is preferred to an archive.
pub(in crate::install) fn package(
    root: &Path,
    provider: &ProviderAddress,
    version: &Version,
    platform: &Platform,
) -> io::Result<Option<PackageLocation>> {
    let fitting =
        packages(root, provider)?.into_iter().filter(|(package_version, package_platform, _)| {
            package_version == version && package_platform == platform
        });
    Ok(fitting
        .map(|(.., location)| location)
        .min_by_key(|location| matches!(location, PackageLocation::Packed(_))))
}

/// All packages of a provider. A missing mirror is an error, so that the next source is not used
/// silently.
fn packages(
    root: &Path,
    provider: &ProviderAddress,
) -> io::Result<Vec<(Version, Platform, PackageLocation)>> {
    let mut found = entries(root)?;
    for part in [&provider.host, &provider.namespace, &provider.ty] {
        for (name, path) in std::mem::take(&mut found) {
            if name.eq_ignore_ascii_case(part) && path.is_dir() {
                found.extend(entries(&path)?);
            }
        }
    }
    let mut packages = Vec::new();
    for (name, path) in found {
        if let Some((version, platform)) = parse_archive_name(&name, provider)
            && path.is_file()
        {
            packages.push((version, platform, PackageLocation::Packed(path)));
        } else if let Ok(version) = name.parse::<Version>()
            && path.is_dir()
        {
            for (name, path) in entries(&path)? {
                if let Ok(platform) = name.parse()
                    && path.is_dir()
                {
                    packages.push((version.clone(), platform, PackageLocation::Unpacked(path)));
                }
            }
        }
    }
    Ok(packages)
}

/// The names and paths of a folder's entries, sorted.
fn entries(folder: &Path) -> io::Result<BTreeSet<(String, PathBuf)>> {
    let name_and_path =
        |entry: std::fs::DirEntry| (entry.file_name().to_string_lossy().into_owned(), entry.path());
    std::fs::read_dir(folder)?.map(|entry| entry.map(name_and_path)).collect()
}
