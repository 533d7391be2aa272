//! Variables, locals, outputs and module calls: vertices that planning, applying and validating
//! have in common.

use super::working::Named;
use super::{
    CheckedObject, EvalContext, Operation, Reader, RepetitionData, Site, check_rules_for,
    deprecations,
};
use crate::evaluation::check;
use crate::graph::Walked;
use crate::graph::vertex::Vertex;
use language::diagnostics::Diagnostic;
use language::evaluate::withheld_error;
use language::module::Output;
use language::reads::PartReads;
use language::source::Span;
use language::variables::{ValueSource, Variable, final_value};
use std::sync::Arc;
use values::address::{ModuleInstance, ModulePath};
use values::{Marks, Type, Value};

pub(super) fn outcome(ok: bool) -> Walked {
    if ok { Walked::Done } else { Walked::Failed }
}

pub(crate) fn variable(context: &EvalContext, path: &ModulePath, name: &Arc<str>) -> Walked {
    let Some(variable) = context.node(path).and_then(|node| node.module.variables.get(name)) else {
        return Walked::Failed;
    };
    let mut ok = true;
    let mut last_conversion = None;
    for module in context.working.module_instances(path).iter() {
        let value = if module.is_root() {
            root_variable(context, variable)
        } else {
            argument(context, module, variable, &mut last_conversion)
        };
        let Some(value) = value else {
            ok = false;
            continue;
        };
        context.working.set_named(module, Named::Variable(name.clone()), value);
        if variable.validations.is_empty() {
            forget_while_validating(context, module, variable);
        }
    }
    outcome(ok)
}

pub(crate) fn validation(context: &EvalContext, path: &ModulePath, name: &Arc<str>) -> Walked {
    let Some(variable) = context.node(path).and_then(|node| node.module.variables.get(name)) else {
        return Walked::Failed;
    };
    let mut ok = true;
    for module in context.working.module_instances(path).iter() {
        ok &= context.check_variable(module, variable, place(context, module, variable));
        forget_while_validating(context, module, variable);
    }
    outcome(ok)
}

/// Makes a variable unknown during validation. Validation also evaluates blocks that may have no
/// instances, as with `count = var.name == null ? 0 : 1`, and they must not see the value that
/// disables them.
fn forget_while_validating(context: &EvalContext, module: &ModuleInstance, variable: &Variable) {
    if context.operation == Operation::Validate {
        context.working.set_named(
            module,
            Named::Variable(variable.name.clone()),
            any_value(variable),
        );
    }
}

/// An unknown value with the variable's declared type and marks.
fn any_value(variable: &Variable) -> Value {
    Value::unknown(variable.constraint.ty.without_optional()).with_marks(marks(variable))
}

fn root_variable(context: &EvalContext, variable: &Variable) -> Option<Value> {
    let input = context.variables.get(&variable.name).cloned();
    let unasked = match context.operation {
        Operation::Validate => true,
        Operation::Inspect => variable.default.is_none(),
        _ => false,
    };
    if input.is_none() && unasked {
        return Some(any_value(variable));
    }
    if let Some(input) = &input {
        deprecations::check_given(context, variable, &input.value, None);
    }
    match final_value(variable, input.as_ref(), &context.configuration.sources) {
        Ok(value) => Some(value),
        Err(diagnostic) => {
            context.report([*diagnostic]);
            None
        }
    }
}

/// Where a variable's value was given: the argument, or the declaration.
pub(super) fn place(context: &EvalContext, module: &ModuleInstance, variable: &Variable) -> Span {
    if let Some(span) = argument_span(context, module, variable) {
        return span;
    }
    match context.variables.get(&variable.name).map(|input| &input.source) {
        Some(ValueSource::Test(span)) if module.is_root() => *span,
        _ => variable.span,
    }
}

fn argument_span(
    context: &EvalContext,
    module: &ModuleInstance,
    variable: &Variable,
) -> Option<Span> {
    let parent = context.node(&module.parent()?.path())?;
    let call = parent.module.module_calls.get(&module.0.last()?.name)?;
    Some(call.config.attribute(&variable.name)?.expression.span)
}

