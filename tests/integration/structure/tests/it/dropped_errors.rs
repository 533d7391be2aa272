//! The service logs every error that it survives, because nobody watches it run.

use crate::tokens::tokens;
use crate::workspace::{root, sources};

/// The crates that handle the failures of a deployment's services.
const CRATES: [&str; 10] = [
    "functions/bootstrap",
    "shared/engine_transaction",
    "shared/handlers",
    "shared/run_api",
    "shared/run_control",
    "shared/run_step",
    "shared/run_store",
    "shared/vcs",
    "shared/run_worker",
    "shared/state_machine",
];
/// These refuse `let _ = result;` and `result.ok();`.
const LINTS: &str = "#![warn(clippy::let_underscore_must_use, clippy::unused_result_ok)]";

/// Clippy has no lint for this, because the `Option` is used.
fn drops_awaited_error(code: &str) -> bool {
    tokens(code).windows(4).any(|window| window == ["await", ".", "ok", "("])
}

#[test]
fn the_service_drops_no_error() {
    let mut complaints = Vec::new();
    for folder in CRATES {
        for (file, text) in sources(&root().join(folder)) {
            let place = format!("{folder}/src/{}", file.display());
            if file.as_os_str() == "lib.rs" && !text.contains(LINTS) {
                complaints.push(format!("{place}: add {LINTS}"));
            }
            if drops_awaited_error(&text) {
                complaints.push(format!("{place}: add `inspect_err` before `ok`, to log it"));
            }
        }
    }
    assert!(complaints.is_empty(), "\n{}", complaints.join("\n"));
}

#[test]
fn a_dropped_error_is_found() {
    assert!(drops_awaited_error("store.get(&key)\n.await\n.ok()?"));
    assert!(!drops_awaited_error("store.get(&key).await.inspect_err(log).ok()?"));
    assert!(!drops_awaited_error("store.get(&key).await.ok_or(Absent)?"));
}
