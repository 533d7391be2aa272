//! Calls of the functions that read files.

use values::remedy::PLUMB;
use values::{Marks, Type, Value};

use crate::Dialect;
use crate::diagnostics::Diagnostic;
use crate::evaluate::Evaluator;
use crate::files::watched::{RefusedAccess, WatchedFiles};
use crate::files::{FileQuery, FoundNames};
use crate::functions::failure::{Failure, FailureKind};
use crate::functions::{Function, FunctionContext};
use crate::source::Span;

impl Evaluator<'_> {
    /// `marks` are those of the path argument.
    pub(super) fn file_call(
        &mut self,
        context: &FunctionContext<'_>,
        site: Span,
        function: &Function,
        arguments: &[Value],
        marks: Marks,
    ) -> Result<Value, Failure> {
        let watched = WatchedFiles::new(context.files);
        let result = function.invoke(&FunctionContext { files: &watched, ..*context }, arguments);
        let left_out = match watched.into_refusal() {
            None => return self.check_against_plan(context, site, function, arguments, result?),
            Some(RefusedAccess::LeftOut(left_out)) => left_out,
            Some(RefusedAccess::Other(reason)) => {
                let failure = result.err().unwrap_or_else(|| Failure::other(reason));
                return Err(Failure { kind: FailureKind::Limit, ..failure });
            }
        };
        // Inside a template, variables have lost their marks, so assume that the path is sensitive.
        let is_sensitive = marks.is_secret() || self.template_depth > 0;
        // The file exists in the commit but is missing from this partial checkout. Report an error
        // that `try` cannot catch, or it would treat the file as nonexistent.
        let error = left_out.diagnostic(is_sensitive).at(site);
        if !self.refused.contains(&error) {
            self.refused.push(error);
        }
        Err(Failure::other(left_out.to_string()))
    }

    /// Terraform requires `fileset` and `fileexists` to have their planned results during an apply.
    /// OpenTofu does not.
    fn check_against_plan(
        &self,
        context: &FunctionContext<'_>,
        site: Span,
        function: &Function,
        arguments: &[Value],
        result: Value,
    ) -> Result<Value, Failure> {
        let Some(scope) = self.scope.filter(|scope| scope.dialect() == Dialect::Terraform) else {
            return Ok(result);
        };
        let Some(query) = FileQuery::from_call(function.name, context, arguments) else {
            return Ok(result);
        };
        let warn = |choice: &str| {
            let detail = format!(
                "\"{}\" has another result than in the plan, and the apply uses the {choice} one. \
                 Run `{PLUMB} plan` to check the effect.",
                function.name
            );
            let warning = Diagnostic::warning("Files have changed since the plan", detail);
            scope.warn(warning.at(self.site_of_warning(site)));
        };
        match (context.files.compare_with_plan(&query, &query.names_in(&result)), &query) {
            (FoundNames::Usable, _) => Ok(result),
            (_, FileQuery::Exists { .. }) => {
                warn("new");
                Ok(result)
            }
            (FoundNames::ReplacedBy(names), FileQuery::Matches { .. }) => {
                warn("planned");
                let names = names.iter().map(|name| Value::string(name.as_str())).collect();
                Ok(Value::set(Type::String, names).with_marks(result.marks()))
            }
            // If `try` caught this, the apply would use a value that no plan had.
            (FoundNames::Changed, FileQuery::Matches { .. }) => Err(Failure::limit(format!(
                "it finds other files than in the plan; run `{PLUMB} plan` again to use the new list"
            ))),
        }
    }
}
