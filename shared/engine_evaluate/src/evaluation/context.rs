//! The state that all vertices of one walk share. Vertices reach providers, values and diagnostics
//! only through it.

use super::expansion::{MAX_INSTANCES, too_many_instances};
use super::fingerprints::ProviderFingerprints;
use super::read_logs::{ReadLogs, Reader};
use super::reported::ReportedDiagnostics;
use super::{Expansion, KeptOutputs, Working};
use crate::evaluation::deferrals::Deferrals;
use crate::evaluation::input_tracking::InputTracking;
use crate::provider::pool::ProviderPool;
use engine_model::checks::Collected;
use engine_model::environment::Environment;
use engine_model::environment::stop::Stop;
use engine_model::impure_inputs::ImpureValues;
use engine_model::saved_plan::inputs::files::{GuardedFiles, RecordedFiles};
use jiff::Timestamp;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::files::FileSystem;
use language::memo::Memo;
use language::module::{Configuration, DependsOn, ModuleNode, Repetition};
use language::reads::PartReads;
use language::source::Span;
use language::variables::InputValue;
use providers::Provider;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Semaphore;
use values::address::{ModulePath, ProviderConfigAddress};
use values::{Extent, Value};

/// The maximum nesting depth of a stored value. It is far more than any schema needs, and small
/// enough that recursing over a value cannot overflow the stack.
const MAX_STORED_DEPTH: u32 = 256;

/// The kind of walk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Validate,
    Plan,
    Apply,
    /// Evaluating expressions for the user, as in the console.
    Inspect,
}

/// Shared by all vertices of a walk.
pub struct EvalContext {
    pub environment: Environment,
    pub configuration: Arc<Configuration>,
    pub operation: Operation,
    pub working: Working,
    pub checks: Collected,
    pub logs: ReadLogs,
    pub deferrals: Deferrals,
    pub pool: Arc<ProviderPool>,
    pub stop: Stop,
    /// Values of root variables as given.
    pub variables: BTreeMap<Arc<str>, InputValue>,
    /// When the plan was made; `None` while validating.
    pub plan_timestamp: Option<Timestamp>,
    /// Whether failed preconditions and postconditions are only warnings, because the walk changes
    /// nothing.
    pub conditions_warn: bool,
    /// Whether validation leaves the arguments of provider blocks to the plan that follows it.
    pub postpones_provider_validation: bool,
    /// Set if the walk may skip instances that an earlier plan found without drift or change.
    pub provider_fingerprints: Option<ProviderFingerprints>,
    /// Whether impure functions, such as `timestamp()`, return unknown values.
    pub pure_only: bool,
    /// The outputs that have their planned values instead of being evaluated.
    pub kept_outputs: KeptOutputs,
    /// Set during an apply.
    pub impure: Option<Arc<ImpureValues>>,
    pub inputs: InputTracking,
    pub(super) memo: Memo,
    pub(super) permits: Arc<Semaphore>,
    /// How many instances `count` and `for_each` have made so far.
    instances: AtomicU64,
    pub diagnostics: ReportedDiagnostics,
}

impl EvalContext {
    pub fn new(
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
        let working = Working::new(configuration.clone());
        EvalContext {
            environment,
            configuration,
            operation,
            working,
            checks: Collected::default(),
            logs: ReadLogs::default(),
            deferrals: Deferrals::default(),
            pool,
            stop,
            variables,
            plan_timestamp,
            conditions_warn: false,
            postpones_provider_validation: false,
            provider_fingerprints: None,
            pure_only: matches!(operation, Operation::Validate | Operation::Plan),
            kept_outputs: KeptOutputs::default(),
            impure: None,
            inputs: InputTracking::default(),
            memo: Memo::default(),
            permits,
            instances: AtomicU64::new(0),
            diagnostics: ReportedDiagnostics::default(),
        }
    }

