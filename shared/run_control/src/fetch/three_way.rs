//! Combines two sets of changes to the same files, as `git merge` does but without following
//! renames.

use bytes::Bytes;
use modules::bundle::{BundleFile, BundleFiles};
use similar::{Algorithm, DiffOp, DiffTag};
use std::collections::BTreeSet;
use std::ops::Range;

/// The most lines of a file that both sides may change. Comparing can take quadratic time.
const MAX_LINES: usize = 20_000;

/// Replaces a range of the ancestor's lines.
#[derive(PartialEq)]
struct Edit<'a> {
    old: Range<usize>,
    new: &'a [&'a [u8]],
}

/// The files of `ancestor` with the changes of both `sides`. `None` if those conflict.
pub(super) fn merge(ancestor: &BundleFiles, sides: [&BundleFiles; 2]) -> Option<BundleFiles> {
    let paths: BTreeSet<&str> =
        sides.iter().flat_map(|side| side.iter()).map(|(path, _)| path).collect();
    let mut merged = BundleFiles::default();
    for path in paths {
        let old = ancestor.get(path);
        let [ours, theirs] = sides.map(|side| side.get(path));
        let file = match changed_side(old, [ours, theirs]) {
            Some(file) => file.cloned(),
            None => Some(merge_file(old?, [ours?, theirs?])?),
        };
        merged.extend(file.map(|file| (path.to_owned(), file)));
    }
    for link in sides.iter().flat_map(|side| side.link_texts().keys()) {
        let old = ancestor.link_texts().get(link);
        let text = changed_side(old, sides.map(|side| side.link_texts().get(link)))?;
        merged.add_link_texts(text.map(|text| (link.clone(), text.clone())));
    }
    Some(merged)
}

/// The side that differs from `old`, if any does. `None` if both do, in different ways.
fn changed_side<T: PartialEq>(old: T, [ours, theirs]: [T; 2]) -> Option<T> {
    if ours == old { Some(theirs) } else { (theirs == old || theirs == ours).then_some(ours) }
}

fn merge_file(old: &BundleFile, sides: [&BundleFile; 2]) -> Option<BundleFile> {
    let content = match changed_side(&old.content, sides.map(|side| &side.content)) {
        Some(content) => content.clone(),
        None => merge_lines(&lines(old)?, [&lines(sides[0])?, &lines(sides[1])?])?,
    };
    let executable = changed_side(old.executable, sides.map(|side| side.executable))?;
    Some(BundleFile { content, executable })
}

/// `None` for a binary file, a placeholder or a very long text.
fn lines(file: &BundleFile) -> Option<Vec<&[u8]>> {
    let lines = file.content.split_inclusive(|byte| *byte == b'\n');
    let lines: Vec<&[u8]> = lines.take(MAX_LINES + 1).collect();
    (lines.len() <= MAX_LINES && !file.content.contains(&0)).then_some(lines)
}

/// Edits conflict unless an unchanged line lies between them, or they are the same.
fn merge_lines<'a>(old: &'a [&'a [u8]], sides: [&'a [&'a [u8]]; 2]) -> Option<Bytes> {
    let edits_of = |new: &'a [&'a [u8]]| {
        let operations = similar::capture_diff_slices(Algorithm::Myers, old, new);
        // Count the lines instead of reading an operation's indexes, which are exact only on the
        // side where it has lines.
        let mut in_old = 0;
        let mut in_new = 0;
        operations.into_iter().filter_map(move |operation: DiffOp| {
            let old = in_old..in_old + operation.old_range().len();
            let added = in_new..in_new + operation.new_range().len();
            in_old = old.end;
            in_new = added.end;
            (operation.tag() != DiffTag::Equal).then(|| Edit { old, new: &new[added] })
        })
    };
    let mut edits: Vec<Edit<'_>> = sides.into_iter().flat_map(edits_of).collect();
    edits.sort_by_key(|edit| edit.old.start);
    edits.dedup();
    if edits.windows(2).any(|pair| pair[1].old.start <= pair[0].old.end) {
        return None;
    }
    let mut merged = Vec::new();
    let mut next = 0;
    for edit in edits {
        merged.extend_from_slice(&old[next..edit.old.start]);
        merged.extend_from_slice(edit.new);
        next = edit.old.end;
    }
    merged.extend_from_slice(&old[next..]);
    Some(merged.concat().into())
}
