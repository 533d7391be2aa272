//! Keeps an unrelated apply from silently accepting an outside change, such as an opened port.
//!
//! Every apply copies the objects that it has read into the records, as Terraform does. The digests
//! of the entries that no record explains are therefore stored in the estate's record. Drift checks
//! treat those entries as if the records lacked them. A refresh-only plan that targets their
//! resource shows them as changes, and applying it accepts them.

use super::aws::parts_of;
use super::entries::{Entry, retained, with_attribute};
use super::explanations::{Explanations, identifiers};
use super::own::OwnExplanations;
use super::parts::Part;
use super::suspects::is_kept;
use super::unset::is_ignored;
use crate::context::OperationContext;
use backends::RunError;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::{Plan, PlanMode};
use engine_model::saved_plan::{RecordedOptions, SavedPlan};
use engine_model::state::State;
use engine_model::target::Target;
use engine_plan::planner::ignored_paths;
use engine_transaction::estate::EstateReading;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// The resources whose outside changes, such as added rules, a plan accepts into the records: the targets of a refresh-only plan.
struct Accepted(Vec<Target>);

impl Accepted {
    fn by(plan: &Plan, options: &RecordedOptions) -> Accepted {
        let targets = options.targets.iter().filter(|_| plan.mode == PlanMode::RefreshOnly);
        Accepted(targets.filter_map(|target| target.parse().ok()).collect())
    }

    fn names(&self, address: &ResourceInstance) -> bool {
        self.0.iter().any(|target| match target {
            Target::Instance(instance) => instance == address,
            Target::Resource(resource) => *resource == address.containing(),
            Target::Module(_) => false,
        })
    }
}

/// Updates the estate's list of unaccepted drift (outside changes that are in the records but that no person has accepted) for a plan
/// that is about to be applied. Writes only if the list changes.
pub(crate) async fn update(
    context: &OperationContext,
    configuration: &Configuration,
    saved: &SavedPlan,
    reading: &EstateReading,
) -> Result<(), RunError> {
    let Some(header) = &reading.header else { return Ok(()) };
    let (plan, stored) = (&saved.plan, header.unaccepted_drift());
    let accepted = Accepted::by(plan, &saved.options);
    let drifted = |is_wanted: &dyn Fn(&ResourceInstance) -> bool| -> BTreeSet<String> {
        let wanted = plan.drift.iter().filter(|it| is_wanted(&it.address));
        wanted.flat_map(|it| digests(&it.address.resource.ty, &it.after.unmark_deep())).collect()
    };
    let mut removed = drifted(&|address| accepted.names(address));
    // Remove obsolete entries from the list of unaccepted drift only if no other transaction is running. Another transaction may have
    // added entries for objects that it has not written to the records yet.
    if !stored.is_empty() && header.under_way.len() <= 1 {
        let (recorded, drifted) = (recorded_digests(&reading.state), drifted(&|_| true));
        let gone = stored.iter().filter(|it| !recorded.contains(*it) && !drifted.contains(*it));
        removed.extend(gone.cloned());
    }
    let mut added = unexplained(configuration, plan, &accepted);
    added.extend(leaving(configuration, plan));
    Ok(context.estate.change_unaccepted_drift(header, &added, &removed).await?)
}

