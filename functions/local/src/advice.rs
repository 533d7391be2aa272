//! Renders the commands that errors recommend (remedies) with this invocation's options, so that
//! they work as printed.

use crate::command_table;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::plan_arguments::{PlanArguments, VariableOption};
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::{RejectCode, Verdict};
use std::collections::HashSet;
use std::sync::Arc;
use values::quote::shell_word;
use values::remedy::{self, Audience, Remedy};
use views::product::COMMAND;

/// The options of this invocation that a recommended command repeats.
#[derive(Clone, Debug, Default)]
pub(crate) struct Advice {
    /// The global options, quoted for a shell.
    options: String,
    arguments: PlanArguments,
}

impl Advice {
    pub(crate) fn new(invocation: &Invocation) -> Advice {
        let directory = invocation.directory.as_ref().map(|path| path.to_string_lossy());
        let chdir = directory.map(|path| format!("-chdir={}", shell_word(&path)));
        let estate = invocation.estate.as_ref().map(|name| format!("-estate={}", shell_word(name)));
        let options: Vec<String> = chdir.into_iter().chain(estate).collect();
        // The command itself reports invalid flags.
        let known_flags = command_table::known_flags(&invocation.command);
        let flags = Flags::parse(&invocation.arguments, &known_flags).unwrap_or_default();
        let mut arguments = PlanArguments::from_flags(&flags);
        if invocation.name() == "destroy" {
            arguments = arguments.with_switch("destroy");
        }
        Advice { options: options.join(" "), arguments }
    }

    /// Runs `command` so that the remedies in its messages are rendered with these options.
    pub(crate) fn scope<F: Future>(self, command: F) -> impl Future<Output = F::Output> {
        remedy::scope(Some(Arc::new(self)), command)
    }

    /// The advice for a command that was given the saved plan in `path`.
    pub(crate) fn for_plan(&self, path: &str, plan: &SavedPlan, flags: &Flags) -> PlanAdvice {
        let mut repeated = self.arguments.variables.clone();
        repeated.retain(|option| match option {
            VariableOption::File(_) => !plan.ephemeral_variables.is_empty(),
            VariableOption::Name(name) => plan.ephemeral_variables.contains(name.as_str()),
        });
        PlanAdvice {
            program: self.render(Remedy::Program),
            file: if path.starts_with('-') {
                shell_word(&format!("./{path}"))
            } else {
                shell_word(path)
            },
            arguments: PlanArguments::from_plan(plan),
            has_variables: !plan.plan.variables.is_empty(),
            repeated,
            accepted: flags.all(&["accept-drift"]).map(|(_, finding)| finding.to_owned()).collect(),
        }
    }
}

impl Audience for Advice {
    fn render(&self, remedy: Remedy<'_>) -> String {
        match remedy {
            Remedy::Adopt(_, Some(_)) => {
                remedy.default_text(self) + &adopt_options(&self.arguments.variables)
            }
            Remedy::Program if !self.options.is_empty() => format!("{COMMAND} {}", self.options),
            Remedy::Plan => self.arguments.command(&self.render(Remedy::Program), "FILE"),
            Remedy::PlanAgain => self.arguments.advice(&self.render(Remedy::Program), "FILE"),
            Remedy::RollBack => "run the command again with -rollback".to_owned(),
            remedy => remedy.default_text(self),
        }
    }
}

/// The options that give `adopt` the same variables, each after a space.
fn adopt_options(variables: &[VariableOption]) -> String {
    variables.iter().map(|option| " ".to_owned() + &option.for_adopt()).collect()
}

/// Like [`Advice`], with the plan file and the flags that applying it needs.
#[derive(Clone)]
pub(crate) struct PlanAdvice {
    program: String,
    /// The path, quoted for a shell.
    file: String,
    /// The arguments with which the plan was made.
    arguments: PlanArguments,
    has_variables: bool,
    /// The options for ephemeral variables, which a saved plan does not contain.
    repeated: Vec<VariableOption>,
    /// The values of this invocation's `-accept-drift` flags.
    accepted: Vec<String>,
}

