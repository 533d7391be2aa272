//! The results of the checks, as text and as JSON.

use backends::error::sentence;
use serde::Serialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The most lines of details that the text shows for one finding.
const SHOWN_DETAILS: usize = 10;
/// The most estates that the text names in one line.
const SHOWN_ESTATES: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Area {
    Settings,
    Secrets,
    Repositories,
    Estates,
    Providers,
    Tools,
    Store,
    Api,
    Trial,
    Roles,
    Quotas,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outcome {
    Passed,
    /// Runs will work, but something is missing.
    Warned,
    /// Some runs will fail or be wrong.
    Failed,
    /// The check could not be made.
    NotChecked,
}

/// The result of a check. Estates with equal causes share one finding, so a cause names no estate.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cause {
    pub(super) area: Area,
    pub(super) outcome: Outcome,
    message: String,
    fix: Option<String>,
}

impl Area {
    pub(super) fn passed(self, message: impl Into<String>) -> Cause {
        Cause { area: self, outcome: Outcome::Passed, message: message.into(), fix: None }
    }

    pub(super) fn cause(
        self,
        outcome: Outcome,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) -> Cause {
        Cause { area: self, outcome, message: message.into(), fix: Some(fix.into()) }
    }

    fn title(self) -> &'static str {
        match self {
            Area::Settings => "Settings",
            Area::Secrets => "Secrets",
            Area::Repositories => "Repositories",
            Area::Estates => "Estates",
            Area::Providers => "Providers",
            Area::Tools => "Tools",
            Area::Store => "Record store",
            Area::Api => "API",
            Area::Trial => "Trial",
            Area::Roles => "Roles",
            Area::Quotas => "Quotas",
        }
    }
}

struct Finding {
    cause: Cause,
    /// The affected estates, grouped by their detail text. The text may be empty.
    details: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Default)]
pub(super) struct Findings {
    all: Vec<Finding>,
    /// The positions of the findings about estates.
    by_cause: BTreeMap<Cause, usize>,
}

impl Findings {
    /// Adds an estate to the finding for a cause.
    pub(super) fn add_estate(&mut self, estate: &str, cause: Cause, detail: impl Into<String>) {
        let position = *self.by_cause.entry(cause.clone()).or_insert_with(|| {
            self.all.push(Finding { cause, details: BTreeMap::new() });
            self.all.len() - 1
        });
        self.all[position].details.entry(detail.into()).or_default().insert(estate.to_owned());
    }

    pub(super) fn pass(&mut self, area: Area, message: impl Into<String>) {
        self.add(area.passed(message));
    }

    pub(super) fn warn(&mut self, area: Area, message: impl Into<String>, fix: impl Into<String>) {
        self.add(area.cause(Outcome::Warned, message, fix));
    }

    pub(super) fn fail(&mut self, area: Area, message: impl Into<String>, fix: impl Into<String>) {
        self.add(area.cause(Outcome::Failed, message, fix));
    }

    pub(super) fn skip(&mut self, area: Area, message: impl Into<String>, fix: impl Into<String>) {
        self.add(area.cause(Outcome::NotChecked, message, fix));
    }

    /// Adds a failure from an error of the form "what failed; how to fix it". `fix` is used if the
    /// error has no second part.
    pub(super) fn fail_with(&mut self, area: Area, error: &dyn std::error::Error, fix: &str) {
        let text = error.to_string();
        let mut parts = text.match_indices("; ").map(|(at, _)| (&text[..at], &text[at + 2..]));
        let is_in_parentheses = |start: &str| start.rfind('(') > start.rfind(')');
        match parts.find(|(message, _)| !is_in_parentheses(message)) {
            Some((message, specific_fix)) => {
                self.fail(area, sentence(message), sentence(specific_fix))
            }
            None => self.fail(area, sentence(&text), fix),
        }
    }

