//! `plumb modules`: lists the modules that the configuration calls.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::session::Session;
use language::module::Queries;
use views::Escape;
use views::declared_modules::{declared_modules, module_tree, modules_json};

pub(super) fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    match super::begin(invocation, environment) {
        Ok((session, flags)) => {
            let result = show(&session, &flags);
            session.conclude(result, "modules")
        }
        Err(code) => code,
    }
}

fn show(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To work in another directory, use the global -chdir flag.")?;
    let modules = if session.directory.has_configuration() {
        let (source, diagnostics) = session.load(Queries::Ignored)?;
        let sources = source.configuration.sources.clone();
        if diagnostics.has_errors() {
            return Err(Failure::Diagnostics(diagnostics, sources));
        }
        session.reporter.diagnostics(&diagnostics, &sources);
        declared_modules(&source.configuration, &session.directory.manifest()?)
    } else {
        Vec::new()
    };
    let text = if flags.switch("json", false) {
        modules_json(&modules).to_text(Escape::Html) + "\n"
    } else {
        module_tree(&modules)
    };
    session.reporter.print(&text);
    Ok(0)
}
