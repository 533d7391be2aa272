//! Works out where a provider's calls go, and whether it would look for an interrupted call in the
//! right place.

use super::adoption::PlannedObject;
use super::lookup::{aws, text};
use super::settling::Settling;
use super::zero_values::is_zero_value;
use engine_evaluate::account::{AccountLookup, LookupFailure, digest};
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::objects::codec::mark_by_schema;
use engine_model::hashing::HashMap;
use engine_model::object::Object;
use engine_model::record_format::body::{Claim, Coordinate, Destination};
use engine_model::saved_plan::inputs::credentials::Credentials;
use language::diagnostics::Diagnostic;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;
use values::address::ProviderConfigAddress;
use values::{Kind, Path, PathStep, Value};

/// A provider's argument selects no place if its name has one of these words, and not "endpoint".
/// Every other argument may.
const NO_PLACE: [&str; 19] = [
    "agent",
    "annotations",
    "batching",
    "debug",
    "delay",
    "exec",
    "features",
    "insecure",
    "labels",
    "parallelism",
    "password",
    "proxy",
    "retries",
    "retry",
    "secret",
    "skip",
    "tags",
    "timeout",
    "token",
];

/// An argument whose name ends in one of these words is no credential, even if it is sensitive.
const PLACE: [&str; 7] = ["address", "endpoint", "host", "hostname", "project", "region", "url"];

/// Attributes that a provider may fill from its environment, and that say where a new object is.
pub(super) const PLANNED_PLACES: [&str; 6] =
    ["account_id", "location", "project", "region", "subscription_id", "zone"];

/// Why a provider cannot settle a call.
pub(super) enum Unreachable {
    /// It would look in another place. The text follows "because".
    Elsewhere(String),
    /// It could not report where it would look.
    NotNow(Vec<Diagnostic>),
}

type Described = Result<Destination, Vec<Diagnostic>>;

/// The destination of each provider configuration, which is worked out once.
#[derive(Default)]
pub(super) struct Destinations(Mutex<HashMap<ProviderConfigAddress, Arc<OnceCell<Described>>>>);

impl Destinations {
    async fn for_provider(&self, settling: &Settling<'_>) -> Described {
        let cell = {
            let mut cells = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            cells.entry(settling.configured.clone()).or_default().clone()
        };
        cell.get_or_init(|| describe(settling)).await.clone()
    }

    /// Where the call for an object goes. `config` is the configuration of a create. `None` if the
    /// provider did not say.
    pub(super) async fn for_call(
        &self,
        settling: &Settling<'_>,
        config: Option<&Value>,
    ) -> Option<Destination> {
        let mut destination = self.for_provider(settling).await.ok()?;
        // A lookup names the region that the resource itself sets.
        let has_own_region = config.and_then(|config| text(config, aws::REGION)).is_some();
        if has_own_region || aws::is_global(&settling.address.resource.ty) {
            destination.region = None;
        }
        Some(destination)
    }

    /// Checks the provider against all that a claim says about the place of its call.
    pub(super) async fn check(
        &self,
        settling: &Settling<'_>,
        claim: &Claim,
    ) -> Result<(), Unreachable> {
        let details = claim.details();
        if let Some(then) = &details.destination {
            let now = self.for_provider(settling).await.map_err(Unreachable::NotNow)?;
            then.difference(&now)
                .map_or(Ok(()), |difference| Err(Unreachable::Elsewhere(difference)))?;
        }
        let values = details.create.and_then(|create| create.values);
        let Some(then) = values.and_then(|values| PlannedObject::load(settling.schema, &values))
        else {
            return Ok(());
        };
        match other_default(settling, &then).await {
            Some(name) => Err(Unreachable::Elsewhere(Destination::other_value(name))),
            None => Ok(()),
        }
    }
}

/// The values that select where a provider creates objects, as far as a plan knows them.
pub(super) fn planned_destination(
    context: &EvalContext,
    address: &ProviderConfigAddress,
    account: Option<&Coordinate>,
) -> BTreeMap<String, String> {
    let pool = &context.pool;
    let provider = &address.provider;
    let Some((config, schemas)) = pool.configuration(address).zip(pool.schema(provider)) else {
        return BTreeMap::new();
    };
    let config = mark_by_schema(&schemas.provider, &config);
    let mut parts = arguments(&config, Credentials::for_provider(provider));
    if &*provider.ty == "aws" {
        parts.retain(|name, _| {
            ["endpoints", aws::REGION].contains(&name.as_str())
                || account.is_none() && selects_account(name)
        });
        parts.extend(account.map(|account| ("account".to_owned(), account.digest.clone())));
    }
    parts
}

/// Whether an argument of hashicorp/aws matters only for the account that it leads to.
fn selects_account(name: &str) -> bool {
    name == "profile" || name.starts_with("assume_role")
}

