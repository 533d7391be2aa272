//! `replace_triggered_by`: decides whether the referenced resource, instance or attribute is about
//! to change.

use super::PlanWalk;
use engine_evaluate::evaluation::declared::Declared;
use engine_evaluate::evaluation::{
    EvalContext, Operation, Reader, RepetitionData, unsupported_attribute,
};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::Dialect;
use language::diagnostics::Diagnostic;
use language::reads::{Extent, Read, ReadLog, ReadStep};
use language::reference::{Reference, Subject};
use language::syntax::ast::{Expression, ExpressionKind, IndexKey, TraversalStep};
use values::address::{InstanceKey, ResourceInstance};
use values::{Path, PathStep, Type, Value};

/// One entry of `replace_triggered_by`: a resource, and the steps after its name.
struct Trigger<'a> {
    reference: Reference,
    rest: Vec<Step<'a>>,
}

enum Step<'a> {
    Written(&'a [TraversalStep]),
    Computed(&'a Expression),
}

impl Trigger<'_> {
    fn parse(mut expression: &Expression) -> Option<Trigger<'_>> {
        let mut rest = Vec::new();
        loop {
            match &expression.kind {
                ExpressionKind::ScopeTraversal(traversal) => {
                    rest.reverse();
                    return Some(Trigger { reference: Reference::parse(traversal).ok()?, rest });
                }
                ExpressionKind::Index(index) => {
                    rest.push(Step::Computed(&index.key));
                    expression = &index.collection;
                }
                ExpressionKind::RelativeTraversal(relative) => {
                    rest.push(Step::Written(&relative.steps));
                    expression = &relative.source;
                }
                _ => return None,
            }
        }
    }

    /// Evaluates the steps for one instance. The path starts with the instance key, if there is
    /// one. `None` after an error.
    fn path(
        &self,
        walk: &PlanWalk,
        address: &ResourceInstance,
        data: &RepetitionData,
    ) -> Option<Vec<PathStep>> {
        let mut path: Vec<PathStep> =
            self.reference.remaining().iter().filter_map(written).collect();
        for step in &self.rest {
            match step {
                Step::Written(steps) => path.extend(steps.iter().filter_map(written)),
                Step::Computed(key) => {
                    let reader = Reader::Instance(address.clone());
                    let value = walk.context.evaluate_for(
                        &reader,
                        &address.module,
                        data,
                        None,
                        |evaluation| evaluation.expression(key),
                    )?;
                    let index = value
                        .as_number()
                        .and_then(|n| usize::try_from(n.to_u64()?).ok())
                        .map(PathStep::Index);
                    let Some(step) = index.or_else(|| Some(PathStep::Key(value.as_str()?.into())))
                    else {
                        walk.fail(
                            address,
                            Diagnostic::error(INVALID, "A key must be a string or a whole number.")
                                .at(key.span),
                        );
                        return None;
                    };
                    path.push(step);
                }
            }
        }
        Some(path)
    }
}

const INVALID: &str = "Invalid replace_triggered_by expression";

fn written(step: &TraversalStep) -> Option<PathStep> {
    match step {
        TraversalStep::Attribute { name, .. } => Some(PathStep::Attribute(name.clone())),
        TraversalStep::Index { key: IndexKey::String(name), .. } => {
            Some(PathStep::Key(name.clone()))
        }
        TraversalStep::Index { key: IndexKey::Number(n), .. } => {
            n.parse().ok().map(PathStep::Index)
        }
        TraversalStep::Index { .. } => None,
    }
}

/// Reports triggers that cannot be evaluated, and returns whether all can. An attribute that the
/// schema lacks is an error in OpenTofu's dialect. In Terraform's it gets a warning, and never
/// triggers a replacement.
pub(super) fn check(context: &EvalContext, declared: &Declared) -> bool {
    let Some(block) = declared.block() else { return true };
    let unsupported = block.lifecycle.replace_triggered_by.iter().filter_map(|expression| {
        let Some(Trigger { reference, rest }) = Trigger::parse(expression) else {
            let refused =
                Diagnostic::error(INVALID, "Unexpected expression found in replace_triggered_by.");
            return (context.operation != Operation::Validate).then(|| refused.at(expression.span));
        };
        let Subject::Resource(resource) = &reference.subject else { return None };
        let steps = match (reference.remaining(), &*rest) {
            ([], [Step::Computed(_), Step::Written(steps), ..]) => steps,
            (steps, _) => steps,
        };
        let error = unsupported_attribute(context, &declared.node, resource, steps)?;
        Some(match context.configuration.dialect() {
            Dialect::Terraform => error.as_warning(),
            Dialect::OpenTofu => error,
        })
    });
    !context.report(unsupported.collect::<Vec<_>>())
}

/// The kind of change that an entry refers to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Referenced {
    Unchanged,
    /// An object is updated or replaced.
    Altered,
    /// An object is created, which is a trigger only in OpenTofu's dialect.
    Created,
}

