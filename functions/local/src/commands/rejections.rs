//! The errors that report a rejected plan.

use crate::advice::without_repeated_offer;
use engine_model::verdict::Verdict;
use language::diagnostics::{Diagnostic, Diagnostics};
use std::collections::BTreeMap;
use views::refusal::Refusal;

/// One error for each check that rejects a plan, and each kind of rejection.
pub(super) fn rejections(verdicts: &[Verdict]) -> Diagnostics {
    let mut kinds = BTreeMap::<_, Vec<Verdict>>::new();
    for verdict in verdicts.iter().filter(|verdict| verdict.is_reject()) {
        let code = verdict.code.map(|code| format!(" ({})", code.as_str())).unwrap_or_default();
        kinds.entry((verdict.stage, code)).or_default().push(without_repeated_offer(verdict));
    }
    kinds
        .iter()
        .filter_map(|((stage, code), verdicts)| {
            let detail = Refusal::from_verdicts(verdicts)?.text("Nothing was changed.");
            Some(Diagnostic::error(format!("Plan rejected by the {stage} check{code}"), detail))
        })
        .collect()
}
