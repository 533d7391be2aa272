//! The glob patterns of `fileset`: `*` and `?` within a name, `[a-z]`, `{a,b}`, and `**` as a whole
//! segment for any number of directories. Names that start with a dot get no special treatment.

use super::limits::MAX_ELEMENTS;
use crate::files::{FileKind, FileSystem, OutsideRoots};
use std::collections::BTreeSet;
use std::io;
use std::path::{Component, Path, PathBuf};

/// The depth limit of `**`. Symbolic links can make a tree infinite.
const MAX_DEPTH: usize = 255;
/// The nesting limit of braces.
const MAX_BRACE_DEPTH: usize = 32;

#[derive(Debug, thiserror::Error)]
pub(super) enum GlobError {
    #[error("syntax error in pattern")]
    Syntax,
    #[error("more than {MAX_ELEMENTS} files match")]
    TooMany,
    #[error("more than {MAX_ELEMENTS} directories would have to be searched")]
    TooFar,
    #[error("directories exceed the limit of {MAX_DEPTH} nesting levels")]
    DeepDirectories,
    #[error("braces exceed the limit of {MAX_BRACE_DEPTH} nesting levels")]
    DeepBraces,
    #[error(transparent)]
    Outside(#[from] OutsideRoots),
}

/// `None` for a path that cannot be read. A path outside a confined disk is an error, because an
/// empty set would plan the destruction of everything that `for_each` made from it.
fn readable<T>(result: io::Result<T>) -> Result<Option<T>, OutsideRoots> {
    match result {
        Err(error) if OutsideRoots::is_cause_of(&error) => Err(OutsideRoots),
        result => Ok(result.ok()),
    }
}

/// The files that match a pattern below `base`, as paths relative to it. Unreadable paths are
/// skipped.
pub(super) fn files(
    files: &dyn FileSystem,
    base: &Path,
    pattern: &str,
) -> Result<Vec<PathBuf>, GlobError> {
    let literal = literal_ancestor(files, base)?;
    let wildcards = base.strip_prefix(literal).unwrap_or(base).to_string_lossy();
    let mut start = literal.to_path_buf();
    let mut segments: Vec<Segment> = Vec::new();
    for name in wildcards.split('/').chain(pattern.split('/')) {
        match name {
            "" | "." => {}
            ".." if segments.pop().is_some() => {}
            ".." => start = parent(&start),
            name => segments.push(Segment::parse(name)?),
        }
    }
    segments.dedup_by(|a, b| matches!((a, b), (Segment::Directories, Segment::Directories)));
    let mut walk = Walk { files, found: Vec::new(), searched: BTreeSet::new() };
    walk.descend(&start, &PathBuf::new(), &segments, 0)?;
    let mut paths = walk.found;
    if start != base {
        paths = paths.iter().map(|path| relative(&start.join(path), base)).collect();
    }
    paths.sort();
    paths.dedup();
    Ok(paths)
}

/// The leading part of `base` that is not a pattern: it has no wildcards, or names a directory.
fn literal_ancestor<'p>(files: &dyn FileSystem, base: &'p Path) -> Result<&'p Path, OutsideRoots> {
    for path in base.ancestors() {
        if !path.to_string_lossy().contains(['*', '?', '[', '{', '\\'])
            || readable(files.kind(path))? == Some(FileKind::Directory)
        {
            return Ok(path);
        }
    }
    Ok(base)
}

fn parent(path: &Path) -> PathBuf {
    match path.components().next_back() {
        Some(Component::Normal(_)) => path.parent().map_or_else(PathBuf::new, Path::to_path_buf),
        Some(Component::RootDir) => path.to_path_buf(),
        Some(Component::CurDir) | None => PathBuf::from(".."),
        _ => path.join(".."),
    }
}

/// Makes `path` relative to `base`, without accessing the file system.
fn relative(path: &Path, base: &Path) -> PathBuf {
    let normal = |p: &Path| -> Vec<PathBuf> {
        p.components()
            .filter(|c| !matches!(c, Component::CurDir))
            .map(|c| PathBuf::from(c.as_os_str()))
            .collect()
    };
    let path = normal(path);
    let base = normal(base);
    let common = path.iter().zip(&base).take_while(|(a, b)| a == b).count();
    let up = base.len() - common;
    let mut out: PathBuf = std::iter::repeat_n("..", up).collect();
    out.extend(path.iter().skip(common));
    out
}

enum Segment {
    /// `**`
    Directories,
    /// A name without wildcards.
    Literal(String),
    Pattern(Vec<Item>),
    /// The items before a syntax error. The segment matches nothing.
    Malformed(Vec<Item>),
}

enum Item {
    Char(char),
    /// `?`
    Any,
    /// `*`
    Star,
    Class {
        negative: bool,
        ranges: Vec<(char, char)>,
    },
    Choice(Vec<Vec<Item>>),
}

