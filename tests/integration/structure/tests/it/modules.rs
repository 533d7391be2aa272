//! The modules of a crate, and which others each one names.

use crate::tokens::{is_word, tokens};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

pub(crate) type Path<'a> = Vec<&'a str>;

#[derive(Default)]
struct Module<'a> {
    /// Every path in the module, as it is written.
    paths: Vec<Path<'a>>,
    /// The names that `use` declares, or `*`, with their paths.
    imports: Vec<(&'a str, Path<'a>)>,
    /// The names of the module's own items.
    items: BTreeSet<&'a str>,
}

#[derive(Default)]
pub(crate) struct Modules<'a>(BTreeMap<Path<'a>, Module<'a>>);

impl<'a> Modules<'a> {
    /// Reads a crate's files, whose paths are relative to `src`.
    pub(crate) fn new(files: &'a [(PathBuf, String)]) -> Self {
        let mut modules = Modules::default();
        for (file, text) in files {
            let mut path: Path<'a> = file
                .iter()
                .map(|segment| segment.to_str().unwrap().trim_end_matches(".rs"))
                .collect();
            if path == ["lib"] || path == ["main"] || path.ends_with(&["mod"]) {
                path.pop();
            }
            modules.read(&path, &mut tokens(text).as_slice());
        }
        modules
    }

    /// Reads tokens up to the end of the module at `path`.
    fn read(&mut self, path: &Path<'a>, tokens: &mut &[&'a str]) {
        let mut module = Module::default();
        let mut depth = 0;
        loop {
            match **tokens {
                ["mod", name, "{", ..] => {
                    *tokens = &tokens[3..];
                    self.read(&[path, &[name][..]].concat(), tokens);
                }
                ["use", first, ..] if is_word(first) || first == "{" => {
                    *tokens = &tokens[1..];
                    let imports = use_tree(Vec::new(), tokens);
                    module.paths.extend(imports.iter().map(|(_, path)| path.clone()));
                    if depth == 0 {
                        module.imports.extend(imports);
                    }
                }
                [first, "::", ..] if is_word(first) => module.paths.push(segments(tokens)),
                [] => break,
                [token, ref rest @ ..] => {
                    *tokens = rest;
                    match token {
                        "}" if depth == 0 => break,
                        "}" => depth -= 1,
                        "{" => depth += 1,
                        "const" | "enum" | "fn" | "static" | "struct" | "trait" | "type"
                            if depth == 0 =>
                        {
                            module.items.extend(rest.first());
                        }
                        _ => {}
                    }
                }
            }
        }
        self.0.insert(path.clone(), module);
    }

    /// Each path in the crate, with the module that contains it and the module that defines what it
    /// names.
    pub(crate) fn uses(&self) -> impl Iterator<Item = (&Path<'a>, &Path<'a>, Path<'a>)> {
        self.0.iter().flat_map(move |(user, module)| {
            module
                .paths
                .iter()
                .filter_map(move |path| Some((user, path, self.resolve(user.clone(), path, 0)?)))
        })
    }

    /// Follows a path from the module `at`, through re-exports. Returns nothing if an import leads
    /// nowhere in the crate.
    fn resolve(&self, mut at: Path<'a>, path: &[&'a str], followed: usize) -> Option<Path<'a>> {
        let Some((&name, rest)) = path.split_first() else { return Some(at) };
        match name {
            "crate" => at.clear(),
            "super" => _ = at.pop(),
            "self" => {}
            _ if self.0.contains_key(&[&at, &[name][..]].concat()) => at.push(name),
            _ if name == "*" || self.0.get(&at)?.items.contains(name) => return Some(at),
            // A name that is neither defined nor imported here comes from a macro or another crate.
            _ => return self.follow_import(&at, path, followed).or((followed == 0).then_some(at)),
        }
        self.resolve(at, rest, followed)
    }

    fn follow_import(&self, at: &Path<'a>, path: &[&'a str], followed: usize) -> Option<Path<'a>> {
        // Glob imports may lead in a circle.
        if followed >= 5 {
            return None;
        }
        self.0[at].imports.iter().find_map(|(name, source)| {
            let path = match *name {
                "*" => [&source[..source.len() - 1], path].concat(),
                _ if *name == path[0] => [source, &path[1..]].concat(),
                _ => return None,
            };
            self.resolve(at.clone(), &path, followed + 1)
        })
    }
}

/// Takes the words of a path such as `a::b::c`.
fn segments<'a>(tokens: &mut &[&'a str]) -> Path<'a> {
    let mut path = Vec::new();
    while let [word, rest @ ..] = *tokens
        && (is_word(word) || *word == "*")
    {
        path.push(*word);
        *tokens = rest.strip_prefix(&["::"]).unwrap_or(rest);
        if tokens.len() == rest.len() {
            break;
        }
    }
    path
}

/// Takes a tree such as `a::{b, c as d}`, and returns the names that it declares with their paths.
fn use_tree<'a>(mut path: Path<'a>, tokens: &mut &[&'a str]) -> Vec<(&'a str, Path<'a>)> {
    path.extend(segments(tokens).into_iter().filter(|segment| *segment != "self"));
    match **tokens {
        ["as", name, ref rest @ ..] => {
            *tokens = rest;
            vec![(name, path)]
        }
        ["{", ..] => {
            let mut imports = Vec::new();
            while tokens[0] != "}" {
                *tokens = &tokens[1..];
                if tokens[0] != "}" {
                    imports.extend(use_tree(path.clone(), tokens));
                }
            }
            *tokens = &tokens[1..];
            imports
        }
        _ => Vec::from_iter(path.last().map(|name| (*name, path.clone()))),
    }
}