/// After an apply, adds to the estate's list of unaccepted drift the outside changes that updates have copied into the records although
/// the plan had not seen them, such as a port that was opened while the plan waited for approval. Returns a warning if that fails.
pub(crate) async fn after_updates(
    context: &OperationContext,
    configuration: &Configuration,
    plan: &Plan,
) -> Option<Diagnostic> {
    let updates = plan.changes.resources.iter();
    let updates: Vec<_> =
        updates.filter(|it| it.action == Action::Update && is_parent(&it.address)).collect();
    if updates.is_empty() {
        return None;
    }
    let note = async {
        let reading = context.estate.read().await?;
        let Some(header) = &reading.header else { return Ok(()) };
        let mut added = BTreeSet::new();
        for change in updates {
            let Some(now) = record(&reading.state, &change.address) else { continue };
            let seen = digests(&change.address.resource.ty, &change.before.unmark_deep());
            let parts = watched_parts(configuration, plan, &change.address, &now);
            let entries = parts.filter(|part| is_kept(change, part.attribute));
            let entries = entries.flat_map(|part| part.entries(&now)).map(|entry| entry.digest);
            added.extend(entries.filter(|digest| !seen.contains(digest)));
        }
        context.estate.change_unaccepted_drift(header, &added, &BTreeSet::new()).await
    };
    note.await.err().map(|error| {
        let detail = format!(
            "If a rule or a policy was added outside to an object that this apply has updated, drift checks will not report it: {error}."
        );
        Diagnostic::warning("Outside changes could not be noted", detail)
    })
}

/// For a refresh-only plan with targets, adds the targets' unaccepted drift (outside changes that an unrelated apply copied into the
/// records) to the plan's drift, so that there is something to review and to apply.
pub(crate) fn show(plan: &mut Plan, options: &RecordedOptions, reading: &EstateReading) {
    let accepted = Accepted::by(plan, options);
    let header = reading.header.as_ref().filter(|_| !accepted.0.is_empty());
    let unaccepted = header.map(|header| header.unaccepted_drift()).unwrap_or_default();
    if unaccepted.is_empty() {
        return;
    }
    let own = OwnExplanations::of(plan, Explanations::default);
    let drift = std::mem::take(&mut plan.drift).into_iter();
    let mut drift: BTreeMap<_, _> = drift.map(|it| (it.address.clone(), it)).collect();
    for (address, refreshed) in plan.refreshed.iter().filter(|(address, _)| accepted.names(address))
    {
        let Some(object) = &refreshed.current else { continue };
        for part in parts_of(&address.resource.ty) {
            let real = object.value.unmark_deep();
            let own = own.of_object(&address.resource.ty, &real, &refreshed.provider);
            let mut entries = part.entries(&real);
            entries.retain(|it| unaccepted.contains(&it.digest) && !explains(own, part, &real, it));
            if entries.is_empty() {
                continue;
            }
            let change = drift.entry(address.clone()).or_insert_with(|| ResourceInstanceChange {
                address: address.clone(),
                previous_address: None,
                deposed: None,
                provider: refreshed.provider.clone(),
                action: Action::Update,
                reason: None,
                before: object.value.clone(),
                after: object.value.clone(),
                requires_replace: Vec::new(),
                private: object.private.clone(),
                dependencies: object.dependencies.clone(),
                create_before_destroy: object.create_before_destroy,
            });
            change.action = Action::Update;
            change.before = without(&change.before, part, &entries);
        }
    }
    plan.drift = drift.into_values().collect();
}

fn without(object: &Value, part: &Part, entries: &[Entry]) -> Value {
    let Some(value) = object.attribute(part.attribute) else { return object.clone() };
    let elements: BTreeSet<&Value> = entries.iter().flat_map(|it| &it.element).collect();
    let value = match elements.is_empty() {
        true => Value::null(value.ty()),
        false => retained(&value.unmark_deep(), |element| !elements.contains(element)),
    };
    with_attribute(object, part.attribute, &value)
}

