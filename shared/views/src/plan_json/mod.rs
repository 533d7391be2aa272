//! A plan in Terraform's JSON representation, format version 1.2.

mod change;
mod planned_values;

use crate::json::{Escape, Fields, Json, write_array, write_string};
use crate::plan_view::PlanView;
use crate::product::TERRAFORM_VERSION;
use crate::shown_state::ShownState;
use crate::state_json::push_state;
use crate::value_json::known;
use crate::{actions, deferred};
use engine_model::plan::changes::OutputChange;
use language::Dialect;
use language::module::Configuration;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Arc;
use values::address::shown;
use values::{Kind, Path, PathStep, Value};

/// Version of the representation.
pub const FORMAT_VERSION: &str = "1.2";

/// The parts of the JSON that do not come from the plan itself.
#[derive(Clone, Debug, Default)]
pub struct PlanDocument {
    /// Defaults of root variables that were not set.
    pub variable_defaults: BTreeMap<Arc<str>, Value>,
    /// The configuration, in Terraform's representation.
    pub configuration: Option<Json>,
    /// Results of checks, in Terraform's representation.
    pub checks: Option<Json>,
    /// The write set and read set, from [`crate::sets`]. Terraform's representation does not have
    /// them.
    pub sets: Option<Json>,
}

/// Writes a plan and a newline, in the dialect of its configuration, or else in Terraform's.
///
/// # Errors
/// If the writer fails.
pub fn write_plan(
    view: &PlanView<'_>,
    document: &PlanDocument,
    configuration: Option<&Configuration>,
    out: &mut dyn Write,
) -> io::Result<()> {
    let opentofu =
        configuration.filter(|configuration| configuration.dialect() == Dialect::OpenTofu);
    let mut text = String::new();
    push_plan(view, document, opentofu, &mut text);
    text.push('\n');
    out.write_all(text.as_bytes())
}

/// `opentofu` is the configuration, if it is in OpenTofu's dialect.
fn push_plan(
    view: &PlanView<'_>,
    document: &PlanDocument,
    opentofu: Option<&Configuration>,
    out: &mut String,
) {
    let plan = view.plan;
    let mut fields = Fields::begin(out, Escape::Html);
    fields.string("format_version", FORMAT_VERSION);
    fields.string("terraform_version", TERRAFORM_VERSION);
    push_variables(view, document, &mut fields);
    planned_values::push(view, opentofu.is_some(), fields.key("planned_values"));
    let drift = view.drift();
    if !drift.is_empty() {
        write_array(drift, fields.key("resource_drift"), |c, out| {
            change::push(view, c, opentofu, out)
        });
    }
    let changes = view.changes();
    if !changes.is_empty() {
        write_array(changes, fields.key("resource_changes"), |c, out| {
            change::push(view, c, opentofu, out)
        });
    }
    let deferred: Vec<Json> = plan
        .changes
        .deferred
        .iter()
        .filter_map(|(subject, reason)| deferred::json(subject, *reason))
        .collect();
    if !deferred.is_empty() {
        fields.json("deferred_changes", &Json::array(deferred));
    }
    push_output_changes(&plan.changes.outputs, &mut fields);
    let invocations = &plan.changes.actions.all;
    if !invocations.is_empty() {
        let push = |invocation, out: &mut String| actions::push(plan, invocation, out);
        write_array(invocations, fields.key("action_invocations"), push);
    }
    let prior = ShownState::before(plan);
    if !prior.is_empty() {
        push_state(&prior, fields.key("prior_state"));
    }
    if let Some(configuration) = &document.configuration {
        fields.json("configuration", configuration);
    }
    push_relevant_attributes(view, &mut fields);
    if let Some(checks) = &document.checks {
        fields.json("checks", checks);
    }
    if let Some(sets) = &document.sets {
        fields.json(crate::sets::KEY, sets);
    }
    fields.string("timestamp", &timestamp(plan.timestamp));
    fields.bool("applyable", view.is_applyable());
    fields.bool("complete", plan.complete && !view.targeted && !plan.is_partial());
    fields.bool("errored", !plan.complete);
    fields.end();
}

fn push_variables(view: &PlanView<'_>, document: &PlanDocument, fields: &mut Fields<'_>) {
    let mut variables = document.variable_defaults.clone();
    variables.extend(view.plan.variables.iter().map(|(name, value)| (name.clone(), value.clone())));
    // Ephemeral values must not outlive this run.
    variables.retain(|_, value| !value.marks().is_ephemeral());
    if variables.is_empty() {
        return;
    }
    let variable_json = |value: &Value| Json::object([("value", known(value))]);
    fields.json(
        "variables",
        &Json::object(variables.iter().map(|(name, value)| (name.clone(), variable_json(value)))),
    );
}

fn push_output_changes(outputs: &BTreeMap<Arc<str>, OutputChange>, fields: &mut Fields<'_>) {
    if outputs.is_empty() {
        return;
    }
    let mut output_fields = Fields::begin(fields.key("output_changes"), Escape::Html);
    for (name, output) in outputs {
        change::push_output(output, output_fields.key(name));
    }
    output_fields.end();
}

fn push_relevant_attributes(view: &PlanView<'_>, fields: &mut Fields<'_>) {
    let Some(relevant) = view.relevant.as_ref().filter(|attributes| !attributes.is_empty()) else {
        return;
    };
    let mut sorted: Vec<_> =
        relevant.iter().map(|attribute| (shown(&attribute.resource), &attribute.path)).collect();
    sorted.sort_by(|a, b| a.0.cmp(&b.0));
    write_array(sorted, fields.key("relevant_attributes"), |(resource, path), out| {
        let mut fields = Fields::begin(out, Escape::Html);
        fields.string("resource", &resource);
        push_path(path, fields.key("attribute"));
        fields.end();
    });
}

/// A path as an array of names and positions.
fn push_path(path: &Path, out: &mut String) {
    write_array(&path.0, out, |step, out| match step {
        PathStep::Attribute(name) | PathStep::Key(name) => write_string(name, Escape::Html, out),
        PathStep::Index(i) => out.push_str(&i.to_string()),
        PathStep::Element(value) => match value.kind() {
            Kind::Null(_) | Kind::Unknown(..) => out.push_str("null"),
            _ => known(value).write(Escape::Html, out),
        },
    });
}

fn timestamp(seconds: i64) -> String {
    jiff::Timestamp::from_second(seconds)
        .map(|time| time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())
        .unwrap_or_default()
}
