//! Renders the verdicts of a saved plan's stages as text and JSON.

use crate::colour::Colour;
use crate::json::{Escape, Fields, write_array};
use engine_model::verdict::{Outcome, RejectCode, Stage, Verdict};
use serde::Serialize;
use std::io::{self, Write};
use values::address::shown;

/// Version of the JSON.
pub const FORMAT_VERSION: &str = "1.0";

/// The stages in the order in which they are shown.
const STAGES: [Stage; 8] = [
    Stage::Snapshot,
    Stage::Authenticity,
    Stage::Lineage,
    Stage::Serial,
    Stage::Records,
    Stage::Resources,
    Stage::Upstream,
    Stage::Policy,
];

/// The verdicts on one plan.
#[derive(Clone, Copy, Debug)]
pub struct PlanVerdicts<'a> {
    pub plan: &'a str,
    /// The verdicts, in any order.
    pub verdicts: &'a [Verdict],
}

impl PlanVerdicts<'_> {
    /// The worst outcome, ignoring stages that were not checked. `NotChecked` if none was.
    pub fn result(&self) -> Outcome {
        let most_severe = |verdicts: &[Verdict]| {
            verdicts
                .iter()
                .map(|verdict| verdict.outcome)
                .filter(|outcome| *outcome != Outcome::NotChecked)
                .max()
        };
        most_severe(self.verdicts).unwrap_or(Outcome::NotChecked)
    }

    /// The kind of the first rejection.
    pub fn code(&self) -> Option<RejectCode> {
        self.sorted()
            .into_iter()
            .filter(|verdict| verdict.outcome == Outcome::Reject)
            .find_map(|verdict| verdict.code)
    }

    fn sorted(&self) -> Vec<&Verdict> {
        let mut verdicts: Vec<_> = self.verdicts.iter().collect();
        verdicts.sort_by_key(|verdict| verdict.stage);
        verdicts
    }

    /// Writes a line for each stage that has a verdict, its findings, and the result.
    ///
    /// # Errors
    /// If the writer fails.
    pub fn write_text(&self, colour: Colour, out: &mut dyn Write) -> io::Result<()> {
        let verdicts = self.sorted();
        writeln!(out, "Plan {}", self.plan)?;
        for stage in STAGES {
            let stage_verdicts: Vec<_> =
                verdicts.iter().filter(|verdict| verdict.stage == stage).collect();
            let Some(most_severe) = stage_verdicts.iter().max_by_key(|verdict| verdict.outcome)
            else {
                continue;
            };
            let name = format!("{:12}", stage.to_string());
            let says = match stage_verdicts.as_slice() {
                [only] if !has_finding(only) => only.message.clone(),
                _ => findings(stage_verdicts.iter().filter(|verdict| has_finding(verdict)).count()),
            };
            let line = colour.paint(line_template(most_severe.outcome), &[&name, &says]);
            writeln!(out, "{}", line.trim_end())?;
            for verdict in stage_verdicts
                .iter()
                .filter(|verdict| stage_verdicts.len() > 1 || has_finding(verdict))
            {
                write_finding(verdict, out)?;
            }
        }
        let (template, text) = match self.result() {
            Outcome::Pass => ("[bold][green]{}[reset]", "The plan can be applied."),
            Outcome::Warn => {
                ("[bold][yellow]{}[reset]", "The plan can be applied, with the warnings above.")
            }
            Outcome::Reject => {
                ("[bold][red]{}[reset]", "The plan is rejected: nothing was changed.")
            }
            Outcome::NotChecked => ("[bold]{}[reset]", "Nothing was checked."),
        };
        writeln!(out, "\n{}", colour.paint(template, &[text]))
    }

    /// Writes one JSON object and a newline.
    ///
    /// # Errors
    /// If the writer fails.
    pub fn write_json(&self, out: &mut dyn Write) -> io::Result<()> {
        let mut line = String::new();
        self.push_json(&mut line);
        writeln!(out, "{line}")
    }

    pub(crate) fn push_json(&self, out: &mut String) {
        let mut fields = Fields::begin(out, Escape::Minimal);
        fields.string("format_version", FORMAT_VERSION);
        fields.string("plan", self.plan);
        write_array(self.sorted(), fields.key("verdicts"), |verdict, out| {
            out.push_str(&json(verdict))
        });
        fields.raw("result", json(&self.result()));
        if let Some(code) = self.code() {
            fields.raw("code", json(&code));
        }
        fields.end();
    }
}

/// Serializes plain data, which cannot fail.
pub(crate) fn json<T: Serialize>(data: &T) -> String {
    serde_json::to_string(data).unwrap_or_else(|_| "null".to_owned())
}

/// Whether a verdict is a specific finding, and not a summary of its stage.
fn has_finding(verdict: &Verdict) -> bool {
    verdict.address.is_some() || verdict.planned.is_some() || verdict.remedy.is_some()
}

fn findings(count: usize) -> String {
    match count {
        0 => String::new(),
        1 => "1 item".to_owned(),
        n => format!("{n} items"),
    }
}

fn line_template(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Pass => "  [green]✓[reset] {} pass         {}",
        Outcome::NotChecked => "  - {} not checked  {}",
        Outcome::Warn => "  [yellow]![reset] {} warn         {}",
        Outcome::Reject => "  [red]✗[reset] {} REJECT       {}",
    }
}

fn write_finding(verdict: &Verdict, out: &mut dyn Write) -> io::Result<()> {
    let location = format!(
        "{}{}",
        shown(verdict.address.as_deref().unwrap_or_default()),
        verdict.path.as_deref().unwrap_or_default()
    );
    if location.is_empty() {
        writeln!(out, "      {}", shown(&verdict.message))?;
    } else {
        writeln!(out, "      {location}: {}", shown(&verdict.message))?;
    }
    if let Some(planned) = &verdict.planned {
        writeln!(out, "        planned: {planned}")?;
    }
    if let Some(actual) = &verdict.actual {
        writeln!(out, "        actual:  {actual}")?;
    }
    if let Some(principal) = &verdict.waived_by {
        writeln!(out, "        waived:  by {principal}")?;
    }
    if let Some(remedy) = &verdict.remedy {
        writeln!(out, "        remedy:  {}", shown(remedy))?;
    }
    Ok(())
}
