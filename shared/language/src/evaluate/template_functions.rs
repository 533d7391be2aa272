//! `templatefile` and `templatestring`, whose templates can see only the variables passed to them.

use std::collections::BTreeMap;
use std::sync::Arc;

use values::convert::convert;
use values::{Kind, Marks, Type, Value};

use super::call::Argument;
use super::{Binding, Evaluator, Frame, Locals};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::functions::failure::Failure;
use crate::reference::traversals_in;
use crate::scope::Scope;
use crate::source::Span;
use crate::syntax::ast::{Expression, ExpressionKind};
use crate::syntax::{ParsedTemplate, is_identifier};

/// How deeply OpenTofu's templates may call templates.
const MAX_TEMPLATE_NESTING: usize = 1024;

type Result<T> = std::result::Result<T, Failure>;

impl Evaluator<'_> {
    pub(super) fn template_file(
        &mut self,
        site: Span,
        path: &Value,
        vars: &Value,
    ) -> Result<Value> {
        let Some(scope) = self.scope else { return Ok(Value::dynamic()) };
        if self.template_depth > 0 && self.dialect() == Dialect::Terraform {
            return Err(Failure::other(
                "cannot recursively call templatefile from inside another template function",
            )
            .accepted_by_other_dialect());
        }
        for (index, value) in [path, vars].into_iter().enumerate() {
            if value.is_null() {
                return Err(Failure::argument(index, "argument must not be null"));
            }
        }
        let marks = path.marks();
        let name = match path.as_str() {
            Some(name) if vars.is_known() => name,
            _ => return Ok(Value::dynamic().with_marks(marks | vars.deep_marks())),
        };
        let text = self.read_text(scope, site, name, marks)?;
        let template = parse(scope, name, text.as_bytes())?;
        // Marks of the variables reach the result even where the template does not use them.
        let rendered = self.render(site, &template, &vars.unmark_deep())?;
        Ok(rendered.with_marks(marks | vars.deep_marks()))
    }

    /// Reads the file of a template. `marks` are those of its path.
    pub(super) fn read_text(
        &mut self,
        scope: &dyn Scope,
        site: Span,
        name: &str,
        marks: Marks,
    ) -> Result<Arc<str>> {
        let file = crate::functions::lookup("file")
            .ok_or_else(|| Failure::other("files cannot be read"))?;
        match self.call_at(scope, site, file, &[Value::string(name)], marks) {
            Ok(value) => Ok(value.as_str().unwrap_or_default().into()),
            Err(failure) => Err(failure.at(0)),
        }
    }

    pub(super) fn template_string(
        &mut self,
        site: Span,
        template: Option<&Argument<'_>>,
        vars: &Value,
        locals: Locals<'_>,
    ) -> Result<Value> {
        let (Some(scope), Some(template)) = (self.scope, template) else {
            return Ok(Value::dynamic());
        };
        if self.template_depth > 0 {
            return Err(Failure::other(
                "cannot recursively call templatestring from inside another template function",
            )
            .accepted_by_other_dialect());
        }
        if vars.is_null() {
            return Err(Failure::argument(1, "argument must not be null"));
        }
        if !vars.is_known() {
            return Ok(Value::unknown(Type::String).with_marks(vars.deep_marks()));
        }
        if let Argument::Expression(expression) = template {
            check_template_argument(expression).map_err(Failure::accepted_by_other_dialect)?;
        }
        let start = self.diagnostics.len();
        let value = self.argument_value(template, locals);
        if self.has_failed_since(start) {
            let errors: Diagnostics = self.diagnostics.split_off(start).into_iter().collect();
            let message = format!("invalid template expression: {}", first_error(scope, &errors));
            return Err(Failure::argument(0, message));
        }
        if !value.is_known() {
            return Ok(Value::unknown(Type::String));
        }
        let Some(text) = value.as_str() else {
            return Err(Failure::argument(0, "invalid template value: a string is required"));
        };
        let parsed =
            parse(scope, "<templatestring argument>", text.as_bytes()).map_err(|failure| {
                failure.reworded(|message| format!("invalid template: {message}")).at(0)
            })?;
        let rendered = self.render(site, &parsed, &vars.unmark_deep())?;
        let result = convert(&rendered, &Type::String).map_err(|error| {
            Failure::from(error)
                .reworded(|message| format!("invalid template result: {message}"))
                .accepted_by_other_dialect()
        })?;
        Ok(result.with_marks(value.marks() | vars.deep_marks()))
    }

    /// OpenTofu's `templatestring`, which takes any string and returns any type.
    pub(super) fn template_text(
        &mut self,
        site: Span,
        template: &Value,
        vars: &Value,
    ) -> Result<Value> {
        let Some(scope) = self.scope else { return Ok(Value::dynamic()) };
        if let Some(index) = [template, vars].iter().position(|value| value.is_null()) {
            return Err(Failure::argument(index, "argument must not be null"));
        }
        let marks = template.marks() | vars.deep_marks();
        let text = match template.as_str() {
            Some(text) if vars.is_known() => text,
            _ => return Ok(Value::dynamic().with_marks(marks)),
        };
        let rendered = parse(scope, "<templatestring argument>", text.as_bytes())
            .and_then(|parsed| self.render(site, &parsed, &vars.unmark_deep()));
        match rendered {
            Ok(value) => Ok(value.with_marks(marks)),
            Err(failure) if !template.marks().is_empty() => {
                let hidden =
                    "the template failed, and the reason is hidden because it is sensitive";
                Err(failure.reworded(|_| hidden.into()))
            }
            Err(error) => Err(error),
        }
    }

    fn render(&mut self, site: Span, template: &Expression, vars: &Value) -> Result<Value> {
        if self.template_depth as usize > MAX_TEMPLATE_NESTING {
            return Err(Failure::other(format!(
                "templates are nested more than {MAX_TEMPLATE_NESTING} levels deep"
            )));
        }
        let empty = BTreeMap::new();
        let variables = match (vars.kind(), vars.ty()) {
            (Kind::Map(_, elements), _) => &***elements,
            (Kind::Object(elements), _) => &***elements,
            (_, Type::Map(_) | Type::Object(_)) => &empty,
            _ => return Err(Failure::argument(1, "invalid vars value: must be a map")),
        };
        if let Some(name) = variables.keys().find(|name| !is_identifier(name)) {
            return Err(Failure::argument(
                1,
                format!(
                    "invalid template variable name {name:?}: must start with a letter, followed by zero or more letters, digits, and underscores"
                ),
            ));
        }
        let Some(scope) = self.scope else { return Ok(Value::dynamic()) };
        for traversal in traversals_in(template) {
            if !variables.contains_key(&traversal.root) {
                return Err(Failure::argument(
                    1,
                    format!(
                        "vars map does not contain key {:?}, referenced at {}",
                        traversal.root,
                        scope.sources().range(traversal.root_span)
                    ),
                ));
            }
        }
        let start = self.diagnostics.len();
        let refused_start = self.refused.len();
        let frame = Frame::new(Binding::Closed(variables), Locals::Outermost);
        let outer_site = self.template_site;
        self.template_site = outer_site.or(Some(site));
        self.template_depth += 1;
        self.attempts += 1;
        let value = self.evaluate(template, Locals::Within(&frame));
        self.attempts -= 1;
        self.template_depth -= 1;
        self.template_site = outer_site;
        let refuses_null = self.dialect() == Dialect::Terraform
            && value.is_null()
            && !self.has_failed_since(start);
        if refuses_null {
            let detail = "The result of the template is null, which is not a valid result for a templatestring call.";
            self.diagnostics
                .push(Diagnostic::error("Template result is null", detail).at(template.span));
        }
        let errors: Diagnostics = self.diagnostics.split_off(start).into_iter().collect();
        let limits = self.refused.take_limits(refused_start..self.refused.len());
        // Only the outermost template adds its location, so the message does not grow with depth.
        let message = |errors: &Diagnostics| match errors.iter().next() {
            Some(inner) if self.template_depth > 0 => without_call_prefix(inner).to_owned(),
            _ => first_error(scope, errors),
        };
        if !limits.is_empty() {
            return Err(Failure::limit(message(&limits)));
        }
        if errors.is_empty() {
            return Ok(value);
        }
        let failure = Failure::other(message(&errors));
        Err(if refuses_null { failure.accepted_by_other_dialect() } else { failure })
    }
}

