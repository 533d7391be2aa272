//! Resolves `ignore_changes` against a resource type's schema.

use engine_evaluate::change_rules::all_configurable;
use engine_evaluate::evaluation::declared::Declared;
use engine_evaluate::evaluation::{EvalContext, unsupported_in_block};
use language::diagnostics::Diagnostic;
use language::module::IgnoreChanges;
use language::syntax::ast::{IndexKey, TraversalStep};
use values::schema::Block;
use values::{Path, PathStep, Type, Value};

/// Reports `ignore_changes` paths that the schema does not have. Returns whether all are valid.
pub(super) fn check(context: &EvalContext, declared: &Declared) -> bool {
    let Some(block) = declared.block() else { return true };
    let IgnoreChanges::Paths(paths) = &block.lifecycle.ignore_changes else { return true };
    let schema = &declared.schema.block;
    let refused: Vec<Diagnostic> =
        paths.iter().filter_map(|path| unsupported_in_block(schema, &path.steps)).collect();
    if !refused.is_empty() {
        context.report(refused);
        return false;
    }
    let redundant = paths.iter().filter_map(|path| {
        let name = redundant(&path.steps, schema)?;
        Some(Diagnostic::warning(
            "Redundant ignore_changes element",
            format!(
                "The attribute {name} is decided by the provider alone and cannot be configured, \
                 so there are no configuration changes to ignore. Remove it from ignore_changes."
            ),
        ).at(block.span))
    });
    context.report(redundant.collect::<Vec<_>>());
    true
}

/// The name of the attribute if it is computed-only, so that ignoring it has no effect.
fn redundant<'s>(steps: &'s [TraversalStep], schema: &Block) -> Option<&'s str> {
    let [TraversalStep::Attribute { name, .. }] = steps else { return None };
    let attribute = schema.attributes.get(name)?;
    (attribute.computed && !attribute.optional).then_some(&**name)
}

/// The paths at which the prior object's value replaces the configured one.
pub fn ignored_paths(ignore: &IgnoreChanges, schema: &Block, prior: &Value) -> Vec<Path> {
    match ignore {
        _ if prior.is_null() => Vec::new(),
        IgnoreChanges::None => Vec::new(),
        IgnoreChanges::All => all_configurable(schema),
        IgnoreChanges::Paths(paths) => {
            let ty = schema.implied_type();
            paths.iter().filter_map(|path| typed_path(&path.steps, &ty)).collect()
        }
    }
}

/// Converts a traversal to a path. As in Terraform, `.k` selects only an attribute, and matches
/// nothing in a map.
fn typed_path(steps: &[TraversalStep], ty: &Type) -> Option<Path> {
    let mut path = Vec::new();
    let mut ty = ty.clone();
    for step in steps {
        let (step, next) = match (step, &ty) {
            (TraversalStep::Attribute { .. }, Type::Map(_)) => return None,
            (TraversalStep::Attribute { name, .. }, Type::Object(object)) => {
                (PathStep::Attribute(name.clone()), object.attributes.get(name)?.clone())
            }
            (TraversalStep::Index { key: IndexKey::String(name), .. }, Type::Map(element)) => {
                (PathStep::Key(name.clone()), (**element).clone())
            }
            (TraversalStep::Index { key: IndexKey::String(name), .. }, Type::Object(object)) => {
                (PathStep::Key(name.clone()), object.attributes.get(name)?.clone())
            }
            (TraversalStep::Index { key: IndexKey::Number(n), .. }, _) => {
                let element = match &ty {
                    Type::List(element) => (**element).clone(),
                    _ => Type::Dynamic,
                };
                (PathStep::Index(n.parse().ok()?), element)
            }
            (TraversalStep::Attribute { name, .. }, _) => {
                (PathStep::Attribute(name.clone()), Type::Dynamic)
            }
            (TraversalStep::Index { key: IndexKey::String(name), .. }, _) => {
                (PathStep::Key(name.clone()), Type::Dynamic)
            }
            (TraversalStep::Index { .. }, _) => return None,
        };
        path.push(step);
        ty = next;
    }
    Some(Path(path))
}
