//! The JSON form of a saved plan, as `plumb show -json` writes it.

use crate::source;
use engine_model::saved_plan::SavedPlan;
use std::io::{self, Write};
use views::plan_json::{PlanDocument, write_plan};
use views::{PlanView, checks_json, configuration_json, relevant_attributes, sets};

/// Writes a plan with its configuration. If `reads` is set, adds its write set and read set.
///
/// # Errors
/// If writing to `out` fails.
pub fn write_json(saved: &SavedPlan, reads: bool, out: &mut dyn Write) -> io::Result<()> {
    let (source, _) = source::from_bundle(&saved.bundle);
    let mut view = PlanView::new(&saved.plan);
    view.relevant = Some(relevant_attributes(&source.configuration, &saved.plan));
    let variables = source.configuration.root.module.variables.values();
    let defaults = variables.filter_map(|v| Some((v.name.clone(), v.default.clone()?)));
    let configuration =
        configuration_json::configuration(&source.configuration, &saved.plan.schemas);
    let document = PlanDocument {
        variable_defaults: defaults.collect(),
        configuration: Some(configuration),
        checks: checks_json(&saved.plan.checks),
        sets: reads.then(|| sets::sets_json(saved)),
    };
    write_plan(&view, &document, out)
}
