//! Replaces the links in an archive with copies of their targets.

use super::{Bounds, BundleError, BundleFile};
use std::collections::BTreeMap;

/// The maximum length of a chain of links.
const CHAIN: usize = 16;

/// The target of a link.
pub(super) enum Link {
    /// Another entry.
    Entry(String),
    /// A path relative to the link's folder.
    Relative(String),
    /// A target that cannot be in the archive.
    Nowhere,
}

impl Link {
    /// The direct target of the link at `path`, or `None` if that is outside the archive.
    pub(super) fn target(&self, path: &str) -> Option<String> {
        match self {
            Link::Entry(target) => Some(target.clone()),
            Link::Relative(relative) => join(path, relative),
            Link::Nowhere => None,
        }
    }
}

/// Replaces every link to a file or folder with a copy. Returns the other links, which are broken or point outside the
/// archive.
///
/// # Errors
/// If the copies exceed the limits.
pub(super) fn follow(
    files: &mut BTreeMap<String, BundleFile>,
    links: &BTreeMap<String, Link>,
    bounds: Bounds,
) -> Result<Vec<String>, BundleError> {
    // Links to files go first, so that the copy of a linked folder includes the links in it.
    let is_to_file =
        |path: &&String| resolve(path, links).is_some_and(|to| files.contains_key(&to));
    let (to_files, others): (Vec<_>, Vec<_>) = links.keys().partition(is_to_file);
    copy(files, &to_files, links, bounds)?;
    copy(files, &others, links, bounds)
}

/// Copies the targets of some links, and returns the links whose target does not exist.
fn copy(
    files: &mut BTreeMap<String, BundleFile>,
    paths: &[&String],
    links: &BTreeMap<String, Link>,
    bounds: Bounds,
) -> Result<Vec<String>, BundleError> {
    let mut bytes: u64 = files.values().map(|file| file.content.len() as u64).sum();
    let mut copies: Vec<(String, BundleFile)> = Vec::new();
    let mut left_out = Vec::new();
    for &path in paths {
        let target = resolve(path, links);
        let mut leads_to_files = false;
        for (copy, file) in target.iter().flat_map(|target| copied(path, target, files)) {
            leads_to_files = true;
            bytes += file.content.len() as u64;
            if bytes > bounds.bytes {
                return Err(BundleError::TooLarge { limit: bounds.bytes, unit: "bytes" });
            }
            if (files.len() + copies.len()) as u64 >= bounds.entries {
                return Err(BundleError::TooLarge { limit: bounds.entries, unit: "entries" });
            }
            copies.push((copy, file.clone()));
        }
        if !leads_to_files {
            left_out.push(path.clone());
        }
    }
    files.extend(copies);
    Ok(left_out)
}

/// The files that following a link yields, with their new paths.
fn copied<'a>(
    link: &'a str,
    target: &str,
    files: &'a BTreeMap<String, BundleFile>,
) -> impl Iterator<Item = (String, &'a BundleFile)> + use<'a> {
    let whole = files.get(target).map(|file| (link.to_owned(), file));
    let folder = format!("{target}/");
    // A link to an enclosing folder would contain itself.
    let inside = link.starts_with(&folder);
    let from = folder.clone();
    let below = files.range(from..).take_while({
        let folder = folder.clone();
        move |(path, _)| path.starts_with(&folder) && !inside
    });
    let below = below.map(move |(path, file)| (format!("{link}/{}", &path[folder.len()..]), file));
    whole.into_iter().chain(below)
}

/// A link's final target, or `None` if it leaves the archive or forms a cycle.
pub(super) fn resolve(path: &str, links: &BTreeMap<String, Link>) -> Option<String> {
    let mut at = path.to_owned();
    for _ in 0..CHAIN {
        match links.get(&at) {
            None => return Some(at),
            Some(link) => at = link.target(&at)?,
        }
    }
    None
}

fn join(link: &str, relative: &str) -> Option<String> {
    if relative.starts_with('/') || relative.contains('\\') {
        return None;
    }
    let mut parts: Vec<&str> = link.split('/').collect();
    parts.pop();
    for part in relative.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop()?;
            }
            part => parts.push(part),
        }
    }
    Some(parts.join("/"))
}
