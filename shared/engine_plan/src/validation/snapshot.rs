use engine_model::verdict::{Outcome, Stage, Verdict};
use engine_transaction::estate::{Estate, EstateHeader, EstateReading};
use records::Version;
use std::collections::BTreeSet;
use values::address::ResourceInstance;
use values::remedy::PLUMB;

fn remedy() -> String {
    format!("run `{PLUMB} plan` again to use the current records")
}

/// Checks whether the records changed during planning. It costs one request, and reads the records
/// again only if the estate's header shows that another run may have written.
pub async fn check_snapshot(estate: &Estate, before: &EstateReading) -> Vec<Verdict> {
    let Some(header_before) = &before.header else {
        let message = "the estate has no records yet; there is nothing to compare";
        return vec![Verdict::new(Stage::Snapshot, Outcome::NotChecked, message)];
    };
    let not_checked = |error: String| {
        let message = format!("the records could not be read again after planning: {error}");
        vec![Verdict::new(Stage::Snapshot, Outcome::Warn, message).remedy(remedy())]
    };
    let now = match estate.read_header().await {
        Ok(now) => now,
        Err(error) => return not_checked(error.to_string()),
    };
    if let Some(now) = &now
        && !needs_second_reading(header_before, now)
    {
        return vec![still(header_before.serial)];
    }
    if now.is_none() {
        return compare_snapshot(before, &EstateReading::default());
    }
    match estate.read().await {
        Ok(after) => compare_snapshot(before, &after),
        Err(error) => not_checked(error.to_string()),
    }
}

fn needs_second_reading(before: &EstateHeader, after: &EstateHeader) -> bool {
    before.lineage != after.lineage
        || before.serial != after.serial
        || !before.under_way.is_empty()
        || !after.under_way.is_empty()
}

fn still(serial: u64) -> Verdict {
    let message = format!("the records did not change during planning (serial {serial})");
    Verdict::new(Stage::Snapshot, Outcome::Pass, message)
}

/// Compares two readings: lineage first, then serial, then revisions.
pub fn compare_snapshot(before: &EstateReading, after: &EstateReading) -> Vec<Verdict> {
    let Some(t0) = &before.header else {
        let message = "the estate had no records when planning began; there is nothing to compare";
        return vec![Verdict::new(Stage::Snapshot, Outcome::NotChecked, message)];
    };
    let warn =
        |message: String| Verdict::new(Stage::Snapshot, Outcome::Warn, message).remedy(remedy());
    let Some(t1) = &after.header else {
        return vec![warn(format!(
            "the estate's records were removed during planning: it had lineage {} and {} instances",
            t0.lineage.0,
            before.state.instances.len()
        ))];
    };
    if t0.lineage != t1.lineage {
        let message = "the estate's records were replaced by another estate's during planning";
        return vec![warn(message.into()).compared(&t0.lineage.0, &t1.lineage.0)];
    }
    let addresses: BTreeSet<&ResourceInstance> =
        before.records.keys().chain(after.records.keys()).collect();
    let mut verdicts = Vec::new();
    for address in addresses {
        let (version, planned) = before.version_and_revision(address);
        let (now, actual) = after.version_and_revision(address);
        if version == now || planned == actual {
            continue;
        }
        let by = match after.records.get(address) {
            Some(facts) => {
                format!("by run {} ({})", facts.written_by.run, facts.written_by.principal)
            }
            None => "by an unknown run".to_owned(),
        };
        let event = if planned.0.is_empty() {
            "the record was created during planning"
        } else if actual.0.is_empty() {
            "the record was removed during planning"
        } else {
            "the record was changed during planning"
        };
        verdicts.push(warn(format!("{event}, {by}")).on(address));
    }
    if verdicts.is_empty() {
        if t0.serial == t1.serial && !versions_moved(before, after) {
            return vec![still(t0.serial)];
        }
        let message = format!(
            "other runs were active (serial {} before, {} now), but changed no record during planning",
            t0.serial, t1.serial
        );
        verdicts.push(Verdict::new(Stage::Snapshot, Outcome::Pass, message));
    }
    verdicts
}

fn versions_moved(before: &EstateReading, after: &EstateReading) -> bool {
    let versions = |reading: &EstateReading| -> Vec<Version> {
        reading.records.values().map(|facts| facts.version.clone()).collect()
    };
    versions(before) != versions(after)
}
