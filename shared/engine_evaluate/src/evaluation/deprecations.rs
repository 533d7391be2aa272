//! Warnings about uses of deprecated variables, module outputs, resource types and attributes.
//!
//! They are reported while validating and planning, and not again by the apply.

use super::context::{EvalContext, Operation};
use crate::provider::schemas::resource_schema;
use language::diagnostics::Diagnostic;
use language::module::{ModuleNode, Repetition};
use language::reads::{Read, ReadLog, ReadStep};
use language::reference::Subject;
use language::source::Span;
use language::variables::Variable;
use values::Value;
use values::address::{Resource, ResourceMode};
use values::schema::{Attribute, AttributeType, Block, Nesting};

fn warns(context: &EvalContext) -> bool {
    matches!(context.operation, Operation::Validate | Operation::Plan)
}

/// Warns if a deprecated variable is given a value. `argument` is where a module call gives it.
pub(super) fn check_given(
    context: &EvalContext,
    variable: &Variable,
    value: &Value,
    argument: Option<Span>,
) {
    if let Some(deprecation) = &variable.deprecated
        && warns(context)
        && !value.is_null()
    {
        let warning = Diagnostic::warning("Deprecated variable got a value", &*deprecation.message);
        context.report([warning.at(argument.unwrap_or(deprecation.span))]);
    }
}

/// Warns about each deprecated output, resource type or attribute that an expression in `node`
/// used.
pub(super) fn check_reads(context: &EvalContext, node: &ModuleNode, reads: &ReadLog) {
    if !warns(context) {
        return;
    }
    for read in reads.iter() {
        let message = match &read.subject {
            Subject::ModuleCall(name) => output_message(context, node, name, read),
            Subject::Resource(resource) => resource_message(context, node, resource, read),
            _ => None,
        };
        if let Some(message) = message
            && !is_suppressed(context, node, read.span)
        {
            context.report([Diagnostic::warning("Deprecated value used", message).at(read.span)]);
        }
    }
}

/// Whether a call above the module sets `ignore_nested_deprecations`, or the use is in an output
/// that is itself deprecated.
fn is_suppressed(context: &EvalContext, node: &ModuleNode, used: Span) -> bool {
    let mut paths = std::iter::successors(Some(node.path.clone()), |path| path.parent());
    let ignored = paths.any(|path| {
        let caller = path.parent().and_then(|parent| context.node(&parent));
        let call = caller.zip(path.name()).and_then(|(c, name)| c.module.module_calls.get(name));
        call.is_some_and(|call| call.ignore_nested_deprecations)
    });
    let mut deprecated = node.module.outputs.values().filter(|output| output.deprecated.is_some());
    ignored
        || deprecated.any(|output| {
            let value = output.expression.span;
            value.file == used.file && value.start <= used.start && used.end <= value.end
        })
}

/// The steps of a read after the instance key. Returns `None` for a repeated block during
/// validation, which cannot know whether it has instances.
fn within_instance<'r>(
    context: &EvalContext,
    repetition: &Repetition,
    read: &'r Read,
) -> Option<&'r [ReadStep]> {
    match repetition {
        Repetition::Single => Some(&read.path),
        _ if context.operation == Operation::Validate => None,
        _ => read.path.get(1..),
    }
}

fn output_message(
    context: &EvalContext,
    node: &ModuleNode,
    call: &str,
    read: &Read,
) -> Option<String> {
    let repetition = &node.module.module_calls.get(call)?.repetition;
    let ReadStep::Name(name) = within_instance(context, repetition, read)?.first()? else {
        return None;
    };
    let deprecation = node.children.get(call)?.module.outputs.get(name)?.deprecated.as_ref()?;
    Some(format!(
        "{}\n\nThe output \"{name}\" of module.{call} is deprecated.",
        deprecation.message
    ))
}

fn resource_message(
    context: &EvalContext,
    node: &ModuleNode,
    resource: &Resource,
    read: &Read,
) -> Option<String> {
    const ADVICE: &str = "Refer to the provider documentation for details.";
    // The schema of a list resource describes its arguments, not its results.
    if resource.mode == ResourceMode::List {
        return None;
    }
    let block = node.module.resources.get(resource)?;
    let steps = within_instance(context, &block.repetition, read)?;
    let provider = node.module.provider_for_local_name(&block.provider_config().local_name);
    let schemas = context.pool.schema(&provider)?;
    let schema = resource_schema(&schemas, resource.mode, &resource.ty)?;
    if schema.block.deprecated {
        return Some(format!("The type of {resource} is deprecated. {ADVICE}"));
    }
    let name = deprecated_in_block(&schema.block, steps)?;
    Some(format!("The attribute \"{name}\" of {resource} is deprecated. {ADVICE}"))
}

/// The first deprecated attribute or nested block that the steps lead through.
fn deprecated_in_block<'s>(block: &Block, steps: &'s [ReadStep]) -> Option<&'s str> {
    let (ReadStep::Name(name), rest) = steps.split_first()? else { return None };
    if let Some(attribute) = block.attributes.get(name) {
        return deprecated_in_attribute(name, attribute, rest);
    }
    let nested = block.blocks.get(name)?;
    if nested.block.deprecated {
        Some(&**name)
    } else {
        deprecated_in_block(&nested.block, within_element(nested.nesting, rest)?)
    }
}

fn deprecated_in_attribute<'s>(
    name: &'s str,
    attribute: &Attribute,
    steps: &'s [ReadStep],
) -> Option<&'s str> {
    if attribute.deprecated {
        return Some(name);
    }
    let AttributeType::Nested(nested) = &attribute.ty else { return None };
    let (ReadStep::Name(name), rest) = within_element(nested.nesting, steps)?.split_first()? else {
        return None;
    };
    deprecated_in_attribute(name, nested.attributes.get(name)?, rest)
}

fn within_element(nesting: Nesting, steps: &[ReadStep]) -> Option<&[ReadStep]> {
    match nesting {
        Nesting::Single | Nesting::Group => Some(steps),
        Nesting::List | Nesting::Set | Nesting::Map => steps.get(1..),
    }
}
