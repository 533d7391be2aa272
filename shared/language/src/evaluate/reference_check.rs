//! Finds references that cannot be resolved, even in branches that will not be taken.

use std::sync::Arc;

use crate::diagnostics::Diagnostic;
use crate::reference::{Reference, Subject};
use crate::scope::Scope;
use crate::syntax::ast::Traversal;

/// Collects the reference errors of one expression or body.
pub(crate) struct ReferenceCheck<'a> {
    scope: Option<&'a dyn Scope>,
    errors: Vec<(Fault, Diagnostic)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// The traversal is not a valid reference.
    Malformed,
    /// The resource or module does not exist, or has no such attribute.
    NoObject,
    /// There is no such variable, local value, `count` or `each`.
    NoValue,
}

impl<'a> ReferenceCheck<'a> {
    pub(crate) fn new(scope: Option<&'a dyn Scope>) -> Self {
        ReferenceCheck { scope, errors: Vec::new() }
    }

    pub(crate) fn add(&mut self, traversal: &Arc<Traversal>) {
        let parsed = match self.scope {
            Some(scope) => scope.parse(traversal),
            None => Reference::parse(traversal),
        };
        let second = if parsed.is_err() { Reference::with_empty_name(traversal) } else { None };
        self.add_parsed(parsed);
        if let Some(second) = second {
            let before = self.errors.len();
            self.add_parsed(second);
            // As in Terraform, an error about an omitted name has no source location.
            for (_, error) in self.errors.iter_mut().skip(before) {
                error.subject = None;
            }
        }
    }

    fn add_parsed(&mut self, parsed: Result<Reference, Box<Diagnostic>>) {
        match (parsed, self.scope) {
            (Err(error), _) => self.errors.push((Fault::Malformed, *error)),
            (Ok(reference), Some(scope)) => {
                let fault = match reference.subject {
                    Subject::Resource(_) | Subject::ModuleCall(_) | Subject::SelfObject => {
                        Fault::NoObject
                    }
                    _ => Fault::NoValue,
                };
                self.errors.extend(scope.check(&reference).into_iter().map(|error| (fault, error)));
            }
            (Ok(_), None) => {}
        }
    }

    /// The errors to report. As in Terraform, `NoValue` errors are reported only if there is no
    /// `NoObject` error.
    pub(crate) fn errors(self) -> impl Iterator<Item = Diagnostic> {
        let objects_found = self.errors.iter().all(|(fault, _)| *fault != Fault::NoObject);
        self.errors
            .into_iter()
            .filter(move |(fault, _)| objects_found || *fault != Fault::NoValue)
            .map(|(_, error)| error)
    }
}
