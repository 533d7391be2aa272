//! OpenTofu's `for_each` on provider blocks: references to an instance, and the rules for both.

use std::collections::HashSet;
use std::sync::Arc;

use values::address::{ModulePath, ResourceMode};

use super::decoder::{Decoder, static_traversal};
use super::provider::{LocalProviderConfig, ProviderConfig, ProviderReference};
use super::tree::{Configuration, ModuleNode};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::reference::{Reference, Subject, references_in};
use crate::source::Span;
use crate::syntax::ast::{
    Block, Expression, ExpressionKind, IndexKey, Literal, Template, TemplatePart, TraversalStep,
};

impl Decoder<'_> {
    /// Like [`Decoder::provider_reference`], but OpenTofu's references may end in an instance key.
    pub(super) fn keyed_provider_reference(
        &mut self,
        expression: &Expression,
        argument: &str,
    ) -> Option<ProviderReference> {
        if self.dialect == Dialect::OpenTofu
            && let Some((block, key)) = self.split_key(expression)
        {
            let reference = self.provider_reference(&block, argument)?;
            return Some(ProviderReference { key: Some(key), ..reference });
        }
        self.provider_reference(expression, argument)
    }

    /// Splits `aws.by_region[key]` into the reference and the key.
    fn split_key(&self, expression: &Expression) -> Option<(Expression, Expression)> {
        match &expression.kind {
            ExpressionKind::Index(index) => {
                return Some((index.collection.clone(), index.key.clone()));
            }
            ExpressionKind::JsonString(text) => {
                let (inner, diagnostics) = text.expression(self.sources);
                return if diagnostics.has_errors() { None } else { self.split_key(&inner) };
            }
            _ => {}
        }
        // The parser makes a literal key a step of the traversal.
        let mut traversal = Arc::unwrap_or_clone(static_traversal(expression)?);
        let TraversalStep::Index { key, span } = traversal.steps.pop()? else { return None };
        let kind = match key {
            IndexKey::String(text) => ExpressionKind::Template(Template {
                parts: Arc::new([TemplatePart::Literal { text, span }]),
            }),
            IndexKey::Number(digits) => ExpressionKind::Literal(Literal::Number(digits)),
            IndexKey::Bool(value) => ExpressionKind::Literal(Literal::Bool(value)),
            IndexKey::Null | IndexKey::Invalid => ExpressionKind::Literal(Literal::Null),
        };
        let block = Expression {
            span: traversal.span(),
            kind: ExpressionKind::ScopeTraversal(Arc::new(traversal)),
        };
        Some((block, Expression { kind, span }))
    }

    /// Decodes a `provider` block of a test file, which cannot have `for_each`.
    pub(super) fn test_provider_block(&mut self, block: Block) -> Option<ProviderConfig> {
        let config = self.provider_block(block)?;
        if let Some(for_each) = &config.for_each {
            self.refuse_provider_instances_in_test(for_each.span);
        }
        Some(config)
    }

    pub(super) fn refuse_provider_instances_in_test(&mut self, at: Span) {
        self.error(
            "Provider instances are not supported in test files",
            "Remove the for_each or the key. A provider block without for_each replaces all instances of the module's block with the same alias.",
            at,
        );
    }
}

/// Checks that a provider reference has a key exactly if its block has `for_each`, and that each
/// such `for_each` is static.
pub(super) fn validate(configuration: &Configuration) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    if configuration.dialect() != Dialect::OpenTofu {
        return diagnostics;
    }
    for node in configuration.modules() {
        let module = &node.module;
        let mut check = Check { configuration, node, diagnostics: &mut diagnostics };
        for for_each in module.provider_configs.values().filter_map(|block| block.for_each.as_ref())
        {
            check.is_static(for_each);
        }
        for block in module.resources.values() {
            match (block.address.mode, &block.provider) {
                (ResourceMode::List, _) => {
                    check.refuse(&block.provider_config(), "List blocks", block.span)
                }
                (mode, Some(reference)) => {
                    let for_each =
                        if mode == ResourceMode::Managed { block.for_each() } else { None };
                    check.reference("resource", reference, for_each);
                }
                (_, None) => {}
            }
        }
        for call in module.module_calls.values() {
            for passed in &call.providers {
                check.reference("module", &passed.in_parent, call.for_each());
            }
        }
        for action in module.actions.values() {
            check.refuse(&action.provider_config(), "Actions", action.span);
        }
        for import in
            module.imports.iter().filter(|i| !module.resources.contains_key(&i.target.resource))
        {
            if let Some(reference) = &import.provider {
                check.refuse(&reference.config, "Imports that generate configuration", import.span);
            }
        }
    }
    diagnostics
}

