//! `expect_failures`. An expected failure is not an error, but its absence is.

use language::diagnostics::{Checkable, Diagnostic, Diagnostics, FailedCondition, Severity};
use language::module::test_file::{Run, parse_expected_failure};
use language::source::Span;
use values::address::{InstanceKey, ResourceInstance};

/// The objects that a run expects to fail.
pub(super) struct Expectations(Vec<Expected>);

struct Expected {
    object: Checkable,
    span: Span,
    met: bool,
}

/// The diagnostics of an operation, divided into expected and unexpected ones.
pub(super) struct Judgement {
    /// Everything that was not expected. Failed checks are errors here.
    pub(super) unexpected: Diagnostics,
    /// The expected failures that occurred.
    pub(super) met: Diagnostics,
    /// An error for each expected failure that did not occur.
    pub(super) missing: Diagnostics,
}

impl Expectations {
    /// # Errors
    /// If `expect_failures` names something that has no conditions.
    pub(super) fn from_run(run: &Run) -> Result<Expectations, Diagnostics> {
        let mut expectations = Vec::new();
        let mut diagnostics = Diagnostics::new();
        for traversal in &run.expect_failures {
            match parse_expected_failure(traversal) {
                Ok((object, span)) => expectations.push(Expected { object, span, met: false }),
                Err(error) => diagnostics.push(*error),
            }
        }
        if diagnostics.has_errors() { Err(diagnostics) } else { Ok(Expectations(expectations)) }
    }

    /// Compares the diagnostics of a run's last operation with the expected failures.
    pub(super) fn judge(mut self, diagnostics: Diagnostics) -> Judgement {
        let mut remaining = Diagnostics::new();
        let mut met = Diagnostics::new();
        for diagnostic in diagnostics {
            let Some(condition) = &diagnostic.condition else {
                remaining.push(diagnostic);
                continue;
            };
            if condition.found == Severity::Warning {
                remaining.push(diagnostic);
                continue;
            }
            if let Some(expected) = self.expected(condition) {
                expected.met = true;
                met.push(diagnostic);
                continue;
            }
            remaining.push(diagnostic.as_error());
        }
        let missing = self.0.into_iter().filter(|expected| !expected.met).map(|expected| {
            let detail = format!(
                "The checkable object, {}, was expected to report an error but did not.",
                expected.object
            );
            Diagnostic::error("Missing expected failure", detail).at(expected.span)
        });
        Judgement { unexpected: remaining, met, missing: missing.collect() }
    }

    /// Adds a warning for each expected failure that occurred during planning and so prevented the
    /// apply.
    pub(super) fn explain(&self, mut diagnostics: Diagnostics) -> Diagnostics {
        let mut explanations = Vec::new();
        for diagnostic in diagnostics.iter().filter(|diagnostic| diagnostic.is_error()) {
            let Some(condition) = &diagnostic.condition else { continue };
            let expected = self.0.iter().find(|expected| concerns(&expected.object, condition));
            let Some(expected) = expected else { continue };
            let warning = Diagnostic::warning(
                "Expected failure while planning",
                format!(
                    "A custom condition within {} failed during the planning stage and prevented the requested apply operation. While this was an expected failure, the apply operation could not be executed and so the overall test case will be marked as a failure and the original diagnostic included in the test report.",
                    condition.object
                ),
            );
            // As in Terraform, the warning has no location if the expectation names a whole
            // resource.
            let has_location = expected.object == condition.object && !is_whole(&expected.object);
            explanations.push(if has_location { warning.at(expected.span) } else { warning });
        }
        diagnostics.extend(explanations);
        diagnostics
    }

    fn expected(&mut self, condition: &FailedCondition) -> Option<&mut Expected> {
        self.0.iter_mut().find(|expected| concerns(&expected.object, condition))
    }
}

fn is_whole(object: &Checkable) -> bool {
    matches!(object, Checkable::Resource(ResourceInstance { key: InstanceKey::None, .. }))
}

/// Whether a condition belongs to the expected object, which must be in the root module.
fn concerns(expected: &Checkable, condition: &FailedCondition) -> bool {
    if !condition.module.is_root() {
        return false;
    }
    match (expected, &condition.object) {
        (Checkable::Resource(expected), Checkable::Resource(failed)) => {
            expected == failed
                || (expected.key == InstanceKey::None
                    && expected.containing() == failed.containing())
        }
        (expected, failed) => expected == failed,
    }
}
