//! Digests of the root outputs' definitions.
//!
//! A definition is an output's expression, followed through variables, local values, modules, files
//! and the arguments of data sources, with all results of providers left unknown. Two plans with
//! the same definition therefore compute the same value from the same records and remote objects.

use engine_evaluate::evaluation::{EvalContext, Expansion, ModuleScope, Named, RepetitionData};
use engine_model::hashing::HashMap;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::saved_plan::inputs::OutputDefinition;
use language::decode::interpreted;
use language::diagnostics::Diagnostics;
use language::evaluate::residual::{
    Digest, Digester, Pending, Reducer, Residual, ResidualCache, ResidualScope, Secrets, step_name,
};
use language::functions::FunctionContext;
use language::memo::Memo;
use language::module::Repetition;
use language::reference::{Reference, Subject};
use language::scope::Scope;
use language::source::Sources;
use language::syntax::ast::{Expression, with_stack};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use values::address::{InstanceKey, ModuleInstance, Resource, ResourceMode};
use values::{Type, Value};

/// The planned definitions of the outputs that a plan has evaluated or removes.
pub(super) fn output_definitions(
    context: &EvalContext,
    plan: &Plan,
) -> BTreeMap<String, OutputDefinition> {
    let [without_data, with_data] =
        [DataSources::ByAddress, DataSources::WithArguments].map(|data_sources| Definitions {
            context,
            plan,
            data_sources,
            digester: context.inputs.digester(Secrets::Included, &context.environment),
            memo: Memo::default(),
            caches: RefCell::default(),
            known: RefCell::default(),
        });
    let declared = &context.configuration.root.module.outputs;
    let outputs = plan.changes.outputs.iter().map(|(name, change)| {
        let output = if change.action == Action::Delete { None } else { declared.get(name) };
        let digest = |definitions: &Definitions<'_>| {
            output.map(|output| {
                let part = Part::Named(Named::Output(name.clone()));
                let value = definitions.residual(&ModuleInstance::root(), part);
                let header = if output.sensitive { "sensitive" } else { "" };
                let digest = Digest::new(header, [definitions.digester.digest(&value)]);
                hex::encode(&digest.0[..16])
            })
        };
        let planned = digest(&without_data);
        let planned_with_data =
            digest(&with_data).filter(|digest| Some(digest) != planned.as_ref());
        (
            name.to_string(),
            OutputDefinition { planned, planned_with_data, ..OutputDefinition::default() },
        )
    });
    outputs.collect()
}

/// Something in a module instance that is reduced once, however often it is used.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Part {
    Named(Named),
    /// The instances of a module call, with one output or with all.
    Call(Arc<str>, Option<Arc<str>>),
    /// The `for_each` of a module call.
    ForEach(Arc<str>),
    /// The instances of a data source.
    Data(Resource),
    /// The `for_each` of a data source.
    DataForEach(Resource),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum DataSources {
    /// Every recorded definition has this digest, so it can always be compared.
    ByAddress,
    WithArguments,
}

struct Definitions<'a> {
    context: &'a EvalContext,
    plan: &'a Plan,
    data_sources: DataSources,
    digester: Digester,
    memo: Memo,
    caches: RefCell<HashMap<ModuleInstance, Rc<ResidualCache>>>,
    known: RefCell<HashMap<(ModuleInstance, Part), Residual>>,
}

fn unknown(name: &str, operands: impl IntoIterator<Item = Digest>) -> Residual {
    Residual { value: Value::dynamic(), pending: Pending::new(name, operands) }
}

fn object(members: Vec<(Arc<str>, Residual)>) -> Residual {
    let value =
        Value::object(members.iter().map(|(name, member)| (name.clone(), member.value.clone())));
    let pending =
        Pending::from_members(members.into_iter().map(|(name, member)| (name, member.pending)));
    Residual { value, pending }
}

/// The value of a block, from that of each instance.
fn instances(
    expansion: &Expansion,
    instance: impl Fn(InstanceKey) -> Residual,
) -> Option<Residual> {
    Some(match expansion {
        Expansion::Single => instance(InstanceKey::None),
        Expansion::Disabled => Residual::known(Value::dynamic_null()),
        Expansion::ForEach(elements) => {
            let member = |key: &Arc<str>| (key.clone(), instance(InstanceKey::String(key.clone())));
            object(elements.keys().map(member).collect())
        }
        Expansion::Count(count) => {
            let instances =
                Vec::from_iter((0..*count).map(|index| instance(InstanceKey::Int(index))));
            let value =
                Value::tuple(Vec::from_iter(instances.iter().map(|element| element.value.clone())));
            let pending = instances
                .into_iter()
                .enumerate()
                .map(|(index, element)| (index.to_string().into(), element.pending));
            Residual { value, pending: Pending::from_members(pending) }
        }
        Expansion::Unknown(_) => return None,
    })
}

