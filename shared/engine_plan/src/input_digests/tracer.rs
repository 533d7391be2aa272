//! Follows unknown values through locals, variables, module outputs and `each.value`, after a walk
//! has evaluated them.
//!
//! Ephemeral values count as unknown. They may differ in every run, so only the configuration that
//! produces them is digested.

use engine_evaluate::evaluation::{
    EvalContext, Expansion, ModuleScope, Named, RepetitionData, are_identical,
};
use engine_model::hashing::HashMap;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::evaluate::residual::{
    Digest, Digester, Pending, Reducer, Residual, ResidualCache, ResidualScope, Secrets, step_name,
};
use language::files::{FileSystem, Memory};
use language::functions::{CallError, FunctionContext};
use language::memo::Memo;
use language::module::Repetition;
use language::reference::{Reference, Subject};
use language::scope::{ProviderFunction, ProviderFunctionName, Scope};
use language::source::{Sources, Span};
use language::syntax::ast::{Expression, TraversalStep, with_stack};
use language::typeexpr::{Defaults, TypeConstraint};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use values::address::{InstanceKey, ModuleInstance, Resource, ResourceMode};
use values::json::type_to_json;
use values::{Kind, Type, Value};

/// Evaluates the known parts of expressions after a graph walk has finished. Each variable, local
/// and output is processed once.
pub(super) struct Tracer<'a> {
    pub(super) context: &'a EvalContext,
    pub(super) digester: Digester,
    /// Whether a reduced expression will read a file whose path is unknown.
    pub(super) reads_unknown_file: Cell<bool>,
    view: View<'a>,
    memo: Memo,
    caches: RefCell<HashMap<ModuleInstance, Rc<ResidualCache>>>,
    definitions: RefCell<HashMap<(ModuleInstance, Definition), Pending>>,
    /// The last conversion under each name, as its input and its result. The instances of a module
    /// often get the same large collection, and then share one result.
    conversions: RefCell<HashMap<Named, (Residual, Residual)>>,
}

enum View<'a> {
    /// Uses the values from the graph walk. Ephemeral values are traced by `source`, which sees
    /// only the configuration.
    Evaluated { source: Box<Tracer<'a>> },
    /// Only the configuration and the root variables, which are the same for as long as a plan
    /// exists.
    Source { no_files: Memory },
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum Definition {
    Named(Named),
    Ephemeral(Resource),
}

/// The module instance and the block instance that an expression belongs to.
#[derive(Clone, Copy)]
pub(super) struct ExpressionSite<'p> {
    pub(super) module: &'p ModuleInstance,
    pub(super) data: &'p RepetitionData,
    pub(super) for_each: Option<&'p Expression>,
    /// The value of `self`, in a provisioner.
    pub(super) this: Option<&'p Value>,
}

impl<'p> ExpressionSite<'p> {
    pub(super) fn new(
        module: &'p ModuleInstance,
        data: &'p RepetitionData,
        for_each: Option<&'p Expression>,
    ) -> ExpressionSite<'p> {
        ExpressionSite { module, data, for_each, this: None }
    }
}

impl<'a> Tracer<'a> {
    pub(super) fn new(context: &'a EvalContext, secrets: Secrets) -> Tracer<'a> {
        let source = View::Source { no_files: Memory::new() };
        let source = Box::new(Tracer::with_view(context, Secrets::Included, source));
        Tracer::with_view(context, secrets, View::Evaluated { source })
    }

    fn with_view(context: &'a EvalContext, secrets: Secrets, view: View<'a>) -> Tracer<'a> {
        Tracer {
            context,
            digester: context.inputs.digester(secrets, &context.environment),
            reads_unknown_file: Cell::default(),
            view,
            memo: Memo::default(),
            caches: RefCell::default(),
            definitions: RefCell::default(),
            conversions: RefCell::default(),
        }
    }

