//! Renders the run history of an estate.

use crate::run_table::ListedRun;
use engine_model::environment::clock::moment;
use engine_model::record_format::body::{Decided, JournalBody, JournalOutcome, Phase};
use engine_transaction::estate::RunHistory;
use serde_json::{Map, Value as Json, json};
use std::io::{self, Write};
use values::address::shown;

/// Converts a run from the estate's history to a row of `runs list`.
pub fn listed(run: &RunHistory) -> ListedRun {
    let changes = match &run.decision {
        Some(decision) => decided(&decision.decision, &decision.address),
        None => {
            let (recorded, other) = run.attempts.iter().flat_map(|attempt| &attempt.entries).fold(
                (0, 0),
                |(recorded, other), entry| match entry.outcome {
                    JournalOutcome::Recorded => (recorded + 1, other),
                    _ => (recorded, other + 1),
                },
            );
            match other {
                0 => format!("{recorded} recorded"),
                _ => format!("{recorded} recorded, {other} not recorded"),
            }
        }
    };
    ListedRun {
        run: run.run.to_string(),
        started: run.began(),
        by: principal(run),
        outcome: outcome(run).to_owned(),
        commit: commit(run).map(str::to_owned),
        changes,
        ..ListedRun::default()
    }
}

/// Writes all that is known of one run.
///
/// # Errors
/// If the writer fails.
pub fn write_run(run: &RunHistory, out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, "run          {}", run.run)?;
    writeln!(out, "started by   {}", principal(run))?;
    if let Some(decision) = &run.decision {
        writeln!(out, "decided      {}", moment(decision.decided))?;
        let address = shown(&decision.address);
        return writeln!(out, "decision     {}", decided(&decision.decision, &address));
    }
    if let Some(plan) = plan(run) {
        writeln!(out, "plan         {plan}")?;
    }
    let transaction = run.transaction.as_ref();
    let approved = transaction
        .and_then(|transaction| transaction.approved_by.as_ref())
        .or_else(|| run.attempts.iter().find_map(|a| a.approved_by.as_ref()));
    if let Some(approved) = approved {
        writeln!(out, "approved by  {approved}")?;
    }
    if let Some(commit) = commit(run) {
        writeln!(out, "commit       {commit}")?;
    }
    writeln!(out, "state        {}", outcome(run))?;
    if let Some(transaction) = transaction {
        writeln!(out, "attempts     {}", transaction.attempt)?;
    }
    for attempt in &run.attempts {
        write_attempt(attempt, out)?;
    }
    let begun = transaction.map_or(0, |transaction| transaction.attempt as usize);
    if begun > run.attempts.len() {
        let missing = begun - run.attempts.len();
        writeln!(
            out,
            "\n{missing} of its attempts left no apply log. Such an attempt is still running, made no change, or crashed."
        )?;
    }
    Ok(())
}

fn write_attempt(attempt: &JournalBody, out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "\nattempt {}, {} to {}",
        attempt.attempt,
        moment(attempt.started),
        moment(attempt.ended)
    )?;
    for entry in &attempt.entries {
        let deposed = entry.deposed.as_ref().map(|key| format!(" (deposed object {key})"));
        writeln!(
            out,
            "  {:<14}{}{}: {}",
            entry.action.join("/"),
            shown(&entry.address),
            deposed.unwrap_or_default(),
            match entry.outcome {
                JournalOutcome::Begun => "started, but no result was recorded",
                JournalOutcome::Recorded => "recorded",
                JournalOutcome::Failed if entry.action == ["invoke"] => "failed",
                JournalOutcome::Failed => "failed; the remaining object is recorded",
                JournalOutcome::Unfinished =>
                    "interrupted during the provider call; the next attempt resumes it",
                JournalOutcome::InDoubt => "in doubt: the result could not be determined",
                JournalOutcome::Stray =>
                    "stored as a conflicting result, because another run had changed the record",
                JournalOutcome::Unrecorded => "not recorded, because the write to the store failed",
            }
        )?;
    }
    if !attempt.outputs.is_empty() {
        writeln!(out, "  outputs       {}", attempt.outputs.join(", "))?;
    }
    Ok(())
}