impl Segment {
    fn parse(name: &str) -> Result<Segment, GlobError> {
        if name == "**" {
            return Ok(Segment::Directories);
        }
        let chars: Vec<char> = name.chars().collect();
        let mut at = 0;
        let mut items = Vec::new();
        while at < chars.len() {
            match parse_item(&chars, &mut at, 0) {
                Err(GlobError::Syntax) => return Ok(Segment::Malformed(items)),
                item => items.push(item?),
            }
        }
        let literal = items.iter().map(|i| match i {
            Item::Char(c) => Some(*c),
            _ => None,
        });
        Ok(match literal.collect::<Option<String>>() {
            Some(name) => Segment::Literal(name),
            None => Segment::Pattern(items),
        })
    }
}

/// Parses one alternative in braces.
fn parse_choice(chars: &[char], at: &mut usize, depth: usize) -> Result<Vec<Item>, GlobError> {
    let mut items = Vec::new();
    while chars.get(*at).is_some_and(|c| !matches!(c, ',' | '}')) {
        items.push(parse_item(chars, at, depth)?);
    }
    Ok(items)
}

/// `depth` is the number of enclosing braces.
fn parse_item(chars: &[char], at: &mut usize, depth: usize) -> Result<Item, GlobError> {
    let c = *chars.get(*at).ok_or(GlobError::Syntax)?;
    *at += 1;
    Ok(match c {
        '*' => Item::Star,
        '?' => Item::Any,
        '\\' => {
            let escaped = *chars.get(*at).ok_or(GlobError::Syntax)?;
            *at += 1;
            Item::Char(escaped)
        }
        '[' => parse_class(chars, at)?,
        '{' if depth == MAX_BRACE_DEPTH => return Err(GlobError::DeepBraces),
        '{' => {
            let mut choices = vec![parse_choice(chars, at, depth + 1)?];
            loop {
                let separator = chars.get(*at).copied();
                *at += 1;
                match separator {
                    Some(',') => choices.push(parse_choice(chars, at, depth + 1)?),
                    Some(_) => break,
                    None => return Err(GlobError::Syntax),
                }
            }
            Item::Choice(choices)
        }
        c => Item::Char(c),
    })
}

fn parse_class(chars: &[char], at: &mut usize) -> Result<Item, GlobError> {
    let negative = chars.get(*at) == Some(&'^');
    if negative {
        *at += 1;
    }
    let mut ranges = Vec::new();
    loop {
        if chars.get(*at) == Some(&']') && !ranges.is_empty() {
            *at += 1;
            return Ok(Item::Class { negative, ranges });
        }
        let low = parse_class_char(chars, at)?;
        let high = if chars.get(*at) == Some(&'-') {
            *at += 1;
            parse_class_char(chars, at)?
        } else {
            low
        };
        ranges.push((low, high));
    }
}

fn parse_class_char(chars: &[char], at: &mut usize) -> Result<char, GlobError> {
    let mut c = *chars.get(*at).ok_or(GlobError::Syntax)?;
    *at += 1;
    match c {
        '\\' => {
            c = *chars.get(*at).ok_or(GlobError::Syntax)?;
            *at += 1;
        }
        '-' => return Err(GlobError::Syntax),
        _ => {}
    }
    Ok(c)
}

/// Matches the items against `name`, starting at each of the sorted positions `ends`. Returns every
/// position where a match can end.
fn match_lengths(items: &[Item], name: &[char], mut ends: Vec<usize>) -> Vec<usize> {
    for item in items {
        let Some(&shortest) = ends.first() else { break };
        let advance_if = |fits: &dyn Fn(char) -> bool| {
            ends.iter()
                .filter(|end| name.get(**end).copied().is_some_and(fits))
                .map(|end| end + 1)
                .collect()
        };
        ends = match item {
            Item::Star => (shortest..=name.len()).collect(),
            Item::Any => advance_if(&|_| true),
            Item::Char(expected) => advance_if(&|c| c == *expected),
            Item::Class { negative, ranges } => {
                advance_if(&|c| ranges.iter().any(|(l, h)| (*l..=*h).contains(&c)) != *negative)
            }
            Item::Choice(choices) => choices
                .iter()
                .flat_map(|choice| match_lengths(choice, name, ends.clone()))
                .collect::<BTreeSet<usize>>()
                .into_iter()
                .collect(),
        };
    }
    ends
}

fn matches(items: &[Item], name: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    match_lengths(items, &name, vec![0]).contains(&name.len())
}

/// Whether a name matches one segment of a module's subdirectory, in which braces are ordinary
/// characters. A malformed pattern matches nothing.
pub fn name_matches(pattern: &str, name: &str) -> bool {
    let chars: Vec<char> = pattern.chars().collect();
    let mut at = 0;
    let mut items = Vec::new();
    while let Some(&next) = chars.get(at) {
        if next == '{' {
            items.push(Item::Char(next));
            at += 1;
        } else {
            let Ok(item) = parse_item(&chars, &mut at, 0) else { return false };
            items.push(item);
        }
    }
    matches(&items, name)
}