impl Definitions<'_> {
    fn residual(&self, module: &ModuleInstance, part: Part) -> Residual {
        let key = (module.clone(), part);
        if let Some(residual) = self.known.borrow().get(&key) {
            return residual.clone();
        }
        // The placeholder ends the cycle of a module whose instances refer to each other.
        self.known.borrow_mut().insert(key.clone(), unknown("unresolved", []));
        let residual = with_stack(|| match &key.1 {
            Part::Named(name) => self.named(module, name),
            Part::Call(name, output) => self.call(module, name, output.as_ref()),
            Part::ForEach(name) => self.for_each(module, name),
            Part::Data(resource) => self.data_source(module, resource),
            Part::DataForEach(resource) => {
                let block =
                    self.context.configuration.resource(&resource.in_module(&module.path()))?;
                self.reduce(module, None, block.repetition.for_each()?)
            }
        })
        .unwrap_or_else(|| unknown("unresolved", []));
        self.known.borrow_mut().insert(key, residual.clone());
        residual
    }

    /// `callee` is the module instance that gets the expression as an argument.
    fn reduce(
        &self,
        module: &ModuleInstance,
        callee: Option<&ModuleInstance>,
        expression: &Expression,
    ) -> Option<Residual> {
        let data = callee.map(|callee| self.context.working.call_data(callee)).unwrap_or_default();
        let call = callee.and_then(|callee| callee.0.last());
        let for_each = call.map(|step| Part::ForEach(step.name.clone()));
        self.in_scope(module, for_each, &data, |reducer| reducer.expression(expression))
    }

    fn in_scope(
        &self,
        module: &ModuleInstance,
        for_each: Option<Part>,
        data: &RepetitionData,
        reduce: impl FnOnce(&mut Reducer<'_>) -> Residual,
    ) -> Option<Residual> {
        let inner =
            ModuleScope::new(self.context, self.context.node(&module.path())?, module, data, None);
        let scope = DefinitionScope { definitions: self, module, each: for_each, data, inner };
        let cache = self.caches.borrow_mut().entry(module.clone()).or_default().clone();
        Some(reduce(&mut Reducer::new(&scope, &self.digester, &cache)))
    }

    fn data_source(&self, module: &ModuleInstance, resource: &Resource) -> Option<Residual> {
        let configuration = &self.context.configuration;
        let absolute = resource.absolute(module);
        let block = configuration.resource(&absolute.config())?;
        let provider = configuration.provider_for(&absolute.config())?;
        let schema = self.plan.schemas.get(&provider.provider, resource.mode, &resource.ty)?;
        let body = interpreted(&block.config, &schema.block);
        let expansion = self.context.working.expansion(&absolute)?;
        instances(&expansion, |key| {
            let for_each = Some(Part::DataForEach(resource.clone()));
            let data = expansion.data(&key);
            let arguments =
                self.in_scope(module, for_each, &data, |reducer| reducer.body(&body, &|_| true));
            unknown(
                &format!("{provider} {absolute}"),
                arguments.map(|arguments| self.digester.digest(&arguments)),
            )
        })
    }

    fn named(&self, module: &ModuleInstance, named: &Named) -> Option<Residual> {
        let node = self.context.node(&module.path())?;
        let evaluated = || {
            let value = self.context.working.named(module, named.clone())?;
            let is_stable = value.is_wholly_known() && !value.deep_marks().is_ephemeral();
            is_stable.then(|| Residual::known(value))
        };
        let (residual, is_converted) = match named {
            Named::Local(name) => {
                (self.reduce(module, None, &node.module.locals.get(name)?.expression)?, false)
            }
            Named::Output(name) => {
                let output = node.module.outputs.get(name)?;
                (self.reduce(module, None, &output.expression)?, output.constraint.is_some())
            }
            Named::Variable(name) => {
                let Some(argument) = self.argument(module, name) else { return evaluated() };
                let variable = node.module.variables.get(name)?;
                (argument, variable.constraint.ty != Type::Dynamic || !variable.nullable)
            }
        };
        if !is_converted {
            Some(residual)
        } else if residual.value.is_wholly_known() {
            evaluated()
        } else {
            Some(unknown("converted", [self.digester.digest(&residual)]))
        }
    }

    fn argument(&self, module: &ModuleInstance, name: &str) -> Option<Residual> {
        let parent = module.parent()?;
        let node = self.context.node(&parent.path())?;
        let call = node.module.module_calls.get(&module.0.last()?.name)?;
        self.reduce(&parent, Some(module), &call.config.attribute(name)?.expression)
    }

    fn for_each(&self, module: &ModuleInstance, call: &str) -> Option<Residual> {
        let node = self.context.node(&module.path())?;
        self.reduce(module, None, node.module.module_calls.get(call)?.repetition.for_each()?)
    }

    /// The keys of a module call belong to the definition, because an apply knows only its own
    /// instances of a module.
    fn call(
        &self,
        parent: &ModuleInstance,
        name: &Arc<str>,
        output: Option<&Arc<str>>,
    ) -> Option<Residual> {
        let node = self.context.node(&parent.path())?;
        let names = node.children.get(name)?.module.outputs.keys();
        let names = Vec::from_iter(names.filter(|name| output.is_none_or(|only| only == *name)));
        let expansion = self.context.working.call(parent, name)?;
        instances(&expansion, |key: InstanceKey| {
            let module = parent.child(name.clone(), key);
            let outputs = names.iter().map(|&name| {
                (name.clone(), self.residual(&module, Part::Named(Named::Output(name.clone()))))
            });
            object(outputs.collect())
        })
    }
}

