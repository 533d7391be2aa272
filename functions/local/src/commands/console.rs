//! `plumb console`: evaluates expressions.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::parallelism::Parallelism;
use crate::session::Session;
use crate::variables;
use backends::RunError;
use backends::error::StateSourceError;
use backends::resolver::{Intent, Selection};
use engine_apply::context::Context;
use engine_evaluate::inspection::{Basis, ModuleConsole};
use engine_model::environment::stop::Stop;
use engine_model::plan::options::PlanOptions;
use engine_model::state::State;
use language::diagnostics::Diagnostics;
use language::rendering::console_text;
use language::source::Sources;
use language::syntax::is_unfinished;
use std::io::{self, BufRead, IsTerminal};
use std::sync::Arc;
use values::address::{AddressError, ModuleInstance};

const HELP: &str = "Enter an expression to see its value. You can use variables, locals, module outputs, resources from\nthe state (with -plan, their planned values) and all functions. type(EXPRESSION) shows the type.\n\nTo exit, type \"exit\", or press Control-C or Control-D.\n";

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, console).await
}

async fn console(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags
        .at_most(0, "This command takes no arguments. It reads expressions from standard input.")?;
    let scope = scope(flags)?;
    let (source, warnings, _) = session.checked_configuration()?;
    let configuration = Arc::new(source.configuration.clone());
    let sources = configuration.sources.clone();
    session.reporter.diagnostics(&warnings, &sources);
    let arguments = variables::arguments(flags);
    let plans = flags.switch("plan", false);
    let (variables, variable_diagnostics) = if plans {
        variables::values(session, &source, arguments, false).await?
    } else {
        variables::given(session, &source, arguments)?
    };
    session.reporter.diagnostics(&variable_diagnostics, &sources);
    let state = recorded(session).await?;
    let providers = session.providers(&session.directory.locks()?)?;
    let environment = session.engine(providers, Vec::new(), Parallelism::Default);
    let context = Context::new(environment, Stop::new());
    let basis = if plans {
        let options = PlanOptions::default();
        let (plan, plan_diagnostics) =
            context.plan(&configuration, variables.clone(), state, options).await;
        session.reporter.diagnostics(&plan_diagnostics, &sources);
        Basis::Planned(Arc::new(plan))
    } else {
        Basis::Recorded(state)
    };
    let (inspection, inspection_diagnostics) =
        context.inspect(&configuration, variables, basis).await;
    session.reporter.diagnostics(&inspection_diagnostics, &sources);
    let Some(inspection) = inspection else { return Ok(1) };
    let Some(module) = ModuleConsole::new(&inspection, &scope) else {
        inspection.close().await;
        let detail = format!(
            "The configuration has no module instance {scope}, or its instances are not known yet. If a module call has count or for_each, give the key, as in -scope='module.app[0]'."
        );
        return Err(Failure::error("Failed to retrieve evaluation scope after graph walk", detail));
    };
    let console = Console { session, module, sources };
    let code =
        if io::stdin().is_terminal() { console.run_interactive() } else { console.answer_last() };
    inspection.close().await;
    code.map_err(|error| Failure::error("Failed to read standard input", format!("{error}.")))
}

/// The module instance that `-scope` names, or else the root module.
fn scope(flags: &Flags) -> Result<ModuleInstance, UsageError> {
    let Some(text) = flags.value("scope").filter(|text| !text.is_empty()) else {
        return Ok(ModuleInstance::root());
    };
    text.parse().map_err(|error: AddressError| {
        let detail = format!(
            "-scope={text} is invalid: {}. Give the address of a module instance, such as module.app or module.app[0].",
            error.reason
        );
        UsageError::other("Invalid module instance address", detail)
    })
}

/// The recorded state, or Terraform's until it is migrated. Empty if there is neither.
///
/// # Errors
/// If the records cannot be read.
pub(super) async fn recorded(session: &Session) -> Result<Arc<State>, Failure> {
    let estate = match session.select(&session.resolve().await?, Intent::Show).await? {
        // Most expressions need no state.
        Selection::Unknown(
            StateSourceError::Unreadable { .. }
            | StateSourceError::Unavailable { .. }
            | StateSourceError::StoreUnreadable { .. },
        ) => None,
        selection => session.estate_in(selection).await?,
    };
    Ok(match estate {
        Some(estate) => estate.read().await.map_err(RunError::from)?.state,
        None => Arc::default(),
    })
}

struct Console<'s> {
    session: &'s Session,
    module: ModuleConsole<'s>,
    sources: Arc<Sources>,
}

/// The result of one line of input.
enum Answer {
    Text(String),
    Leave,
}

impl Console<'_> {
    fn answer(&self, line: &str) -> Result<Answer, Diagnostics> {
        match line.trim() {
            "" => Ok(Answer::Text(String::new())),
            "exit" => Ok(Answer::Leave),
            "help" => Ok(Answer::Text(HELP.to_owned())),
            _ => match self.module.evaluate(line) {
                (Some(result), warnings) => {
                    self.session.reporter.diagnostics(&warnings, &self.sources);
                    Ok(Answer::Text(console_text(&result)))
                }
                (None, diagnostics) => Err(diagnostics),
            },
        }
    }

    /// Handles piped input as Terraform does: evaluates all lines, stops at the first error, and
    /// prints only the last result.
    fn answer_last(&self) -> io::Result<u8> {
        let mut last = String::new();
        for line in io::stdin().lock().lines() {
            match self.answer(line?.trim()) {
                Ok(Answer::Text(text)) => last = text,
                Ok(Answer::Leave) => return Ok(0),
                Err(diagnostics) => {
                    self.session.reporter.diagnostics(&diagnostics, &self.sources);
                    return Ok(1);
                }
            }
        }
        self.session.reporter.print(&(last + "\n"));
        Ok(0)
    }

    /// Runs the interactive prompt. A line with an open bracket or heredoc continues on the next.
    fn run_interactive(&self) -> io::Result<u8> {
        let mut pending = String::new();
        let mut lines = io::stdin().lock().lines();
        loop {
            self.session.reporter.print(if pending.is_empty() { "> " } else { ": " });
            let Some(line) = lines.next() else {
                self.session.reporter.print("\n");
                return Ok(0);
            };
            let line = line?;
            // A blank line ends the input even if it is incomplete.
            let given_up = line.trim().is_empty();
            pending.push_str(&line);
            if !given_up && is_unfinished(&pending) {
                pending.push('\n');
                continue;
            }
            match self.answer(&std::mem::take(&mut pending)) {
                Ok(Answer::Leave) => return Ok(0),
                Ok(Answer::Text(text)) if text.is_empty() => {}
                Ok(Answer::Text(text)) => self.session.reporter.print(&(text + "\n")),
                Err(diagnostics) => self.session.reporter.diagnostics(&diagnostics, &self.sources),
            }
        }
    }
}
