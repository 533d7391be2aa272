//! Works out the keys of the objects that a plan creates, imports or renames, so that two plans
//! cannot record one object under two addresses.

use super::destination::{PLANNED_PLACES, planned_destination};
use super::lookup::aws;
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::objects::codec::mark_by_schema;
use engine_model::durations::has_remote_effects;
use engine_model::locking::write;
use engine_model::plan::Plan;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::provider_facts::ProviderFacts;
use engine_model::saved_plan::inputs::{ObjectKeys, key_digest};
use providers::TypedSchema;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use values::address::ResourceMode;
use values::schema::{Attribute, Block};
use values::{Type, Value};

/// The arguments that usually name an object, in a type whose key is unknown. The first counts.
const NAMES: [&str; 3] = ["name", "filename", "path"];

/// The arguments that usually hold an object's contents, which a second create overwrites.
const CONTENTS: [&str; 7] =
    ["comment", "content", "content_base64", "data_json", "description", "policy", "source"];

/// The values of a key, by JSON pointer.
pub(super) type Key = BTreeMap<String, Json>;

/// Whether two objects with equal keys are the same object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Certainty {
    /// The provider or its data file names the key.
    Certain,
    /// The key is guessed from the names of the type's arguments.
    Likely,
}

/// The values that a new object shares with any existing object that its create may overwrite.
pub(super) struct LooseKey {
    pub(super) values: Key,
    /// Whether a part is left out because it is known only after the apply.
    pub(super) is_partial: bool,
}

/// Adds the keys to the inputs that planning has recorded.
pub(crate) fn record_object_keys(context: &EvalContext, plan: &Plan) {
    let Some(recording) = &context.inputs.recording else { return };
    let mut inputs = write(&recording.result);
    let Some(inputs) = inputs.as_mut() else { return };
    let Some(assumptions) = &mut inputs.assumptions else { return };
    let mut groups = BTreeMap::<_, BTreeMap<_, _>>::new();
    let mut destinations = BTreeMap::new();
    for change in plan.effective_changes() {
        let Some(key) = key_of(context, change, &change.after) else { continue };
        let is_new = change.action.creates() || plan.imports.contains_key(&change.address);
        if !is_new && key_of(context, change, &change.before).as_ref() == Some(&key) {
            continue;
        }
        let address = &change.address;
        let provider = &change.provider;
        let ty = &*change.address.resource.ty;
        let destination = destinations.entry(provider).or_insert_with(|| {
            planned_destination(context, provider, inputs.accounts.get(&provider.to_string()))
        });
        let mut destination = destination.clone();
        if aws::is_global(ty) || key.get("/region").is_some_and(Json::is_string) {
            destination.remove(aws::REGION);
        }
        let digest = key_digest(key.iter().map(|(at, value)| (at.as_str(), value)));
        let footprint = assumptions.footprints.entry(address.to_string()).or_default();
        footprint.key = Some(key_digest([(ty, &json!([destination, digest]))]));
        let group = groups.entry((ty, provider, Vec::from_iter(key.into_keys()))).or_default();
        group.insert(digest, address.to_string());
    }
    for ((ty, provider, attributes), instances) in groups {
        let keys = ObjectKeys { provider: provider.to_string(), attributes, instances };
        assumptions.keys.entry(ty.to_owned()).or_default().push(keys);
    }
}

/// `None` if the object has no key, or the key is not known yet.
pub(super) fn key_of(
    context: &EvalContext,
    change: &ResourceInstanceChange,
    object: &Value,
) -> Option<Key> {
    key_with_certainty(context, change, object).map(|(key, _)| key)
}

pub(super) fn key_with_certainty(
    context: &EvalContext,
    change: &ResourceInstanceChange,
    object: &Value,
) -> Option<(Key, Certainty)> {
    let resource = &change.address.resource;
    let provider = &change.provider.provider;
    if object.is_null() || resource.mode != ResourceMode::Managed || !has_remote_effects(provider) {
        return None;
    }
    let schemas = context.pool.schema(provider)?;
    let block = context.configuration.resource(&change.address.config())?;
    let (paths, certainty) = key_paths(&resource.ty, schemas.resources.get(&resource.ty)?, object)?;
    let mut key = Key::new();
    for path in paths.into_iter().chain(PLANNED_PLACES) {
        let Some(value) = value_at(object, path) else { continue };
        if value.is_wholly_known() {
            key.insert(pointer(path), to_json(&value)?);
        } else if block.config.attribute(path).is_some() {
            return None;
        }
    }
    Some((key, certainty))
}

