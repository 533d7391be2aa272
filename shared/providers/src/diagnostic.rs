use values::Path;

/// The severity of a diagnostic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The call failed.
    Error,
    /// The call succeeded, and the user should know something.
    Warning,
}

/// An error or warning that a provider reports about a call.
#[derive(Clone, Debug, PartialEq)]
pub struct ProviderDiagnostic {
    /// Whether it is an error or a warning.
    pub severity: Severity,
    pub summary: String,
    /// The details, which may be empty.
    pub detail: String,
    /// The attribute that it concerns, within the call's configuration or object.
    pub attribute: Option<Path>,
}

/// A provider's response to one call: a value, diagnostics, or both.
#[derive(Clone, Debug)]
#[must_use]
pub struct Response<T> {
    /// The result, absent only if a diagnostic is an error. A value can matter even with an error:
    /// a failed apply returns the object's current state.
    pub value: Option<T>,
    /// Diagnostics in the provider's order.
    pub diagnostics: Vec<ProviderDiagnostic>,
}

impl ProviderDiagnostic {
    /// An error about the call as a whole.
    pub fn error(summary: impl Into<String>, detail: impl Into<String>) -> ProviderDiagnostic {
        ProviderDiagnostic {
            severity: Severity::Error,
            summary: summary.into(),
            detail: detail.into(),
            attribute: None,
        }
    }
    /// A warning about the call as a whole.
    pub fn warning(summary: impl Into<String>, detail: impl Into<String>) -> ProviderDiagnostic {
        ProviderDiagnostic {
            severity: Severity::Warning,
            ..ProviderDiagnostic::error(summary, detail)
        }
    }
    /// Attaches the diagnostic to an attribute.
    #[must_use]
    pub fn at(self, attribute: Path) -> ProviderDiagnostic {
        ProviderDiagnostic { attribute: Some(attribute), ..self }
    }
    /// Whether it is an error.
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }
}

impl<T> Response<T> {
    /// A response without diagnostics.
    pub fn ok(value: T) -> Response<T> {
        Response { value: Some(value), diagnostics: Vec::new() }
    }
    /// A response with a value and diagnostics.
    pub fn with(value: T, diagnostics: Vec<ProviderDiagnostic>) -> Response<T> {
        Response { value: Some(value), diagnostics }
    }
    /// A response with one error and no value.
    pub fn failed(error: ProviderDiagnostic) -> Response<T> {
        debug_assert!(error.is_error());
        Response { value: None, diagnostics: vec![error] }
    }
    /// Whether a diagnostic is an error.
    pub fn has_errors(&self) -> bool {
        self.diagnostics.iter().any(ProviderDiagnostic::is_error)
    }
    /// Returns the value and its warnings, or all diagnostics if one is an error.
    ///
    /// Do not use this for applies, whose value matters even if there are errors.
    ///
    /// # Errors
    /// If a diagnostic is an error.
    pub fn into_result(self) -> Result<(T, Vec<ProviderDiagnostic>), Vec<ProviderDiagnostic>> {
        match self.value {
            Some(value) if !self.diagnostics.iter().any(ProviderDiagnostic::is_error) => {
                Ok((value, self.diagnostics))
            }
            _ => Err(self.diagnostics),
        }
    }
    /// Maps the value and keeps the diagnostics.
    pub fn map<U>(self, f: impl FnOnce(T) -> U) -> Response<U> {
        Response { value: self.value.map(f), diagnostics: self.diagnostics }
    }
}
