//! A step's output, both as text and as a part of the run's report. The views mask sensitive
//! values.

use crate::environment::tools;
use crate::error::StepError;
use engine_model::saved_plan::{PlannedCommands, SavedPlan};
use engine_model::verdict::Verdict;
use engine_transaction::transaction::Progress;
use language::diagnostics::Diagnostics;
use language::rendering::{Layout, render};
use language::source::Sources;
use redaction::Redactor;
use run_model::counts::PlanCounts;
use run_model::runner::StepName;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use values::Value;
use views::diagnostics::{DiagnosticOptions, write_text};
use views::plan_text::{TextOptions, write_plan};
use views::refusal::{Refusal, warnings};
use views::run_report::{AppliedReport, Counts, Message, OutputReport, PlanReport, StepReport};
use views::verdicts::PlanVerdicts;
use views::{Colour, PlanView};

/// The most bytes of attributes in a report. The most severe changes get them first.
const ATTRIBUTES: usize = 4 << 20;

/// The line that ends a progress log which has reached its size limit.
pub const PROGRESS_OMITTED: &str = "[Further progress is omitted.]\n";

/// The whole progress of an invocation that has finished planning or applying.
pub struct FinishedProgress {
    pub step: StepName,
    /// Its position among the logs of the run.
    pub position: usize,
    pub text: String,
}

/// A builder for a step's output.
#[derive(Clone, Default)]
pub struct StepOutput {
    text: Vec<u8>,
    part: Option<StepReport>,
}

impl StepOutput {
    /// An error that ends the step.
    pub fn error(text: String) -> StepOutput {
        StepOutput::default().and_error(text)
    }

    pub fn and_error(mut self, mut text: String) -> StepOutput {
        if let Some(advice) = tools::advice_for(&text) {
            text = format!("{text}\n\n{advice}");
        }
        self.part().messages.push(Message { error: true, text: text.clone() });
        self.line(&text)
    }

    /// Text that the run's page and comment show, and that is not an error.
    pub fn message(mut self, text: String) -> StepOutput {
        self.part().messages.push(Message { error: false, text: text.clone() });
        self.line(&text)
    }

    fn part(&mut self) -> &mut StepReport {
        self.part.get_or_insert_with(StepReport::new)
    }

    /// The messages and verdicts of a preview's part, as JSON. A preview is not trusted with the
    /// rest of a report.
    pub fn for_preview(part: StepReport) -> Option<Vec<u8>> {
        let StepReport { messages, verdicts, .. } = part;
        serde_json::to_vec(&StepReport { messages, verdicts, ..StepReport::new() }).ok()
    }

    /// Puts a plan before the other output.
    pub fn with_plan(mut self, view: &PlanView<'_>) -> Result<StepOutput, StepError> {
        let options = TextOptions { in_automation: true, ..TextOptions::default() };
        let messages = std::mem::take(&mut self.text);
        write_plan(view, options, &mut self.text).map_err(failed("the plan"))?;
        self.text.extend(messages);
        self.part().plan = Some(PlanReport::new(view).within(ATTRIBUTES));
        Ok(self)
    }

    /// Adds the plan's commands to the text and to the plan's report.
    pub fn with_commands(mut self, commands: &PlannedCommands) -> StepOutput {
        self.text.extend(views::commands::text(commands).bytes());
        if let Some(report) = &mut self.part().plan {
            views::commands::add_to_report(commands, report);
        }
        self
    }

    /// Adds the saved plan's id and expiry to the report.
    pub fn saved(mut self, plan: &SavedPlan) -> StepOutput {
        if let Some(report) = &mut self.part().plan {
            report.id = Some(plan.id.to_string());
            report.expires = Some(plan.expires);
        }
        self
    }

    /// Adds verdicts to the report. The text gets the refusal, or all checks if there is none.
    pub fn verdicts(mut self, plan: &str, verdicts: &[Verdict]) -> Result<StepOutput, StepError> {
        let view = PlanVerdicts { plan, verdicts };
        if let Some(refusal) = Refusal::from_verdicts(verdicts) {
            let code = view.code().map(|code| format!(" ({})", code.as_str())).unwrap_or_default();
            let heading = format!("The plan is rejected{code}: nothing was changed.");
            let warnings = warnings(verdicts).map(ToString::to_string);
            let paragraphs = Vec::from_iter(warnings.chain([heading, refusal.text("")]));
            self.text.extend((paragraphs.join("\n\n") + "\n").bytes());
        } else {
            view.write_text(Colour::Plain, &mut self.text).map_err(failed("the verdicts"))?;
        }
        Ok(self.checked(verdicts))
    }

    /// Adds verdicts to the report, but not to the text.
    pub fn checked(mut self, verdicts: &[Verdict]) -> StepOutput {
        self.part().verdicts.extend_from_slice(verdicts);
        self
    }

    pub fn diagnostics(
        mut self,
        diagnostics: &Diagnostics,
        sources: &Sources,
        redactor: &Redactor,
    ) -> Result<StepOutput, StepError> {
        let options = DiagnosticOptions { colour: Colour::Plain, width: views::DEFAULT_WIDTH };
        let concealed = redactor.conceal_diagnostics(diagnostics);
        write_text(&concealed, sources, options, &mut self.text)
            .map_err(failed("the diagnostics"))?;
        let advice =
            concealed.iter().filter(|diagnostic| diagnostic.is_error()).find_map(|error| {
                tools::advice_for(&error.summary).or_else(|| tools::advice_for(&error.detail))
            });
        for diagnostic in concealed.sorted(sources).iter() {
            let text = render(diagnostic, sources, 0, Layout::Plain);
            self.part().messages.push(Message { error: diagnostic.is_error(), text });
        }
        if let Some(advice) = advice {
            self = self.message(advice.to_owned());
        }
        Ok(self)
    }

    pub fn applied(
        mut self,
        text: &str,
        outputs: Option<&BTreeMap<Arc<str>, Value>>,
    ) -> StepOutput {
        let outputs = outputs.map(OutputReport::current).unwrap_or_default();
        self.part().applied = Some(AppliedReport { summary: text.trim().to_owned(), outputs });
        self.line(text)
    }

    /// Adds the progress of each change to the report, but not to the text.
    pub fn standing(mut self, progress: &Progress) -> StepOutput {
        let members = progress.members.iter();
        self.part().standing =
            members.map(|(address, member)| (address.to_string(), member.into())).collect();
        self
    }

    pub fn line(mut self, text: &str) -> StepOutput {
        self.text.extend_from_slice(text.as_bytes());
        self.text.push(b'\n');
        self
    }

    /// The text, and the part of the report if there is any.
    pub fn into_parts(self) -> (String, Option<StepReport>) {
        (String::from_utf8_lossy(&self.text).into_owned(), self.part)
    }
}

pub fn counts(view: &PlanView<'_>) -> PlanCounts {
    let summary = view.plan.changes.summary();
    let count = |n: usize| n as u64;
    let Counts { forget, moved, .. } = Counts::from_plan(view);
    PlanCounts {
        add: count(summary.add),
        change: count(summary.change),
        destroy: count(summary.destroy),
        // Imports are not in the summary, because they change no infrastructure.
        import: count(view.imports.len()),
        forget: count(forget),
        moved: count(moved),
    }
}

fn failed(what: &'static str) -> impl FnOnce(io::Error) -> StepError {
    move |source| StepError::Machine { what, source }
}
