//! Renders the commands that errors recommend (remedies) with this invocation's options, so that
//! they work as printed.

use crate::flags::Flags;
use crate::invocation::Invocation;
use engine_model::plan::PlanMode;
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::{RejectCode, Verdict};
use std::collections::HashSet;
use std::sync::Arc;
use values::remedy::{self, Audience, Remedy};
use views::product::{COMMAND, shell_word};

/// The global options of this invocation, quoted for a shell.
#[derive(Clone, Debug, Default)]
pub(crate) struct Advice {
    options: String,
    /// Its `-var-file` options, each after a space. `adopt` needs them to configure a provider.
    variable_files: String,
}

impl Advice {
    pub(crate) fn new(invocation: &Invocation) -> Advice {
        let directory = invocation.directory.as_ref().map(|path| path.to_string_lossy());
        let chdir = directory.map(|path| format!("-chdir={}", shell_word(&path)));
        let estate = invocation.estate.as_ref().map(|name| format!("-estate={}", shell_word(name)));
        let options: Vec<String> = chdir.into_iter().chain(estate).collect();
        Advice { options: options.join(" "), variable_files: variable_files(invocation) }
    }

    /// Runs `command` so that the remedies in its messages are rendered with these options.
    pub(crate) fn scope<F: Future>(self, command: F) -> impl Future<Output = F::Output> {
        remedy::scope(Some(Arc::new(self)), command)
    }

    /// The advice for a command that was given the saved plan in `path`.
    pub(crate) fn for_plan(&self, path: &str, plan: &SavedPlan, flags: &Flags) -> PlanAdvice {
        PlanAdvice {
            program: self.render(Remedy::Program),
            file: if path.starts_with('-') {
                shell_word(&format!("./{path}"))
            } else {
                shell_word(path)
            },
            mode: plan.plan.mode,
            repeated: repeated_flags(plan, flags),
            accepted: flags.all(&["accept-drift"]).map(|(_, finding)| finding.to_owned()).collect(),
        }
    }
}

impl Audience for Advice {
    fn render(&self, remedy: Remedy<'_>) -> String {
        match remedy {
            Remedy::Adopt(_, Some(_)) => remedy.default_text(self) + &self.variable_files,
            Remedy::Program if !self.options.is_empty() => format!("{COMMAND} {}", self.options),
            remedy => remedy.default_text(self),
        }
    }
}

fn variable_files(invocation: &Invocation) -> String {
    let mut options = String::new();
    let mut arguments = invocation.arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        let file = match argument.strip_prefix('-').map(|flag| flag.trim_start_matches('-')) {
            Some("var-file") => arguments.next(),
            flag => flag.and_then(|flag| flag.strip_prefix("var-file=")),
        };
        if let Some(file) = file {
            options += &format!(" -var-file={}", shell_word(file));
        }
    }
    options
}

/// Like [`Advice`], with the plan file and the flags that applying it needs.
#[derive(Clone)]
pub(crate) struct PlanAdvice {
    program: String,
    /// The path, quoted for a shell.
    file: String,
    mode: PlanMode,
    repeated: Vec<String>,
    /// The values of this invocation's `-accept-drift` flags.
    accepted: Vec<String>,
}

impl Audience for PlanAdvice {
    fn render(&self, remedy: Remedy<'_>) -> String {
        let PlanAdvice { program, file, .. } = self;
        match remedy {
            Remedy::Program => program.clone(),
            Remedy::Plan => {
                let mode = match self.mode {
                    PlanMode::Normal => "",
                    PlanMode::Destroy => " -destroy",
                    PlanMode::RefreshOnly => " -refresh-only",
                };
                format!("{program} plan{mode} -out={file}")
            }
            Remedy::Validate => format!("{program} validate -plan={file}"),
            Remedy::Apply => self.apply(&[]),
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
        let flags: String =
            self.repeated.iter().cloned().chain(accepted).map(|flag| flag + " ").collect();
        format!("{} apply {flags}{}", self.program, self.file)
    }
}

/// The flags to repeat for ephemeral variables, which a saved plan does not contain. Their values
/// are secret, so `-var` gets a placeholder.
fn repeated_flags(plan: &SavedPlan, flags: &Flags) -> Vec<String> {
    if plan.ephemeral_variables.is_empty() {
        return Vec::new();
    }
    let mut repeated = Vec::new();
    for (flag, value) in flags.all(&["var", "var-file"]) {
        if flag == "var-file" {
            repeated.push(format!("-var-file={}", shell_word(value)));
        } else if let Some((name, _)) = value.split_once('=')
            && plan.ephemeral_variables.contains(name)
        {
            repeated.push(format!("-var={name}=VALUE"));
        }
    }
    repeated
}
