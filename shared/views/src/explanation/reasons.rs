//! The sentences that explain an action, and the checks that precede it.

use super::ExplainedAttribute;
use super::origins::{Scope, fates};
use super::plan_index::PlanIndex;
use engine_model::plan::PlanMode;
use engine_model::plan::changes::{Action, ActionReason, ResourceInstanceChange};
use engine_model::plan::deferral::reason_of;
use engine_model::plan::reads::LookedAt;
use engine_model::verdict::Stage;
use language::module::Repetition;
use language::reference::Reference;
use values::address::{InstanceKey, ModuleInstance, ResourceInstance, ResourceMode};

/// The maximum number of names in one sentence.
const NAMED: usize = 6;
const AS_READ: &str = "that the object exists, and has not changed in a way that alters the plan";

/// The reasons why an instance changes, or does not.
pub(super) fn describe_causes(
    index: &PlanIndex<'_>,
    address: &ResourceInstance,
    change: Option<&ResourceInstanceChange>,
    attributes: &[ExplainedAttribute],
) -> Vec<String> {
    let mut sentences = Vec::new();
    match change {
        None => not_planned(index, address, &mut sentences),
        Some(_) if index.saved.plan.mode == PlanMode::RefreshOnly => sentences.push(
            "this is a refresh-only plan, which updates the state to match the remote object"
                .to_owned(),
        ),
        Some(change) => match change.action {
            Action::NoOp => unchanged(index, change, &mut sentences),
            Action::Create if change.forgets_replaced() => {
                replaced(index, change, attributes, &mut sentences);
            }
            Action::Create => created(index, change, &mut sentences),
            Action::Read => read(index, change, &mut sentences),
            Action::Update => {
                sentences.push(differs(attributes, "the object differs from the configuration in"))
            }
            Action::DeleteThenCreate | Action::CreateThenDelete => {
                replaced(index, change, attributes, &mut sentences);
            }
            Action::Delete => deleted(index, change, &mut sentences),
            Action::Forget => forgotten(index, change, &mut sentences),
        },
    }
    if let Some(change) = change {
        if change.action == Action::NoOp {
            sentences.extend(change.previous_address.as_ref().filter(|from| *from != address).map(
                |_| {
                    "a moved block, or a change to count or for_each, gives it a new address"
                        .to_owned()
                },
            ));
        } else {
            moved(change, &mut sentences);
        }
        if let Some(key) = index.saved.plan.imports.get(address) {
            sentences.push(format!("an import block imports the existing object {key}"));
        }
        let outside = attributes.iter().filter(|attribute| attribute.outside.is_some()).count();
        if outside > 0 && change.action != Action::NoOp {
            sentences.push(format!(
                "{} changed outside of this configuration since the object was recorded",
                parts(outside)
            ));
        }
    }
    for other in index.saved.plan.changes.resources.iter().filter(|other| other.address == *address)
    {
        let outcome = match other.action {
            Action::Delete => "deleted",
            Action::Forget => "forgotten",
            _ => continue,
        };
        if let Some(key) = &other.deposed {
            sentences.push(format!(
                "its deposed object {key}, left over from an earlier replacement, will be {outcome}"
            ));
        }
    }
    sentences
}

fn parts(count: usize) -> String {
    match count {
        1 => "one of these attributes was".to_owned(),
        count => format!("{count} of these attributes were"),
    }
}

fn moved(change: &ResourceInstanceChange, sentences: &mut Vec<String>) {
    if let Some(from) = change.previous_address.as_ref().filter(|from| **from != change.address) {
        sentences.push(format!("it is recorded as {from}, and moves here"));
    }
}

fn not_planned(index: &PlanIndex<'_>, address: &ResourceInstance, sentences: &mut Vec<String>) {
    let plan = &index.saved.plan;
    let block = index.block(&address.config());
    let recorded = plan.prior.instances.contains_key(address);
    if let Some(reason) = reason_of(&plan.changes.deferred, address) {
        sentences
            .push(format!("it is deferred because {}", crate::deferred::describe_reason(reason)));
    } else if plan.mode == PlanMode::RefreshOnly {
        sentences
            .push("this is a refresh-only plan, and the remote object matches the state".into());
    } else if plan.targeted {
        sentences.push("the -target or -exclude option excludes it from this plan".into());
    } else if address.resource.mode == ResourceMode::Data {
        sentences.push("it is a data source, and was read during planning".into());
    } else if address.resource.mode == ResourceMode::Ephemeral {
        sentences.push(
            "it is an ephemeral resource: opened and closed by each run, and never recorded".into(),
        );
    } else if !recorded && let Some(block) = block {
        match block.repetition.expression() {
            Some(expression) => sentences.push(format!(
                "it is declared, but its {} does not produce this instance ({})",
                super::origins::repetition_name(&block.repetition),
                index.place(expression.span)
            )),
            None => sentences.push("its module instance does not exist".into()),
        }
    } else {
        sentences.push("no planned change affects it".into());
    }
}