struct DefinitionScope<'s, 'a> {
    definitions: &'s Definitions<'a>,
    module: &'s ModuleInstance,
    /// The `for_each` that `each.value` comes from, if any.
    each: Option<Part>,
    data: &'s RepetitionData,
    inner: ModuleScope<'s>,
}

impl DefinitionScope<'_, '_> {
    fn residual(&self, reference: &Reference) -> Residual {
        let define = |part: Part| self.definitions.residual(self.module, part);
        let evaluated = || {
            let value = self.inner.value(reference).ok();
            value.filter(|value| !value.deep_marks().is_ephemeral()).map(Residual::known)
        };
        let residual = match &reference.subject {
            Subject::Variable(name) => Some(define(Part::Named(Named::Variable(name.clone())))),
            Subject::Local(name) => Some(define(Part::Named(Named::Local(name.clone())))),
            Subject::ModuleCall(name) => {
                Some(define(Part::Call(name.clone(), self.selected_output(name, reference))))
            }
            Subject::Resource(resource)
                if resource.mode == ResourceMode::Data
                    && self.definitions.data_sources == DataSources::WithArguments =>
            {
                Some(define(Part::Data(resource.clone())))
            }
            Subject::Resource(resource) => {
                Some(unknown(&resource.absolute(self.module).to_string(), []))
            }
            Subject::EachValue => self.each.clone().and_then(|for_each| {
                let collection = define(for_each);
                if collection.value.is_wholly_known() {
                    evaluated()
                } else {
                    Some(collection.member(self.data.each_key.as_ref()?.as_str()?))
                }
            }),
            _ => evaluated(),
        };
        residual.unwrap_or_else(|| unknown(&reference.subject.to_string(), []))
    }

    /// The output that a reference to a module names. The others may depend on the expression that
    /// contains the reference.
    fn selected_output(&self, call: &str, reference: &Reference) -> Option<Arc<str>> {
        let node = self.definitions.context.node(&self.module.path())?;
        let repetition = &node.module.module_calls.get(call)?.repetition;
        let is_keyed = matches!(repetition, Repetition::Count(_) | Repetition::ForEach(_));
        step_name(reference.remaining().get(usize::from(is_keyed))?)
    }
}

impl Scope for DefinitionScope<'_, '_> {
    fn value(&self, reference: &Reference) -> Result<Value, Diagnostics> {
        Ok(self.residual(reference).value)
    }

    fn memo(&self) -> Option<&Memo> {
        Some(&self.definitions.memo)
    }

    fn function_context(&self) -> FunctionContext<'_> {
        FunctionContext { pure_only: true, plan_timestamp: None, ..self.inner.function_context() }
    }

    fn sources(&self) -> &Sources {
        self.inner.sources()
    }

    fn dialect(&self) -> language::Dialect {
        self.inner.dialect()
    }
}

impl ResidualScope for DefinitionScope<'_, '_> {
    fn pending(&self, reference: &Reference) -> Pending {
        self.residual(reference).pending
    }

    fn reads_unknown_file(&self) {}
}
