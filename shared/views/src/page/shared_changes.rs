//! Finds the changes that are the same in several plans.

use crate::run_report::{ChangeReport, DiffRow, Fingerprints, Mark, PlanReport, RowValue};
use std::collections::BTreeMap;

/// One change that stands for the same change in several plans.
pub(super) struct SharedChange {
    /// The positions of the plans' estates.
    pub(super) estates: Vec<usize>,
    pub(super) change: ChangeReport,
}

/// Groups the changes that have equal fingerprints and also look alike. Each plan comes with the
/// position of its estate.
pub(super) fn find<'a>(
    plans: impl Iterator<Item = (usize, &'a PlanReport, &'a Fingerprints)>,
) -> Vec<SharedChange> {
    let mut groups = BTreeMap::<_, Vec<(usize, &ChangeReport)>>::new();
    for (estate, plan, fingerprints) in plans {
        for change in &plan.changes {
            let Some(fingerprint) = fingerprints.get(change) else { continue };
            let rows = change.rows.iter().filter(|row| !is_context(row)).cloned().collect();
            let essence = ChangeReport { rows, resource: None, ..change.clone() };
            let Ok(look) = serde_json::to_string(&essence) else { continue };
            groups.entry((look, fingerprint)).or_default().push((estate, change));
        }
    }
    groups
        .into_values()
        .filter_map(|group| {
            let (estates, changes): (Vec<_>, Vec<_>) = group.into_iter().unzip();
            let (first, others) = changes.split_first().filter(|(_, others)| !others.is_empty())?;
            let change = ChangeReport { rows: common_rows(first, others), ..(*first).clone() };
            Some(SharedChange { estates, change })
        })
        .collect()
}

/// Whether a row only shows what stays as it is, such as the object's ID.
fn is_context(row: &DiffRow) -> bool {
    row.mark == Mark::Same && !row.forces_replacement && !matches!(row.value, RowValue::Note(_))
}

/// The rows that hold for every estate. An attribute keeps its context only if that is the same in
/// all of them.
fn common_rows(first: &ChangeReport, others: &[&ChangeReport]) -> Vec<DiffRow> {
    let mut rows = Vec::new();
    for attribute in attributes(first) {
        let is_common =
            others.iter().all(|other| attributes(other).any(|candidate| candidate == attribute));
        rows.extend(attribute.iter().filter(|row| is_common || !is_context(row)).cloned());
    }
    if others.iter().any(|other| other.rows != first.rows) {
        rows.push(DiffRow::note("Unchanged values that differ are on the page of each run."));
    }
    rows
}

/// The rows of each top-level attribute and block.
fn attributes(change: &ChangeReport) -> impl Iterator<Item = &[DiffRow]> {
    change.rows.chunk_by(|_, next| next.depth > 0 || matches!(next.value, RowValue::Close(_)))
}
