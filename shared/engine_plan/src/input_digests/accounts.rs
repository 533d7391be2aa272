//! Records the account that each provider plans for, and compares it when the plan is used.
//! Credentials may differ from the plan's, and may lead to another account.

use engine_evaluate::account::AccountLookup;
use engine_evaluate::evaluation::{EvalContext, Operation};
use engine_evaluate::objects::codec::mark_by_schema;
use engine_model::locking::{read, write};
use engine_model::record_format::body::Coordinate;
use engine_model::verdict::{Outcome, PLAN_AGAIN, RejectCode, Stage, Verdict};
use futures::future::join_all;
use providers::Provider;
use std::collections::{BTreeMap, BTreeSet};
use values::address::ProviderConfigAddress;

/// The arguments that may be unknown while planning without putting the account in question.
const UNRELATED_ARGUMENTS: [&str; 2] = ["default_tags", "ignore_tags"];

/// Records the accounts of a provider block that was just configured. By the end of the walk, its
/// process may have ended and its credentials may have been revoked.
pub(crate) async fn record(context: &EvalContext, block: &ProviderConfigAddress) {
    if context.operation != Operation::Plan {
        return;
    }
    let Some(recording) = &context.inputs.recording else { return };
    let lookups = context.pool.instances(block).into_iter().map(|(address, provider)| async move {
        if let Some(account) = account(context, &address, &*provider).await {
            write(&recording.accounts).insert(address, account);
        }
    });
    join_all(Vec::from_iter(lookups)).await;
}

/// The recorded accounts of these provider instances.
pub(super) fn recorded(
    context: &EvalContext,
    used: &BTreeSet<&ProviderConfigAddress>,
) -> BTreeMap<String, Coordinate> {
    let Some(recording) = &context.inputs.recording else { return BTreeMap::new() };
    let accounts = read(&recording.accounts);
    used.iter()
        .filter_map(|address| Some((address.to_string(), accounts.get(*address)?.clone())))
        .collect()
}

/// Verdicts on the instances of a configured block that do not report their planned account.
pub(crate) async fn check(
    context: &EvalContext,
    block: &ProviderConfigAddress,
) -> BTreeMap<ProviderConfigAddress, Verdict> {
    let checks = context.pool.instances(block).into_iter().map(|(address, provider)| async move {
        let planned = context.inputs.planned.as_ref()?.accounts.get(&address.to_string())?;
        let verdict = match account(context, &address, &*provider).await {
            Some(now) if now.digest == planned.digest => return None,
            Some(now) => refusal(&address, planned, &now),
            None => {
                let message = format!(
                    "{address} did not report its account, so that was not compared with the plan's"
                );
                Verdict::new(Stage::Resources, Outcome::Warn, message)
            }
        };
        Some((address, verdict))
    });
    join_all(Vec::from_iter(checks)).await.into_iter().flatten().collect()
}

/// The verdict has no address, because `-accept-drift` cannot accept another account.
fn refusal(address: &ProviderConfigAddress, planned: &Coordinate, now: &Coordinate) -> Verdict {
    let message = match planned.name.as_ref().zip(now.name.as_ref()) {
        Some((planned, now)) => {
            format!("the plan was made for account {planned}, but {address} now uses account {now}")
        }
        None => format!("the plan was made for another account than {address} now uses"),
    };
    Verdict::reject(Stage::Resources, RejectCode::Drifted, message)
        .remedy(format!("use credentials of the planned account, or {PLAN_AGAIN}"))
}

/// `None` if the account cannot be known.
async fn account(
    context: &EvalContext,
    address: &ProviderConfigAddress,
    provider: &dyn Provider,
) -> Option<Coordinate> {
    let schemas = context.pool.schema(&address.provider)?;
    let config = &mark_by_schema(&schemas.provider, &context.pool.configuration(address)?);
    // A provider ignores an unknown role, such as one in an account that the plan creates.
    let is_known = config
        .as_map()?
        .iter()
        .all(|(name, value)| value.is_wholly_known() || UNRELATED_ARGUMENTS.contains(&&**name));
    if !is_known {
        return None;
    }
    AccountLookup { context, provider, address, config }.account().await.ok()?
}