struct Check<'a> {
    configuration: &'a Configuration,
    node: &'a ModuleNode,
    diagnostics: &'a mut Diagnostics,
}

impl Check<'_> {
    /// Checks a provider reference in a block of the given `kind`. `repeated` is that block's own
    /// `for_each`.
    fn reference(
        &mut self,
        kind: &str,
        reference: &ProviderReference,
        repeated: Option<&Expression>,
    ) {
        let name = &reference.config;
        let block = self.node.module.provider_configs.get(name);
        let detail = match (block.and_then(|block| block.for_each.as_ref()), &reference.key) {
            (None, None) => return,
            (None, Some(_)) => {
                format!("This module has no provider block {name} with for_each. Remove the key.")
            }
            (Some(_), None) => {
                format!(
                    "The provider block {name} has for_each. Select one instance, as in {name}[each.key]."
                )
            }
            (Some(instances), Some(_)) => {
                if let Some(repeated) =
                    repeated.filter(|repeated| self.is_same(repeated, instances))
                {
                    let summary = format!("Provider configuration for_each matches {kind}");
                    let detail = format!(
                        "Removing an element would remove the instance of {name} together with the objects that it must destroy. Give the provider a collection that can keep the element for one more apply."
                    );
                    self.diagnostics.push(Diagnostic::warning(summary, detail).at(repeated.span));
                }
                return;
            }
        };
        let error = Diagnostic::error(format!("Invalid {kind} provider configuration"), detail);
        self.diagnostics.push(error.at(reference.name_span));
    }

    /// Whether two expressions have the same text and contain references, so that they always
    /// change together.
    fn is_same(&self, first: &Expression, other: &Expression) -> bool {
        let text = |expression: &Expression| -> String {
            self.configuration.sources.snippet(expression.span).split_whitespace().collect()
        };
        !references_in(first).is_empty() && text(first) == text(other)
    }

    /// Refuses a block that cannot select an instance, if its provider has instances.
    fn refuse(&mut self, config: &LocalProviderConfig, blocks: &str, at: Span) {
        let provider = self.configuration.resolve_provider(&self.node.path, config);
        if provider.is_some_and(|provider| self.configuration.has_provider_instances(&provider)) {
            let detail = format!(
                "{blocks} cannot use a provider block with for_each. Use a provider block without it."
            );
            self.diagnostics.push(
                Diagnostic::error("Provider instances are not supported here", detail).at(at),
            );
        }
    }

    /// Provider instances must be the same in every operation, including a destroy, so only
    /// variables and locals may decide them.
    fn is_static(&mut self, for_each: &Expression) {
        let mut pending = vec![(self.node.path.clone(), for_each)];
        let mut seen = HashSet::new();
        while let Some((path, expression)) = pending.pop() {
            for Reference { subject, span, .. } in references_in(expression).into_iter().flatten() {
                match &subject {
                    Subject::Path(_) | Subject::Terraform(_) => {}
                    Subject::Local(_) | Subject::Variable(_) => {
                        if let Some(defined) = definition(self.configuration, &path, &subject)
                            && seen.insert((path.clone(), subject))
                        {
                            pending.push(defined);
                        }
                    }
                    _ => {
                        let detail = "The for_each of a provider block depends on this. It can use only variables, locals and functions, because provider instances must be known before anything is read.";
                        self.diagnostics.push(
                            Diagnostic::error("Dynamic value in static context", detail).at(span),
                        );
                        return;
                    }
                }
            }
        }
    }
}

/// The expression of a local, or the argument for a variable, with the module in which it is
/// evaluated.
fn definition<'c>(
    configuration: &'c Configuration,
    path: &ModulePath,
    subject: &Subject,
) -> Option<(ModulePath, &'c Expression)> {
    match subject {
        Subject::Local(name) => {
            Some((path.clone(), &configuration.get(path)?.module.locals.get(name)?.expression))
        }
        Subject::Variable(name) => {
            let caller = configuration.get(&path.parent()?)?;
            let argument = caller.module.module_calls.get(path.name()?)?.config.attribute(name)?;
            Some((caller.path.clone(), &argument.expression))
        }
        _ => None,
    }
}
