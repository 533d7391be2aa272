//! Checks that references name objects that are declared, and available in their context.

use std::sync::Arc;

use values::address::{Action, Resource, ResourceMode};

use super::action::{TriggeredKey, undeclared};
use super::tree::{Configuration, ModuleNode};
use super::{Module, ModuleCall, Repetition, ResourceBlock};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::dialect::HOW_TO_SELECT_OPENTOFU;
use crate::reference::{Reference, Subject, references_in};
use crate::source::Span;
use crate::syntax::ast::{Expression, Syntax, Traversal, TraversalStep};
use crate::syntax::json::extraneous_property;
use crate::syntax::suggest;
use crate::variables::CheckRule;

/// The special objects that an expression may use, in addition to the declarations of its module.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Available {
    /// `count.index`
    pub count: bool,
    /// `each.key` and `each.value`
    pub each: bool,
    /// `self`
    pub self_object: bool,
}

impl Available {
    /// None of `count`, `each` and `self`.
    pub const NOTHING: Available = Available { count: false, each: false, self_object: false };

    /// The objects that are available in the body of a block with this repetition.
    pub fn within(repetition: &Repetition) -> Available {
        Available {
            count: repetition.count().is_some(),
            each: repetition.for_each().is_some(),
            self_object: false,
        }
    }

    /// Also allows `self`.
    #[must_use]
    pub fn and_self(self) -> Available {
        Available { self_object: true, ..self }
    }
}

/// Checks the references in all expressions that need no provider schema: locals, outputs,
/// validations, `count` and `for_each`, `depends_on`, conditions, and the arguments of module
/// calls. Code that has the schemas checks the rest with [`ModuleNode::check_reference`].
pub fn validate_references(configuration: &Configuration) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for node in configuration.modules() {
        Validation { node, check: None, diagnostics: &mut diagnostics }.module();
    }
    diagnostics
}

/// Checks that every module call sets all required variables of its module, and nothing undeclared.
pub fn validate_module_arguments(configuration: &Configuration) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for node in configuration.modules() {
        for (name, child) in &node.children {
            if let Some(call) = node.module.module_calls.get(name) {
                check_arguments(call, &child.module, &mut diagnostics);
            }
        }
    }
    diagnostics
}

fn check_arguments(call: &ModuleCall, child: &Module, diagnostics: &mut Diagnostics) {
    let body = &call.config;
    for variable in child.variables.values() {
        if variable.is_required() && body.attribute(&variable.name).is_none() {
            let detail = format!(
                "The argument \"{}\" is required, but no definition was found.",
                variable.name
            );
            let missing = Diagnostic::error("Missing required argument", detail);
            diagnostics.push(missing.at(body.missing_item_span()));
        }
    }
    for attribute in &body.attributes {
        let name = &attribute.name;
        if child.variables.contains_key(name) {
            continue;
        }
        let free = child.variables.keys().map(|name| &**name);
        if attribute.syntax == Syntax::Json {
            let free = free.filter(|name| body.attribute(name).is_none());
            diagnostics.push(body.extraneous(extraneous_property(attribute, free)));
            continue;
        }
        let hint = suggest(name, free.filter(|name| body.attribute(name).is_none()))
            .map_or_else(String::new, |near| format!(" Did you mean \"{near}\"?"));
        let detail = format!("An argument named \"{name}\" is not expected here.{hint}");
        let error = Diagnostic::error("Unsupported argument", detail).at(attribute.name_span);
        diagnostics.push(body.extraneous(error));
    }
    for block in &body.blocks {
        let name = &block.type_name;
        let hint = if child.variables.contains_key(name) {
            format!(
                " Did you mean to define argument \"{name}\"? If so, use the equals sign to assign it a value."
            )
        } else {
            String::new()
        };
        let detail = format!("Blocks of type \"{name}\" are not expected here.{hint}");
        let error = Diagnostic::error("Unsupported block type", detail).at(block.type_span);
        diagnostics.push(body.extraneous(error));
    }
}

