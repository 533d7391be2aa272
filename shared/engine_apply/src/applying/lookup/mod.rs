//! Finds the object of a create whose response was lost.
//!
//! Before the create, [`Settling::search_for`] works out a key from the configuration and checks
//! that no object has it. The claim stores the key. An object that has it afterwards may have been
//! made by that create: [`super::adoption`] decides.

pub(crate) mod aws;
mod found;
mod initial;
mod locator;
mod shared_keys;
mod templates;

pub(super) use found::{Lookup, MatchedObject};

pub(super) use shared_keys::SharedKeys;

use super::request_token;
use super::settling::Settling;
use super::zero_values::is_zero_value;
use engine_evaluate::objects::codec;
use engine_evaluate::provider::diagnostics::{CallFailure, accepted, not_deferred};
use engine_model::hashing::HashMap;
use engine_model::object::Object;
use engine_model::provider_facts::{
    DataSourceLookup, LookupMethod, LookupRule, ParentLookup, ProviderFacts, argument_at,
};
use engine_model::record_format::body::Claim;
use locator::Locator;
use providers::{ImportResourceRequest, ProviderDiagnostic, ReadDataSourceRequest};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::address::ProviderConfigAddress;
use values::convert::convert;
use values::{Type, Value};

/// A cache of the values, such as the account id, that one apply has read from data sources to
/// build import ids.
#[derive(Default)]
pub(super) struct Facts(Mutex<HashMap<FactKey, String>>);

/// Provider configuration, name of the fact, and the resource's own region.
type FactKey = (ProviderConfigAddress, &'static str, Option<String>);

impl Facts {
    fn known(&self) -> MutexGuard<'_, HashMap<FactKey, String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// How the object of a create can be found if the response is lost.
pub(super) enum Search {
    /// By this key, which no object has yet.
    Key(serde_json::Value),
    /// The object has no key. It can only be suggested to the user from a listing of all objects of
    /// its type.
    Listing,
    /// Another object has its key, and would be mistaken for it.
    KeyTaken,
    Impossible,
}

/// An object that is about to be created.
pub(super) struct NewObject<'a> {
    pub(super) config: &'a Value,
    pub(super) planned: &'a Value,
    /// The object that it replaces, if that still exists.
    pub(super) replaced: Option<&'a Value>,
    pub(super) facts: &'a Facts,
}

impl NewObject<'_> {
    fn region(&self) -> Option<String> {
        text(self.config, aws::REGION)
    }
}

