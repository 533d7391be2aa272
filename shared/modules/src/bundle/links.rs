//! Checks the links in an archive, and replaces them with copies of their targets.

use super::{Bounds, BundleError, BundleFile};
use std::collections::BTreeMap;
use std::path::{Component, Path};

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

/// Replaces every link to a file or folder with a copy. Returns the other links, which are broken
/// or point outside the archive.
///
/// # Errors
/// If the copies exceed the limits.
pub(super) fn follow(
    files: &mut BTreeMap<String, BundleFile>,
    links: &BTreeMap<String, Link>,
    bounds: Bounds,
) -> Result<Vec<String>, BundleError> {
    let bytes = files.values().map(|file| file.content.len() as u64).sum();
    let mut copier = Copier { files, links, bounds, bytes, followed: 0, copies: Vec::new() };
    let mut left_out = Vec::new();
    for link in links.keys() {
        let before = copier.copies.len();
        copier.copy(link, link, &[])?;
        if copier.copies.len() == before {
            left_out.push(link.clone());
        }
    }
    let copies = copier.copies;
    files.extend(copies);
    Ok(left_out)
}

/// Collects the copies that replace links, within the limits.
struct Copier<'a> {
    files: &'a BTreeMap<String, BundleFile>,
    links: &'a BTreeMap<String, Link>,
    bounds: Bounds,
    bytes: u64,
    /// The number of links followed. It is limited too, because they need not lead to any file.
    followed: u64,
    copies: Vec<(String, BundleFile)>,
}

impl Copier<'_> {
    /// Copies a link's target to `to`. `outer` has the links to folders that led to this link.
    fn copy(&mut self, link: &str, to: &str, outer: &[&str]) -> Result<(), BundleError> {
        self.followed += 1;
        self.check_bounds()?;
        let Some(target) = resolve(link, self.links) else { return Ok(()) };
        if let Some(file) = self.files.get(&target) {
            return self.add(to.to_owned(), file);
        }
        let folder = format!("{target}/");
        let chain = [outer, &[link]].concat();
        // A link to an enclosing folder would contain itself.
        if chain.len() > CHAIN || chain.iter().any(|link| link.starts_with(&folder)) {
            return Ok(());
        }
        let moved = |path: &str| format!("{to}/{}", &path[folder.len()..]);
        for (path, file) in below(self.files, &folder) {
            self.add(moved(path), file)?;
        }
        for (path, _) in below(self.links, &folder) {
            self.copy(path, &moved(path), &chain)?;
        }
        Ok(())
    }

    fn add(&mut self, path: String, file: &BundleFile) -> Result<(), BundleError> {
        self.bytes += file.content.len() as u64;
        self.copies.push((path, file.clone()));
        self.check_bounds()
    }

    fn check_bounds(&self) -> Result<(), BundleError> {
        let entries = self.followed.max((self.files.len() + self.copies.len()) as u64);
        if self.bytes > self.bounds.bytes {
            Err(BundleError::TooLarge { limit: self.bounds.bytes, unit: "bytes" })
        } else if entries > self.bounds.entries {
            Err(BundleError::TooLarge { limit: self.bounds.entries, unit: "entries" })
        } else {
            Ok(())
        }
    }
}

/// The entries below a folder, whose path ends with a slash.
fn below<'a, T>(
    entries: &'a BTreeMap<String, T>,
    folder: &str,
) -> impl Iterator<Item = (&'a String, &'a T)> {
    entries.range(folder.to_owned()..).take_while(move |(path, _)| path.starts_with(folder))
}

/// A link's final target, or `None` if it leaves the archive or forms a cycle.
pub(super) fn resolve(path: &str, links: &BTreeMap<String, Link>) -> Option<String> {
    let mut at = path.to_owned();
    for _ in 0..CHAIN {
        let outermost = at
            .match_indices('/')
            .map(|(end, _)| end)
            .chain([at.len()])
            .find_map(|end| links.get_key_value(&at[..end]));
        let Some((name, link)) = outermost else { return Some(at) };
        // The target is empty if it is the archive's root.
        at = (link.target(name)? + &at[name.len()..]).trim_start_matches('/').to_owned();
    }
    None
}

/// Whether a link first climbs, at most to the root, and then only descends. If all links do that
/// and are in real folders, no chain of them leaves the root.
pub(super) fn is_confined(link: &str, text: &str) -> bool {
    let parts = || Path::new(text).components().filter(|part| *part != Component::CurDir);
    let climbs = parts().take_while(|part| *part == Component::ParentDir).count();
    !text.is_empty()
        && climbs <= folders(link).count()
        && parts().skip(climbs).all(|part| matches!(part, Component::Normal(_)))
}

/// The folders above a path, outermost first.
pub(super) fn folders(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(at, _)| &path[..at])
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