impl ModuleNode {
    /// Returns an error if a reference names something that is undeclared or unavailable here.
    /// Resource attributes and module outputs are checked later, during evaluation.
    pub fn check_reference(
        &self,
        reference: &Reference,
        available: Available,
    ) -> Option<Diagnostic> {
        let (summary, detail) = match &reference.subject {
            Subject::Variable(name) => self.check_variable(name)?,
            Subject::Local(name) => self.check_local(name)?,
            Subject::Resource(resource) => self.check_resource(resource, reference)?,
            Subject::ModuleCall(name) => self.check_module_call(name)?,
            Subject::Terraform(_)
                if self.module.dialect == Dialect::Terraform && &*reference.traversal().root == "tofu" =>
            (
                "Reference to undeclared resource",
                format!("Terraform has no \"tofu\" object. {HOW_TO_SELECT_OPENTOFU}"),
            ),
            // `output` and `run` exist only in test files, which check them separately.
            Subject::Path(_) | Subject::Terraform(_) | Subject::Output(_) | Subject::Run(_) => {
                return None;
            }
            Subject::CountIndex if available.count => return None,
            Subject::EachKey | Subject::EachValue if available.each => return None,
            Subject::SelfObject if available.self_object => return None,
            Subject::CountIndex => (
                "Reference to \"count\" in non-counted context",
                "The \"count\" object can only be used in \"module\", \"resource\", and \"data\" blocks, and only when the \"count\" argument is set.".to_owned(),
            ),
            Subject::EachKey => (
                "Reference to \"each\" in context without for_each",
                "The \"each\" object can be used only in \"module\" or \"resource\" blocks, and only when the \"for_each\" argument is set.".to_owned(),
            ),
            Subject::EachValue => (
                "each.value cannot be used in this context",
                "A reference to \"each.value\" has been used in a context in which it is unavailable, such as when the configuration no longer contains the value in its \"for_each\" expression. Remove this reference to each.value in your configuration to work around this error.".to_owned(),
            ),
            Subject::SelfObject => return Some(reference.unavailable_object()),
        };
        Some(Diagnostic::error(summary, detail).at(reference.span))
    }

    /// Returns an error if a reference names the data source of a `check` block from outside that
    /// block. `check` is the name of the block that contains the reference, if any.
    pub fn check_visibility(
        &self,
        reference: &Reference,
        check: Option<&str>,
    ) -> Option<Diagnostic> {
        let Subject::Resource(resource) = &reference.subject else { return None };
        let container = self.module.resources.get(resource)?.check.as_deref()?;
        if check == Some(container) {
            return None;
        }
        let detail = format!(
            "The referenced data resource \"{}\" \"{}\" is not available from this context.",
            resource.ty, resource.name
        );
        Some(Diagnostic::error("Reference to scoped resource", detail).at(reference.span))
    }

