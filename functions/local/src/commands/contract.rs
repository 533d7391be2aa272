//! `plumb contract check`: checks that the record store has the settings that Plumbline needs.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::session::Session;
use records::Opening;
use records::contract::{Report, Waivers};
use views::contract;

pub(super) async fn check(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, report).await
}

/// Exits with 1 if any check did not pass, even a waived one, so that CI can rely on it.
async fn report(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(
        0,
        "This command takes no arguments. It checks the record store set in plumb.toml.",
    )?;
    let json = flags.switch("json", false);
    let report = match session.estate(Opening::Existing).await? {
        Some((_, Some(terms))) => terms.inspect().await,
        // A directory store has no settings to check.
        Some((estate, None)) => Report::new(estate.location(), &[], Vec::new(), &Waivers::none()),
        None => {
            let beside = session.directory.store().display().to_string();
            Report::new(beside, &[], Vec::new(), &Waivers::none())
        }
    };
    let colour = session.reporter.text.colour;
    session.reporter.write(|out| {
        if json {
            contract::write_json(&report, out)
        } else {
            contract::write_text(&report, colour, out)
        }
    });
    Ok(u8::from(!report.is_clean()))
}
