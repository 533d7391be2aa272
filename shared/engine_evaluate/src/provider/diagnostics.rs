//! Converts provider errors and warnings to diagnostics with source locations.

use engine_model::hashing::HashSet;
use language::diagnostics::{Cause, Diagnostic, Diagnostics};
use language::source::Span;
use language::syntax::ast::Body;
use providers::{Deferred, Provider, ProviderDiagnostic, ProviderError, Response};
use values::remedy::PLUMB;
use values::{Path, PathStep};

/// A provider's diagnostics, located at the attributes of `body` that they name.
pub fn in_body(
    diagnostics: impl IntoIterator<Item = ProviderDiagnostic>,
    body: Option<&Body>,
    block: Option<Span>,
    address: &str,
) -> Vec<Diagnostic> {
    diagnostics
        .into_iter()
        .map(|reported| {
            let mut diagnostic = if reported.is_error() {
                Diagnostic::error(reported.summary, reported.detail)
            } else {
                Diagnostic::warning(reported.summary, reported.detail)
            };
            let span = match (body, &reported.attribute) {
                (Some(body), Some(attribute)) => {
                    Some(locate(body, attribute).unwrap_or(body.end_span))
                }
                _ => block,
            };
            if let Some(span) = span {
                diagnostic = diagnostic.at(span);
            }
            diagnostic.cause = Some(Cause::Provider);
            diagnostic.for_address(address)
        })
        .collect()
}

/// Why a provider call did not succeed.
#[derive(Debug)]
pub enum CallFailure {
    /// The call itself failed, as on a crash or a transport error.
    Call(ProviderError),
    /// The provider returned error diagnostics.
    Refused(Vec<ProviderDiagnostic>),
    /// The provider deferred the request until other changes are applied.
    Deferred(Deferred),
}

impl CallFailure {
    /// The failure for a response that breaks the protocol's rules. `what` continues a sentence
    /// that starts with the provider's name.
    pub fn invalid(summary: &str, provider: &dyn Provider, problem: &str) -> CallFailure {
        let detail = format!(
            "Provider {:?} {problem}.\n\nThis is a bug in the provider, which should be reported in the provider's own issue tracker.",
            provider.address().to_string()
        );
        CallFailure::Refused(vec![ProviderDiagnostic::error(summary, detail)])
    }

    /// One line for hooks.
    pub fn summary(&self) -> String {
        match self {
            CallFailure::Deferred(_) => "deferred".into(),
            CallFailure::Call(_) => "the provider could not be called".into(),
            CallFailure::Refused(errors) => {
                errors.first().map_or_else(String::new, |error| error.summary.clone())
            }
        }
    }

    /// The diagnostics to show, located at the attributes of `body` that the provider names.
    pub fn into_diagnostics(
        self,
        body: Option<&Body>,
        block: Option<Span>,
        address: &str,
    ) -> Vec<Diagnostic> {
        match self {
            CallFailure::Deferred(_) => {
                let error = ProviderDiagnostic::error(
                    "Provider deferred changes when Terraform did not allow deferrals",
                    format!(
                        "The provider deferred this change although deferrals are not enabled. To \
                         plan the other changes, run \"{PLUMB} plan -allow-deferral\"."
                    ),
                );
                in_body([error], body, block, address)
            }
            CallFailure::Call(error) => vec![failed_call(&error, block, address)],
            CallFailure::Refused(errors) => in_body(errors, body, block, address),
        }
    }
}

/// A provider's response and its warnings, unless the call failed or returned errors.
pub fn accepted<T>(
    answer: Result<Response<T>, ProviderError>,
) -> Result<(T, Vec<ProviderDiagnostic>), CallFailure> {
    answer.map_err(CallFailure::Call)?.into_result().map_err(CallFailure::Refused)
}

/// Fails if a response is deferred, because it then says nothing about the object.
pub fn not_deferred(deferred: Option<Deferred>) -> Result<(), CallFailure> {
    deferred.map_or(Ok(()), |reason| Err(CallFailure::Deferred(reason)))
}

/// The lines of a crash's detail up to the first line of the plugin's output.
const LINES_BEFORE_TRACE: usize = 3;

/// Keeps one error for each crash of a provider. Every call in flight fails with it, and the copies
/// would hide all other errors.
pub(crate) fn without_repeated_crashes(diagnostics: Diagnostics) -> Diagnostics {
    let mut seen = HashSet::default();
    diagnostics
        .into_iter()
        .filter(|diagnostic| {
            if diagnostic.cause != Some(Cause::ProviderCrash) {
                return true;
            }
            // Processes that crash for one reason have different addresses in the stack trace that
            // follows it.
            let reason: String = diagnostic.detail.lines().take(LINES_BEFORE_TRACE).collect();
            seen.insert(reason)
        })
        .collect()
}

/// The diagnostic for a crash, a transport error or a protocol error.
pub fn failed_call(error: &ProviderError, span: Option<Span>, address: &str) -> Diagnostic {
    let has_crashed = matches!(error, ProviderError::Died { .. } | ProviderError::Transport { .. });
    let summary = match error {
        _ if has_crashed => "Plugin did not respond",
        ProviderError::Protocol { .. } => "Provider produced invalid object",
        ProviderError::Unsupported { .. } => "Operation not supported by the provider",
        _ => "Provider call failed",
    };
    let detail = match error {
        ProviderError::Died { provider, detail, stderr, .. } => format!(
            "The plugin of provider {provider} stopped responding ({detail}). All of its calls failed at once, so the resource or block named here may not be the cause.\n\n{}",
            with_indented_trace(stderr)
        ),
        _ => error.to_string(),
    };
    let mut diagnostic = Diagnostic::error(summary, detail.trim_end()).for_address(address);
    diagnostic.cause = has_crashed.then_some(Cause::ProviderCrash);
    match span {
        Some(span) => diagnostic.at(span),
        None => diagnostic,
    }
}

/// Indents the stack trace in a crash report, so that its lines are not wrapped.
fn with_indented_trace(report: &str) -> String {
    let (reason, trace) = report.split_at(report.find("\ngoroutine ").unwrap_or(report.len()));
    reason.to_owned() + &trace.replace('\n', "\n  ")
}

/// The span of the argument at a path, or of the deepest block on that path that the body has.
pub fn locate(body: &Body, path: &Path) -> Option<Span> {
    let (first, rest) = path.0.split_first()?;
    let PathStep::Attribute(name) = first else { return None };
    if let Some(attribute) = body.attributes.iter().find(|attribute| attribute.name == *name) {
        return Some(attribute.expression.span);
    }
    let mut blocks = body.blocks.iter().filter(|block| *block.type_name == **name);
    let (block, rest) = match rest.split_first() {
        Some((PathStep::Index(i), rest)) => (blocks.nth(*i)?, rest),
        Some((PathStep::Key(_) | PathStep::Element(_), rest)) => (blocks.next()?, rest),
        _ => (blocks.next()?, rest),
    };
    locate(&block.body, &Path(rest.to_vec())).or(Some(block.type_span))
}
