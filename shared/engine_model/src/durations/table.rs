//! The built-in estimates: the rows of the providers' data files, and the generated ones of
//! `derived_aws.txt`.

use super::call_kind::CallKind;
use crate::provider_facts::ProviderFacts;
use crate::provider_facts::durations::{Removal, SlowCase, TagUpdate, Time, UsualDuration, parse};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

const DERIVED_TEXT: &str = include_str!("../../providers/derived_aws.txt");

static DERIVED: LazyLock<BTreeMap<&str, UsualDuration>> =
    LazyLock::new(|| derived_lines().filter_map(derived_row).collect());

/// The estimate for an update of tags alone, unless a row has another. It leaves time for the tags
/// to propagate.
const TAG_UPDATE: Duration = Duration::from_secs(2 * 60);

/// The circumstance in which a row applies.
#[derive(Clone, Copy, Debug)]
pub(super) enum Condition {
    /// The call sets or changes this attribute.
    Sets(&'static str),
    /// The object has this attribute set, whether or not the call changes it.
    Has(&'static str),
    /// The same plan deletes such an object somewhere.
    PlanRemoves(&'static Removal),
}

/// Everything that the tables say about one call.
#[derive(Clone, Debug, Default)]
pub(super) struct Listing {
    /// The estimate for any such call of the type.
    pub(super) usual: Option<Duration>,
    /// The longest estimate among the rows whose condition holds.
    pub(super) conditional: Option<Duration>,
    pub(super) depends_on_size: bool,
    /// The estimate for an update of tags alone, or `None` if that is like any other update.
    pub(super) tag_update: Option<Duration>,
    /// The type's own attributes whose update is as quick as one of tags.
    pub(super) quick_attributes: Vec<&'static str>,
}

/// Looks up a call. `holds` says whether a condition is true of it.
pub(super) fn lookup(ty: &str, kind: CallKind, holds: impl Fn(Condition) -> bool) -> Listing {
    let facts = ProviderFacts::for_type(ty);
    let suffixes = ty.match_indices('_').map(|(at, _)| format!("*{}", &ty[at..]));
    let prefixes = ty.rmatch_indices('_').map(|(at, _)| format!("{}_*", &ty[..at]));
    let by_pattern = suffixes.chain(prefixes).filter_map(|pattern| facts.durations.get(&pattern));
    let derived = if ty.starts_with("aws_") { DERIVED.get(ty) } else { None };
    // In order of precedence.
    let rows = Vec::from_iter(facts.durations.get(ty).into_iter().chain(by_pattern).chain(derived));
    let applying = facts
        .slow_cases
        .iter()
        .filter(|&case| case.types.contains(ty) && conditions(case).any(&holds));
    let slow = applying.filter_map(|case| kind.select(case.create, case.update, case.delete));
    let usual = rows.iter().find_map(|row| kind.select(row.create, row.update, row.delete));
    Listing {
        usual: usual.map(|time| time.0),
        conditional: slow.map(|time| time.0).max(),
        depends_on_size: rows.iter().any(|row| row.size),
        tag_update: match rows.iter().find_map(|row| row.tags) {
            None => Some(TAG_UPDATE),
            Some(TagUpdate::Takes(time)) => Some(time.0),
            Some(TagUpdate::Slow) => None,
        },
        quick_attributes: rows.into_iter().flat_map(|row| &row.quick).map(String::as_str).collect(),
    }
}

fn conditions(case: &'static SlowCase) -> impl Iterator<Item = Condition> {
    let sets = case.sets.iter().map(String::as_str).map(Condition::Sets);
    let has = case.has.iter().map(String::as_str).map(Condition::Has);
    sets.chain(has).chain(case.plan_removes.iter().map(Condition::PlanRemoves))
}

fn derived_lines() -> impl Iterator<Item = &'static str> {
    DERIVED_TEXT.lines().filter(|line| !line.starts_with('#'))
}

fn derived_row(line: &str) -> Option<(&str, UsualDuration)> {
    let mut words = line.split_whitespace();
    let ty = words.next()?;
    let mut row = UsualDuration::default();
    for column in [&mut row.create, &mut row.update, &mut row.delete] {
        *column = match words.next()? {
            "-" => None,
            duration => Some(Time(parse(duration)?)),
        };
    }
    row.tags = match words.next() {
        None => None,
        Some("tags=slow") => Some(TagUpdate::Slow),
        Some(_) => return None,
    };
    Some((ty, row))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_derived_line_parses_and_has_its_own_type() {
        assert_eq!(derived_lines().find(|line| derived_row(line).is_none()), None);
        assert_eq!(derived_lines().count(), DERIVED.len());
    }
}