/// All runs as JSON.
pub fn list_json(runs: &[RunHistory]) -> Json {
    json!({ "format_version": "1.0", "runs": runs.iter().map(run_json).collect::<Vec<_>>() })
}

/// One run as JSON.
pub fn run_json(run: &RunHistory) -> Json {
    let mut object = Map::new();
    object.insert("run".into(), run.run.as_str().into());
    object.insert("principal".into(), principal(run).into());
    object.insert("state".into(), state(run).into());
    object.insert("outcome".into(), outcome(run).into());
    object.insert("commit".into(), commit(run).into());
    object.insert("began".into(), run.began().map_or(Json::Null, |began| moment(began).into()));
    if let Some(plan) = plan(run) {
        object.insert("plan".into(), plan.into());
    }
    if let Some(transaction) = &run.transaction {
        let approved = transaction.approved_by.as_ref().map(|by| by.as_str());
        object.insert("approved_by".into(), json!(approved));
        object.insert("attempts_begun".into(), transaction.attempt.into());
        object.insert("lease_until".into(), moment(transaction.lease_until).into());
    }
    if let Some(decision) = &run.decision {
        object.insert("address".into(), decision.address.clone().into());
        object.insert("decision".into(), json!(decision.decision));
    }
    if !run.attempts.is_empty() {
        let attempts = run.attempts.iter().map(|attempt| {
            let mut attempt = json!(attempt);
            if let Some(fields) = attempt.as_object_mut() {
                // These fields matter only to the store.
                fields.remove("format");
                fields.remove("write_id");
            }
            attempt
        });
        object.insert("attempts".into(), attempts.collect());
    }
    Json::Object(object)
}

fn plan(run: &RunHistory) -> Option<&str> {
    let transaction = run.transaction.as_ref().map(|transaction| transaction.plan.as_str());
    transaction.or_else(|| run.attempts.first().map(|attempt| attempt.plan.as_str()))
}

fn principal(run: &RunHistory) -> String {
    let transaction = run.transaction.as_ref().map(|transaction| &transaction.principal);
    let attempt = run.attempts.first().map(|attempt| &attempt.principal);
    let decision = run.decision.as_ref().map(|decision| &decision.principal);
    transaction.or(attempt).or(decision).map_or_else(String::new, ToString::to_string)
}

fn commit(run: &RunHistory) -> Option<&str> {
    run.attempts.first()?.commit()
}

/// The outcome of a run. Its phase does not show this, because a failed apply is `done` too.
fn outcome(run: &RunHistory) -> &'static str {
    let last = run.attempts.last();
    let has_unrecorded = || {
        last.is_some_and(|attempt| {
            attempt.entries.iter().any(|entry| entry.outcome != JournalOutcome::Recorded)
        })
    };
    match run.transaction.as_ref().map(|transaction| transaction.phase) {
        None if run.decision.is_some() => "decided",
        // It is running, has paused or has died. Only a later run can establish which.
        Some(Phase::Claiming | Phase::Executing) => "unfinished",
        Some(Phase::Waiting) => "postponed",
        Some(Phase::Rejected) => "rejected",
        Some(Phase::Fenced) => "interrupted",
        Some(Phase::Done) | None => match last.and_then(JournalBody::succeeded) {
            Some(true) => "applied",
            Some(false) => "failed",
            None if has_unrecorded() => "failed",
            None => "ended",
        },
    }
}

fn state(run: &RunHistory) -> String {
    match (&run.transaction, &run.decision) {
        (Some(transaction), _) => transaction.phase.to_string(),
        (None, Some(_)) => "decided".to_owned(),
        // Its transaction was cleaned up, which happens only after it has ended.
        (None, None) => "ended".to_owned(),
    }
}

fn decided(decision: &Decided, address: &str) -> String {
    match decision {
        Decided::AdoptStray(run) => format!("adopted the result of run {run} for {address}"),
        Decided::AdoptFile(file) => format!("adopted the result in {file} for {address}"),
        Decided::AdoptObject(id) => format!("adopted the object {id:?} as {address}"),
        Decided::DismissStray(run) => format!("dismissed the result of run {run} for {address}"),
        Decided::DismissDoubt => format!("dismissed the in-doubt create of {address}"),
        Decided::PushState(file) => format!("pushed the state {file}"),
    }
}