    pub(super) fn add(&mut self, cause: Cause) {
        self.all.push(Finding { cause, details: BTreeMap::new() });
    }

    pub(super) fn count(&self, outcome: Outcome) -> usize {
        self.all.iter().filter(|finding| finding.cause.outcome == outcome).count()
    }

    pub(super) fn json(&self) -> serde_json::Value {
        let findings: Vec<_> = self.all.iter().map(Finding::json).collect();
        let [ok, complete] =
            [Outcome::Failed, Outcome::NotChecked].map(|outcome| self.count(outcome) == 0);
        json!({ "ok": ok, "complete": complete, "findings": findings })
    }

    pub(super) fn text(&self) -> String {
        let mut sorted: Vec<&Finding> = self.all.iter().collect();
        sorted.sort_by_key(|finding| finding.cause.area);
        let mut text = String::new();
        for findings in sorted.chunk_by(|a, b| a.cause.area == b.cause.area) {
            text += &format!("{}\n", findings[0].cause.area.title());
            for finding in findings {
                text += &finding.text();
            }
            text += "\n";
        }
        let [passed, warned, failed] =
            [Outcome::Passed, Outcome::Warned, Outcome::Failed].map(|outcome| self.count(outcome));
        text += &format!("Checks: {passed} passed, {warned} with warnings, {failed} failed");
        text += &match self.count(Outcome::NotChecked) {
            0 => ".\n".to_owned(),
            skipped => format!(", {skipped} not checked.\n"),
        };
        let estates: BTreeSet<_> = self
            .all
            .iter()
            .filter(|finding| finding.cause.outcome == Outcome::NotChecked)
            .flat_map(|finding| finding.details.values().flatten())
            .collect();
        match estates.len() {
            0 => text,
            count => format!(
                "{text}{count} estate(s) were not fully checked, so their runs may still fail.\n"
            ),
        }
    }
}

impl Finding {
    fn json(&self) -> serde_json::Value {
        let Cause { area, outcome, fix, .. } = &self.cause;
        let estates: BTreeSet<_> = self.details.values().flatten().collect();
        let message = self.message(usize::MAX, usize::MAX);
        json!({ "area": area, "outcome": outcome, "message": message, "fix": fix, "estates": estates })
    }

    fn text(&self) -> String {
        let label = match self.cause.outcome {
            Outcome::Passed => "ok",
            Outcome::Warned => "warning",
            Outcome::Failed => "FAILED",
            Outcome::NotChecked => "skipped",
        };
        let fix = self.cause.fix.iter().map(|fix| format!("\nFix: {fix}")).collect::<String>();
        let lines = format!("{}{fix}", self.message(SHOWN_DETAILS, SHOWN_ESTATES).trim_end());
        let indented = lines.lines().map(|line| format!("           {line}").trim_end().to_owned());
        format!("  {label:<8} {}\n", indented.collect::<Vec<_>>().join("\n").trim_start())
    }

    /// The cause, and a line for each of the first details.
    fn message(&self, most_details: usize, most_estates: usize) -> String {
        let mut details: Vec<_> = self.details.iter().collect();
        details.sort_by_key(|(_, estates)| estates.first());
        let mut message = self.cause.message.clone();
        for (detail, estates) in details.iter().take(most_details) {
            message += &format!("\n- {}", names(estates, most_estates));
            if !detail.is_empty() {
                message += &format!(": {}", detail.trim_end().replace('\n', "\n  "));
            }
        }
        match details.len().saturating_sub(most_details) {
            0 => message,
            omitted => message + &format!("\n- and {omitted} more, which -json lists"),
        }
    }
}

fn names(estates: &BTreeSet<String>, most: usize) -> String {
    let shown = estates.iter().take(most).map(String::as_str).collect::<Vec<_>>();
    match estates.len() - shown.len() {
        0 => shown.join(", "),
        omitted => format!("{} and {omitted} more", shown.join(", ")),
    }
}