fn unchanged(index: &PlanIndex<'_>, change: &ResourceInstanceChange, sentences: &mut Vec<String>) {
    if change.previous_address.as_ref().is_some_and(|from| *from != change.address) {
        return;
    }
    sentences.push(match index.drift(&change.address) {
        Some(_) => {
            "it was changed outside of this configuration, but still matches the configuration"
                .to_owned()
        }
        None => "the object matches the configuration".to_owned(),
    });
}

fn created(index: &PlanIndex<'_>, change: &ResourceInstanceChange, sentences: &mut Vec<String>) {
    let gone = index.drift(&change.address).is_some_and(|drift| drift.action == Action::Delete);
    if gone {
        return sentences.push(
            "its object is in the state but was deleted outside of this configuration".into(),
        );
    }
    if !index.saved.plan.imports.contains_key(&change.address) {
        sentences.push("it is in the configuration but not in the state".to_owned());
    }
}

fn read(index: &PlanIndex<'_>, change: &ResourceInstanceChange, sentences: &mut Vec<String>) {
    let address = &change.address;
    let resource = address.config();
    match change.reason {
        Some(ActionReason::ReadBecauseDependencyPending) => {
            let scope = Scope::for_resource(&address.module, &address.resource);
            let references = index
                .block(&resource)
                .into_iter()
                .flat_map(|block| block.depends_on.iter().map(Reference::parse))
                .collect();
            let mut names = changing_addresses(index, &scope, references);
            names.extend(module_call_dependencies(index, &address.module));
            sentences.push(if names.is_empty() {
                "depends_on refers to something with pending changes".to_owned()
            } else {
                format!("depends_on refers to objects with pending changes: {}", listed(&names))
            });
        }
        Some(ActionReason::ReadBecauseCheckNested) => {
            sentences.push(
                "it belongs to a check block, and is read again at the end of the apply".into(),
            );
        }
        _ => sentences
            .push("its configuration depends on values that are known only after apply".to_owned()),
    }
}

/// The changing instances that the `depends_on` of the enclosing module calls name.
fn module_call_dependencies(index: &PlanIndex<'_>, module: &ModuleInstance) -> Vec<String> {
    let mut addresses = Vec::new();
    let mut module = module.clone();
    while let (Some(step), Some(caller)) = (module.0.last().cloned(), module.parent()) {
        let call =
            index.module(&caller.path()).and_then(|parent| parent.module_calls.get(&step.name));
        if let Some(call) = call {
            let references = call.depends_on.iter().map(Reference::parse).collect();
            addresses.extend(changing_addresses(index, &Scope::module(&caller), references));
        }
        module = caller;
    }
    addresses
}

type References = Vec<Result<Reference, Box<language::diagnostics::Diagnostic>>>;

fn changing_addresses(index: &PlanIndex<'_>, scope: &Scope, references: References) -> Vec<String> {
    let origins = index.trace(scope, references);
    let mut names: Vec<String> = fates(&origins)
        .into_iter()
        .filter(|(_, outcome)| !outcome.outside)
        .map(|(_, outcome)| outcome.address.to_string())
        .collect();
    names.sort();
    names.dedup();
    names
}

fn replaced(
    index: &PlanIndex<'_>,
    change: &ResourceInstanceChange,
    attributes: &[ExplainedAttribute],
    sentences: &mut Vec<String>,
) {
    let address = &change.address;
    match change.reason {
        Some(ActionReason::ReplaceBecauseTainted) => sentences.push(
            "its object is tainted: its creation did not complete, or it was marked with \"plumb taint\"".into(),
        ),
        Some(ActionReason::ReplaceByRequest) => sentences.push("the -replace option requests it".to_owned()),
        Some(ActionReason::ReplaceByTriggers) => {
            let scope = Scope::for_resource(&address.module, &address.resource);
            let block = index.block(&address.config());
            let triggers = block.map(|block| &block.lifecycle.replace_triggered_by);
            let references = triggers
                .into_iter()
                .flatten()
                .flat_map(language::reference::references_in)
                .collect();
            let names = changing_addresses(index, &scope, references);
            sentences.push(if names.is_empty() {
                "replace_triggered_by refers to something that changes".to_owned()
            } else {
                format!("replace_triggered_by refers to objects that change: {}", listed(&names))
            });
        }
        _ => {
            let names: Vec<String> = attributes.iter().filter(|a| a.difference.forces_replacement).map(name).collect();
            sentences.push(if names.is_empty() {
                "the provider cannot change it in place".to_owned()
            } else {
                format!("the provider cannot update these attributes in place: {}", listed(&names))
            });
        }
    }
    let order = match change.action {
        Action::CreateThenDelete => {
            "the new object is created before the old one is deleted (create_before_destroy)"
        }
        Action::Create => "the old object is forgotten instead of deleted (destroy = false)",
        _ => "the old object is deleted before the new one is created",
    };
    sentences.push(order.to_owned());
}