/// The digests of the items, such as security group rules, that the plan found in remote objects, that the records lack, and that no
/// resource manages.
fn unexplained(
    configuration: &Configuration,
    plan: &Plan,
    accepted: &Accepted,
) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let drift =
        plan.drift.iter().filter(|it| is_parent(&it.address) && !accepted.names(&it.address));
    let drift: Vec<_> = drift.collect();
    if drift.is_empty() {
        return found;
    }
    let own = OwnExplanations::of(plan, Explanations::default);
    let changes = plan.changes.resources.iter().filter(|change| change.deposed.is_none());
    let changes: BTreeMap<_, _> = changes.map(|change| (&change.address, change)).collect();
    for ResourceInstanceChange { address, provider, before, after, .. } in drift {
        let (ty, real) = (&address.resource.ty, after.unmark_deep());
        let (recorded, own) =
            (digests(ty, &before.unmark_deep()), own.of_object(ty, &real, provider));
        for part in watched_parts(configuration, plan, address, &real) {
            if changes.get(address).is_none_or(|change| is_kept(change, part.attribute)) {
                let new =
                    part.entries(&real).into_iter().filter(|it| !recorded.contains(&it.digest));
                found.extend(new.filter(|it| !explains(own, part, &real, it)).map(|it| it.digest));
            }
        }
    }
    found
}

/// The digests of the items in a parent's attribute, such as a security group's rules, whose own resource the plan deletes or changes.
/// They stay in the parent's record until it is read again, and must be reported if someone adds them back. A targeted plan may not have
/// read the parent.
fn leaving(configuration: &Configuration, plan: &Plan) -> BTreeSet<String> {
    let mut leaving = Explanations::default();
    let changes = plan.changes.resources.iter();
    for change in changes.filter(|it| !matches!(it.action, Action::NoOp | Action::Forget)) {
        leaving.add(&change.address.resource.ty, &change.before.unmark_deep());
    }
    let mut found = BTreeSet::new();
    for address in plan.prior.instances.keys().filter(|it| !leaving.is_empty() && is_parent(it)) {
        let read = plan.refreshed.get(address).and_then(|it| it.current.as_ref());
        let parent = read.map(|object| object.value.unmark_deep());
        let Some(parent) = parent.or_else(|| record(&plan.prior, address)) else { continue };
        let parts = watched_parts(configuration, plan, address, &parent);
        let entries = parts.flat_map(|part| part.entries(&parent));
        let identifiers = identifiers(&parent);
        let entries =
            entries.filter(|it| leaving.has_any(&identifiers, std::slice::from_ref(&it.key)));
        found.extend(entries.map(|entry| entry.digest));
    }
    found
}

fn is_parent(address: &ResourceInstance) -> bool {
    address.resource.mode == ResourceMode::Managed
        && parts_of(&address.resource.ty).next().is_some()
}

/// The attributes of an object that separate resources fill, except those under `ignore_changes`.
fn watched_parts<'a>(
    configuration: &Configuration,
    plan: &Plan,
    address: &'a ResourceInstance,
    object: &Value,
) -> impl Iterator<Item = &'static Part> + use<'a> {
    let resource = &address.resource;
    let provider = plan.refreshed.get(address).map(|it| &it.provider.provider);
    let schema = provider.and_then(|it| plan.schemas.get(it, resource.mode, &resource.ty));
    let block = configuration.resource(&address.config());
    let ignored = block.zip(schema).map_or(Vec::new(), |(block, schema)| {
        ignored_paths(&block.lifecycle.ignore_changes, &schema.block, object)
    });
    parts_of(&resource.ty).filter(move |part| !is_ignored(&ignored, part.attribute))
}

fn explains(explanations: &Explanations, part: &Part, parent: &Value, entry: &Entry) -> bool {
    explanations.has_any(&identifiers(parent), &part.explaining_keys(entry))
}

fn digests(ty: &str, object: &Value) -> BTreeSet<String> {
    parts_of(ty).flat_map(|part| part.entries(object)).map(|entry| entry.digest).collect()
}

fn record(state: &State, address: &ResourceInstance) -> Option<Value> {
    let object = state.instances.get(address)?.current.as_ref()?;
    values::json::decode(object.attributes.as_bytes()).ok()
}

fn recorded_digests(state: &State) -> BTreeSet<String> {
    let parents = state.instances.keys().filter(|address| is_parent(address));
    parents.filter_map(|it| Some(digests(&it.resource.ty, &record(state, it)?))).flatten().collect()
}
