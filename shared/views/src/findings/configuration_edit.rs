//! Suggests the configuration edit that would keep a change made outside Plumbline.

use crate::json::Json;
use crate::plan_view::PlanView;
use crate::value_json::holds_true;
use engine_model::plan::changes::ResourceInstanceChange;
use language::rendering::{expression_text, string_literal};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use values::address::{InstanceKey, ResourceInstance};
use values::schema::AttributeType;
use values::{Path, PathStep, Type};

/// The maximum size of the HCL in one finding, in bytes. Longer text is omitted, because truncated
/// HCL would be invalid.
const MAX_HCL_BYTES: usize = 8 << 10;

/// How to change the configuration so that an apply no longer reverts a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ConfigurationEdit {
    /// What to do, in one or two sentences.
    pub instruction: String,
    /// The text to paste. `None` if there is only something to remove, or if the value is sensitive
    /// or too long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hcl: Option<String>,
    /// Whether the value, or a part of it, is sensitive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sensitive: bool,
}

impl ConfigurationEdit {
    fn new(instruction: impl Into<String>, hcl: Option<String>) -> ConfigurationEdit {
        ConfigurationEdit { instruction: instruction.into(), hcl, sensitive: false }
    }

    /// For an object that was deleted.
    pub(super) fn for_deletion(drift: &ResourceInstanceChange) -> ConfigurationEdit {
        let instruction = match drift.address.key {
            InstanceKey::None => "Remove the resource block, and the references to it.",
            InstanceKey::Int(_) => {
                "Remove this instance from the resource's `count`. Later instances then need `moved` blocks."
            }
            InstanceKey::String(_) => "Remove this instance from the resource's `for_each`.",
        };
        ConfigurationEdit::new(instruction, None)
    }

    /// Adds a warning if the edit is in a module, where it also affects the module's other
    /// instances and callers.
    pub(super) fn for_instance(self, address: &ResourceInstance) -> ConfigurationEdit {
        if address.module.is_root() {
            return self;
        }
        let instruction = format!(
            "The block is in a module, so editing it affects every use of that module; prefer one of its inputs. {}",
            self.instruction
        );
        ConfigurationEdit { instruction, ..self }
    }

    /// For an attribute, a block type or a key of a map. `planned` is the change that reverts it.
    /// `None` if it cannot be configured.
    pub(super) fn for_change(
        view: &PlanView<'_>,
        drift: &ResourceInstanceChange,
        planned: &ResourceInstanceChange,
        path: &Path,
    ) -> Option<ConfigurationEdit> {
        let schema = view.block(drift)?;
        let real = drift.after.unmark_deep();
        let Some(PathStep::Attribute(name)) = path.0.first() else { return None };
        let attribute = schema.attributes.get(name);
        if attribute.is_some_and(|attribute| !attribute.required && !attribute.optional)
            && &**name != "tags_all"
        {
            return None;
        }
        let is_map = attribute
            .is_some_and(|attribute| matches!(attribute.ty, AttributeType::Plain(Type::Map(_))));
        let key = match path.0.get(1) {
            Some(PathStep::Key(key)) if is_map => Some(&**key),
            _ => None,
        };
        let masks = [view.masks(drift), view.masks(planned)];
        if masks.iter().any(|(old, new)| hides(old, name, key) || hides(new, name, key)) {
            let instruction = format!(
                "Set `{name}` to its real value, which is not shown because it is sensitive."
            );
            return Some(ConfigurationEdit { instruction, hcl: None, sensitive: true });
        }
        // The AWS provider derives `tags_all` from `tags` and its own `default_tags`.
        let place = match &**name {
            "tags_all" => "`tags` or the provider's `default_tags`".to_owned(),
            name => format!("`{name}`"),
        };
        let edit = match key.map(|key| (string_literal(key), path.get(&real))) {
            Some((key, None)) => {
                ConfigurationEdit::new(format!("Remove the key {key} from {place}."), None)
            }
            Some((key, Some(value))) => ConfigurationEdit::new(
                format!("Set this key in {place}:"),
                Some(format!("{key} = {}", expression_text(&value))),
            ),
            None => match engine_model::generated_configuration::argument_text(schema, name, &real)
            {
                None => {
                    ConfigurationEdit::new(format!("Remove {place} from the resource block."), None)
                }
                hcl => ConfigurationEdit::new(
                    format!("Replace {place} in the resource block with:"),
                    hcl,
                ),
            },
        };
        let fits = edit.hcl.as_ref().is_none_or(|hcl| hcl.len() <= MAX_HCL_BYTES);
        Some(if fits { edit } else { edit.without_hcl() })
    }

    /// The same edit without its HCL, for when there is no room for that.
    #[must_use]
    pub fn without_hcl(&self) -> ConfigurationEdit {
        match self.hcl {
            Some(_) => ConfigurationEdit::new(
                "Set it to its real value, which is too long to show here.",
                None,
            ),
            None => self.clone(),
        }
    }
}

/// Whether an object's mask hides any part of an attribute, or of one of its keys.
fn hides(mask: &Json, name: &str, key: Option<&str>) -> bool {
    let mut mask = mask;
    for step in std::iter::once(name).chain(key) {
        match mask.as_object().map(|members| members.get(step)) {
            Some(Some(member)) => mask = member,
            Some(None) => return false,
            None => break,
        }
    }
    holds_true(mask)
}