/// An argument before and after its conversion to the variable's type. The instances of a module
/// often get the same large collection, and then share one copy.
struct Conversion {
    given: Value,
    converted: Value,
}

/// Whether two values are equal, and also concealed in the same parts.
pub fn are_identical(a: &Value, b: &Value) -> bool {
    let is_concealed = |value: &Value| value.deep_marks().contains(Marks::CONCEALED);
    a == b && (!is_concealed(a) && !is_concealed(b) || a.marked_paths() == b.marked_paths())
}

fn argument(
    context: &EvalContext,
    module: &ModuleInstance,
    variable: &Variable,
    last_conversion: &mut Option<Conversion>,
) -> Option<Value> {
    let parent = module.parent()?;
    let call = context.node(&parent.path())?.module.module_calls.get(&module.0.last()?.name)?;
    let argument = call.config.attribute(&variable.name);
    let Some(argument) = argument else {
        return final_value(variable, None, &context.configuration.sources).ok();
    };
    // Validation does not know the call's instances, so it allows both `count` and `each`.
    let data = match context.operation {
        Operation::Validate => RepetitionData::unknown(),
        _ => context.working.call_data(module),
    };
    let site = Site::Variable(module, &variable.name);
    let (argument_value, reads) = context.evaluate_at(site, &parent, &data, |evaluation| {
        evaluation.expression_in_parts(&argument.expression)
    })?;
    deprecations::check_given(context, variable, &argument_value, Some(argument.expression.span));
    let reads = if keeps_parts(&variable.constraint.ty) { reads } else { reads.merged() };
    let reader = Reader::Named(module.clone(), Named::Variable(variable.name.clone()));
    context.keep_reads(reader, reads);
    // Attributes that the type does not have are dropped with their marks.
    let converted = match last_conversion {
        Some(last) if are_identical(&last.given, &argument_value) => Ok(last.converted.clone()),
        _ => variable.constraint.apply(&argument_value).inspect(|converted| {
            let given = argument_value.clone();
            *last_conversion = Some(Conversion { given, converted: converted.clone() });
        }),
    };
    if converted.as_ref().unwrap_or(&argument_value).deep_marks().is_ephemeral()
        && !variable.ephemeral
    {
        context.report([Diagnostic::error(
            "Ephemeral value not allowed",
            "This input variable is not declared as accepting a ephemeral values, so it cannot be set to a result derived from an ephemeral value.",
        )
        .at(argument.expression.span)]);
        return None;
    }
    let path = module.path();
    let name = &variable.name;
    let declared = context.configuration.sources.range(variable.span);
    if argument_value.is_null() && !variable.nullable {
        if variable.default.is_some() {
            return final_value(variable, None, &context.configuration.sources).ok();
        }
        context.report([Diagnostic::error(
            "Required variable not set",
            format!(
                "The given value is not suitable for {path}.var.{name} defined at {declared}: required variable may not be set to null."
            ),
        )
        .at(argument.expression.span)]);
        return None;
    }
    match converted {
        Ok(value) => Some(value.with_marks(marks(variable))),
        Err(error) => {
            context.report([Diagnostic::error(
                "Invalid value for input variable",
                format!(
                    "The given value is not suitable for {path}.var.{name} declared at {declared}: {}.",
                    error.message
                ),
            )
            .at(argument.expression.span)]);
            None
        }
    }
}

/// Whether converting to this type converts each part of a value independently. It does not for a
/// collection of `any`, whose elements are unified to one type.
fn keeps_parts(ty: &Type) -> bool {
    match ty {
        Type::List(element) | Type::Set(element) | Type::Map(element) => !element.has_dynamic(),
        Type::Tuple(elements) => elements.iter().all(keeps_parts),
        Type::Object(object) => object.attributes.values().all(keeps_parts),
        _ => true,
    }
}

