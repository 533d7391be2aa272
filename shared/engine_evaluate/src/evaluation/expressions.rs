//! Evaluates a block's expressions in the scope of a module instance, and reports their
//! diagnostics.

use crate::evaluation::context::{EvalContext, Operation};
use crate::evaluation::deferrals::Obstacle;
use crate::evaluation::read_logs::Reader;
use crate::evaluation::scope::ModuleScope;
use crate::evaluation::{Expansion, RepetitionData, Site, evaluate_expansion_in_parts};
use crate::graph::vertex::Vertex;
use engine_model::checks::{CheckStatus, Rule};
use engine_model::plan::deferral::DeferralReason;
use language::diagnostics::{Checkable, Diagnostic};
use language::evaluate::Evaluation;
use language::module::Repetition;
use language::source::Span;
use language::variables::{Variable, check_variable};
use std::sync::Arc;
use values::Value;
use values::address::{ModuleInstance, Resource};

/// The resource instance that an action is invoked for.
#[derive(Clone)]
pub struct Caller {
    /// The value of `caller` and `self`.
    pub object: Value,
    /// Its whole resource as planned, if an action refers to that by name before it is applied.
    pub planned_resource: Option<(Resource, Value)>,
}

impl Caller {
    pub fn new(object: Value) -> Caller {
        Caller { object, planned_resource: None }
    }
}

impl EvalContext {
    /// Runs the validations of a variable whose value is set. Returns whether they pass.
    pub(crate) fn check_variable(
        &self,
        module: &ModuleInstance,
        variable: &Variable,
        subject: Span,
    ) -> bool {
        let Some(node) = self.node(&module.path()) else { return false };
        let data = RepetitionData::default();
        let scope = ModuleScope::new(self, node, module, &data, None);
        let (outcomes, reads, diagnostics) = check_variable(&scope, module, variable, subject);
        self.keep_reads(Reader::Validation(module.clone(), variable.name.clone()), reads.into());
        for (index, outcome) in outcomes.iter().enumerate() {
            let (status, problem) = CheckStatus::from_outcome(outcome);
            let object = Checkable::Variable(variable.name.clone());
            self.checks.add(module, object, Rule::Validation(index), status, problem);
        }
        !self.report(diagnostics)
    }

    /// Evaluates in a module instance; diagnostics are reported. `None` after an error.
    pub fn evaluate<T>(
        &self,
        module: &ModuleInstance,
        data: &RepetitionData,
        this: Option<Value>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        self.evaluate_reading(None, None, module, data, this, evaluate)
    }

    /// Like [`EvalContext::evaluate`], but impure functions return the same values in every
    /// invocation of an apply.
    pub fn evaluate_at<T>(
        &self,
        site: Site<'_>,
        module: &ModuleInstance,
        data: &RepetitionData,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        let reader = match site {
            Site::Provider(address) => Some(Reader::Provider(address.without_key())),
            _ => None,
        };
        self.evaluate_reading(reader.as_ref(), Some(site), module, data, None, evaluate)
    }

    /// Expands a block in one instance of its module. Returns `None` after an error, or if the keys
    /// are unknown and the vertex is deferred. In a validation walk the keys are always unknown.
    pub fn expand(
        &self,
        vertex: Vertex,
        reader: Reader,
        module: &ModuleInstance,
        repetition: &Repetition,
    ) -> Option<Expansion> {
        let validating = self.operation == Operation::Validate;
        let site = Site::Expansion(module, &vertex);
        let data = RepetitionData::default();
        let (expansion, reads) = self.evaluate_at(site, module, &data, |evaluation| {
            evaluate_expansion_in_parts(
                evaluation,
                repetition,
                validating || self.deferrals.are_allowed(),
            )
        })?;
        self.keep_reads(reader, reads);
        match expansion? {
            _ if validating => Some(Expansion::unknown(repetition)),
            Expansion::Unknown(_) => {
                self.deferrals
                    .put_off(Obstacle::Vertex(vertex), DeferralReason::InstanceCountUnknown);
                None
            }
            expansion => self.has_room_for(&expansion, repetition).then_some(expansion),
        }
    }

    /// Evaluates inside a `check` block, the only scope that can reference the block's data source.
    pub(crate) fn evaluate_in_check<T>(
        &self,
        module: &ModuleInstance,
        check: &Arc<str>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        let node = self.node(&module.path())?;
        let data = RepetitionData::default();
        let scope = ModuleScope::new(self, node, module, &data, None).in_check(check);
        self.evaluate_in(&scope, evaluate)
    }

    /// Evaluates in a scope; diagnostics are reported. `None` after an error.
    pub fn evaluate_in<T>(
        &self,
        scope: &ModuleScope<'_>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        let mut evaluation = Evaluation::new(scope);
        let result = evaluate(&mut evaluation);
        let errors = self.report(evaluation.diagnostics);
        (!errors).then_some(result)
    }

    /// Like `evaluate`, but a planning walk also logs which values were read, and attributes them
    /// to `reader`.
    pub fn evaluate_for<T>(
        &self,
        reader: &Reader,
        module: &ModuleInstance,
        data: &RepetitionData,
        this: Option<Value>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        self.evaluate_reading(Some(reader), None, module, data, this, evaluate)
    }

    /// Like `evaluate_for`, but returns errors instead of reporting them, because those of an
    /// action may count as warnings.
    pub fn try_evaluate<T>(
        &self,
        reader: &Reader,
        module: &ModuleInstance,
        data: &RepetitionData,
        caller: Option<Caller>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Result<T, Vec<Diagnostic>> {
        let node = self.node(&module.path()).ok_or_else(Vec::new)?;
        let (this, planned) = caller.map(|caller| (caller.object, caller.planned_resource)).unzip();
        let scope =
            ModuleScope::new(self, node, module, data, this).with_planned(planned.flatten());
        let mut evaluation = Evaluation::new(&scope);
        let result = evaluate(&mut evaluation);
        if self.keeps_reads() {
            self.logs.add(reader, evaluation.reads);
        }
        let (errors, warnings): (Vec<_>, Vec<_>) =
            evaluation.diagnostics.into_iter().partition(Diagnostic::is_error);
        self.report(warnings);
        if errors.is_empty() { Ok(result) } else { Err(errors) }
    }

    /// Evaluates only to log the reads, and only in a planning walk. Errors are dropped, because
    /// they are found again when the value is needed.
    pub fn log_reads_for(
        &self,
        reader: &Reader,
        module: &ModuleInstance,
        data: &RepetitionData,
        this: Option<Value>,
        evaluate: impl FnOnce(&mut Evaluation<'_>),
    ) {
        if !self.keeps_reads() {
            return;
        }
        let Some(node) = self.node(&module.path()) else { return };
        let scope = ModuleScope::new(self, node, module, data, this);
        let mut evaluation = Evaluation::new(&scope);
        evaluate(&mut evaluation);
        self.logs.add(reader, evaluation.reads);
    }

    fn evaluate_reading<T>(
        &self,
        reader: Option<&Reader>,
        site: Option<Site<'_>>,
        module: &ModuleInstance,
        data: &RepetitionData,
        this: Option<Value>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        let node = self.node(&module.path())?;
        let scope = ModuleScope::new(self, node, module, data, this);
        let scope = site.into_iter().fold(scope, ModuleScope::at);
        let mut evaluation = Evaluation::new(&scope);
        let result = evaluate(&mut evaluation);
        if self.keeps_reads()
            && let Some(reader) = reader
        {
            self.logs.add(reader, evaluation.reads);
        }
        let errors = self.report(evaluation.diagnostics);
        (!errors).then_some(result)
    }
}
