//! Builds the files of a saved plan again that are missing on this machine.

use crate::planner::fresh_inputs::FreshInputs;
use crate::planner::replanning::{Basis, Goal, Pass};
use engine_evaluate::evaluation::EvalContext;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::effects::may_write_files;
use engine_model::saved_plan::inputs::written::data_sources_behind;
use engine_model::saved_plan::inputs::{WrittenFile, WrittenState};
use engine_model::waiver::Waiver;
use language::diagnostics::Diagnostics;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::ResourceInstance;

/// Selects files, each with the data source that wrote it.
type Selection<'a> = &'a (dyn Fn(&ResourceInstance, &WrittenFile) -> bool + Sync);

/// Reads data sources again so that they write their files. Their results are dropped: the planned
/// ones stay in use.
pub struct Rebuilding<'a> {
    pub saved: &'a Arc<SavedPlan>,
    pub inputs: &'a Arc<FreshInputs>,
    pub waivers: &'a [Waiver],
    /// Makes a context for planning, with the plan's recorded inputs.
    pub new_context: &'a (dyn Fn() -> EvalContext + Sync),
}

/// The result of building missing files.
#[derive(Default)]
pub struct Rebuilt {
    /// The data sources of the files that were missing.
    pub sources: BTreeSet<ResourceInstance>,
    /// The errors of their reads, if a file is still not the planned one.
    pub errors: Diagnostics,
}

impl Rebuilding<'_> {
    /// Builds the selected files that are missing.
    pub async fn missing(&self, select: Selection<'_>) -> Rebuilt {
        let sources = self.sources_of_missing(select);
        if sources.is_empty() {
            return Rebuilt::default();
        }
        let mut errors = self.read(Goal::Files, sources.clone()).await;
        let failed = self.differing(&sources, select);
        // An archive may hold what a program has built, even if the program's result names no file.
        let behind = self.writers_behind(&failed);
        if !behind.is_empty() {
            errors = self.read(Goal::Files, &failed | &behind).await;
        }
        if self.differing(&failed, select).is_empty() {
            errors = Diagnostics::new();
        }
        Rebuilt { sources, errors }
    }

    /// Builds the missing files that no change needs, if an output reads them. Evaluating that
    /// output reports a failure.
    pub async fn missing_for_outputs(&self) {
        let sources = self.sources_of_missing(&|_, file| {
            !file.reaches_change && file.is_read_by_every_invocation
        });
        if !sources.is_empty() {
            self.read(Goal::Outputs, sources).await;
        }
    }

    /// The data sources of the selected files that are missing.
    pub(super) fn sources_of_missing(&self, select: Selection<'_>) -> BTreeSet<ResourceInstance> {
        let context = (self.new_context)();
        let files = &*context.environment.files;
        sources(&context, &|address, file| select(address, file) && file.is_missing(files))
    }

    /// Those of `among` with a selected file that is not the planned one.
    fn differing(
        &self,
        among: &BTreeSet<ResourceInstance>,
        select: Selection<'_>,
    ) -> BTreeSet<ResourceInstance> {
        let context = (self.new_context)();
        let files = &*context.environment.files;
        sources(&context, &|address, file| {
            among.contains(address)
                && select(address, file)
                && file.state(files) != WrittenState::Same
        })
    }

    /// The programs and archives that these data sources depend on.
    fn writers_behind(&self, sources: &BTreeSet<ResourceInstance>) -> BTreeSet<ResourceInstance> {
        let plan = &self.saved.plan;
        let configuration = (self.new_context)().configuration;
        let dependencies = sources
            .iter()
            .filter_map(|at| plan.refreshed.get(at)?.current.as_ref())
            .flat_map(|object| object.dependencies.iter());
        let mut blocks = data_sources_behind(plan, dependencies, |_| true);
        blocks.retain(|block| configuration.resource(block).is_some_and(may_write_files));
        plan.refreshed.keys().filter(|at| blocks.contains(&at.config())).cloned().collect()
    }

    /// Leaves no provider running, since one may have been configured before a file that it needs
    /// was there.
    async fn read(&self, goal: Goal, members: BTreeSet<ResourceInstance>) -> Diagnostics {
        let saved = self.saved.clone();
        let inputs = self.inputs.clone();
        let pass = Pass { saved, inputs, goal, basis: Basis::Planned, members };
        let pass = Box::pin(pass.run((self.new_context)())).await;
        self.inputs.restart(pass.context(), self.waivers.to_vec()).await;
        pass.errors
    }
}

fn sources(context: &EvalContext, select: Selection<'_>) -> BTreeSet<ResourceInstance> {
    context
        .inputs
        .planned
        .iter()
        .flat_map(|planned| planned.written_files())
        .filter(|(address, file)| select(address, file))
        .map(|(address, _)| address)
        .collect()
}
