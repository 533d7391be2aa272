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
pub enum UsedOutputs {
    /// Any output may be used: an expression takes all of them, or the configuration has not been
    /// seen.
    #[default]
    All,
    /// Only these.
    Named(BTreeSet<String>),
}

impl UsedOutputs {
    /// Reads every expression in the configuration files that mention a remote state.
    pub fn from_configuration(configuration: &Bundle) -> UsedOutputs {
        let sources = Sources::new();
        let mut traversals = Vec::new();
        for (name, text) in &configuration.files {
            let written = String::from_utf8_lossy(text);
            // `tfe_outputs` also reads another estate's outputs. Its uses are not analysed, so
            // assume that all outputs are used.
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
        let names: Option<BTreeSet<String>> = traversals
            .iter()
            .filter(|traversal| is_remote_state(traversal))
            .map(|name| output_name(name))
            .collect();
        names.map_or(UsedOutputs::All, UsedOutputs::Named)
    }

    /// The outputs of dependencies that these files of a Terragrunt unit refer to.
    pub fn from_terragrunt<'t>(files: impl IntoIterator<Item = &'t str>) -> UsedOutputs {
        let sources = Sources::new();
        let mut names = BTreeSet::new();
        for text in files {
            let (body, errors) = parse_body(&sources, sources.add("", text.as_bytes()));
            if errors.has_errors() {
                return UsedOutputs::All;
            }
            for traversal in all_traversals(&body) {
                // An included file's dependencies are reached through a longer path.
                let steps = traversal.steps.iter().map(name);
                let path = std::iter::once(Some(&*traversal.root)).chain(steps);
                match path.skip_while(|step| *step != Some("dependency")).collect::<Vec<_>>()[..] {
                    [] => {}
                    [_, _, Some("outputs"), Some(output), ..] => {
                        names.insert(output.to_owned());
                    }
                    _ => return UsedOutputs::All,
                }
            }
        }
        UsedOutputs::Named(names)
    }

    /// Adds the outputs that another configuration uses.
    pub fn add(&mut self, other: &UsedOutputs) {
        match (&mut *self, other) {
            (UsedOutputs::Named(names), UsedOutputs::Named(more)) => names.extend(more.clone()),
            _ => *self = UsedOutputs::All,
        }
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
    let mut traversals = Vec::new();
    let mut open = vec![body];
    while let Some(body) = open.pop() {
        let expressions = body.attributes.iter().map(|attribute| &attribute.expression);
        traversals.extend(expressions.flat_map(traversals_in));
        open.extend(body.blocks.iter().map(|block| &block.body));
    }
    traversals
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