impl Audience for PlanAdvice {
    fn render(&self, remedy: Remedy<'_>) -> String {
        let PlanAdvice { program, file, .. } = self;
        match remedy {
            Remedy::Program => program.clone(),
            Remedy::Plan => self.arguments.command(program, file),
            Remedy::PlanAgain => self.arguments.advice(program, file),
            Remedy::RollBack => {
                self.arguments.clone().with_switch("rollback").advice(program, file)
            }
            Remedy::Validate => format!("{program} validate -plan={file}"),
            Remedy::Apply => self.apply(&[]),
            Remedy::Adopt(_, Some(_)) => {
                let plan =
                    if self.has_variables { format!(" -plan={file}") } else { String::new() };
                remedy.default_text(self) + &plan + &adopt_options(&self.repeated)
            }
            remedy => remedy.default_text(self),
        }
    }
}

/// How later findings refer to the command that accepts them all.
const FIRST_OFFER: &str = "the command given for the first difference";

/// The verdict, without its remedy if that only refers to the remedy of an earlier one.
pub(crate) fn without_repeated_offer(verdict: &Verdict) -> Verdict {
    let remedy = verdict.remedy.clone().filter(|remedy| !remedy.ends_with(FIRST_OFFER));
    Verdict { remedy, ..verdict.clone() }
}

impl PlanAdvice {
    /// Runs the checks of the plan with this advice. Pass their verdicts to
    /// [`PlanAdvice::combine_offers`].
    pub(crate) fn scope<F: Future>(&self, checks: F) -> impl Future<Output = F::Output> + use<F> {
        remedy::scope(Some(Arc::new(self.clone())), checks)
    }

    /// Replaces the suggestions to accept single drift findings with one command that accepts all
    /// of them, because accepting only some would be refused again. Removes the suggestions if the
    /// plan would be refused even then.
    pub(crate) fn combine_offers(&self, verdicts: &mut [Verdict]) {
        let refusals = verdicts
            .iter()
            .filter(|verdict| verdict.is_reject() && verdict.code != Some(RejectCode::Busy));
        let findings: Option<Vec<String>> =
            refusals.map(|verdict| self.offered_finding(verdict)).collect();
        let mut command = findings.as_deref().map(|findings| format!("`{}`", self.apply(findings)));
        let plan_again = self.render(Remedy::PlanAgain);
        for verdict in verdicts.iter_mut().filter(|verdict| self.offered_finding(verdict).is_some())
        {
            let command = command.take();
            let command = command.as_deref().unwrap_or(FIRST_OFFER);
            verdict.remedy = Some(match findings {
                Some(_) => format!("{plan_again}, or accept it with {command}"),
                None => plan_again.clone(),
            });
        }
    }

    /// The value of `-accept-drift` for a verdict, if its remedy is to accept it.
    fn offered_finding(&self, verdict: &Verdict) -> Option<String> {
        let finding = verdict.address.clone()? + verdict.path.as_deref().unwrap_or_default();
        let offer = self.render(Remedy::PlanAgainOrAccept(&finding));
        (verdict.remedy == Some(offer)).then_some(finding)
    }

    /// The command that applies the plan, accepting `findings` in addition to those of this
    /// invocation.
    fn apply(&self, findings: &[String]) -> String {
        let mut seen = HashSet::new();
        let accepted = self
            .accepted
            .iter()
            .chain(findings)
            .filter(|finding| seen.insert(*finding))
            .map(|finding| format!("-accept-drift={}", shell_word(finding)));
        let repeated = self.repeated.iter().map(VariableOption::for_plan_or_apply);
        let flags: String = repeated.chain(accepted).map(|flag| flag + " ").collect();
        format!("{} apply {flags}{}", self.program, self.file)
    }
}
