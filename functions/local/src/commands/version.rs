//! `plumb version`: prints the versions of Plumbline and of the locked providers.

use crate::environment::ProcessEnvironment;
use crate::invocation::Invocation;
use crate::terragrunt;
use language::version::IMPLEMENTED_RELEASES;
use providers::install::Platform;
use serde_json::json;
use views::product::{NAME, Program, TERRAFORM_VERSION};

pub(super) fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    let (session, flags) = match super::begin(invocation, environment) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let plumb_version = env!("CARGO_PKG_VERSION");
    let platform = Platform::current().to_string();
    // Print the version even if the lock file is unreadable.
    let locks = session.directory.locks().unwrap_or_default();
    if flags.switch("json", false) {
        let selections: serde_json::Map<String, serde_json::Value> =
            locks.0.iter().map(|(a, l)| (a.to_string(), l.version.to_string().into())).collect();
        let document = json!({
            "format_version": "1.0",
            "plumbline_version": plumb_version,
            "terraform_version": TERRAFORM_VERSION,
            "platform": platform,
            "provider_selections": selections,
            "terraform_outdated": false,
        });
        session.reporter.print(&format!("{document:#}\n"));
        return 0;
    }
    // Wrappers such as Terragrunt parse the first line as Terraform's version.
    let stands_in = session.environment.invoked_as != Program::Plumbline
        || (invocation.version && terragrunt::may_be_caller(&session.directory.path));
    let mut text = if stands_in {
        format!("Terraform v{TERRAFORM_VERSION}\non {platform}\n{NAME} v{plumb_version}\n")
    } else {
        format!(
            "{NAME} v{plumb_version}\non {platform}\nimplements Terraform v{TERRAFORM_VERSION}\n\
             accepts configurations of {IMPLEMENTED_RELEASES}\n"
        )
    };
    for (address, lock) in &locks.0 {
        text.push_str(&format!("+ provider {address} v{}\n", lock.version));
    }
    session.reporter.print(&text);
    0
}