/// The loose key of the object that a change creates. `None` if the service chooses the key.
pub(super) fn loose_key(
    context: &EvalContext,
    change: &ResourceInstanceChange,
) -> Option<LooseKey> {
    let ty = &change.address.resource.ty;
    let provider = &change.provider.provider;
    if !has_remote_effects(provider) {
        return None;
    }
    let schemas = context.pool.schema(provider)?;
    let schema = schemas.resources.get(ty)?;
    let block = context.configuration.resource(&change.address.config())?;
    let value = |path: &str| value_at(&change.after, path);
    let is_unknown = |path: &str| value(path).is_some_and(|value| !value.is_wholly_known());
    let is_generated = |path: &str| {
        is_unknown(path) && !path.contains('.') && block.config.attribute(path).is_none()
    };
    let is_set =
        |path: &str| value(path).is_some_and(|value| !value.is_null()) && !is_generated(path);

    let paths = match certain_paths(ty, schema, &is_set) {
        Some(paths) => paths,
        None => {
            let arguments = string_arguments(&schema.block);
            let paths = match NAMES.into_iter().find(|name| arguments.contains_key(name)) {
                Some(name) if is_set(name) => vec![name],
                Some(_) => return None,
                None if issues_secret(&schema.block) => return None,
                None => {
                    let public = arguments.iter().filter(|(_, argument)| !argument.sensitive);
                    public.map(|(name, _)| *name).filter(|name| !CONTENTS.contains(name)).collect()
                }
            };
            if paths.iter().any(|path| is_generated(path) && !PLANNED_PLACES.contains(path)) {
                return None;
            }
            paths
        }
    };
    let mut key = LooseKey { values: Key::new(), is_partial: false };
    for path in paths.into_iter().chain(PLANNED_PLACES) {
        if is_unknown(path) {
            key.is_partial |= !is_generated(path);
        } else if let Some(value) = value(path) {
            key.values.insert(pointer(path), to_json(&value)?);
        }
    }
    Some(key)
}

/// The key of a new object whose type has no name. Its strings alone may only name a parent, such
/// as a route table's network, so the key has its other arguments too.
pub(super) fn nameless_key(context: &EvalContext, change: &ResourceInstanceChange) -> Option<Key> {
    let mut key = whole_loose_key(context, change).filter(|key| !has_name(key))?;
    for name in public_arguments(context, change, |_| true)? {
        let value = value_at(&change.after, &name).filter(|value| !value.is_null());
        if let Some(value) = value.filter(Value::is_wholly_known) {
            key.insert(pointer(&name), to_json(&value)?);
        }
    }
    Some(key)
}

/// The name of a new object, with its required arguments, which usually say where the name is
/// unique. `None` if one of them is unknown.
pub(super) fn scoped_name(context: &EvalContext, change: &ResourceInstanceChange) -> Option<Key> {
    let mut key = whole_loose_key(context, change).filter(has_name)?;
    let is_scope =
        |argument: &Attribute| argument.required && argument.implied_type() == Type::String;
    for name in public_arguments(context, change, is_scope)? {
        let value = value_at(&change.after, &name).filter(Value::is_wholly_known)?;
        key.insert(pointer(&name), to_json(&value)?);
    }
    Some(key)
}

fn whole_loose_key(context: &EvalContext, change: &ResourceInstanceChange) -> Option<Key> {
    loose_key(context, change).filter(|key| !key.is_partial).map(|key| key.values)
}

fn has_name(key: &Key) -> bool {
    NAMES.iter().any(|name| key.contains_key(&pointer(name)))
}

/// The selected arguments of a change's type, except secrets and contents.
fn public_arguments(
    context: &EvalContext,
    change: &ResourceInstanceChange,
    is_selected: fn(&Attribute) -> bool,
) -> Option<Vec<String>> {
    let schemas = context.pool.schema(&change.provider.provider)?;
    let mut names = Vec::new();
    for (name, attribute) in &schemas.resources.get(&change.address.resource.ty)?.block.attributes {
        let is_argument = attribute.required || attribute.optional;
        let is_public = !attribute.sensitive && !CONTENTS.contains(&&**name);
        if is_argument && is_public && is_selected(attribute) {
            names.push(name.to_string());
        }
    }
    Some(names)
}

/// Whether each create of a type returns a new secret, as that of an access key does. Objects with
/// equal arguments are then rotated, and not renamed.
pub(super) fn issues_secret(block: &Block) -> bool {
    let mut attributes = block.attributes.values();
    attributes.any(|attribute| attribute.sensitive && attribute.computed && !attribute.optional)
}

