//! Resolves the directories of local modules as Terraform does.

use language::files::normal;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

/// Joins a path to a folder, resolving `.` and `..` without following links.
pub(super) fn clean_join(folder: &Path, relative: &str) -> PathBuf {
    normal(&folder.join(relative))
}

/// Resolves the links in a path relative to `root`. The result stays relative unless the path or a
/// link is absolute.
///
/// # Errors
/// If the path does not exist, or its links form a cycle.
pub(super) fn follow_links(root: &Path, path: &Path) -> io::Result<PathBuf> {
    follow_links_with(path, |next| {
        let next = root.join(next);
        fs::symlink_metadata(&next)?.is_symlink().then(|| fs::read_link(&next)).transpose()
    })
}

/// Like [`follow_links`]. `read_link` returns the text of the link at a path, if there is one.
pub(super) fn follow_links_with(
    path: &Path,
    read_link: impl Fn(&Path) -> io::Result<Option<PathBuf>>,
) -> io::Result<PathBuf> {
    const LINKS: usize = 255;
    let mut followed = 0;
    let mut done = PathBuf::new();
    let mut waiting: Vec<std::ffi::OsString> =
        path.components().rev().map(|part| part.as_os_str().to_owned()).collect();
    while let Some(part) = waiting.pop() {
        let part = Path::new(&part);
        match part.components().next() {
            None | Some(Component::CurDir) => continue,
            Some(Component::RootDir) => {
                done = PathBuf::from("/");
                continue;
            }
            Some(Component::ParentDir) => {
                let last = done.components().next_back();
                match last {
                    Some(Component::Normal(_)) => {
                        done.pop();
                    }
                    Some(Component::RootDir) => {}
                    _ => done.push(".."),
                }
                continue;
            }
            Some(_) => {}
        }
        let next = done.join(part);
        if let Some(target) = read_link(&next)? {
            followed += 1;
            if followed > LINKS {
                return Err(io::Error::other("too many levels of symbolic links"));
            }
            waiting.extend(target.components().rev().map(|part| part.as_os_str().to_owned()));
        } else {
            done = next;
        }
    }
    Ok(if done.as_os_str().is_empty() { PathBuf::from(".") } else { done })
}
