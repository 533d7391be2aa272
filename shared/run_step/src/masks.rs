//! Hides an estate's secrets in a plan that another function renders.
//!
//! Providers may repeat a secret in an attribute that is not marked sensitive. Only the planning
//! function knows the secrets, but it must not be able to edit the rendered text. It therefore
//! lists values to mask, which is no more than `sensitive()` can do.

use engine_model::plan::changes::Action;
use engine_model::plan::{ImportKey, Plan};
use records::{ArtifactStore, Key};
use redaction::Redactor;
use run_store::artifact::{self, ArtifactError};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashSet};
use values::{Marks, Path, Value};

/// The digests of the strings in a plan that contain a secret.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Masks(BTreeSet<String>);

impl Masks {
    pub fn from_plan(plan: &Plan, redactor: &Redactor) -> Masks {
        let resources = plan
            .changes
            .resources
            .iter()
            .filter(|change| {
                change.action != Action::NoOp
                    || change.previous_address.is_some()
                    || plan.imports.contains_key(&change.address)
            })
            .chain(&plan.drift)
            .flat_map(|change| [&change.before, &change.after]);
        let outputs =
            plan.changes.outputs.values().flat_map(|change| [&change.before, &change.after]);
        let actions = plan.changes.actions.all.iter().map(|invocation| &invocation.config);
        let mut open: Vec<Value> = resources.chain(outputs).chain(actions).cloned().collect();
        open.extend(plan.imports.values().filter_map(|key| match key {
            ImportKey::Id(id) => Some(Value::shared_string(id.clone())),
            ImportKey::Identity(identity) => Some(identity.clone()),
            ImportKey::SensitiveId(_) => None,
        }));
        let mut seen = HashSet::new();
        let mut digests = BTreeSet::new();
        while let Some(value) = open.pop() {
            for text in texts(&value) {
                if !seen.contains(text) {
                    seen.insert(text.to_owned());
                    if redactor.conceal(text) != text {
                        digests.insert(digest(text));
                    }
                }
            }
            value.for_each_child(|_, child| open.push(child.clone()));
        }
        Masks(digests)
    }

    /// A copy of the plan with those strings marked sensitive. For display only.
    pub fn applied_to(&self, plan: &Plan) -> Plan {
        let mut plan = plan.clone();
        if self.0.is_empty() {
            return plan;
        }
        for change in plan.changes.resources.iter_mut().chain(&mut plan.drift) {
            self.mark([&mut change.before, &mut change.after]);
        }
        for change in plan.changes.outputs.values_mut() {
            self.mark([&mut change.before, &mut change.after]);
        }
        for invocation in &mut plan.changes.actions.all {
            self.mark([&mut invocation.config]);
        }
        for key in plan.imports.values_mut() {
            match key {
                ImportKey::Id(id) if self.hides(id) => *key = ImportKey::SensitiveId(id.clone()),
                ImportKey::Identity(identity) => self.mark([identity]),
                ImportKey::Id(_) | ImportKey::SensitiveId(_) => {}
            }
        }
        plan
    }

    /// Marks the same paths in all values, so that a diff does not report a change of sensitivity.
    fn mark<const N: usize>(&self, values: [&mut Value; N]) {
        let mut paths = Vec::new();
        let mut open: Vec<_> =
            values.iter().map(|value| (Path::root(), (**value).clone())).collect();
        while let Some((path, value)) = open.pop() {
            if texts(&value).any(|text| self.hides(text)) {
                paths.push(path);
            } else {
                value.for_each_child(|step, child| open.push((path.child(step), child.clone())));
            }
        }
        for value in values {
            *value = value.mark_paths(paths.iter().map(|path| (path, Marks::SENSITIVE)));
        }
    }

    fn hides(&self, text: &str) -> bool {
        self.0.contains(&digest(text))
    }

    /// Stores the masks next to a plan file, if there are any.
    pub async fn store(
        &self,
        artifacts: &dyn ArtifactStore,
        plan_key: &str,
    ) -> Result<(), ArtifactError> {
        if !self.0.is_empty() {
            // Strings always have a JSON form.
            let body = serde_json::to_vec(self).unwrap_or_default();
            artifact::put(artifacts, &key(plan_key), body.into()).await?;
        }
        Ok(())
    }

    /// The masks that are stored next to a plan file.
    pub async fn load(
        artifacts: &dyn ArtifactStore,
        plan_key: &str,
    ) -> Result<Masks, ArtifactError> {
        let body = artifacts.get(&Key::new(key(plan_key))?).await?;
        // A damaged list counts as empty. That is no risk, because anyone who can damage it can
        // also empty it.
        Ok(body.and_then(|body| serde_json::from_slice(&body).ok()).unwrap_or_default())
    }
}

/// A string, or the keys of a map.
fn texts(value: &Value) -> impl Iterator<Item = &str> {
    let keys = value.as_map().into_iter().flat_map(|map| map.keys().map(|key| &**key));
    value.as_str().into_iter().chain(keys)
}

fn digest(text: &str) -> String {
    run_model::artifact::digest(text.as_bytes())
}

fn key(plan_key: &str) -> String {
    format!("{plan_key}.masks")
}
