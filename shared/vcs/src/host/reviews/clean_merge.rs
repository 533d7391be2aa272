//! Proves that a merge commit at GitHub only combines its parents, so that the person who made it
//! has changed nothing.
//!
//! Its committer and signature cannot show that: GitHub also signs the conflict resolutions that
//! people type into its editor.

use crate::host::api::Api;
use crate::host::github_compare;
use run_model::host_error::HostError;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The most files that GitHub lists in a comparison.
const COMPARED_FILES: usize = 300;

#[derive(Deserialize)]
struct Compared {
    files: Option<Vec<ChangedFile>>,
}

#[derive(Deserialize)]
struct ChangedFile {
    filename: String,
    previous_filename: Option<String>,
    /// Absent if the file is binary, or its change is large.
    patch: Option<String>,
}

/// The changed paths, each with its patch if the file was edited in place and GitHub shows how.
type Changes = BTreeMap<String, Option<String>>;

/// Replaces consecutive lines of a file.
#[derive(PartialEq)]
struct Edit<'a> {
    /// The number of the first line that is removed, or before which the new ones are inserted.
    start: usize,
    removed: usize,
    added: Vec<&'a str>,
    lacks_last_newline: bool,
}

/// Whether `merge` has exactly the changes of both parents, and those do not conflict. False if
/// that cannot be shown.
pub(super) async fn is_clean(
    api: &Api,
    repository: &str,
    merge: &str,
    [first, second]: [&str; 2],
) -> Result<bool, HostError> {
    let mut diffs = Vec::new();
    for (base, head) in [(second, first), (first, second), (second, merge), (first, merge)] {
        diffs.extend(changes(api, &github_compare::path(repository, base, head)).await?);
    }
    let [by_first, by_second, from_second, from_first] = &diffs[..] else { return Ok(false) };
    // If only one parent has changed a path, the merge must not differ from that parent.
    let is_explained =
        |path: &String| match (by_first.contains_key(path), by_second.contains_key(path)) {
            (true, true) => is_combined(path, [by_first, by_second, from_second]) == Some(true),
            (true, false) => !from_first.contains_key(path),
            (false, true) => !from_second.contains_key(path),
            (false, false) => false,
        };
    Ok(from_first.keys().chain(from_second.keys()).all(is_explained))
}

/// `None` if GitHub does not list them all.
async fn changes(api: &Api, path: &str) -> Result<Option<Changes>, HostError> {
    let files = match api.get(path).await {
        Ok(Compared { files }) => files.filter(|files| files.len() < COMPARED_FILES),
        Err(error) if error.is_retryable() => return Err(error),
        Err(error) => {
            tracing::warn!(%error, "cannot list the changes of a merge");
            None
        }
    };
    let Some(files) = files else { return Ok(None) };
    let mut changes = Changes::new();
    for ChangedFile { filename, previous_filename, patch } in files {
        if let Some(old) = previous_filename {
            changes.insert(old, None);
            changes.insert(filename, None);
        } else {
            changes.insert(filename, patch);
        }
    }
    Ok(Some(changes))
}

/// Whether the merge adds exactly the first parent's edits of a file to the second parent's
/// version. `None` if they conflict, or a patch is missing.
fn is_combined(path: &str, changes: [&Changes; 3]) -> Option<bool> {
    let [by_first, by_second, from_second] =
        changes.map(|patches| edits(patches.get(path)?.as_deref()?));
    let mut by_first = by_first?;
    let by_second = by_second?;
    for edit in &mut by_first {
        let mut start = edit.start;
        for other in &by_second {
            if other.start + other.removed < edit.start {
                start = (start + other.added.len()).checked_sub(other.removed)?;
            } else if other.start <= edit.start + edit.removed {
                return None;
            }
        }
        edit.start = start;
    }
    Some(by_first == from_second?)
}

/// Parses the hunks of a unified diff. `None` if it is malformed or empty.
fn edits(patch: &str) -> Option<Vec<Edit<'_>>> {
    let mut edits = Vec::<Edit<'_>>::new();
    let mut number = 0;
    let mut previous = "@";
    for line in patch.split_terminator('\n') {
        let (sign, text) = line.split_at_checked(1)?;
        if matches!(sign, "-" | "+") && !matches!(previous, "-" | "+") {
            edits.push(Edit {
                start: number,
                removed: 0,
                added: Vec::new(),
                lacks_last_newline: false,
            });
        }
        match sign {
            "@" => number = first_line(text)?,
            " " => number += 1,
            "-" => {
                edits.last_mut()?.removed += 1;
                number += 1;
            }
            "+" => edits.last_mut()?.added.push(text),
            "\\" if previous == "+" => edits.last_mut()?.lacks_last_newline = true,
            "\\" => continue,
            _ => return None,
        }
        previous = sign;
    }
    Some(edits).filter(|edits| !edits.is_empty())
}

/// The line of the old file at which a hunk starts. The header of a hunk without old lines names
/// the line before it.
fn first_line(header: &str) -> Option<usize> {
    let old = header.strip_prefix("@ -")?.split(' ').next()?;
    let (start, count) = old.split_once(',').unwrap_or((old, "1"));
    Some(usize::try_from(start.parse::<u32>().ok()?).ok()? + usize::from(count == "0"))
}
