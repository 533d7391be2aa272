//! The `store` block of `terraform_data`, which keeps a write-only value in one of two outputs.

use crate::ProviderDiagnostic;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::schema::{Attribute, Block, NestedBlock, Nesting};
use values::{Path, PathStep, Type, Value};

pub(super) const NAME: &str = "store";
const OUTPUTS: [&str; 2] = ["output", "sensitive_output"];

pub(super) fn schema() -> NestedBlock {
    let any = || Attribute::plain(Type::Dynamic);
    let attributes = [
        ("input", Attribute { write_only: true, ..any().optional() }),
        ("output", any().computed()),
        ("sensitive_output", Attribute { sensitive: true, ..any().computed() }),
        ("version", any().optional()),
        ("sensitive", Attribute::plain(Type::Bool).optional()),
        ("replace", Attribute::plain(Type::Bool).optional()),
    ];
    let attributes =
        attributes.into_iter().map(|(name, attribute)| (Arc::from(name), attribute)).collect();
    let block = Block { attributes, ..Block::default() };
    NestedBlock { nesting: Nesting::Single, min_items: 0, max_items: 0, block }
}

/// The path of an attribute of the block.
pub(super) fn path(name: &str) -> Path {
    Path::attribute(NAME).child(PathStep::Attribute(name.into()))
}

pub(super) struct PlannedStore {
    pub(super) value: Value,
    /// Whether the stored value changes, and `replace` is set.
    pub(super) replaces: bool,
}

/// Plans the block. `prior` is null if the object is new or had no such block.
pub(super) fn plan(prior: &Value, proposed: &Value) -> Result<PlannedStore, ProviderDiagnostic> {
    if proposed.is_null() {
        return Ok(PlannedStore { value: proposed.clone(), replaces: false });
    }
    let is_sensitive = switch(proposed, "sensitive")?;
    let may_replace = switch(proposed, "replace")?;
    let input = member(proposed, "input");
    let version = member(proposed, "version");
    let mut outputs = OUTPUTS.iter().rev().map(|name| member(proposed, name));
    let held = outputs.find(|held| !held.is_null()).unwrap_or_else(|| member(proposed, "output"));
    let is_changed =
        if version.is_null() { held != input } else { version != member(prior, "version") };
    let stored = if input.is_null() && held.is_null() {
        input
    } else if is_changed {
        Value::unknown(input.ty())
    } else {
        held
    };
    let replaces = may_replace && !stored.is_known();
    let mut planned: BTreeMap<Arc<str>, Value> = proposed.as_map().cloned().unwrap_or_default();
    for name in OUTPUTS.into_iter().chain(["input"]) {
        planned.insert(name.into(), Value::dynamic_null());
    }
    planned.insert(if is_sensitive { "sensitive_output" } else { "output" }.into(), stored);
    Ok(PlannedStore { value: Value::object(planned), replaces })
}

/// Fills the unknown output with the input, which only the configuration has.
pub(super) fn apply(planned: &Value, config: &Value) -> Value {
    let input = path("input").get(config).unwrap_or_else(Value::dynamic_null);
    planned
        .map_children(&mut |_, value| if value.is_known() { value.clone() } else { input.clone() })
}

fn member(block: &Value, name: &str) -> Value {
    block
        .as_map()
        .and_then(|members| members.get(name))
        .cloned()
        .unwrap_or_else(Value::dynamic_null)
}

fn switch(block: &Value, name: &str) -> Result<bool, ProviderDiagnostic> {
    let value = member(block, name);
    if block.is_known() && value.is_known() {
        return Ok(value.as_bool() == Some(true));
    }
    let detail = format!(
        "The argument \"{name}\" of the store block decides how this resource changes, so it must \
         be known while planning. Make it, and the for_each of a dynamic store block, independent \
         of values that are known only after the apply."
    );
    Err(ProviderDiagnostic::error("unexpected unknown value", detail).at(path(name)))
}
