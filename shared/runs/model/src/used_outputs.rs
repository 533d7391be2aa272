//! Finds the outputs of other states that a configuration refers to.

use engine_model::saved_plan::Bundle;
use language::reference::traversals_in;
use language::source::Sources;
use language::syntax::ast::{Body, IndexKey, Traversal, TraversalStep};
use language::syntax::{parse_body, parse_json_body};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const REMOTE_STATE: &str = "terraform_remote_state";

/// The names of the outputs that an estate uses, of any of its remote states.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum UsedOutputs {
    /// Any output may be used: an expression takes all of them, or the configuration has not been seen.
    #[default]
    All,
    /// Only these.
    Named(BTreeSet<String>),
}

impl UsedOutputs {
    /// Reads every expression in the configuration files that mention a remote state.
    pub fn of(configuration: &Bundle) -> UsedOutputs {
        let (sources, mut traversals) = (Sources::new(), Vec::new());
        for (name, text) in &configuration.files {
            let written = String::from_utf8_lossy(text);
            // `tfe_outputs` also reads another estate's outputs. Its uses are not analysed, so assume that all outputs are used.
            if written.contains("tfe_outputs") {
                return UsedOutputs::All;
            }
            if !written.contains(REMOTE_STATE) {
                continue;
            }
            let file = sources.add(name.clone(), &text[..]);
            let parse = if name.ends_with(".json") { parse_json_body } else { parse_body };
            traversals.extend(all_traversals(&parse(&sources, file).0));
        }
        let names = traversals.iter().filter(|traversal| is_remote_state(traversal));
        let names: Option<BTreeSet<String>> = names.map(|it| output_name(it)).collect();
        names.map_or(UsedOutputs::All, UsedOutputs::Named)
    }

    pub(crate) fn is_all(&self) -> bool {
        *self == UsedOutputs::All
    }

    /// Whether one of these outputs is used.
    pub fn any_of(&self, outputs: &BTreeSet<String>) -> bool {
        match self {
            UsedOutputs::All => !outputs.is_empty(),
            UsedOutputs::Named(names) => !names.is_disjoint(outputs),
        }
    }
}

fn all_traversals(body: &Body) -> Vec<std::sync::Arc<Traversal>> {
    let (mut found, mut open) = (Vec::new(), vec![body]);
    while let Some(body) = open.pop() {
        let expressions = body.attributes.iter().map(|attribute| &attribute.expression);
        found.extend(expressions.flat_map(traversals_in));
        open.extend(body.blocks.iter().map(|block| &block.body));
    }
    found
}

fn is_remote_state(traversal: &Traversal) -> bool {
    &*traversal.root == "data" && traversal.steps.first().and_then(name) == Some(REMOTE_STATE)
}

/// `NAME` in `data.terraform_remote_state.LABEL[KEY].outputs.NAME`, with or without the key.
fn output_name(traversal: &Traversal) -> Option<String> {
    let steps = match traversal.steps.get(2..)? {
        [TraversalStep::Index { .. }, rest @ ..] => rest,
        steps => steps,
    };
    match steps {
        [TraversalStep::Attribute { name: attribute, .. }, output, ..]
            if &**attribute == "outputs" =>
        {
            name(output).map(str::to_owned)
        }
        _ => None,
    }
}

fn name(step: &TraversalStep) -> Option<&str> {
    match step {
        TraversalStep::Attribute { name, .. }
        | TraversalStep::Index { key: IndexKey::String(name), .. } => Some(name),
        _ => None,
    }
}