    /// The tracer that sees only the configuration and the root variables.
    pub(super) fn source(&self) -> &Tracer<'a> {
        match &self.view {
            View::Evaluated { source } => source,
            View::Source { .. } => self,
        }
    }

    fn is_source(&self) -> bool {
        matches!(self.view, View::Source { .. })
    }

    /// `None` if the module is not in the configuration.
    pub(super) fn reduce(
        &self,
        site: ExpressionSite<'_>,
        reduce: impl FnOnce(&mut Reducer<'_>) -> Residual,
    ) -> Option<Residual> {
        let node = self.context.node(&site.module.path())?;
        let inner = ModuleScope::new(self.context, node, site.module, site.data, None);
        let scope = TracingScope { tracer: self, site, inner };
        let cache = self.caches.borrow_mut().entry(site.module.clone()).or_default().clone();
        Some(with_stack(|| reduce(&mut Reducer::new(&scope, &self.digester, &cache))))
    }

    /// The residual of a variable, a local or an output: its expression with the known parts
    /// evaluated.
    pub(super) fn named(&self, module: &ModuleInstance, name: Named) -> Residual {
        let value = self.named_value(module, &name);
        if value.is_wholly_known() {
            Residual::known(value)
        } else {
            Residual { value, pending: self.definition(module, Definition::Named(name)) }
        }
    }

    fn named_value(&self, module: &ModuleInstance, name: &Named) -> Value {
        let value = match name {
            _ if !self.is_source() => self.context.working.named(module, name.clone()),
            Named::Variable(name) if module.is_root() => {
                let declared = self.context.configuration.root.module.variables.get(name);
                let input_value = self.context.variables.get(name).map(|input| input.value.clone());
                declared
                    .filter(|variable| !variable.ephemeral)
                    .and_then(|variable| input_value.or(variable.default.clone()))
            }
            _ => None,
        };
        value.as_ref().map_or_else(Value::dynamic, without_ephemeral)
    }

    fn definition(&self, module: &ModuleInstance, definition: Definition) -> Pending {
        let key = (module.clone(), definition);
        if let Some(pending) = self.definitions.borrow().get(&key) {
            return pending.clone();
        }
        // The placeholder also ends a reference cycle, which only an invalid configuration has.
        let unresolved = Pending::new("unresolved", []);
        self.definitions.borrow_mut().insert(key.clone(), unresolved.clone());
        let pending = match &key.1 {
            Definition::Named(name) => self.follow_named(module, name),
            Definition::Ephemeral(resource) => self.follow_ephemeral(module, resource),
        };
        let pending = pending.unwrap_or(unresolved);
        self.definitions.borrow_mut().insert(key, pending.clone());
        pending
    }

    fn follow_named(&self, module: &ModuleInstance, name: &Named) -> Option<Pending> {
        let declarations = &self.context.node(&module.path())?.module;
        let data = &RepetitionData::default();
        let module_site = ExpressionSite::new(module, data, None);
        let (residual, conversion) = match name {
            Named::Local(name) => {
                let expression = &declarations.locals.get(name)?.expression;
                (self.reduce(module_site, |reducer| reducer.expression(expression))?, Vec::new())
            }
            Named::Output(name) => {
                let output = declarations.outputs.get(name)?;
                let ty =
                    output.constraint.as_ref().and_then(|constraint| self.constraint(constraint));
                (
                    self.reduce(module_site, |reducer| reducer.expression(&output.expression))?,
                    Vec::from_iter(ty),
                )
            }
            Named::Variable(name) if module.is_root() => return Some(Pending::new(name, [])),
            Named::Variable(name) => {
                let variable = declarations.variables.get(name)?;
                let default = variable.default.as_ref();
                let for_null = if variable.nullable { None } else { default };
                let for_null = for_null.map(|value| self.digester.value(value));
                let argument =
                    self.argument(module, name).or(default.cloned().map(Residual::known))?;
                (
                    argument,
                    self.constraint(&variable.constraint).into_iter().chain(for_null).collect(),
                )
            }
        };
        let (is_ephemeral, is_sensitive) = match name {
            Named::Variable(name) => declarations
                .variables
                .get(name)
                .map(|variable| (variable.ephemeral, variable.sensitive))?,
            Named::Output(name) => {
                declarations.outputs.get(name).map(|output| (output.ephemeral, output.sensitive))?
            }
            Named::Local(_) => (false, false),
        };
        // If part of the value is ephemeral anyway, Terraform requires `ephemeral = true`, so that
        // setting does not show that the rest of the value is a credential.
        if is_ephemeral && (is_sensitive || residual.value.is_wholly_known()) && !self.is_source() {
            return Some(self.source().definition(module, Definition::Named(name.clone())));
        }
        let converted = self.converted(name, residual, self.named_value(module, name));
        Some(conversion.into_iter().fold(converted, Pending::then))
    }

    fn converted(&self, name: &Named, given: Residual, value: Value) -> Pending {
        let mut conversions = self.conversions.borrow_mut();
        if let Some((last, result)) = conversions.get(name)
            && last.pending.digest() == given.pending.digest()
            && are_identical(&last.value, &given.value)
            && are_identical(&result.value, &value)
        {
            return result.pending.clone();
        }
        let result = given.converted(value, &self.digester);
        let pending = result.pending.clone();
        conversions.insert(name.clone(), (given, result));
        pending
    }

    fn argument(&self, module: &ModuleInstance, name: &str) -> Option<Residual> {
        let parent = module.parent()?;
        let calls = &self.context.node(&parent.path())?.module.module_calls;
        let call = calls.get(&module.0.last()?.name)?;
        let data = &self.context.working.call_data(module);
        let site = ExpressionSite::new(&parent, data, call.repetition.for_each());
        let expression = &call.config.attribute(name)?.expression;
        self.reduce(site, |reducer| reducer.expression(expression))
    }

    /// `None` if the constraint changes no value.
    fn constraint(&self, constraint: &TypeConstraint) -> Option<Digest> {
        let defaults =
            constraint.defaults.as_deref().map(|defaults| self.digest_defaults(defaults));
        (constraint.ty != Type::Dynamic)
            .then(|| Digest::new(&type_to_json(&constraint.ty), defaults))
    }

    fn digest_defaults(&self, defaults: &Defaults) -> Digest {
        let below =
            |name: &str, child| Digest::new(name, [with_stack(|| self.digest_defaults(child))]);
        match defaults {
            Defaults::Elements(inner) => below("", inner),
            Defaults::Tuple(children) => Digest::new(
                "tuple",
                children.iter().map(|(at, child)| below(&at.to_string(), child)),
            ),
            Defaults::Object { values, children } => {
                let values_digest = self.digester.value(&Value::object(values.clone()));
                Digest::new(
                    "object",
                    children.iter().map(|(name, child)| below(name, child)).chain([values_digest]),
                )
            }
        }
    }

    fn follow_ephemeral(&self, module: &ModuleInstance, resource: &Resource) -> Option<Pending> {
        let block = self.context.node(&module.path())?.module.resources.get(resource)?;
        let data = &RepetitionData::default();
        let site = ExpressionSite::new(module, data, block.repetition.for_each());
        let arguments = self.reduce(site, |reducer| reducer.body(&block.config, &|_| true))?;
        Some(Pending::new(&resource.to_string(), [self.digester.digest(&arguments)]))
    }

    /// Traces a reference to a module call. Follows only the outputs that the reference selects,
    /// since the others may depend on the expression that contains it.
    fn call(
        &self,
        parent: &ModuleInstance,
        name: &Arc<str>,
        steps: &[TraversalStep],
    ) -> Option<Pending> {
        let node = self.context.node(&parent.path())?;
        let repetition = &node.module.module_calls.get(name)?.repetition;
        let is_keyed = matches!(repetition, Repetition::Count(_) | Repetition::ForEach(_));
        let selected = steps.get(usize::from(is_keyed)).and_then(step_name);
        let names: Vec<_> = node
            .children
            .get(name)?
            .module
            .outputs
            .keys()
            .filter(|output| selected.as_ref().is_none_or(|selected| selected == *output))
            .collect();
        let outputs = |key: InstanceKey| self.outputs(&parent.child(name.clone(), key), &names);
        if self.is_source() {
            return Some(Pending::new("module", [outputs(InstanceKey::None).digest()]));
        }
        let expansion = self.context.working.call(parent, name)?;
        let keys = match (&*expansion, steps.first().and_then(step_name)) {
            (Expansion::ForEach(_), Some(key)) => vec![InstanceKey::String(key)],
            (Expansion::Count(_), Some(key)) => vec![InstanceKey::Int(key.parse().ok()?)],
            _ if is_keyed => expansion.keys(),
            _ => return Some(outputs(InstanceKey::None)),
        };
        Some(Pending::from_members(keys.into_iter().filter_map(|key| {
            let member = match &key {
                InstanceKey::String(key) => key.clone(),
                InstanceKey::Int(index) => index.to_string().into(),
                InstanceKey::None => return None,
            };
            Some((member, outputs(key)))
        })))
    }

    /// Traces these outputs of a module instance.
    fn outputs(&self, module: &ModuleInstance, names: &[&Arc<str>]) -> Pending {
        Pending::from_members(
            names.iter().map(|&name| {
                (name.clone(), self.named(module, Named::Output(name.clone())).pending)
            }),
        )
    }
}

