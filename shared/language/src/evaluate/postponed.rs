//! Logs the reads of expressions that an unknown value postpones, such as the body of a loop over
//! an unknown collection.
//!
//! The apply evaluates them, so a plan depends on the values that they read.

use super::{Evaluator, Locals};
use crate::syntax::ast::Expression;

impl<'a> Evaluator<'a> {
    /// Runs `evaluate` only for its reads. Its errors are dropped, because the apply may never get
    /// that far.
    pub(crate) fn log_postponed_with(&mut self, evaluate: impl FnOnce(&mut Evaluator<'a>)) {
        // A template can refer only to its own variables.
        if self.template_depth == 0 && self.scope.is_some_and(|scope| scope.logs_postponed_reads())
        {
            let mut trial = Evaluator { attempts: 1, ..Evaluator::new(self.scope) };
            evaluate(&mut trial);
            self.reads.append(trial.reads);
        }
    }

    pub(crate) fn log_postponed<'e>(
        &mut self,
        expressions: impl IntoIterator<Item = &'e Expression>,
        locals: Locals<'_>,
    ) {
        self.log_postponed_with(|trial| {
            for expression in expressions {
                trial.evaluate(expression, locals);
            }
        });
    }
}