    /// A context for another walk of the same operation, in which nothing is evaluated yet.
    #[must_use]
    pub fn without_results(&self) -> EvalContext {
        let mut empty = EvalContext::new(
            self.environment.clone(),
            self.configuration.clone(),
            self.operation,
            self.variables.clone(),
            self.plan_timestamp,
            self.pool.clone(),
            self.stop.clone(),
        );
        empty.working.null_store = self.working.null_store;
        EvalContext { impure: self.impure.clone(), inputs: self.inputs.clone(), ..empty }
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
    pub fn report(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) -> bool {
        self.diagnostics.add(diagnostics)
    }

    /// Adds diagnostics in front of all others, so that the user cannot miss them.
    pub fn report_first(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) {
        self.diagnostics.add_first(diagnostics);
    }

    pub fn take_diagnostics(&self) -> Diagnostics {
        self.diagnostics.take()
    }

    /// The declarations of a module.
    pub fn node(&self, path: &ModulePath) -> Option<&Arc<ModuleNode>> {
        self.configuration.get(path)
    }

    /// Reports invalid references in a `depends_on`, and returns whether there are none. Only a
    /// validation walk checks this.
    pub fn check_depends_on(&self, module: &ModulePath, depends_on: &DependsOn) -> bool {
        self.operation != Operation::Validate
            || self.node(module).is_some_and(|node| !self.report(node.check_depends_on(depends_on)))
    }

    /// Whether a value can be stored in a record and read back. Reports an error if not.
    pub fn can_be_stored(&self, value: &Value, span: Span) -> bool {
        let extent = value.extent();
        let (summary, problem) = if extent.depth > MAX_STORED_DEPTH {
            (
                "Value nested too deeply",
                format!("is nested more than {MAX_STORED_DEPTH} levels deep"),
            )
        } else if extent.bytes > Extent::MOST_WRITTEN {
            let bytes = Extent::MOST_WRITTEN;
            let digits = values::Number::MOST_DIGITS;
            let problem = format!(
                "takes more than {bytes} bytes or has a number with over {digits} digits (in YAML, \
                 quote a hash such as 1e23456)"
            );
            ("Result too large", problem)
        } else if self.operation != Operation::Validate && value.holds_infinity() {
            ("Infinite number", "contains an infinite number".to_owned())
        } else {
            return true;
        };
        let detail = format!("This value {problem}, so it cannot be stored in a record.");
        self.report([Diagnostic::error(summary, detail).at(span)]);
        false
    }

    /// Whether the walk has exceeded the limit on instances, which has been reported.
    pub fn has_too_many_instances(&self) -> bool {
        self.instances.load(Ordering::Relaxed) > MAX_INSTANCES
    }

    /// Counts these instances against the walk's limit, and reports an error if it is exceeded. The
    /// limit is global because nested modules multiply their counts.
    pub(super) fn has_room_for(&self, expansion: &Expansion, repetition: &Repetition) -> bool {
        let (Repetition::Count(expression) | Repetition::ForEach(expression)) = repetition else {
            return true;
        };
        let added = expansion.len();
        let before = self.instances.fetch_add(added, Ordering::Relaxed);
        if before <= MAX_INSTANCES && before + added > MAX_INSTANCES {
            self.report([too_many_instances(expression)]);
        }
        before + added <= MAX_INSTANCES
    }

    /// Logs the reads of a value, in a planning walk.
    pub fn keep_reads(&self, reader: Reader, reads: PartReads) {
        if self.keeps_reads() {
            self.logs.set(reader, reads);
        }
    }

    pub(super) fn keeps_reads(&self) -> bool {
        self.operation == Operation::Plan
    }
}

impl EvalContext {
    /// The files for the function call at `site`, if its reads are recorded or checked.
    pub(crate) fn tracked_files(
        &self,
        site: Span,
        is_repeated: bool,
    ) -> Option<Box<dyn FileSystem + '_>> {
        let files = &*self.environment.files;
        // A directory and a bundle may number their files differently, so the site has the file's
        // name.
        let site = || format!("{}:{}", self.configuration.sources.name(site.file), site.start);
        match self.operation {
            Operation::Plan => {
                let digests = &self.inputs.recording.as_ref()?.files;
                Some(Box::new(RecordedFiles { files, digests, site: site(), is_repeated }))
            }
            Operation::Apply => {
                let planned = &self.inputs.planned.as_ref()?.files;
                let exempt = &self.inputs.changed_files;
                let is_replayed = is_repeated && self.inputs.is_resumed;
                Some(Box::new(GuardedFiles { files, planned, exempt, site: site(), is_replayed }))
            }
            Operation::Validate | Operation::Inspect => None,
        }
    }
}
