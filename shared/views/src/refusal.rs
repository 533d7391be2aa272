//! Why a plan was rejected, for people: each cause once, then each remedy once.

use engine_model::doubts;
use engine_model::verdict::{Outcome, RejectCode, Stage, Verdict};
use std::collections::{HashMap, HashSet};

/// The rejections among a plan's verdicts, without their repetitions.
pub struct Refusal<'a> {
    pub(crate) causes: Vec<Cause<'a>>,
    pub(crate) remedies: Vec<&'a str>,
    /// A paragraph for each rejection, if all are doubts.
    doubts: Option<Vec<String>>,
}

/// One message, and everything that it applies to.
pub(crate) struct Cause<'a> {
    pub(crate) stage: Stage,
    pub(crate) message: &'a str,
    pub(crate) subjects: Vec<Subject<'a>>,
}

/// An instance, output or attribute.
pub(crate) struct Subject<'a> {
    /// Empty if the cause concerns the whole plan.
    pub(crate) place: String,
    /// The value when the plan was made, and the value now.
    pub(crate) values: Option<(&'a str, &'a str)>,
}

impl<'a> Refusal<'a> {
    /// Returns `None` if no verdict rejects the plan.
    pub fn from_verdicts(verdicts: &'a [Verdict]) -> Option<Self> {
        let rejections = || verdicts.iter().filter(|verdict| verdict.is_reject());
        // A run that changed a record also changed its object. Both have the same cause.
        let stale: HashSet<&str> = rejections().filter_map(rewritten_record).collect();
        let mut differences = HashMap::<&str, Vec<&Verdict>>::new();
        let mut others = Vec::new();
        for verdict in rejections() {
            match changed_object(verdict).filter(|address| stale.contains(address)) {
                Some(address) => differences.entry(address).or_default().push(verdict),
                None => others.push(verdict),
            }
        }
        let mut causes = Vec::new();
        let mut positions = HashMap::new();
        for &verdict in &others {
            let stage = verdict.stage;
            let message = verdict.message.as_str();
            let position = *positions.entry(message).or_insert_with(|| {
                causes.push(Cause { stage, message, subjects: Vec::new() });
                causes.len() - 1
            });
            let shown = rewritten_record(verdict)
                .and_then(|address| differences.remove(address))
                .unwrap_or_else(|| vec![verdict]);
            causes[position].subjects.extend(shown.into_iter().map(Subject::from_verdict));
        }
        let mut seen = HashSet::new();
        let remedies = others
            .iter()
            .filter_map(|verdict| verdict.remedy.as_deref())
            .filter(|remedy| seen.insert(*remedy))
            .collect();
        let doubts = rejections().map(doubt_paragraph).collect();
        (!causes.is_empty()).then_some(Refusal { causes, remedies, doubts })
    }

    /// The causes, `result` unless it is empty, and the remedies, as paragraphs.
    pub fn text(&self, result: &str) -> String {
        let result = (!result.is_empty()).then(|| result.to_owned());
        if let Some(doubts) = &self.doubts {
            return Vec::from_iter(doubts.iter().cloned().chain(result)).join("\n\n");
        }
        let causes = self.causes.iter().map(Cause::text);
        let remedies = self.remedies.iter().map(|remedy| format!("To fix this: {remedy}."));
        Vec::from_iter(causes.chain(result).chain(remedies)).join("\n\n")
    }
}

/// A doubt keeps its remedy next to it, as in a plan's warning.
fn doubt_paragraph(verdict: &Verdict) -> Option<String> {
    if verdict.code != Some(RejectCode::InDoubt) {
        return None;
    }
    Some(doubts::paragraph(verdict.address.as_ref()?, &verdict.message, verdict.remedy.as_ref()?))
}

/// The warnings to show. Beside a rejection, the warning that other runs wrote adds nothing.
pub fn warnings(verdicts: &[Verdict]) -> impl Iterator<Item = &Verdict> {
    let is_rejected = verdicts.iter().any(Verdict::is_reject);
    verdicts
        .iter()
        .filter(|verdict| verdict.outcome == Outcome::Warn)
        .filter(move |verdict| !is_rejected || verdict.stage != Stage::Serial)
}

/// The address of a record that has another revision than the planned one.
fn rewritten_record(verdict: &Verdict) -> Option<&str> {
    let is_stale = verdict.stage == Stage::Records && verdict.code == Some(RejectCode::Stale);
    if is_stale && verdict.planned.is_some() { verdict.address.as_deref() } else { None }
}

/// The address of a remote object that differs from the planned one, and is known to match its
/// record. Validation hides a value that does not, so someone else may have changed a hidden value.
/// A verdict without a path is on an object that has vanished or appeared.
fn changed_object(verdict: &Verdict) -> Option<&str> {
    let differs = verdict.stage == Stage::Resources && verdict.planned.is_some();
    let is_recorded =
        verdict.path.is_some() && verdict.actual.as_deref() != Some("(sensitive value)");
    if differs && is_recorded { verdict.address.as_deref() } else { None }
}

impl Cause<'_> {
    fn text(&self) -> String {
        let message = self.message;
        match self.subjects.as_slice() {
            [only] if only.place.is_empty() => format!("{message}{}", only.values_text()),
            [only] => format!("{}: {message}{}", only.place, only.values_text()),
            several => {
                let lines =
                    several.iter().map(|subject| subject.place.clone() + &subject.values_text());
                format!("{message}:\n  {}", Vec::from_iter(lines).join("\n  "))
            }
        }
    }
}

impl<'a> Subject<'a> {
    pub(crate) fn from_verdict(verdict: &'a Verdict) -> Self {
        let address = verdict.address.clone().unwrap_or_default();
        let values = verdict.planned.as_deref().zip(verdict.actual.as_deref());
        Subject {
            place: address + verdict.path.as_deref().unwrap_or_default(),
            // The records check compares revisions, which mean nothing to a reader.
            values: if verdict.stage == Stage::Records { None } else { values },
        }
    }

    fn values_text(&self) -> String {
        self.values.map_or_else(String::new, |(was, now)| format!(" (was {was}, now {now})"))
    }
}
