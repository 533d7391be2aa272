//! The [`Marks::CONCEALED`] mark on objects: how it passes through providers, and how it is stored
//! and shown.
//!
//! The mark only affects display. Equality of values ignores it, and code that tests marks to
//! decide what to plan or apply must ignore it too.

use super::kept;
use std::collections::BTreeSet;
use values::{Marks, Path, PathStep, Value};

/// The first step of a path that is concealed instead of sensitive, in a list that holds both
/// kinds. No attribute has this name, so a release that does not know the mark ignores the path.
/// Records store the two kinds separately.
pub(crate) const CONCEALED_STEP: &str = "(concealed)";
/// A shorter secret is recognized only as a whole string, because it would be found inside
/// unrelated words.
const MIN_SUBSTRING_LENGTH: usize = 6;

/// Encodes a value's marked paths as one list, for stored objects and saved plans.
pub fn stored_paths(marked: impl IntoIterator<Item = (Path, Marks)>) -> Vec<Path> {
    let mut sensitive = Vec::new();
    let mut concealed = Vec::new();
    for (path, marks) in marked {
        if marks.is_sensitive() {
            sensitive.push(path.clone());
        }
        if marks.contains(Marks::CONCEALED) {
            let prefix = PathStep::Attribute(CONCEALED_STEP.into());
            concealed.push(Path([prefix].into_iter().chain(path.0).collect()));
        }
    }
    sensitive.extend(concealed);
    sensitive
}

/// Decodes one entry of a list of stored paths.
pub fn marked_path(stored: &Path) -> (Path, Marks) {
    match stored.0.split_first() {
        Some((PathStep::Attribute(name), rest)) if &**name == CONCEALED_STEP => {
            (Path(rest.to_vec()), Marks::CONCEALED)
        }
        _ if kept::is_mark(stored) => (stored.clone(), Marks::NONE),
        _ => (stored.clone(), Marks::SENSITIVE),
    }
}

/// Whether a stored path is sensitive in Terraform's sense.
pub fn is_sensitive_path(stored: &Path) -> bool {
    marked_path(stored).1.is_sensitive()
}

/// Adds the marks of a list of stored paths.
pub fn mark_stored(value: &Value, stored: &[Path]) -> Value {
    let marked: Vec<_> = stored.iter().map(marked_path).collect();
    value.mark_paths(marked.iter().map(|(path, marks)| (path, *marks)))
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