/// A place that the provider chose for the create, and would now choose differently.
async fn other_default(settling: &Settling<'_>, then: &PlannedObject) -> Option<&'static str> {
    let was_chosen =
        |name: &&str| text(&then.config, name).is_none() && text(&then.planned, name).is_some();
    let chosen: Vec<&'static str> = PLANNED_PLACES.into_iter().filter(was_chosen).collect();
    if chosen.is_empty() {
        return None;
    }
    let nothing = Object::from_value(settling.schema.null());
    let now = settling.plan_update(&nothing, &then.config).await.ok()?.planned;
    chosen.into_iter().find(|name| text(&now, name) != text(&then.planned, name))
}

async fn describe(settling: &Settling<'_>) -> Described {
    let pool = &settling.context.pool;
    let provider = &settling.configured.provider;
    let (Some(config), Some(schemas)) =
        (pool.configuration(settling.configured), pool.schema(provider))
    else {
        return Ok(Destination::default());
    };
    let config = mark_by_schema(&schemas.provider, &config);
    let mut destination = Destination {
        arguments: arguments(&config, Credentials::for_provider(provider)),
        ..Destination::default()
    };
    if &*provider.ty != "aws" || !schemas.data_sources.contains_key(aws::CALLER_IDENTITY) {
        return Ok(destination);
    }
    let context = settling.context;
    let address = settling.configured;
    let lookup = AccountLookup { context, provider: settling.provider, address, config: &config };
    let failed = |failure| match failure {
        LookupFailure::Call(failure) => settling.diagnostics(failure),
        LookupFailure::Late { data_source } => {
            let detail = format!(
                "{address} did not read {data_source} in time. Check that it can reach its endpoint, and apply again."
            );
            vec![Diagnostic::error("The provider did not report its account and region", detail)]
        }
    };
    destination.region = lookup.aws_region().await.map_err(failed)?;
    destination.account = lookup.account().await.map_err(failed)?;
    let has_account = destination.account.is_some();
    destination
        .arguments
        .retain(|name, _| name == "endpoints" || !has_account && selects_account(name));
    Ok(destination)
}

/// The digests of the arguments that are set and may select a place. Without a list, whatever else
/// is sensitive is a credential.
fn arguments(config: &Value, credentials: Option<Credentials>) -> BTreeMap<String, String> {
    let is_left_out = |path: &Path, value: &Value| {
        is_credential(credentials, path, value) || value.marks().is_ephemeral()
    };
    let mut digests = BTreeMap::new();
    for (name, value) in config.as_map().into_iter().flatten() {
        if !may_select_destination(name) {
            continue;
        }
        let mut texts = Vec::new();
        leaves(&Path::attribute(name.clone()), value, &is_left_out, &mut texts);
        texts.sort();
        if !texts.is_empty() {
            digests.insert(name.to_string(), digest(&texts));
        }
    }
    digests
}

/// Without a list of the provider's credentials, a sensitive value counts as one unless its name
/// says that it is a place.
fn is_credential(credentials: Option<Credentials>, path: &Path, value: &Value) -> bool {
    let name = path.to_string();
    if let Some(listed) = credentials {
        return listed.covers(&name);
    }
    let is_place = name.rsplit(['.', '_']).next().is_some_and(|word| PLACE.contains(&word));
    value.marks().is_sensitive() && !is_place
}

fn may_select_destination(argument: &str) -> bool {
    argument.contains("endpoint") || !argument.split('_').any(|word| NO_PLACE.contains(&word))
}

/// Collects the values that are set, with their paths. Blank ones are left out, so that a
/// provider's upgrade may add arguments.
fn leaves(
    path: &Path,
    value: &Value,
    is_left_out: &dyn Fn(&Path, &Value) -> bool,
    texts: &mut Vec<String>,
) {
    if is_zero_value(value) || is_left_out(path, value) {
        return;
    }
    match value.kind() {
        Kind::Unknown(..) => texts.push(format!("{path}?")),
        Kind::Bool(set) => texts.push(format!("{path}={set}")),
        Kind::Number(number) => texts.push(format!("{path}={number}")),
        Kind::String(text) => texts.push(format!("{path}={}", without_login(text))),
        _ => value.for_each_child(|step, child| {
            // The step to an element of a set holds the element, with any credential in it.
            let step = if matches!(step, PathStep::Element(_)) { PathStep::Index(0) } else { step };
            leaves(&path.child(step), child, is_left_out, texts);
        }),
    }
}

/// A URL without its user, password and query. Other text is returned as it is.
fn without_login(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return text.to_owned() };
    let rest = rest.split_once('?').map_or(rest, |(without_query, _)| without_query);
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    format!("{scheme}://{host}{path}")
}
