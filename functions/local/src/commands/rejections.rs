//! The errors that report a rejected plan.

use engine_model::verdict::Verdict;
use language::diagnostics::{Diagnostic, Diagnostics};

/// Converts the verdicts that reject a plan to errors.
pub(super) fn rejections(verdicts: &[Verdict]) -> Diagnostics {
    let rejects = verdicts.iter().filter(|verdict| verdict.is_reject());
    rejects
        .map(|verdict| {
            let code = verdict.code.map(|code| format!(" ({})", code.as_str())).unwrap_or_default();
            let summary = format!("Plan rejected by the {} check{code}", verdict.stage);
            let place = verdict.address.as_deref().map(|address| {
                format!("{address}{}: ", verdict.path.as_deref().unwrap_or_default())
            });
            let mut detail = format!("{}{}", place.unwrap_or_default(), verdict.message);
            if let (Some(planned), Some(actual)) = (&verdict.planned, &verdict.actual) {
                detail.push_str(&format!(" (planned {planned}, found {actual})"));
            }
            detail.push_str(". Nothing was changed.");
            if let Some(remedy) = &verdict.remedy {
                detail.push_str(&format!("\n\nTo fix this: {remedy}."));
            }
            Diagnostic::error(summary, detail)
        })
        .collect()
}