    /// Checks the `depends_on` of a block in this module.
    pub fn check_depends_on(&self, depends_on: &[Arc<Traversal>]) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        Validation { node: self, check: None, diagnostics: &mut diagnostics }
            .depends_on(depends_on);
        diagnostics
    }

    fn check_variable(&self, name: &Arc<str>) -> Option<(&'static str, String)> {
        if self.module.variables.contains_key(name) {
            return None;
        }
        let hint = match suggest(name, self.module.variables.keys().map(|name| &**name)) {
            Some(near) => format!("Did you mean \"{near}\"?"),
            None => format!("This variable can be declared with a variable \"{name}\" {{}} block."),
        };
        Some((
            "Reference to undeclared input variable",
            format!("An input variable with the name \"{name}\" has not been declared. {hint}"),
        ))
    }

    fn check_local(&self, name: &Arc<str>) -> Option<(&'static str, String)> {
        if self.module.locals.contains_key(name) {
            return None;
        }
        let hint = suggest(name, self.module.locals.keys().map(|name| &**name))
            .map_or_else(String::new, |near| format!(" Did you mean \"{near}\"?"));
        Some((
            "Reference to undeclared local value",
            format!("A local value with the name \"{name}\" has not been declared.{hint}"),
        ))
    }

    fn check_module_call(&self, name: &Arc<str>) -> Option<(&'static str, String)> {
        if self.module.module_calls.contains_key(name) {
            return None;
        }
        let hint = suggest(name, self.module.module_calls.keys().map(|name| &**name))
            .map_or_else(String::new, |near| format!(" Did you mean \"{near}\"?"));
        Some((
            "Reference to undeclared module",
            format!("No module call named \"{name}\" is declared in {}.{hint}", self.shown()),
        ))
    }

    fn check_resource(
        &self,
        resource: &Resource,
        reference: &Reference,
    ) -> Option<(&'static str, String)> {
        let Some(block) = self.module.resources.get(resource) else {
            let kind = match resource.mode {
                ResourceMode::Managed => "A managed",
                ResourceMode::Data => "A data",
                ResourceMode::Ephemeral => "An ephemeral",
                ResourceMode::List => "A list",
            };
            let data = Resource::data(resource.ty.clone(), resource.name.clone());
            let hint = match resource.mode {
                ResourceMode::Managed if self.module.resources.contains_key(&data) => {
                    format!("\n\nDid you mean the data resource {data}?")
                }
                _ => String::new(),
            };
            return Some((
                "Reference to undeclared resource",
                format!(
                    "{kind} resource \"{}\" \"{}\" has not been declared in {}.{hint}",
                    resource.ty,
                    resource.name,
                    self.shown()
                ),
            ));
        };
        if resource.mode == ResourceMode::List && !leads_to_results(reference.remaining()) {
            return Some((
                "Invalid list resource traversal",
                "The first step in the traversal for a list resource must be an attribute \"data\"."
                    .to_owned(),
            ));
        }
        match (reference.remaining().first(), &block.repetition) {
            (Some(TraversalStep::Index { .. }), Repetition::Single | Repetition::Enabled(_)) => {
                Some((
                    "Unexpected resource instance key",
                    format!(
                        "Because {resource} does not have \"count\" or \"for_each\" set, references to it must not include an index key. Remove the bracketed index to refer to the single instance of this resource."
                    ),
                ))
            }
            (Some(TraversalStep::Attribute { .. }), Repetition::Count(_)) => {
                Some(missing_key(resource, "count", "count.index"))
            }
            (Some(TraversalStep::Attribute { .. }), Repetition::ForEach(_)) => {
                Some(missing_key(resource, "for_each", "each.key"))
            }
            _ => None,
        }
    }

    fn shown(&self) -> String {
        if self.path.is_root() { "the root module".to_owned() } else { self.path.to_string() }
    }
}

/// Whether the steps after a list resource are valid: an attribute after the optional key must be
/// `data`.
fn leads_to_results(steps: &[TraversalStep]) -> bool {
    let first = match steps {
        [TraversalStep::Index { .. }, rest @ ..] => rest.first(),
        steps => steps.first(),
    };
    !matches!(first, Some(TraversalStep::Attribute { name, .. }) if &**name != "data")
}

fn missing_key(resource: &Resource, argument: &str, example: &str) -> (&'static str, String) {
    (
        "Missing resource instance key",
        format!(
            "Because {resource} has \"{argument}\" set, its attributes must be accessed on specific instances.\n\nFor example, to correlate with indices of a referring resource, use:\n    {resource}[{example}]"
        ),
    )
}

struct Validation<'c, 'd> {
    node: &'c ModuleNode,
    /// The name of the `check` block that is being validated.
    check: Option<&'c str>,
    diagnostics: &'d mut Diagnostics,
}

