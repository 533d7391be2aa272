//! The state that all vertices of one walk share. Vertices reach providers, values and diagnostics
//! only through it.

use super::expansion::{MOST_INSTANCES, too_many_instances};
use super::read_logs::{ReadLogs, Reader};
use super::reported::ReportedDiagnostics;
use super::scope::ModuleScope;
use super::{Expansion, ImpureValues, RepetitionData, Site, Working, evaluate_expansion_in_parts};
use crate::checks::{CheckStatus, Collected, Rule};
use crate::environment::Environment;
use crate::environment::stop::Stop;
use crate::graph::vertex::Vertex;
use crate::inputs::InputTracking;
use crate::plan::deferral::{DeferralReason, Deferrals, Obstacle};
use crate::planning::CleanTracker;
use crate::provider::pool::ProviderPool;
use jiff::Timestamp;
use language::diagnostics::{Checkable, Diagnostic, Diagnostics};
use language::evaluate::{Evaluation, Memo};
use language::module::{Configuration, DependsOn, ModuleNode, Repetition, Variable};
use language::reads::PartReads;
use language::source::Span;
use language::variables::{InputValue, check_variable};
use providers::Provider;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Semaphore;
use values::address::{ModuleInstance, ModulePath, ProviderConfigAddress};
use values::{Extent, Value};

/// The maximum nesting depth of a stored value. It is far more than any schema needs, and small
/// enough that recursing over a value cannot overflow the stack.
const DEEPEST_STORED: u32 = 256;

/// The kind of walk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Validate,
    Plan,
    Apply,
    /// Evaluating expressions for the user, as in the console.
    Inspect,
}

/// Shared by all vertices of a walk.
pub(crate) struct EvalContext {
    pub(crate) environment: Environment,
    pub(crate) configuration: Arc<Configuration>,
    pub(crate) operation: Operation,
    pub(crate) working: Working,
    pub(crate) checks: Collected,
    pub(crate) logs: ReadLogs,
    pub(crate) deferrals: Deferrals,
    pub(crate) pool: Arc<ProviderPool>,
    pub(crate) stop: Stop,
    /// Values of root variables as given.
    pub(crate) variables: BTreeMap<Arc<str>, InputValue>,
    /// When the plan was made; `None` while validating.
    pub(crate) plan_timestamp: Option<Timestamp>,
    /// Whether failed preconditions and postconditions are only warnings, because the walk changes
    /// nothing.
    pub(crate) conditions_warn: bool,
    /// Set if the walk notes the instances that have no drift and no change, and may skip those that an earlier plan found so.
    pub(crate) clean: Option<Arc<CleanTracker>>,
    /// Set while a transaction is applied.
    pub(crate) impure: Option<Arc<ImpureValues>>,
    pub(crate) inputs: InputTracking,
    pub(super) memo: Memo,
    pub(super) permits: Arc<Semaphore>,
    /// How many instances `count` and `for_each` have made so far.
    instances: AtomicU64,
    pub(crate) diagnostics: ReportedDiagnostics,
}

impl EvalContext {
    pub(crate) fn new(
        environment: Environment,
        configuration: Arc<Configuration>,
        operation: Operation,
        variables: BTreeMap<Arc<str>, InputValue>,
        plan_timestamp: Option<Timestamp>,
        pool: Arc<ProviderPool>,
        stop: Stop,
    ) -> EvalContext {
        let permits =
            Arc::new(Semaphore::new(environment.parallelism.clamp(1, Semaphore::MAX_PERMITS)));
        EvalContext {
            environment,
            configuration,
            operation,
            working: Working::new(),
            checks: Collected::default(),
            logs: ReadLogs::default(),
            deferrals: Deferrals::default(),
            pool,
            stop,
            variables,
            plan_timestamp,
            conditions_warn: false,
            clean: None,
            impure: None,
            inputs: InputTracking::default(),
            memo: Memo::default(),
            permits,
            instances: AtomicU64::new(0),
            diagnostics: ReportedDiagnostics::default(),
        }
    }

    /// The provider for a configuration whose vertex has been visited. Validation configures no
    /// provider, so all configurations share one process.
    pub(crate) fn provider(&self, address: &ProviderConfigAddress) -> Option<Arc<dyn Provider>> {
        match self.operation {
            Operation::Validate => self.pool.shared(address),
            _ => self.pool.running(address),
        }
    }

    /// Adds diagnostics, and returns whether any is an error.
    pub(crate) fn report(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) -> bool {
        self.diagnostics.add(diagnostics)
    }

    /// Adds diagnostics in front of all others, so that the user cannot miss them.
    pub(crate) fn report_first(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) {
        self.diagnostics.add_first(diagnostics);
    }

    pub(crate) fn take_diagnostics(&self) -> Diagnostics {
        self.diagnostics.take()
    }

