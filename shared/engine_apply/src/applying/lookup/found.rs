//! The result of looking for the object of a create.

use engine_model::object::Object;
use engine_model::record_format::body::Claim;
use language::diagnostics::Diagnostic;
use values::Value;

pub(crate) enum Lookup {
    Found(Box<MatchedObject>),
    Absent,
    NoKey,
    /// The provider refused to import an identity, which is how some providers report a missing
    /// object.
    Refused(Vec<Diagnostic>),
    /// The import failed, and a retry would not help.
    Inconclusive(Vec<Diagnostic>),
    /// The provider could not be reached.
    Failed(Vec<Diagnostic>),
}

/// An object as its provider imported and read it.
pub(crate) struct MatchedObject {
    pub(crate) object: Object,
    /// The ID that `plumb adopt` takes.
    pub(crate) id: Option<String>,
}

impl MatchedObject {
    /// The ID, unless it contains a value that the schema or the create's configuration marks as
    /// sensitive.
    pub(crate) fn shown_id(&self, claim: &Claim) -> Option<String> {
        let id = self.id.as_ref()?;
        let claimed = claim.marks.sensitive_paths.iter().filter_map(|path| path.to_path().ok());
        let by_schema = self.object.value.marked_paths().into_iter().map(|(path, _)| path);
        let value = self.object.value.unmark_deep();
        let mut secrets = claimed.chain(by_schema).filter_map(|path| path.get(&value));
        (!secrets.any(|secret| is_part_of(&secret, id))).then(|| id.clone())
    }
}

fn is_part_of(secret: &Value, id: &str) -> bool {
    let mut is_found = secret.as_str().is_some_and(|text| !text.is_empty() && id.contains(text));
    secret.for_each_child(|_, child| is_found |= is_part_of(child, id));
    is_found
}