fn without_ephemeral(value: &Value) -> Value {
    if !value.deep_marks().is_ephemeral() {
        return value.clone();
    }
    let inner = |value: &Value| with_stack(|| without_ephemeral(value));
    let stable = match value.kind() {
        _ if value.marks().is_ephemeral() => return Value::dynamic(),
        Kind::List(_, items) | Kind::Tuple(items) => {
            Value::tuple(Vec::from_iter(items.iter().map(inner)))
        }
        Kind::Map(_, members) | Kind::Object(members) => {
            Value::object(members.iter().map(|(name, member)| (name.clone(), inner(member))))
        }
        _ => return Value::dynamic(),
    };
    stable.with_marks(value.marks())
}

struct TracingScope<'s, 'a> {
    tracer: &'s Tracer<'a>,
    site: ExpressionSite<'s>,
    inner: ModuleScope<'s>,
}

impl TracingScope<'_, '_> {
    fn each_value(&self) -> Option<Pending> {
        let tracer = self.tracer;
        let site = self.site;
        let for_each = self.site.for_each?;
        let outside = ExpressionSite { for_each: None, ..site };
        let collection = tracer.reduce(outside, |reducer| reducer.expression(for_each))?;
        match site.data.each_key.as_ref().and_then(Value::as_str) {
            Some(key) if !tracer.is_source() => Some(collection.member(key).pending),
            _ => Some(Pending::new("each", [tracer.digester.digest(&collection)])),
        }
    }
}