fn forgotten(index: &PlanIndex<'_>, change: &ResourceInstanceChange, sentences: &mut Vec<String>) {
    let recorded = index.saved.plan.prior.instances.get(&change.address);
    let is_marked = recorded.is_some_and(|instance| instance.is_kept(None));
    if is_marked || index.block(&change.address.config()).is_some() {
        deleted(index, change, sentences);
        sentences.push("the object is forgotten instead of deleted (destroy = false)".to_owned());
    } else {
        let sentence = "it is no longer in the configuration, and a removed block keeps the object";
        sentences.push(sentence.to_owned());
    }
}

fn deleted(index: &PlanIndex<'_>, change: &ResourceInstanceChange, sentences: &mut Vec<String>) {
    let address = &change.address;
    let repetition = index.block(&address.config()).map(|block| &block.repetition);
    let location = repetition
        .and_then(Repetition::expression)
        .map(|expression| format!(" ({})", index.place(expression.span)))
        .unwrap_or_default();
    sentences.push(match change.reason {
        Some(ActionReason::DeleteBecauseNoResourceConfig) => {
            format!("{} is not in the configuration", address.containing())
        }
        Some(ActionReason::DeleteBecauseNoModule) => {
            format!("{} is not in the configuration", address.module)
        }
        Some(ActionReason::DeleteBecauseWrongRepetition) => match address.key {
            InstanceKey::None => format!("the resource now uses count or for_each{location}"),
            InstanceKey::Int(_) => format!("the resource does not use count{location}"),
            InstanceKey::String(_) => format!("the resource does not use for_each{location}"),
        },
        Some(ActionReason::DeleteBecauseCountIndex) => {
            format!("the index {} is out of range for count{location}", address.key)
        }
        Some(ActionReason::DeleteBecauseEnabledFalse) => format!("enabled is false{location}"),
        Some(ActionReason::DeleteBecauseEachKey) => {
            format!("the key {} is not in for_each{location}", address.key)
        }
        Some(ActionReason::DeleteBecauseNoMoveTarget) => {
            format!("it was moved to {address}, which is not in the configuration")
        }
        _ if index.saved.plan.mode == PlanMode::Destroy => "this is a destroy plan".to_owned(),
        _ => "it is no longer in the configuration".to_owned(),
    });
}

fn name(attribute: &ExplainedAttribute) -> String {
    attribute.difference.path.to_string().trim_start_matches('.').to_owned()
}

fn differs(attributes: &[ExplainedAttribute], what: &str) -> String {
    let mut names: Vec<String> = attributes
        .iter()
        .filter(|a| a.decided != Some("decided by the provider"))
        .map(name)
        .collect();
    if names.is_empty() {
        names = attributes.iter().map(name).collect();
    }
    if names.is_empty() {
        "its sensitive marks or the provider's private data change".to_owned()
    } else {
        format!("{what} {}", listed(&names))
    }
}

fn listed(names: &[String]) -> String {
    let shown = names.iter().take(NAMED).cloned().collect::<Vec<_>>().join(", ");
    if names.len() > NAMED { format!("{shown} and {} more", names.len() - NAMED) } else { shown }
}

/// Describes what each stage of a saved plan's validation checks about an instance before anything
/// is applied.
pub(super) fn checks(index: &PlanIndex<'_>, address: &ResourceInstance) -> Vec<(Stage, String)> {
    let saved = index.saved;
    let written = saved.write_set.get(address);
    let read = saved.read_set.get(address);
    let Some(member) = written.or(read) else { return Vec::new() };
    let managed = address.resource.mode == ResourceMode::Managed;
    let mut checks = Vec::new();
    if written.is_some() || managed {
        let record = if member.revision.0.is_empty() {
            "that no other run has recorded an object for it".to_owned()
        } else {
            format!("that its record is still at revision {}", member.revision.0)
        };
        checks.push((Stage::Records, record));
    }
    let compared = member.looked_at.is_compared();
    if saved.plan.refreshed.contains_key(address) && (written.is_some() || compared) {
        let what = match (&member.looked_at, written) {
            (_, Some(_)) | (LookedAt::Whole, None) => AS_READ.to_owned(),
            (looked_at, None) if looked_at.is_whole() => AS_READ.to_owned(),
            (LookedAt::Paths(paths), None) if paths.is_empty() => {
                "that the object exists".to_owned()
            }
            (LookedAt::Paths(paths), None) => {
                let names: Vec<String> = paths
                    .iter()
                    .map(|read| read.path.to_string().trim_start_matches('.').to_owned())
                    .collect();
                format!(
                    "that these attributes have not changed in a way that alters the plan: {}",
                    listed(&names)
                )
            }
            (LookedAt::Configuring(_), None) => return checks,
        };
        checks.push((Stage::Resources, what));
    }
    checks
}
