//! Builds the configuration that one run of a test file plans.

use std::sync::Arc;

use indexmap::IndexMap;
use values::address::ModulePath;

use super::written_values::written;
use super::{Override, Run, TestFile, TestProvider};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::module::{
    Configuration, LocalProviderConfig, Module, ModuleNode, Output, ProviderConfig,
};
use crate::source::Span;
use crate::syntax::ast::{Attribute, Block, Body, Expression, Syntax, with_stack};

/// A configuration, and the providers that a run's test file supplies to it.
#[derive(Debug)]
pub struct UnderTest<'a> {
    base: &'a Configuration,
    providers: Vec<(LocalProviderConfig, &'a TestProvider)>,
}

impl<'a> UnderTest<'a> {
    /// Selects the providers of the test file that replace the module's own in a run.
    ///
    /// # Errors
    /// If the run names a provider that the file does not declare.
    pub fn of(
        base: &'a Configuration,
        file: &'a TestFile,
        run: &Run,
    ) -> Result<UnderTest<'a>, Diagnostics> {
        let mut diagnostics = Diagnostics::new();
        let mut providers = Vec::new();
        for passed in &run.providers {
            let reference = &passed.in_parent;
            match file.providers.get(&reference.config) {
                Some(provider) => providers.push((passed.in_child.config.clone(), provider)),
                None => diagnostics.push(
                    Diagnostic::error(
                        format!("Missing provider definition for {}", reference.config),
                        "This provider block references a provider definition that does not exist.",
                    )
                    .at(passed
                        .in_child
                        .name_span
                        .to(reference.alias_span.unwrap_or(reference.name_span))),
                ),
            }
        }
        if run.providers.is_empty() {
            // Skip the providers that the module does not need, so that they are not started.
            let needed = base.provider_requirements();
            let module = &base.root.module;
            providers.extend(
                file.providers
                    .iter()
                    .filter(|(local, _)| {
                        needed.contains_key(&module.provider_for_local_name(&local.local_name))
                    })
                    .map(|(local, provider)| (local.clone(), provider)),
            );
        }
        if diagnostics.has_errors() { Err(diagnostics) } else { Ok(UnderTest { base, providers }) }
    }

    /// The selected providers, by their names in the module.
    pub fn providers(&self) -> impl Iterator<Item = (&LocalProviderConfig, &'a TestProvider)> {
        self.providers.iter().map(|(local, provider)| (local, *provider))
    }

    /// Builds the run's configuration. Provider arguments are replaced by their values, and
    /// overridden modules are reduced to their outputs. `evaluate` evaluates an expression of the
    /// test file, and returns `None` after an error.
    pub fn configuration<'o>(
        &self,
        overrides: impl Iterator<Item = &'o Override>,
        evaluate: &mut dyn FnMut(&Expression) -> Option<values::Value>,
    ) -> Configuration {
        let mut root = Module::clone(&self.base.root.module);
        for (local, provider) in &self.providers {
            let config = ProviderConfig {
                local_name: local.local_name.clone(),
                alias: local.alias.clone(),
                config: Arc::new(evaluated(&provider.config.config, evaluate)),
                version: None,
                ..provider.config.clone()
            };
            root.provider_configs.insert(local.clone(), config);
        }
        let overridden: Vec<(ModulePath, &Override)> =
            overrides.filter_map(|entry| Some((entry.target.whole_module()?, entry))).collect();
        let node = &self.base.root;
        let children = if overridden.is_empty() {
            node.children.clone()
        } else {
            without(&node.children, &overridden)
        };
        let root = ModuleNode {
            path: node.path.clone(),
            module: Arc::new(root),
            children,
            source: node.source.clone(),
            call_span: node.call_span,
        };
        Configuration { root: Arc::new(root), ..Configuration::clone(self.base) }
    }
}

type Children = IndexMap<Arc<str>, Arc<ModuleNode>>;

fn without(children: &Children, overridden: &[(ModulePath, &Override)]) -> Children {
    children.iter().map(|(name, node)| (name.clone(), with_stubs(node, overridden))).collect()
}

/// The module, with a stub in place of itself or of each overridden module beneath it.
fn with_stubs(node: &Arc<ModuleNode>, overridden: &[(ModulePath, &Override)]) -> Arc<ModuleNode> {
    let own_override = overridden.iter().find(|(path, _)| *path == node.path);
    let (module, children) = match own_override {
        Some((_, module_override)) => {
            (Arc::new(outputs_only_stub(&node.module, module_override)), Children::new())
        }
        None if overridden.iter().any(|(path, _)| path.0.starts_with(&node.path.0)) => {
            (node.module.clone(), with_stack(|| without(&node.children, overridden)))
        }
        None => return node.clone(),
    };
    Arc::new(ModuleNode {
        path: node.path.clone(),
        module,
        children,
        source: node.source.clone(),
        call_span: node.call_span,
    })
}

/// A stub of a module that accepts the same variables and returns the override's outputs. Outputs
/// that the override does not set are null.
fn outputs_only_stub(module: &Module, module_override: &Override) -> Module {
    let null = values::Value::dynamic_null();
    let output = |(name, output): (&Arc<str>, &Output)| {
        let value = module_override.values.value.attribute(name).unwrap_or_else(|| null.clone());
        // The values of a test file are always known, so this does not fail.
        let expression =
            written(&value, output.expression.span).unwrap_or_else(|| output.expression.clone());
        let replaced = Output {
            expression,
            depends_on: Vec::new(),
            preconditions: Vec::new(),
            ..output.clone()
        };
        (name.clone(), replaced)
    };
    let mut variables = module.variables.clone();
    for variable in variables.values_mut() {
        variable.validations.clear();
    }
    Module {
        directory: module.directory.clone(),
        dialect: module.dialect,
        settings: module.settings.clone(),
        variables,
        outputs: module.outputs.iter().map(output).collect(),
        ..Module::default()
    }
}

/// Replaces the expressions of a body by their values. A JSON body is left unchanged, because its
/// arguments may really be blocks.
fn evaluated(body: &Body, evaluate: &mut dyn FnMut(&Expression) -> Option<values::Value>) -> Body {
    if body.syntax == Syntax::Json {
        return body.clone();
    }
    let attributes = body
        .attributes
        .iter()
        .map(|attribute| {
            let span: Span = attribute.expression.span;
            let value = evaluate(&attribute.expression);
            let expression = value
                .and_then(|value| written(&value, span))
                .unwrap_or_else(|| attribute.expression.clone());
            Attribute { expression, ..attribute.clone() }
        })
        .collect();
    let blocks = body
        .blocks
        .iter()
        .map(|block| {
            let body = with_stack(|| evaluated(&block.body, evaluate));
            Block { body, ..block.clone() }
        })
        .collect();
    body.with_content(attributes, blocks)
}