impl Scope for TracingScope<'_, '_> {
    fn value(&self, reference: &Reference) -> Result<Value, Diagnostics> {
        let named_value = |name: Named| self.tracer.named_value(self.site.module, &name);
        Ok(match &reference.subject {
            Subject::Variable(name) => named_value(Named::Variable(name.clone())),
            Subject::Local(name) => named_value(Named::Local(name.clone())),
            Subject::Path(_) | Subject::Terraform(_) => {
                without_ephemeral(&self.inner.value(reference)?)
            }
            Subject::Resource(Resource { mode: ResourceMode::Ephemeral, .. }) => Value::dynamic(),
            Subject::SelfObject => self.site.this.cloned().unwrap_or_else(Value::dynamic),
            _ if self.tracer.is_source() => Value::dynamic(),
            _ => without_ephemeral(&self.inner.value(reference)?),
        })
    }

    fn memo(&self) -> Option<&Memo> {
        Some(&self.tracer.memo)
    }

    fn provider_function(
        &self,
        name: &ProviderFunctionName<'_>,
    ) -> Result<ProviderFunction, Box<Diagnostic>> {
        self.inner.provider_function(name)
    }

    fn call_provider_function(
        &self,
        name: &ProviderFunctionName<'_>,
        arguments: Vec<Value>,
    ) -> Result<Value, CallError> {
        self.inner.call_provider_function(name, arguments)
    }

    fn lacks_provider(&self, name: &ProviderFunctionName<'_>) -> bool {
        self.inner.lacks_provider(name)
    }

    fn function_context(&self) -> FunctionContext<'_> {
        let context = FunctionContext { pure_only: true, ..self.inner.function_context() };
        match &self.tracer.view {
            View::Evaluated { .. } => context,
            View::Source { no_files } => {
                FunctionContext { files: no_files, plan_timestamp: None, ..context }
            }
        }
    }

    fn context_of_call(&self, function: &str) -> FunctionContext<'_> {
        // The inner scope notes which directories the function uses.
        let FunctionContext { random, .. } = self.inner.context_of_call(function);
        FunctionContext { random, ..self.function_context() }
    }

    fn files_of_call(&self, site: Span) -> Option<Box<dyn FileSystem + '_>> {
        if self.tracer.is_source() { None } else { self.inner.files_of_call(site) }
    }

    fn sources(&self) -> &Sources {
        self.inner.sources()
    }

    fn dialect(&self) -> language::Dialect {
        self.inner.dialect()
    }
}

impl ResidualScope for TracingScope<'_, '_> {
    fn reads_unknown_file(&self) {
        self.tracer.reads_unknown_file.set(true);
    }

    fn pending(&self, reference: &Reference) -> Pending {
        let tracer = self.tracer;
        let module = self.site.module;
        let followed = match &reference.subject {
            Subject::Variable(name) => {
                Some(tracer.named(module, Named::Variable(name.clone())).pending)
            }
            Subject::Local(name) => Some(tracer.named(module, Named::Local(name.clone())).pending),
            Subject::ModuleCall(name) => tracer.call(module, name, reference.remaining()),
            Subject::EachValue => self.each_value(),
            Subject::Resource(resource) if resource.mode == ResourceMode::Ephemeral => {
                Some(tracer.source().definition(module, Definition::Ephemeral(resource.clone())))
            }
            // An instance with unknown attributes has a change, whose own inputs are recorded.
            Subject::Resource(resource) => {
                Some(Pending::new(&resource.absolute(module).to_string(), []))
            }
            _ => None,
        };
        followed.unwrap_or_else(|| Pending::new(&reference.subject.to_string(), []))
    }
}
