//! Fingerprints that show which changes are the same in several estates.
//!
//! Changes that look alike may differ in a sensitive value, an unknown or write-only argument, a
//! provisioner or an action. A change with any of these has no fingerprint, so a fingerprint also
//! cannot confirm a guess of a secret.

use super::ChangeReport;
use crate::diff::{Change, Paths};
use crate::json::{Escape, Json, with_stack};
use crate::plan_view::PlanView;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::saved_plan::ChangeKey;
use engine_model::saved_plan::inputs::PlanInputs;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// The fingerprints of a plan's changes. Their JSON field is stored next to those of the plan's
/// `StepReport`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Fingerprints {
    #[serde(rename = "fingerprints", default)]
    by_address: BTreeMap<String, String>,
}

/// Which values of an object its fingerprint covers.
#[derive(Clone, Copy, PartialEq)]
enum Extent {
    Changed,
    All,
}

impl Fingerprints {
    /// Computes them from a plan and its recorded inputs.
    pub fn from_plan(view: &PlanView<'_>, inputs: &PlanInputs) -> Fingerprints {
        let writers: BTreeSet<_> = inputs.written_files().map(|(at, _)| at.config()).collect();
        let actions = &view.plan.changes.actions;
        let has_only_planned_values = |change: &&ResourceInstanceChange| {
            change.deposed.is_none()
                && view.import(change).is_none()
                && !inputs.changes.contains_key(&ChangeKey::from_change(change).to_string())
                && !change.dependencies.iter().any(|on| writers.contains(on))
                && [true, false]
                    .iter()
                    .all(|before| actions.at(&change.address, *before).next().is_none())
        };
        let fingerprints =
            view.shown_changes().into_iter().filter(has_only_planned_values).filter_map(|change| {
                let extent =
                    if change.action == Action::Update { Extent::Changed } else { Extent::All };
                let mut hash = Sha256::new();
                let difference = view.difference(change, Paths::All);
                add(&change.provider.to_string(), &difference, extent, &mut hash)?;
                Some((change.address.to_string(), STANDARD.encode(hash.finalize())))
            });
        Fingerprints { by_address: fingerprints.collect() }
    }

    pub(crate) fn get(&self, change: &ChangeReport) -> Option<&str> {
        if change.deposed.is_some() {
            return None;
        }
        self.by_address.get(&change.address).map(String::as_str)
    }
}

/// Hashes the old and new form of a named value. `None` if that would include a secret.
fn add(name: &str, change: &Change, extent: Extent, hash: &mut Sha256) -> Option<()> {
    let Change { before, after, unknown, before_sensitive, after_sensitive, .. } = change;
    let is_left_out = match extent {
        Extent::Changed => before == after && before_sensitive == after_sensitive,
        Extent::All => change.is_null(),
    };
    if is_left_out && change.before_explicit == change.after_explicit && !unknown.marks_any() {
        return Some(());
    }
    // A schema marks a sensitive attribute even if it is not set.
    if (change.is_before_sensitive() || change.is_after_sensitive()) && !change.is_null() {
        return None;
    }
    hash.update(format!(
        "{name:?} {} {} {}(",
        change.before_explicit,
        change.after_explicit,
        change.is_unknown()
    ));
    let mut length = 0;
    for side in [before, after] {
        match side {
            Json::Object(_) => hash.update("{},"),
            Json::Array(elements) => {
                length = length.max(elements.len());
                hash.update("[],");
            }
            _ => hash.update(side.to_text(Escape::Html) + ","),
        }
    }
    for key in change.all_keys() {
        with_stack(|| add(&key, &change.key(&key), extent, hash))?;
    }
    // An element has no name, so its other values and its neighbours say which one changes.
    let extent = if length > 1 { Extent::All } else { extent };
    for at in 0..length {
        with_stack(|| add(&at.to_string(), &change.elements(Some(at), Some(at)), extent, hash))?;
    }
    hash.update(")");
    Some(())
}
