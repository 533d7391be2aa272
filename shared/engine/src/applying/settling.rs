//! What became of a provider call whose answer is not recorded: the world is read, or the provider asked
//! for what it may have made.

use super::request_token;
use crate::evaluation::EvalContext;
use crate::hooks::HookObject;
use crate::object::{Object, StoredObject};
use crate::object_codec::{self, decode};
use crate::object_read::{read_object, read_request};
use crate::provider_diagnostics::{CallFailure, accepted, not_deferred};
use crate::record::body::{Claim, ClaimedAction};
use language::diagnostics::Diagnostic;
use providers::{ImportResourceRequest, Provider, ProviderDiagnostic, TypedSchema};
use values::Value;
use values::address::{ProviderConfigAddress, ResourceInstance};

/// What became of a call.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// There is this object: one that was updated or not, or not deleted, or was made.
    There(Box<Object>),
    /// There is none: it was deleted, is gone, or was never made.
    NotThere,
    /// An object may have been made, and nothing tells which.
    InDoubt(Vec<Diagnostic>),
    /// The provider could not be asked.
    NotNow(Vec<Diagnostic>),
}

/// Who is asked about a call.
pub(crate) struct Settling<'a> {
    pub(crate) context: &'a EvalContext,
    pub(crate) provider: &'a dyn Provider,
    pub(crate) schema: &'a TypedSchema,
    /// The provider configuration.
    pub(crate) configured: &'a ProviderConfigAddress,
    pub(crate) address: &'a ResourceInstance,
}

impl Settling<'_> {
    /// Finds out what became of a claim's call. `recorded` is the object that was changed or deleted.
    pub(crate) async fn settle(&self, claim: &Claim, recorded: Option<&StoredObject>) -> Outcome {
        match (claim.action, recorded) {
            (ClaimedAction::Create, _) => self.created(claim).await,
            (_, None) => Outcome::NotThere,
            (_, Some(recorded)) => self.changed(recorded).await,
        }
    }

    async fn changed(&self, recorded: &StoredObject) -> Outcome {
        let mut outcome = match decode(self.provider, self.schema, self.address, recorded).await {
            Ok((object, _)) => self.read(&object).await,
            Err(errors) => Outcome::NotNow(errors),
        };
        if let Outcome::There(now) = &mut outcome {
            now.value = recorded.marked(&now.value, &self.schema.block);
        }
        outcome
    }

    async fn read(&self, known: &Object) -> Outcome {
        let object = HookObject { address: self.address, deposed: None };
        let read = read_object(self.context, self.provider, self.schema, &object, known);
        match read.await {
            Ok((Some(now), _)) => Outcome::There(Box::new(now)),
            Ok((None, _)) => Outcome::NotThere,
            Err(failure) => Outcome::NotNow(self.diagnostics(failure)),
        }
    }

    async fn created(&self, claim: &Claim) -> Outcome {
        if self.configured.provider.is_builtin() {
            // It makes nothing outside the record.
            return Outcome::NotThere;
        }
        if let Some(token) = &claim.token {
            return match self.import(&request_token::import_id(token), None).await {
                Ok(Some(object)) => self.read(&object).await,
                Ok(None) => Outcome::NotThere,
                Err(failure) => Outcome::NotNow(self.diagnostics(failure)),
            };
        }
        let identity = claim.import_identity.as_ref().and_then(|json| self.identity(json));
        let Some(identity) = identity else { return Outcome::InDoubt(Vec::new()) };
        match self.import("", Some(identity)).await {
            Ok(Some(object)) => self.read(&object).await,
            Ok(None) => Outcome::NotThere,
            // An import cannot say "there is none" but by failing, and fails for other reasons too.
            Err(failure) => Outcome::InDoubt(self.diagnostics(failure)),
        }
    }

    fn identity(&self, json: &serde_json::Value) -> Option<Value> {
        values::json::from_json(json.to_string().as_bytes(), &self.schema.identity()?.ty).ok()
    }

    /// Before a create: the identity by which its object can be found later. None where an object has it already, which would
    /// be taken for the new one: `replaced`, where that still exists, or anybody's.
    pub(super) async fn vacant_identity(
        &self,
        config: &Value,
        replaced: Option<&Value>,
    ) -> Option<serde_json::Value> {
        let identity = import_identity(self.schema, config)?;
        if replaced.and_then(|object| import_identity(self.schema, object)).as_ref()
            == Some(&identity)
        {
            return None;
        }
        // An import may answer without a look at the world, and says "there is none" by failing.
        let Ok(Some(imported)) = self.import("", Some(self.identity(&identity)?)).await else {
            return Some(identity);
        };
        let request = read_request(self.context, self.schema, self.address, &imported);
        let (found, _) = accepted(self.provider.read_resource(request).await).ok()?;
        found.state.is_null().then_some(identity)
    }

    async fn import(
        &self,
        id: &str,
        identity: Option<Value>,
    ) -> Result<Option<Object>, CallFailure> {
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
                Ok((!imported.state.is_null())
                    .then(|| object_codec::imported(self.schema, imported)))
            }
            Err(none) if none.is_empty() => Ok(None),
            Ok(_) | Err(_) => Err(CallFailure::Refused(vec![ProviderDiagnostic::error(
                "Import returned something else",
                "The provider was asked for the object that it may have made, and answered with objects of other types or with several.",
            )])),
        }
    }

    fn diagnostics(&self, failure: CallFailure) -> Vec<Diagnostic> {
        failure.into_diagnostics(None, None, &self.address.to_string())
    }
}

/// The identity by which an object can be imported before anybody has seen it: where the configuration
/// says every attribute that an import needs, and the provider chooses none of them.
fn import_identity(schema: &TypedSchema, config: &Value) -> Option<serde_json::Value> {
    let identity =
        schema.identity().filter(|i| i.attributes.values().any(|a| a.required_for_import))?;
    let mut attributes = serde_json::Map::new();
    for (name, attribute) in &identity.attributes {
        let configured = config.attribute(name).filter(|_| {
            let own = schema.block.attributes.get(name);
            own.is_some_and(|own| own.implied_type() == attribute.ty && !own.sensitive)
        });
        let configured = configured.filter(|value| {
            value.is_wholly_known() && !value.is_null() && !value.deep_marks().is_sensitive()
        });
        match configured {
            Some(value) => {
                let json = values::json::to_json(&value.unmark_deep(), &attribute.ty).ok()?;
                attributes.insert(name.to_string(), serde_json::from_str(&json).ok()?);
            }
            None if attribute.required_for_import => return None,
            None => {
                attributes.insert(name.to_string(), serde_json::Value::Null);
            }
        }
    }
    Some(serde_json::Value::Object(attributes))
}