/// Whether a pattern matches a relative path or a directory above it. `None` if it is malformed.
pub fn pattern_covers(pattern: &str, path: &Path) -> Option<bool> {
    Some(!matched_depths(pattern, path)?.is_empty())
}

/// Whether a pattern matches a whole relative path. A malformed one matches nothing.
pub fn path_matches(pattern: &str, path: &Path) -> bool {
    matched_depths(pattern, path).is_some_and(|depths| depths.contains(&path.iter().count()))
}

/// Each number of a path's first names that a pattern matches. `None` if it is malformed.
fn matched_depths(pattern: &str, path: &Path) -> Option<Vec<usize>> {
    let names: Vec<_> = path.iter().map(|name| name.to_string_lossy()).collect();
    // Each number of names that the segments so far can match, in ascending order.
    let mut ends: Vec<usize> = vec![0];
    for segment in pattern.split('/') {
        let Some(&shortest) = ends.first() else { break };
        let advance_if = |fits: &dyn Fn(&str) -> bool| -> Vec<usize> {
            ends.iter()
                .filter(|end| names.get(**end).is_some_and(|name| fits(name)))
                .map(|end| end + 1)
                .collect()
        };
        ends = match Segment::parse(segment).ok()? {
            Segment::Directories => (shortest..=names.len()).collect(),
            Segment::Literal(literal) => advance_if(&|name| name == literal),
            Segment::Pattern(items) => advance_if(&|name| matches(&items, name)),
            Segment::Malformed(_) => return None,
        };
    }
    Some(ends)
}

/// Whether Terraform reports a syntax error that follows `items`. It does so only if the name
/// continues after them, and never after a `*`.
fn reaches_error(items: &[Item], name: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    !items.iter().any(|item| matches!(item, Item::Star))
        && match_lengths(items, &name, vec![0]).iter().any(|end| *end < name.len())
}

struct Walk<'a> {
    files: &'a dyn FileSystem,
    found: Vec<PathBuf>,
    /// The directories already searched, each with the number of segments that were left. With
    /// several `**`, the same search can be reached in many ways.
    searched: BTreeSet<(PathBuf, usize)>,
}

impl Walk<'_> {
    fn add(&mut self, path: PathBuf) -> Result<(), GlobError> {
        self.found.push(path);
        if self.found.len() > MAX_ELEMENTS { Err(GlobError::TooMany) } else { Ok(()) }
    }

    /// Matches segments below `start`/`below`.
    fn descend(
        &mut self,
        start: &Path,
        below: &Path,
        segments: &[Segment],
        depth: usize,
    ) -> Result<(), GlobError> {
        if !self.searched.insert((below.to_owned(), segments.len())) {
            return Ok(());
        }
        if self.searched.len() > MAX_ELEMENTS {
            return Err(GlobError::TooFar);
        }
        let directory = start.join(below);
        let Some((first, rest)) = segments.split_first() else { return Ok(()) };
        if let Segment::Literal(name) = first {
            let path = below.join(name);
            return match (rest.is_empty(), readable(self.files.kind(&start.join(&path)))?) {
                (true, Some(FileKind::File)) => self.add(path),
                (false, Some(FileKind::Directory)) => self.descend(start, &path, rest, depth),
                _ => Ok(()),
            };
        }
        let directory = if directory.as_os_str().is_empty() { Path::new(".") } else { &directory };
        let Some(entries) = readable(self.files.read_directory(directory))? else { return Ok(()) };
        if let Segment::Directories = first {
            // `**` can also match zero directories.
            if !rest.is_empty() {
                self.descend(start, below, rest, depth)?;
            }
            for entry in &entries {
                let path = below.join(&entry.name);
                match entry.kind {
                    FileKind::File if rest.is_empty() => self.add(path)?,
                    FileKind::Directory if depth < MAX_DEPTH => {
                        self.descend(start, &path, segments, depth + 1)?;
                    }
                    FileKind::Directory => return Err(GlobError::DeepDirectories),
                    _ => {}
                }
            }
            return Ok(());
        }
        if let Segment::Malformed(items) = first
            && entries.iter().any(|entry| reaches_error(items, &entry.name.to_string_lossy()))
        {
            return Err(GlobError::Syntax);
        }
        let Segment::Pattern(items) = first else { return Ok(()) };
        for entry in &entries {
            if !entry.name.to_str().is_some_and(|name| matches(items, name)) {
                continue;
            }
            let path = below.join(&entry.name);
            match entry.kind {
                FileKind::File if rest.is_empty() => self.add(path)?,
                FileKind::Directory if !rest.is_empty() => {
                    self.descend(start, &path, rest, depth)?
                }
                _ => {}
            }
        }
        Ok(())
    }
}