fn marks(variable: &Variable) -> Marks {
    let mut marks = Marks::NONE;
    if variable.sensitive {
        marks = marks | Marks::SENSITIVE;
    }
    if variable.ephemeral {
        marks = marks | Marks::EPHEMERAL;
    }
    marks
}

pub(crate) fn local(context: &EvalContext, path: &ModulePath, name: &Arc<str>) -> Walked {
    let Some(local) = context.node(path).and_then(|node| node.module.locals.get(name)) else {
        return Walked::Failed;
    };
    let mut ok = true;
    for module in context.working.module_instances(path).iter() {
        let data = RepetitionData::default();
        let evaluated =
            context.evaluate_at(Site::Local(module, name), module, &data, |evaluation| {
                evaluation.expression_in_parts(&local.expression)
            });
        match evaluated {
            Some((value, reads)) => {
                let named = Named::Local(name.clone());
                context.keep_reads(Reader::Named(module.clone(), named), reads);
                context.working.set_named(module, Named::Local(name.clone()), value);
            }
            None => ok = false,
        }
    }
    outcome(ok)
}

pub(crate) fn output(context: &EvalContext, path: &ModulePath, name: &Arc<str>) -> Walked {
    let Some(output) = context.node(path).and_then(|node| node.module.outputs.get(name)) else {
        return Walked::Failed;
    };
    let kept = context.kept_outputs.get(&Vertex::Output(path.clone(), name.clone()));
    let mut ok = true;
    for module in context.working.module_instances(path).iter() {
        let data = RepetitionData::default();
        let reader = Reader::Named(module.clone(), Named::Output(name.clone()));
        if !check_rules_for(
            &reader,
            context,
            module,
            &data,
            None,
            CheckedObject::OutputPrecondition(name),
            &output.preconditions,
        ) {
            ok = false;
            continue;
        }
        if let Some(planned) = kept.and_then(|values| values.get(module)) {
            context.working.set_named(module, Named::Output(name.clone()), planned.clone());
            continue;
        }
        let evaluated =
            context.evaluate_at(Site::Output(module, name), module, &data, |evaluation| {
                evaluation.expression_in_parts(&output.expression)
            });
        let evaluated = evaluated.and_then(|evaluated| typed_output(context, output, evaluated));
        let Some((mut value, reads)) = evaluated else {
            ok = false;
            continue;
        };
        context.keep_reads(reader, reads);
        if module.is_root() && !context.can_be_stored(&value, output.expression.span) {
            ok = false;
            continue;
        }
        if module.is_root()
            && let Some(error) = withheld_error(&value)
        {
            context.report([error.at(output.expression.span)]);
            ok = false;
            continue;
        }
        // A test may assert on an ephemeral output. Its state is in memory, and the value stays
        // hidden.
        if output.ephemeral && module.is_root() && context.pool.doubles.is_test() {
            let value = value.unmark_deep().sensitive();
            context.working.set_named(module, Named::Output(name.clone()), value);
            continue;
        }
        if let Some(refused) = refused_output(module, output, &value) {
            context.report([refused]);
            ok = false;
            continue;
        }
        if output.ephemeral {
            value = value.with_marks(Marks::EPHEMERAL);
        }
        if output.sensitive {
            value = value.sensitive();
        } else if module.is_root() && value.deep_marks().is_sensitive() {
            context.report([Diagnostic::error(
                "Output refers to sensitive values",
                "To reduce the risk of accidentally exporting sensitive data that was intended to be only internal, Terraform requires that any root module output containing sensitive data be explicitly marked as sensitive, to confirm your intent.\n\nIf you do intend to export this data, annotate the output value as sensitive by adding the following argument:\n    sensitive = true",
            )
            .at(output.span)]);
            ok = false;
            continue;
        }
        context.working.set_named(module, Named::Output(name.clone()), value);
    }
    outcome(ok & context.check_depends_on(path, &output.depends_on))
}

