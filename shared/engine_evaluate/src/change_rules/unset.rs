//! The values of an object that its configuration does not set, such as the rules that other
//! resources add to a security group.

use super::changes_at;
use super::proposed::proposed_new;
use engine_model::unset::{Arguments, Setting};
use engine_model::value_paths::changed_paths;
use values::schema::Block;
use values::{Path, Value};

/// How an update treats a value for which it plans no new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Untouched {
    /// The provider carries it over.
    Kept,
    /// It is known only after the apply.
    Unknown,
}

impl Untouched {
    /// `None` if the update from `before` to `after` changes or removes the value at the path.
    pub fn at(path: &Path, before: &Value, after: &Value) -> Option<Untouched> {
        if prefixes(path).any(|prefix| prefix.get(after).is_some_and(|value| !value.is_known())) {
            return Some(Untouched::Unknown);
        }
        let parent = Path(path.0.split_last()?.1.to_vec()).get(after)?;
        (!parent.is_null() && !changes_at(path, before, after)).then_some(Untouched::Kept)
    }
}

/// The paths at which two reads of an object differ and the configuration sets nothing. They may
/// name keys of sensitive maps, so they must not be shown.
///
/// The schema does not say which blocks are computed. The caller must therefore check that the
/// provider leaves these values [untouched](Untouched).
pub fn changed_unset_paths(
    ty: &str,
    schema: &Block,
    config: &Value,
    old: &Value,
    new: &Value,
) -> Vec<Path> {
    if old == new {
        return Vec::new();
    }
    let [config, old, new] = [config, old, new].map(Value::unmark_deep);
    let arguments = Arguments::from_config(ty, &config);
    // A path cannot point into a set, so sets are compared whole. If merging the configuration with
    // each read gives back that read's own set, the two sets differ only in attributes that the
    // configuration does not set.
    let proposals = [&old, &new].map(|read| (read, proposed_new(schema, read, &config)));
    let is_computed =
        |path: &Path| proposals.iter().all(|(read, proposed)| !changes_at(path, read, proposed));
    let mut paths = changed_paths(None, &old, &new);
    paths.retain(|path| match arguments.at(ty, &path.0) {
        Setting::Partial => is_computed(path),
        setting => setting.is_left_to_others(),
    });
    paths
}

/// The path and the paths that lead to it, without the root.
fn prefixes(path: &Path) -> impl Iterator<Item = Path> {
    (1..=path.0.len()).map(|length| Path(path.0[..length].to_vec()))
}