/// `None` after an error.
pub(crate) fn triggered(
    walk: &PlanWalk,
    address: &ResourceInstance,
    data: &RepetitionData,
) -> Option<bool> {
    let block = walk.context.configuration.resource(&address.config())?;
    let mut created = None;
    for expression in &block.lifecycle.replace_triggered_by {
        match triggered_by(walk, address, data, expression)? {
            Referenced::Unchanged => {}
            Referenced::Altered => return Some(true),
            Referenced::Created => created = created.or(Some(expression)),
        }
    }
    let Some(expression) = created else { return Some(false) };
    if walk.context.configuration.dialect() == Dialect::Terraform {
        return Some(false);
    }
    if walk.outcome.has_object(address) {
        let detail = format!(
            "{address} is replaced because its replace_triggered_by refers to an object that this plan creates. Before OpenTofu 1.12, only an update or a replacement had that effect. To keep {address}, create that object first, with -target."
        );
        let warning = Diagnostic::warning("A new object triggers a replacement", detail);
        walk.context.report([warning.at(expression.span).for_address(address.to_string())]);
    }
    Some(true)
}

fn triggered_by(
    walk: &PlanWalk,
    address: &ResourceInstance,
    data: &RepetitionData,
    expression: &Expression,
) -> Option<Referenced> {
    let Some(trigger) = Trigger::parse(expression) else { return Some(Referenced::Unchanged) };
    let Subject::Resource(resource) = &trigger.reference.subject else {
        return Some(Referenced::Unchanged);
    };
    let path = trigger.path(walk, address, data)?;
    record_read(walk, address, &trigger.reference, &path);
    let (key, within) = match &*path {
        [PathStep::Index(index), within @ ..] => (InstanceKey::Int(*index as u64), within),
        [PathStep::Key(key), within @ ..] => (InstanceKey::String(key.clone()), within),
        within => (InstanceKey::None, within),
    };
    let referenced = resource.absolute(&address.module);
    let triggered = if path.is_empty() {
        walk.outcome.is_altered(&referenced).map(|is_altered| {
            if is_altered {
                Referenced::Altered
            } else if walk.outcome.is_extended(&referenced) {
                Referenced::Created
            } else {
                Referenced::Unchanged
            }
        })
    } else {
        walk.outcome
            .planned(&referenced.instance(key.clone()))
            .map(|change| change_at(&change, within))
    };
    // A deferred resource has no planned changes yet.
    if triggered.is_some() || walk.context.deferrals.are_allowed() {
        return triggered.or(Some(Referenced::Unchanged));
    }
    let module = if address.module.is_root() {
        "the root module".to_owned()
    } else {
        address.module.to_string()
    };
    let summary = format!("no change found for {resource}{key} in {module}");
    let detail = "replace_triggered_by accepts only managed resources that have instances in this \
        plan. To use another value, make it the input of a terraform_data resource and refer to \
        that resource.";
    walk.fail(address, Diagnostic::error(summary, detail).at(expression.span));
    None
}

/// The effect of a change on the value at `path`. Deletes do not count.
fn change_at(change: &ResourceInstanceChange, path: &[PathStep]) -> Referenced {
    let is_altered = change.action == Action::Update || change.replaces();
    if is_altered && (path.is_empty() || part(&change.before, path) != part(&change.after, path)) {
        Referenced::Altered
    } else if !is_altered && change.action == Action::Create && part(&change.after, path).is_some()
    {
        Referenced::Created
    } else {
        Referenced::Unchanged
    }
}

/// The value at a path. As in Terraform, a dot selects only from objects and brackets only from
/// other types, so nothing is replaced that Terraform would keep.
fn part(value: &Value, path: &[PathStep]) -> Option<Value> {
    path.iter().try_fold(value.clone(), |value, step| {
        match &(step, value.ty()) {
            (PathStep::Attribute(name), Type::Object(object))
                if object.attributes.contains_key(name) => {}
            (PathStep::Key(_), Type::Map(_))
            | (PathStep::Index(_), Type::List(_) | Type::Tuple(_)) => {}
            _ => return None,
        }
        if value.is_known() { Path(vec![step.clone()]).get(&value) } else { Some(Value::dynamic()) }
    })
}

/// Logs the trigger as a read of the instance, so that it enters the plan's read set.
fn record_read(
    walk: &PlanWalk,
    address: &ResourceInstance,
    reference: &Reference,
    path: &[PathStep],
) {
    let steps = path.iter().filter_map(|step| match step {
        PathStep::Attribute(name) | PathStep::Key(name) => Some(ReadStep::Name(name.clone())),
        PathStep::Index(index) => Some(ReadStep::Index(*index as u64)),
        PathStep::Element(_) => None,
    });
    let mut log = ReadLog::new();
    log.push(Read {
        subject: reference.subject.clone(),
        path: steps.collect(),
        extent: Extent::Value,
        span: reference.span,
    });
    walk.context.logs.add(&Reader::Instance(address.clone()), log);
}