/// Converts an output's value to its declared type. Returns `None` after reporting a mismatch.
fn typed_output(
    context: &EvalContext,
    output: &Output,
    (value, reads): (Value, PartReads),
) -> Option<(Value, PartReads)> {
    let Some(constraint) = &output.constraint else { return Some((value, reads)) };
    match constraint.apply(&value) {
        Ok(value) if keeps_parts(&constraint.ty) => Some((value, reads)),
        Ok(value) => Some((value, reads.merged())),
        Err(error) => {
            // The path of the error may include keys of a sensitive map.
            let secret = output.sensitive || output.ephemeral || !value.deep_marks().is_empty();
            let reason = if secret { String::new() } else { format!(": {error}") };
            let detail = format!(
                "The value expression does not match this output value's type constraint{reason}."
            );
            let error = Diagnostic::error("Invalid output value", detail);
            context.report([error.at(output.expression.span)]);
            None
        }
    }
}

/// The error for an output that is not allowed in its module, or whose value must not leave it.
fn refused_output(module: &ModuleInstance, output: &Output, value: &Value) -> Option<Diagnostic> {
    if module.is_root()
        && let Some(deprecation) = &output.deprecated
    {
        let detail = "An output of the root module cannot be deprecated, because there is no calling module to warn. Remove the deprecated argument.";
        return Some(
            Diagnostic::error("Root module output deprecated", detail).at(deprecation.span),
        );
    }
    if output.ephemeral && module.is_root() {
        let detail = "Ephemeral outputs are not allowed in context of a root module";
        return Some(Diagnostic::error("Ephemeral output not allowed", detail).at(output.span));
    }
    if value.deep_marks().is_ephemeral() && !output.ephemeral {
        let detail = "This output value is not declared as returning an ephemeral value, so it cannot be set to a result derived from an ephemeral value.";
        let error = Diagnostic::error("Ephemeral value not allowed", detail);
        return Some(error.at(output.expression.span));
    }
    None
}

/// Expands a module call in every instance of the calling module.
pub(crate) fn module(context: &EvalContext, path: &ModulePath) -> Walked {
    let (Some(parent_path), Some(name)) = (path.parent(), path.name()) else {
        return Walked::Done;
    };
    let Some(call) = context.node(&parent_path).and_then(|node| node.module.module_calls.get(name))
    else {
        return Walked::Failed;
    };
    let mut instances = Vec::new();
    let mut ok = true;
    for parent in context.working.module_instances(&parent_path).iter() {
        let reader = Reader::Call(parent.clone(), name.clone());
        let Some(expansion) =
            context.expand(Vertex::Module(path.clone()), reader, parent, &call.repetition)
        else {
            ok = false;
            continue;
        };
        instances.extend(expansion.keys().into_iter().map(|key| parent.child(name.clone(), key)));
        context.working.set_call(parent, name, expansion);
    }
    // Nothing is evaluated or planned in an instance that a test overrides.
    instances.retain(|instance| !override_outputs(context, instance));
    context.working.set_module_instances(path.clone(), instances);
    outcome(ok & context.check_depends_on(&parent_path, &call.depends_on))
}

/// Sets a module instance's outputs from a test's override, and returns whether there is one.
/// Outputs that the override omits are null.
fn override_outputs(context: &EvalContext, module: &ModuleInstance) -> bool {
    let Some(overrides) = context.pool.doubles.for_module(module) else { return false };
    for name in context.node(&module.path()).iter().flat_map(|node| node.module.outputs.keys()) {
        let value = overrides.attribute(name).unwrap_or_else(Value::dynamic_null);
        context.working.set_named(module, Named::Output(name.clone()), value);
    }
    true
}

/// Visits a vertex that is handled the same way in every kind of walk.
pub fn named_value(context: &EvalContext, vertex: &Vertex) -> Walked {
    match vertex {
        Vertex::Variable(path, name) => variable(context, path, name),
        Vertex::Validation(path, name) => validation(context, path, name),
        Vertex::Local(path, name) => local(context, path, name),
        Vertex::Output(path, name) => output(context, path, name),
        Vertex::Module(path) => module(context, path),
        Vertex::Check(path, name) => check(context, path, name),
        _ => Walked::Done,
    }
}
