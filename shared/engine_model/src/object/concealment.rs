//! The [`Marks::CONCEALED`] mark on objects: how it passes through providers, and how it is stored
//! and shown.
//!
//! The mark only affects display. Equality of values ignores it, and code that tests marks to
//! decide what to plan or apply must ignore it too.

use crate::hashing::HashSet;
use std::collections::BTreeSet;
use values::{Marks, Path, PathStep, Value};

/// The first step of a concealed path in [`HiddenPaths::to_list`]. No attribute has this name.
const CONCEALED_STEP: &str = "(concealed)";
/// A shorter secret is recognized only as a whole string, because it would be found inside
/// unrelated words.
const MIN_SUBSTRING_LENGTH: usize = 6;

/// The paths of a value that people must not see.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HiddenPaths {
    /// Paths that are sensitive in Terraform's sense.
    pub sensitive: Vec<Path>,
    /// Paths that are only hidden from people, because they came from a sensitive output of another
    /// state.
    pub concealed: Vec<Path>,
}

impl HiddenPaths {
    pub fn from_value(value: &Value) -> HiddenPaths {
        let mut hidden = HiddenPaths::default();
        if value.deep_marks().is_empty() {
            return hidden;
        }
        for (path, marks) in value.marked_paths() {
            if marks.is_sensitive() {
                hidden.sensitive.push(path.clone());
            }
            if marks.contains(Marks::CONCEALED) {
                hidden.concealed.push(path);
            }
        }
        hidden
    }

    pub fn is_empty(&self) -> bool {
        self.sensitive.is_empty() && self.concealed.is_empty()
    }

    /// Whether `path` is one of these paths, or is below one.
    pub fn hides(&self, path: &Path) -> bool {
        self.sensitive.iter().chain(&self.concealed).any(|hidden| path.starts_with(hidden))
    }

    /// Marks these paths in `value`.
    pub fn mark(&self, value: &Value) -> Value {
        let sensitive = self.sensitive.iter().map(|path| (path, Marks::SENSITIVE));
        let concealed = self.concealed.iter().map(|path| (path, Marks::CONCEALED));
        value.mark_paths(sensitive.chain(concealed))
    }

    /// Adds the paths that only `other` has.
    pub fn add(&mut self, other: &HiddenPaths) {
        add_missing(&mut self.sensitive, &other.sensitive);
        add_missing(&mut self.concealed, &other.concealed);
    }

    /// Both kinds as one list, which is how saved plans and fingerprints store them.
    pub fn to_list(&self) -> Vec<Path> {
        let mut list = self.sensitive.clone();
        for path in &self.concealed {
            let prefix = PathStep::Attribute(CONCEALED_STEP.into());
            list.push(Path([prefix].into_iter().chain(path.0.iter().cloned()).collect()));
        }
        list
    }

    /// The inverse of [`HiddenPaths::to_list`].
    pub(crate) fn from_list(list: Vec<Path>) -> HiddenPaths {
        let mut hidden = HiddenPaths::default();
        for path in list {
            match path.0.split_first() {
                Some((PathStep::Attribute(name), rest)) if &**name == CONCEALED_STEP => {
                    hidden.concealed.push(Path(rest.to_vec()));
                }
                _ => hidden.sensitive.push(path),
            }
        }
        hidden
    }
}

fn add_missing(paths: &mut Vec<Path>, more: &[Path]) {
    let known: HashSet<Path> = paths.iter().cloned().collect();
    paths.extend(more.iter().filter(|path| !known.contains(*path)).cloned());
}

fn has_concealed(value: &Value) -> bool {
    value.deep_marks().contains(Marks::CONCEALED)
}

fn concealed_paths(value: &Value) -> Vec<Path> {
    if !has_concealed(value) {
        return Vec::new();
    }
    value
        .marked_paths()
        .into_iter()
        .filter(|(_, marks)| marks.contains(Marks::CONCEALED))
        .map(|(path, _)| path)
        .collect()
}

