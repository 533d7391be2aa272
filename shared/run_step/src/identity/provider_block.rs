//! Finds out from a provider block's expressions whether it selects its own credentials.

use language::module::{Configuration, ModuleNode};
use language::reference::{Reference, Subject, TerraformAttribute, references_in};
use language::syntax::ast::{Body, Expression, TraversalStep};
use std::collections::HashSet;
use values::address::{ProviderConfigAddress, ResourceMode};

/// The arguments in a block such as `assume_role` that decide which role is assumed. `for_each` is
/// that of a `dynamic` block.
const ROLE_ARGUMENTS: [&str; 2] = ["role_arn", "for_each"];

/// Where a provider gets its credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Credentials {
    /// The provider inherits the step's credentials.
    Inherited,
    /// The provider block sets them, to the same values in every step.
    Fixed,
    /// The provider block chooses them by `terraform.applying`.
    ChosenByApplying,
}

/// Classifies a provider by the `arguments` and blocks that select its caller.
pub(super) fn credentials(
    configuration: &Configuration,
    provider: &ProviderConfigAddress,
    arguments: &[&str],
) -> Credentials {
    let declaration =
        configuration.get(&provider.module).zip(configuration.provider_config(provider));
    let Some((node, block)) = declaration else { return Credentials::Inherited };
    let mut selecting: Vec<_> = block
        .config
        .attributes
        .iter()
        .filter(|attribute| arguments.contains(&&*attribute.name))
        .map(|attribute| &attribute.expression)
        .collect();
    for nested in &block.config.blocks {
        let name = nested.labels.first().map_or(&nested.type_name, |dynamic| &dynamic.text);
        if arguments.contains(&&**name) {
            selecting.extend(expressions(&nested.body, |name| ROLE_ARGUMENTS.contains(&name)));
        }
    }
    if selecting.is_empty() {
        Credentials::Inherited
    } else if depends_on_applying(configuration, node, selecting) {
        Credentials::ChosenByApplying
    } else {
        Credentials::Fixed
    }
}

/// The expressions of the wanted arguments, at any depth.
fn expressions(body: &Body, is_wanted: impl Fn(&str) -> bool) -> Vec<&Expression> {
    let mut pending = vec![body];
    let mut expressions = Vec::new();
    while let Some(body) = pending.pop() {
        let wanted_attributes =
            body.attributes.iter().filter(|attribute| is_wanted(&attribute.name));
        expressions.extend(wanted_attributes.map(|attribute| &attribute.expression));
        pending.extend(body.blocks.iter().map(|block| &block.body));
    }
    expressions
}

fn depends_on_applying<'c>(
    configuration: &'c Configuration,
    node: &'c ModuleNode,
    start: Vec<&'c Expression>,
) -> bool {
    let mut pending: Vec<_> = start.into_iter().map(|expression| (node, expression)).collect();
    let mut visited = HashSet::new();
    while let Some((node, expression)) = pending.pop() {
        if !visited.insert((std::ptr::from_ref(node), std::ptr::from_ref(expression))) {
            continue;
        }
        for reference in references_in(expression).into_iter().flatten() {
            if reference.subject == Subject::Terraform(TerraformAttribute::Applying) {
                return true;
            }
            if let Some((node, expressions)) = definition(configuration, node, &reference) {
                pending.extend(expressions.into_iter().map(|expression| (node, expression)));
            }
        }
    }
    false
}

/// The expressions behind a reference, and their module. `terraform.applying` is ephemeral, so it
/// cannot flow through managed resources or data sources.
fn definition<'c>(
    configuration: &'c Configuration,
    node: &'c ModuleNode,
    reference: &Reference,
) -> Option<(&'c ModuleNode, Vec<&'c Expression>)> {
    match &reference.subject {
        Subject::Local(name) => Some((node, vec![&node.module.locals.get(name)?.expression])),
        Subject::Variable(name) => {
            let parent = configuration.get(&node.path.parent()?)?;
            let call = parent.module.module_calls.get(node.path.name()?)?;
            Some((parent, vec![&call.config.attribute(name)?.expression]))
        }
        Subject::ModuleCall(name) => {
            let child = node.children.get(name)?;
            let outputs = &child.module.outputs;
            let named_output = reference.remaining().iter().find_map(|step| match step {
                TraversalStep::Attribute { name, .. } => outputs.get(name),
                _ => None,
            });
            let all_outputs = || outputs.values().map(|output| &output.expression).collect();
            Some((child, named_output.map_or_else(all_outputs, |output| vec![&output.expression])))
        }
        Subject::Resource(resource) if resource.mode == ResourceMode::Ephemeral => {
            Some((node, expressions(&node.module.resources.get(resource)?.config, |_| true)))
        }
        _ => None,
    }
}
