//! Sorts diagnostics that were found concurrently into a stable order.

use super::{Configuration, Module};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::source::Span;

/// Sorts diagnostics by the declaration that contains them. Those of one declaration keep their
/// order, and those without a source location come last.
pub fn in_declaration_order(
    configuration: &Configuration,
    diagnostics: Diagnostics,
) -> Diagnostics {
    if diagnostics.len() < 2 {
        return diagnostics;
    }
    let start = |span: Span| (span.file, span.start);
    let mut starts: Vec<_> =
        configuration.modules().flat_map(|node| declarations(&node.module)).map(start).collect();
    starts.sort_unstable();
    let mut diagnostics: Vec<Diagnostic> = diagnostics.into_iter().collect();
    diagnostics.sort_by_cached_key(|diagnostic| match diagnostic.subject {
        Some(subject) => starts.partition_point(|declared| *declared <= start(subject)),
        None => usize::MAX,
    });
    diagnostics.into_iter().collect()
}

/// The span of each declaration that is evaluated separately.
fn declarations(module: &Module) -> impl Iterator<Item = Span> {
    let calls = module.module_calls.values();
    let arguments = calls.clone().flat_map(|call| &call.config.attributes);
    (calls.map(|call| call.span))
        .chain(arguments.map(|argument| argument.span))
        .chain(module.variables.values().map(|variable| variable.span))
        .chain(module.locals.values().map(|local| local.span))
        .chain(module.outputs.values().map(|output| output.span))
        .chain(module.resources.values().map(|resource| resource.span))
        .chain(module.provider_configs.values().map(|provider| provider.span))
        .chain(module.checks.values().flat_map(|check| &check.asserts).map(|rule| rule.span))
        .chain(module.imports.iter().map(|import| import.span))
        .chain(module.actions.values().map(|action| action.span))
}