/// The digest of an object's values at these JSON pointers. `None` if there is no object.
pub(super) fn key_at(object: &Value, pointers: &[String]) -> Option<String> {
    if object.is_null() {
        return None;
    }
    let mut key = Vec::new();
    for pointer in pointers {
        if let Some(value) = value_at_pointer(object, pointer) {
            key.push((pointer.as_str(), to_json(&value)?));
        }
    }
    Some(key_digest(key.iter().map(|(pointer, value)| (*pointer, value))))
}

fn to_json(value: &Value) -> Option<Json> {
    serde_json::from_str(&values::json::encode(&value.unmark_deep()).ok()?).ok()
}

/// The attributes that form an object's key. If the type has no known key, objects count as the
/// same if they agree in a name and in all other string arguments except secrets and contents.
fn key_paths<'a>(
    ty: &str,
    schema: &'a TypedSchema,
    object: &Value,
) -> Option<(Vec<&'a str>, Certainty)> {
    let is_set = |path: &str| {
        value_at(object, path).is_some_and(|value| value.is_wholly_known() && !value.is_null())
    };
    if let Some(paths) = certain_paths(ty, schema, &is_set) {
        return Some((paths, Certainty::Certain));
    }
    let mut arguments = Vec::from_iter(string_arguments(&schema.block).into_keys());
    let name = NAMES.into_iter().find(|name| arguments.contains(name))?;
    // The digest outlives the object and a purge of its history, and would confirm a guess.
    let marked = mark_by_schema(schema, object);
    let is_public =
        |argument: &str| marked.attribute(argument).is_none_or(|value| value.marks().is_empty());
    arguments.retain(|argument| {
        *argument == name || is_public(argument) && !CONTENTS.contains(argument)
    });
    is_set(name).then_some((arguments, Certainty::Likely))
}

fn string_arguments(block: &Block) -> BTreeMap<&str, &Attribute> {
    let arguments = block.attributes.iter().filter(|(name, attribute)| {
        (attribute.required || attribute.optional)
            && attribute.implied_type() == Type::String
            && &***name != "id"
    });
    arguments.map(|(name, attribute)| (&**name, attribute)).collect()
}

/// The attributes that the provider or its data file names as the key, if enough of them are set.
fn certain_paths<'a>(
    ty: &str,
    schema: &'a TypedSchema,
    is_set: &dyn Fn(&str) -> bool,
) -> Option<Vec<&'a str>> {
    let facts = ProviderFacts::for_type(ty);
    if let Some(names) = lookup_paths(facts, ty, is_set) {
        return Some(names);
    }
    if let Some(identity) = schema.identity() {
        let mut required = identity
            .attributes
            .iter()
            .filter(|(_, attribute)| attribute.required_for_import)
            .peekable();
        if required.peek().is_some() && required.all(|(name, _)| is_set(name)) {
            return Some(identity.attributes.keys().map(|name| &**name).collect());
        }
    }
    is_set(facts.object_key.first()?).then(|| facts.object_key.iter().map(String::as_str).collect())
}

/// The attributes in a type's lookup key. `None` if it has no rule, or too few of them are set.
fn lookup_paths<'a>(
    facts: &'a ProviderFacts,
    ty: &str,
    is_set: &dyn Fn(&str) -> bool,
) -> Option<Vec<&'a str>> {
    let rule = facts.lookup(ty)?;
    let alternatives = rule.method.alternatives();
    let has_value = |name: &&str| is_set(name) || facts.placeholders.contains_key(*name);
    let is_usable = alternatives.iter().any(|names| names.iter().all(has_value));
    let places = rule.unless.iter().map(String::as_str);
    is_usable.then(|| alternatives.into_iter().flatten().chain(places).collect())
}

/// The JSON pointer for a path such as `metadata.name`, whose blocks are lists of one element.
fn pointer(path: &str) -> String {
    format!("/{}", path.replace('.', "/0/"))
}

fn value_at(object: &Value, path: &str) -> Option<Value> {
    value_at_pointer(object, &pointer(path))
}

fn value_at_pointer(object: &Value, pointer: &str) -> Option<Value> {
    pointer.split('/').skip(1).try_fold(object.clone(), |value, step| match step.parse::<usize>() {
        Ok(index) => value.as_slice()?.get(index).cloned(),
        Err(_) => value.attribute(step),
    })
}