    /// The declarations of a module.
    pub(crate) fn node(&self, path: &ModulePath) -> Option<&Arc<ModuleNode>> {
        self.configuration.get(path)
    }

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
        for (place, outcome) in outcomes.iter().enumerate() {
            let (status, problem) = CheckStatus::of(outcome);
            let object = Checkable::Variable(variable.name.clone());
            self.checks.add(module, object, Rule::Validation(place), status, problem);
        }
        !self.report(diagnostics)
    }

    /// Reports invalid references in a `depends_on`, and returns whether there are none. Only a
    /// validation walk checks this.
    pub(crate) fn check_depends_on(&self, module: &ModulePath, depends_on: &DependsOn) -> bool {
        self.operation != Operation::Validate
            || self.node(module).is_some_and(|node| !self.report(node.check_depends_on(depends_on)))
    }

    /// Whether a value can be stored in a record and read back. Reports an error if not.
    pub(crate) fn can_be_stored(&self, value: &Value, place: Span) -> bool {
        let extent = value.extent();
        let (summary, what) = if extent.depth > DEEPEST_STORED {
            ("Value nested too deeply", format!("is nested more than {DEEPEST_STORED} levels deep"))
        } else if extent.bytes > Extent::MOST_WRITTEN {
            ("Result too large", format!("takes more than {} bytes", Extent::MOST_WRITTEN))
        } else if self.operation != Operation::Validate && value.holds_infinity() {
            ("Infinite number", "contains an infinite number".to_owned())
        } else {
            return true;
        };
        let detail = format!("This value {what}, so it cannot be stored in a record.");
        self.report([Diagnostic::error(summary, detail).at(place)]);
        false
    }

    /// Evaluates in a module instance; diagnostics are reported. `None` after an error.
    pub(crate) fn evaluate<T>(
        &self,
        module: &ModuleInstance,
        data: &RepetitionData,
        this: Option<Value>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        self.evaluate_reading(None, None, module, data, this, evaluate)
    }

    /// Like [`EvalContext::evaluate`], but impure functions return the same values in every invocation of an apply.
    pub(crate) fn evaluate_at<T>(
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
    pub(crate) fn expand(
        &self,
        vertex: Vertex,
        reader: Reader,
        module: &ModuleInstance,
        repetition: &Repetition,
    ) -> Option<Expansion> {
        let validating = self.operation == Operation::Validate;
        let (site, data) = (Site::Expansion(module, &vertex), RepetitionData::default());
        let (expansion, reads) = self.evaluate_at(site, module, &data, |e| {
            evaluate_expansion_in_parts(e, repetition, validating || self.deferrals.are_allowed())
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

    /// Whether the walk has exceeded the limit on instances, which has been reported.
    pub(crate) fn has_too_many_instances(&self) -> bool {
        self.instances.load(Ordering::Relaxed) > MOST_INSTANCES
    }

    /// Counts these instances against the walk's limit, and reports an error if it is exceeded. The
    /// limit is global because nested modules multiply their counts.
    fn has_room_for(&self, expansion: &Expansion, repetition: &Repetition) -> bool {
        let (Repetition::Count(expression) | Repetition::ForEach(expression)) = repetition else {
            return true;
        };
        let more = expansion.len();
        let before = self.instances.fetch_add(more, Ordering::Relaxed);
        if before <= MOST_INSTANCES && before + more > MOST_INSTANCES {
            self.report([too_many_instances(expression)]);
        }
        before + more <= MOST_INSTANCES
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
    pub(crate) fn evaluate_in<T>(
        &self,
        scope: &ModuleScope<'_>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        let mut evaluation = Evaluation::new(scope);
        let result = evaluate(&mut evaluation);
        let errors = self.report(evaluation.diagnostics);
        (!errors).then_some(result)
    }

    /// Like `evaluate`, but a planning walk also logs which values were read, and attributes them to `reader`.
    pub(crate) fn evaluate_for<T>(
        &self,
        reader: &Reader,
        module: &ModuleInstance,
        data: &RepetitionData,
        this: Option<Value>,
        evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
    ) -> Option<T> {
        self.evaluate_reading(Some(reader), None, module, data, this, evaluate)
    }

    /// Evaluates only to log the reads, and only in a planning walk. Errors are dropped, because
    /// they are found again when the value is needed.
    pub(crate) fn log_reads_for(
        &self,
        reader: &Reader,
        module: &ModuleInstance,
        data: &RepetitionData,
        this: Option<Value>,
        evaluate: impl FnOnce(&mut Evaluation<'_>),
    ) {
        let Some(node) = self.node(&module.path()).filter(|_| self.keeps_reads()) else { return };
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
        if let Some(reader) = reader.filter(|_| self.keeps_reads()) {
            self.logs.add(reader, evaluation.reads);
        }
        let errors = self.report(evaluation.diagnostics);
        (!errors).then_some(result)
    }

    /// Logs the reads of a value, in a planning walk.
    pub(crate) fn keep_reads(&self, reader: Reader, reads: PartReads) {
        if self.keeps_reads() {
            self.logs.set(reader, reads);
        }
    }

    fn keeps_reads(&self) -> bool {
        self.operation == Operation::Plan
    }
}