/// Adds `marks` to `value` at the paths that are concealed in `source`.
pub fn mark_like(value: &Value, source: &Value, marks: Marks) -> Value {
    value.mark_paths(concealed_paths(source).iter().map(|path| (path, marks)))
}

/// Conceals the parts of `after` that are concealed in `before` and have not changed. A plan may
/// not know that they are secrets, as when a variable came from a deployment before and comes from
/// the command line now.
pub fn keep_marks(before: &Value, after: &Value) -> Value {
    let plain = |path: &Path, of: &Value| path.get(of).map(|part| part.unmark_deep());
    let mut paths = concealed_paths(before);
    paths.retain(|path| plain(path, before) == plain(path, after));
    after.mark_paths(paths.iter().map(|path| (path, Marks::CONCEALED)))
}

/// Marks the concealed parts as sensitive. For display only: never evaluate with the result.
pub fn as_sensitive(value: &Value) -> Value {
    mark_like(value, value, Marks::SENSITIVE)
}

/// Conceals the computed attributes that repeat a concealed argument, such as `tags_all` or the
/// `output` of `terraform_data`. A mark cannot pass through a provider, so the values are compared.
pub fn mark_copies(config: &Value, object: Value) -> Value {
    let Some(arguments) = config.as_map() else { return object };
    if !has_concealed(config) {
        return object;
    }
    let mut texts = SecretTexts::default();
    for path in concealed_paths(config) {
        texts.add(path.get(config));
    }
    // Skip booleans and unknown values, which are often equal by chance.
    let is_source = |argument: &&Value| {
        has_concealed(argument) && argument.is_known() && argument.as_bool().is_none()
    };
    let sources: Vec<_> =
        arguments.values().filter(is_source).map(|source| (source.unmark_deep(), source)).collect();
    object.map_children(&mut |step, attribute| {
        let is_set = Path(vec![step.clone()]).get(config).is_some_and(|set| !set.is_null());
        if is_set || attribute.is_null() {
            return attribute.clone();
        }
        let plain = attribute.unmark_deep();
        match sources.iter().find(|(source, _)| *source == plain) {
            Some((_, source)) => mark_like(attribute, source, Marks::CONCEALED),
            None => texts.mark(attribute, Marks::CONCEALED),
        }
    })
}

/// Secret strings, for searching values that no mark has reached.
#[derive(Clone, Default)]
pub(crate) struct SecretTexts(pub(crate) BTreeSet<String>);

impl SecretTexts {
    /// Adds every string in a value, also as `jsonencode` escapes it.
    pub(crate) fn add(&mut self, secret: Option<Value>) {
        let mut open = Vec::from_iter(secret);
        while let Some(value) = open.pop() {
            if let Some(text) = value.as_str().filter(|text| !text.is_empty()) {
                let json = values::json::encode(&value).unwrap_or_default();
                let escaped = json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
                self.0.extend(escaped.into_iter().chain([text]).map(str::to_owned));
            }
            value.for_each_child(|_, child| open.push(child.clone()));
        }
    }

    /// Adds `marks` to every string that is or contains a secret.
    pub(crate) fn mark(&self, value: &Value, marks: Marks) -> Value {
        if self.0.is_empty() {
            return value.clone();
        }
        let mut paths = Vec::new();
        let mut open = vec![(Path::root(), value.clone())];
        while let Some((path, value)) = open.pop() {
            value.for_each_child(|step, child| open.push((path.child(step), child.clone())));
            if value.as_str().is_some_and(|text| self.occurs_in(text)) {
                paths.push(path);
            }
        }
        value.mark_paths(paths.iter().map(|path| (path, marks)))
    }

    fn occurs_in(&self, text: &str) -> bool {
        let mut long = self.0.iter().filter(|secret| secret.len() >= MIN_SUBSTRING_LENGTH);
        self.0.contains(text) || long.any(|secret| text.contains(secret))
    }
}
