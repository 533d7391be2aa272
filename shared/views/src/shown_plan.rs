//! A saved plan as it is shown to people, and as `plumb show -json` writes it.

use crate::plan_json::{PlanDocument, write_plan};
use crate::{PlanView, checks_json, configuration_json, relevant_attributes, sets};
use engine_model::plan::Plan;
use engine_model::saved_plan::{Bundle, SavedPlan};
use engine_model::source;
use std::io::{self, Write};

/// The view for terminals, pages and comments, which has only the outside changes that may have
/// affected the plan. If the configuration in `bundle` cannot be loaded, it has all of them.
pub fn view<'a>(plan: &'a Plan, bundle: &Bundle) -> PlanView<'a> {
    let mut view = PlanView::new(plan);
    if !plan.drift.is_empty() {
        let (source, load_diagnostics) = source::from_bundle(bundle);
        view.relevant = (!load_diagnostics.has_errors())
            .then(|| relevant_attributes(&source.configuration, plan));
    }
    view
}

/// Writes a plan with its configuration. If `reads` is set, adds its write set and read set.
///
/// # Errors
/// If writing to `out` fails.
pub fn write_json(saved: &SavedPlan, reads: bool, out: &mut dyn Write) -> io::Result<()> {
    let (source, _) = source::from_bundle(&saved.bundle);
    let mut view = PlanView::new(&saved.plan);
    view.relevant = Some(relevant_attributes(&source.configuration, &saved.plan));
    let defaults = source
        .configuration
        .root
        .module
        .variables
        .values()
        .filter_map(|variable| Some((variable.name.clone(), variable.default.clone()?)));
    let configuration =
        configuration_json::configuration(&source.configuration, &saved.plan.schemas);
    let document = PlanDocument {
        variable_defaults: defaults.collect(),
        configuration: Some(configuration),
        checks: checks_json(&saved.plan.checks),
        sets: reads.then(|| sets::sets_json(saved)),
    };
    write_plan(&view, &document, Some(&source.configuration), out)
}