impl<'c> Validation<'c, '_> {
    fn module(&mut self) {
        let node: &'c ModuleNode = self.node;
        let module = &node.module;
        for variable in module.variables.values() {
            self.rules(&variable.validations, Available::NOTHING);
        }
        for local in module.locals.values() {
            self.expression(&local.expression, Available::NOTHING);
        }
        for resource in module.resources.values() {
            self.resource(resource);
        }
        for action in module.actions.values() {
            self.repetition(&action.repetition);
        }
        for call in module.module_calls.values() {
            self.repetition(&call.repetition);
            self.depends_on(&call.depends_on);
            for key in call.providers.iter().filter_map(|passed| passed.in_parent.key.as_ref()) {
                self.expression(key, Available::within(&call.repetition));
            }
            // Whether the call has `count` or `for_each` is checked later, when its instances are
            // known.
            let available = Available { count: true, each: true, self_object: false };
            for attribute in &call.config.attributes {
                self.expression(&attribute.expression, available);
            }
        }
        for output in module.outputs.values() {
            self.expression(&output.expression, Available::NOTHING);
            self.depends_on(&output.depends_on);
            self.rules(&output.preconditions, Available::NOTHING);
        }
        for import in &module.imports {
            // With `for_each`, the other arguments are checked later for each element, and there
            // may be none.
            let expression = import.for_each.as_ref().unwrap_or(import.by.expression());
            self.expression(expression, Available::NOTHING);
        }
        for check in module.checks.values() {
            self.check = Some(&check.name);
            self.rules(&check.asserts, Available::NOTHING);
        }
        self.check = None;
    }

    fn resource(&mut self, resource: &ResourceBlock) {
        self.repetition(&resource.repetition);
        self.depends_on(&resource.depends_on);
        let available = Available::within(&resource.repetition);
        if let Some(key) = resource.provider.as_ref().and_then(|provider| provider.key.as_ref()) {
            self.expression(key, available);
        }
        for trigger in &resource.lifecycle.replace_triggered_by {
            self.expression(trigger, available);
        }
        for trigger in &resource.lifecycle.action_triggers {
            if let Some(condition) = &trigger.condition {
                self.expression(condition, available.and_self());
            }
            for triggered in &trigger.actions {
                if let TriggeredKey::Computed(key) = &triggered.key {
                    self.expression(key, available);
                }
            }
        }
        let actions = &self.node.module.actions;
        let is_declared = |action: &Action| actions.contains_key(action);
        self.diagnostics.extend(undeclared(&resource.lifecycle.action_triggers, is_declared));
        self.rules(&resource.lifecycle.preconditions, available);
        self.rules(&resource.lifecycle.postconditions, available.and_self());
    }

    fn repetition(&mut self, repetition: &Repetition) {
        if let Some(expression) = repetition.expression() {
            self.expression(expression, Available::NOTHING);
        }
    }

    fn rules(&mut self, rules: &[CheckRule], available: Available) {
        for rule in rules {
            self.expression(&rule.condition, available);
            self.expression(&rule.error_message, available);
        }
    }

    fn expression(&mut self, expression: &Expression, available: Available) {
        for reference in references_in(expression) {
            match reference {
                Ok(reference) => {
                    self.diagnostics.extend(self.node.check_reference(&reference, available));
                    self.diagnostics.extend(self.node.check_visibility(&reference, self.check));
                }
                Err(diagnostic) => self.diagnostics.push(*diagnostic),
            }
        }
    }

    /// After the first error, only the syntax of the remaining elements is checked.
    fn depends_on(&mut self, traversals: &[Arc<Traversal>]) {
        let before = self.diagnostics.len();
        for traversal in traversals {
            let reference = match Reference::parse(traversal) {
                Ok(reference) => reference,
                Err(diagnostic) => {
                    self.diagnostics.push(*diagnostic);
                    continue;
                }
            };
            if let Some(at) = steps_beyond_object(&reference) {
                self.diagnostics.push(
                    Diagnostic::error(
                        "Invalid depends_on reference",
                        "References in depends_on must be to a whole object (resource, etc), not to an attribute of an object.",
                    )
                    .at(at),
                );
            }
            if self.diagnostics.len() == before {
                let problem = self.node.check_reference(&reference, Available::NOTHING);
                self.diagnostics.extend(problem);
                self.diagnostics.extend(self.node.check_visibility(&reference, self.check));
            }
        }
    }
}

/// The span of the steps that follow the referenced object and its instance key, if there are any.
/// A module's output counts as an object, even if it is not declared.
fn steps_beyond_object(reference: &Reference) -> Option<Span> {
    let is_call = matches!(reference.subject, Subject::ModuleCall(_));
    let takes_key = is_call || matches!(reference.subject, Subject::Resource(_));
    let beyond = match reference.remaining() {
        [TraversalStep::Index { .. }, beyond @ ..] if takes_key => beyond,
        steps => steps,
    };
    let beyond = match beyond {
        [TraversalStep::Attribute { .. }, beyond @ ..] if is_call => beyond,
        steps => steps,
    };
    let first = beyond.first()?;
    let last = beyond.last()?;
    Some(first.span().to(last.span()))
}
