//! Destroys the objects that a test file's runs created.

use super::Tester;
use super::execution::Execution;
use super::states::{ModuleState, States};
use crate::applying::ApplyOptions;
use engine_model::environment::stop::Stop;
use engine_model::module_tests::{Leftovers, SuiteFile, TestObserver, TestSuite};
use engine_model::plan::PlanMode;
use engine_model::plan::options::PlanOptions;
use language::diagnostics::Diagnostics;
use std::sync::Arc;

/// The states in teardown order: the most recently changed comes first.
fn latest_first(states: &States) -> Vec<(usize, &ModuleState)> {
    let mut changed: Vec<_> =
        states.modules.values().filter_map(|state| Some((state.changed_by?, state))).collect();
    changed.sort_by_key(|(index, _)| std::cmp::Reverse(*index));
    changed
}

/// Destroys everything, and returns whether that succeeded.
pub(super) async fn tear_down(
    tester: &Tester,
    suite: &TestSuite,
    file: &SuiteFile,
    states: &States,
    observer: &dyn TestObserver,
) -> bool {
    let mut clean = true;
    for (index, state) in latest_first(states) {
        let Some(run) = file.file.runs.get(index) else { continue };
        if tester.is_aborted() {
            report_leftovers(file, states, observer);
            return false;
        }
        observer.run_tearing_down(&file.file, run);
        let execution = Execution { tester, suite, file, run, index };
        let diagnostics = destroy(&execution, states, state).await;
        let leftovers = Leftovers::from_state(&state.records.state(), diagnostics);
        clean &= leftovers.objects.is_empty() && !leftovers.diagnostics.has_errors();
        if !leftovers.objects.is_empty() || !leftovers.diagnostics.is_empty() {
            observer.left(&file.file, run, &leftovers, &suite.configuration.sources);
        }
    }
    clean
}

async fn destroy(execution: &Execution<'_>, states: &States, state: &ModuleState) -> Diagnostics {
    let previous = state.records.state();
    if previous.instances.is_empty() {
        return Diagnostics::new();
    }
    // Drop the warnings: they were already reported when the run was executed.
    let prepared = match execution.prepare(states) {
        Ok((prepared, _)) => prepared,
        Err(diagnostics) => return diagnostics,
    };
    let stop = Stop::new();
    let context = execution.context(&prepared, stop.clone());
    let previous = Arc::new(previous);
    let destroying = |refresh| {
        let options = PlanOptions { mode: PlanMode::Destroy, refresh, ..PlanOptions::default() };
        let inputs = prepared.variables.given.clone();
        execution.tester.supervised(
            &stop,
            context.plan(&prepared.configuration, inputs, previous.clone(), options),
        )
    };
    let (mut plan, mut diagnostics) = destroying(true).await;
    if diagnostics.has_errors() && !stop.is_stopping() {
        // The error that failed a run must not block its cleanup. Without a refresh, only providers
        // are evaluated.
        (plan, diagnostics) = destroying(false).await;
    }
    if diagnostics.has_errors() {
        return diagnostics;
    }
    let records = state.records.clone();
    let applying =
        context.apply(&prepared.configuration, Arc::new(plan), records, ApplyOptions::default());
    let (_, apply_diagnostics) = execution.tester.supervised(&stop, applying).await;
    diagnostics.extend(apply_diagnostics);
    diagnostics
}

/// Reports the objects that still exist when the tests are aborted.
pub(super) fn report_leftovers(file: &SuiteFile, states: &States, observer: &dyn TestObserver) {
    for (index, state) in latest_first(states) {
        let Some(run) = file.file.runs.get(index) else { continue };
        let leftovers = Leftovers::from_state(&state.records.state(), Diagnostics::new());
        if !leftovers.objects.is_empty() {
            observer.abandoned(&file.file, run, &leftovers);
        }
    }
}