pub(super) fn text(object: &Value, name: &str) -> Option<String> {
    let value = argument_at(object, name)?;
    value.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

pub(super) fn in_region(id: String, region: Option<&String>) -> String {
    region.map_or_else(|| id.clone(), |region| format!("{id}@{region}"))
}

impl Settling<'_> {
    fn rule(&self) -> Option<&'static LookupRule> {
        ProviderFacts::for_provider(&self.configured.provider).lookup(&self.address.resource.ty)
    }

    /// Whether a create of this type only adds a revision, which the next one supersedes.
    pub(super) fn adds_revision(&self) -> bool {
        let facts = ProviderFacts::for_provider(&self.configured.provider);
        facts.revisions.iter().any(|ty| *ty == *self.address.resource.ty)
    }

    /// Whether an unanswered create can be sent again without making a second object that matters.
    pub(super) fn is_repeatable(&self, claim: &Claim) -> bool {
        let is_named = claim.intent().key.is_some();
        claim.token.is_some() || is_named && self.overwrites()
    }

    /// Whether a create of this type takes the place of an object with the same arguments.
    fn overwrites(&self) -> bool {
        self.adds_revision() || self.rule().is_some_and(LookupRule::is_repeatable)
    }

    /// Whether two planned objects agree in all arguments of their key. A value that is not known
    /// yet may well become another.
    pub(super) fn has_same_key(&self, first: &Value, second: &Value) -> bool {
        let names = self.rule().map(|rule| rule.method.alternatives().concat()).unwrap_or_default();
        names.into_iter().all(|name| {
            let [first, second] = [first, second].map(|object| {
                argument_at(object, name).filter(|value| value.is_known() && !is_zero_value(value))
            });
            first == second
        })
    }

    /// The arguments that identify an object among those that a listing returns.
    pub(super) fn identifying_arguments(&self) -> &'static [String] {
        match self.rule().map(|rule| &rule.method) {
            Some(LookupMethod::Listing(arguments)) => arguments,
            _ => &[],
        }
    }

    /// The configuration that makes a found object equal to a newly created one.
    pub(super) fn adoption_config(&self, config: &Value) -> Value {
        let unset = self.rule().and_then(|rule| rule.cleared.as_deref()).and_then(|name| {
            let value = config.attribute(name).filter(Value::is_null)?;
            let Type::Set(element) = &value.ty() else { return None };
            Some((name, Value::set(Type::clone(element), Vec::new())))
        });
        match unset {
            Some(empty) => with_attributes(config, [empty]),
            None => config.clone(),
        }
    }

    /// Works out how to find the object, before its create. Fails if the provider has stopped
    /// responding, so that the create must not be announced.
    pub(super) async fn search_for(&self, new: &NewObject<'_>) -> Result<Search, CallFailure> {
        let rule = self.rule();
        if self.adds_revision() {
            return Ok(Locator::Repeat(()).into_claim().map_or(Search::Impossible, Search::Key));
        }
        let locator = match rule {
            Some(rule)
                if rule.unless.iter().any(|argument| text(new.config, argument).is_some()) =>
            {
                None
            }
            Some(rule) => self.locator_by(rule, new).await,
            None => Locator::identity(self.schema, new.config),
        };
        let is_repeatable = self.overwrites();
        // Do not list for an idempotent create, such as that of a setting. Its claim could be
        // mistaken for one with a key, and the create be sent again.
        let without_key = || {
            if !is_repeatable && self.can_list(new.config) {
                Search::Listing
            } else {
                Search::Impossible
            }
        };
        let Some(locator) = locator else { return Ok(without_key()) };
        let is_usable = match rule {
            Some(_) if is_repeatable => Ok(true),
            Some(_) => self.exists(&locator).await.map(|exists| !exists),
            None => self.is_unused_identity(&locator, new).await,
        };
        match is_usable {
            Ok(true) => Ok(locator.into_claim().map_or_else(without_key, Search::Key)),
            Ok(false) => Ok(Search::KeyTaken),
            Err(CallFailure::Call(error)) if error.leaves_doubt() => Err(CallFailure::Call(error)),
            Err(_) => Ok(without_key()),
        }
    }

    async fn is_unused_identity(
        &self,
        locator: &Locator,
        new: &NewObject<'_>,
    ) -> Result<bool, CallFailure> {
        let replaced = new.replaced.and_then(|old| Locator::identity(self.schema, old));
        if replaced.as_ref() == Some(locator) {
            return Ok(false);
        }
        match self.import_by(locator).await {
            Ok(Some(imported)) => Ok(!self.is_readable(&imported).await?),
            // Some providers report a missing object by failing the import.
            Ok(None) | Err(CallFailure::Refused(_)) => Ok(true),
            Err(failure) => Err(failure),
        }
    }

    async fn exists(&self, locator: &Locator) -> Result<bool, CallFailure> {
        match self.import_by(locator).await? {
            Some(imported) => self.is_readable(&imported).await,
            None => Ok(false),
        }
    }

    /// An import may succeed without contacting the remote system, so only a read proves that the
    /// object exists.
    async fn is_readable(&self, imported: &Object) -> Result<bool, CallFailure> {
        Ok(self.read_quietly(imported).await?.is_some())
    }

    /// Looks for an object with the request token or the key of a claim.
    pub(super) async fn look_up(&self, claim: &Claim) -> Lookup {
        let locator = match (&claim.token, claim.intent().key) {
            (Some(token), _) => Locator::ImportId(request_token::import_id(token)),
            (None, Some(json)) => Locator::from_claim(&json),
            (None, None) => return Lookup::NoKey,
        };
        if locator == Locator::Repeat(()) {
            return Lookup::NoKey;
        }
        let imported = match (self.import_by(&locator).await, &locator) {
            (Ok(Some(imported)), _) => imported,
            (Ok(None), _) => return Lookup::Absent,
            (Err(failure @ CallFailure::Refused(_)), Locator::Identity(_)) => {
                return Lookup::Refused(self.diagnostics(failure));
            }
            (Err(failure @ CallFailure::Refused(_)), Locator::ImportId(_))
                if claim.token.is_none() =>
            {
                return Lookup::Inconclusive(self.diagnostics(failure));
            }
            (Err(failure), _) => return Lookup::Failed(self.diagnostics(failure)),
        };
        let object = match self.read_quietly(&imported).await {
            Ok(Some(object)) => object,
            Ok(None) => return Lookup::Absent,
            Err(failure) => return Lookup::Failed(self.diagnostics(failure)),
        };
        let own_id = text(&object.value, "id");
        let id = match locator {
            Locator::ImportId(id) if claim.token.is_some() => own_id.or(Some(id)),
            Locator::ImportId(id) => Some(id),
            Locator::DataSource(arguments) => {
                // The import may take another attribute than `id`.
                let imported_by = match self.rule().map(|rule| &rule.method) {
                    Some(LookupMethod::DataSource(lookup)) => text(&object.value, &lookup.id),
                    _ => None,
                };
                imported_by.or(own_id).map(|id| in_region(id, arguments.get(aws::REGION)))
            }
            Locator::Identity(_) | Locator::Repeat(()) => own_id,
        };
        Lookup::Found(Box::new(MatchedObject { object, id }))
    }

    /// Imports and reads the object with an ID, or with the identity from a listing.
    pub(super) async fn read_imported(
        &self,
        id: &str,
        identity: Option<Value>,
    ) -> Result<Option<Object>, CallFailure> {
        match self.import(id, identity).await? {
            Some(imported) => self.read_quietly(&imported).await,
            None => Ok(None),
        }
    }

    async fn import_by(&self, locator: &Locator) -> Result<Option<Object>, CallFailure> {
        match locator {
            Locator::ImportId(id) => {
                let not_found =
                    self.rule().map(|rule| rule.not_found.as_slice()).unwrap_or_default();
                match self.import(id, None).await {
                    Err(CallFailure::Refused(reported)) if mentions(&reported, not_found) => {
                        Ok(None)
                    }
                    imported => imported,
                }
            }
            Locator::Repeat(()) => Err(unsupported()),
            Locator::Identity(json) => {
                let identity = self.schema.identity().and_then(|schema| {
                    values::json::from_json(json.to_string().as_bytes(), &schema.ty).ok()
                });
                self.import("", Some(identity.ok_or_else(unsupported)?)).await
            }
            Locator::DataSource(arguments) => match self.search(arguments).await? {
                Some(id) => self.import(&in_region(id, arguments.get(aws::REGION)), None).await,
                None => Ok(None),
            },
        }
    }

    /// The import id of the object that a data source finds.
    async fn search(
        &self,
        arguments: &BTreeMap<String, String>,
    ) -> Result<Option<String>, CallFailure> {
        let DataSourceLookup { id, not_found, .. } = match self.rule().map(|rule| &rule.method) {
            Some(LookupMethod::DataSource(lookup)) => lookup,
            Some(LookupMethod::Parent(lookup)) => {
                return self.search_parent(lookup, arguments).await;
            }
            _ => return Err(unsupported()),
        };
        let values =
            arguments.iter().map(|(name, text)| (name.as_str(), Value::string(text))).collect();
        match self.read_data(&self.address.resource.ty, values).await {
            Ok(result) => text(&result, id).map(Some).ok_or_else(unsupported),
            Err(CallFailure::Refused(reported)) if mentions(&reported, not_found) => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// The import id of the object that its parent lists with the planned key.
    async fn search_parent(
        &self,
        lookup: &ParentLookup,
        arguments: &BTreeMap<String, String>,
    ) -> Result<Option<String>, CallFailure> {
        let region = arguments.get(aws::REGION);
        let parent_id = arguments.get(&lookup.argument).ok_or_else(unsupported)?;
        let mut values = vec![("id", Value::string(parent_id))];
        values.extend(region.map(|region| (aws::REGION, Value::string(region))));
        let parent = match self.read_data(&lookup.data_source, values).await {
            Err(CallFailure::Refused(reported)) if mentions(&reported, &lookup.not_found) => {
                return Ok(None);
            }
            result => result?,
        };
        let elements = parent.attribute(&lookup.list).ok_or_else(unsupported)?;
        for element in elements.as_slice().unwrap_or_default() {
            // A parent may still list a deleted object.
            if text(element, &lookup.key).as_ref() == arguments.get(&lookup.key)
                && let Some(id) = text(element, &lookup.id)
                && self.read_imported(&in_region(id.clone(), region), None).await?.is_some()
            {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    pub(super) async fn read_data(
        &self,
        ty: &str,
        arguments: Vec<(&str, Value)>,
    ) -> Result<Value, CallFailure> {
        let schemas = self.context.pool.schema(&self.configured.provider);
        let schema = schemas.as_ref().and_then(|schemas| schemas.data_sources.get(ty));
        let empty = schema.ok_or_else(unsupported)?.block.empty_value();
        let mut converted = Vec::new();
        for (name, value) in arguments {
            let ty = empty.attribute(name).ok_or_else(unsupported)?.ty();
            converted.push((name, convert(&value, &ty).map_err(|_| unsupported())?));
        }
        let request = ReadDataSourceRequest {
            ty: ty.into(),
            config: with_attributes(&empty, converted),
            provider_meta: None,
            deferral_allowed: false,
        };
        let (answer, _) = accepted(self.provider.read_data_source(request).await)?;
        not_deferred(answer.deferred)?;
        Ok(answer.state)
    }

    async fn import(
        &self,
        id: &str,
        identity: Option<Value>,
    ) -> Result<Option<Object>, CallFailure> {
        if self.rule().is_some_and(|rule| rule.skips_import) && identity.is_none() {
            let (id, region) =
                id.split_once('@').map_or((id, None), |(id, region)| (id, Some(region)));
            let known_attributes = [("id", id)]
                .into_iter()
                .chain(region.map(|region| (aws::REGION, region)))
                .map(|(name, text)| (name, Value::string(text)));
            return Ok(Some(Object::from_value(with_attributes(
                &self.schema.block.empty_value(),
                known_attributes,
            ))));
        }
        let request = ImportResourceRequest {
            ty: self.address.resource.ty.clone(),
            id: id.into(),
            identity,
            deferral_allowed: false,
        };
        let (answer, _) = accepted(self.provider.import_resource(request).await)?;
        not_deferred(answer.deferred)?;
        match <[_; 1]>::try_from(answer.imported) {
            Ok([imported]) if imported.ty == self.address.resource.ty => {
                Ok((!imported.state.is_null()).then(|| codec::imported(self.schema, imported)))
            }
            Err(none) if none.is_empty() => Ok(None),
            Ok(_) | Err(_) => Err(CallFailure::Refused(vec![ProviderDiagnostic::error(
                "Import returned unexpected objects",
                "The provider was asked for the object that it may have created, and returned several objects or one of another type.",
            )])),
        }
    }
}

pub(super) fn with_attributes<'a>(
    object: &Value,
    changes: impl IntoIterator<Item = (&'a str, Value)>,
) -> Value {
    let mut attributes: BTreeMap<Arc<str>, Value> = object.as_map().cloned().unwrap_or_default();
    attributes.extend(changes.into_iter().map(|(name, value)| (name.into(), value)));
    Value::object(attributes).with_marks(object.marks())
}

/// Whether an error contains one of these texts.
fn mentions(reported: &[ProviderDiagnostic], texts: &[String]) -> bool {
    let parts = reported.iter().flat_map(|diagnostic| [&diagnostic.summary, &diagnostic.detail]);
    parts.into_iter().any(|part| texts.iter().any(|text| part.contains(text)))
}

fn unsupported() -> CallFailure {
    CallFailure::Refused(vec![ProviderDiagnostic::error(
        "Cannot look up the object",
        "This version of the provider does not support the lookup that was recorded before the create. Use the version that started the create.",
    )])
}