pub(super) fn parse(scope: &dyn Scope, name: &str, text: &[u8]) -> Result<Expression> {
    let file = scope.sources().add(name, text);
    let parsed = ParsedTemplate::new(scope.sources(), file, text, 0);
    if !parsed.errors.has_errors() {
        return Ok(parsed.expression);
    }
    let message = first_error(scope, &parsed.errors);
    Err(if parsed.exceeds_limit { Failure::limit(message) } else { Failure::other(message) })
}

/// Formats the first error as one string, because a function's error can only be a message.
fn first_error(scope: &dyn Scope, errors: &Diagnostics) -> String {
    let Some(first) = errors.iter().find(|error| error.is_error()) else {
        return "no diagnostics".into();
    };
    let location = match first.subject {
        Some(subject) => scope.sources().range(subject).to_string(),
        None => "<unknown>".to_owned(),
    };
    let text = format!("{location}: {}; {}", first.summary, first.detail);
    match errors.len() {
        1 => text,
        count => format!("{text}, and {} other diagnostic(s)", count - 1),
    }
}

/// An error's detail, without the name of the function that has failed.
fn without_call_prefix(error: &Diagnostic) -> &str {
    let call = error.expression.as_ref().and_then(|expression| expression.function_call.as_ref());
    let message = call.and_then(|call| error.detail.strip_prefix(&call.failure_prefix()));
    message.unwrap_or(&error.detail).trim_end_matches('.')
}

/// Requires the first argument of `templatestring` to be a reference. A literal template does not
/// need the function.
fn check_template_argument(expression: &Expression) -> Result<()> {
    let detail = match &expression.kind {
        ExpressionKind::TemplateWrap(_) => {
            "templatestring is only for rendering templates retrieved dynamically from elsewhere; to treat the inner expression as template syntax, write the reference expression directly without any template interpolation syntax"
        }
        ExpressionKind::Template(_) => {
            "templatestring is only for rendering templates retrieved dynamically from elsewhere, and so does not support providing a literal template; consider using a template string expression instead"
        }
        _ if is_reference(expression) => return Ok(()),
        _ => {
            "must be a direct reference to a single string from elsewhere, containing valid Terraform template syntax"
        }
    };
    Err(Failure::argument(0, format!("invalid template expression: {detail}")))
}

fn is_reference(expression: &Expression) -> bool {
    let mut inner = expression;
    loop {
        inner = match &inner.kind {
            ExpressionKind::ScopeTraversal(_) => return true,
            ExpressionKind::RelativeTraversal(relative) => &relative.source,
            ExpressionKind::Index(index) => &index.collection,
            _ => return false,
        };
    }
}
