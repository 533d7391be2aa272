//! The built-in estimates: the curated rows of `table.txt`, which describes the format, and the generated ones of
//! `derived_aws.txt`.

use super::call_kind::CallKind;
use super::parse;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

const JUDGED_TEXT: &str = include_str!("table.txt");
const DERIVED_TEXT: &str = include_str!("derived_aws.txt");

static JUDGED: LazyLock<Table> = LazyLock::new(|| Table::parse(JUDGED_TEXT));
static DERIVED: LazyLock<Table> = LazyLock::new(|| Table::parse(DERIVED_TEXT));

/// The estimate for an update of tags alone, unless a row has another. It leaves time for the tags to propagate.
const TAG_UPDATE: Duration = Duration::from_secs(2 * 60);

/// The circumstance in which a row applies.
#[derive(Clone, Copy, Debug)]
pub(super) enum Condition {
    /// The call sets or changes this attribute.
    Sets(&'static str),
    /// The object has this attribute set, whether or not the call changes it.
    Has(&'static str),
    /// The same plan deletes such an object somewhere.
    PlanRemoves(Removal),
}

/// The delete of an object of a type. With an attribute, the object must have it set, and changing it counts too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Removal {
    pub(super) ty: &'static str,
    pub(super) attribute: Option<&'static str>,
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
    let prefixes = ty.rmatch_indices('_').map(|(at, _)| JUDGED.rows(&format!("{}_*", &ty[..at])));
    let rows = JUDGED.rows(ty).iter().chain(prefixes.flatten()).chain(DERIVED.rows(ty));
    // Partitioning keeps both lists of rows in order of precedence.
    let (general, conditional): (Vec<&Row>, Vec<&Row>) =
        rows.partition(|row| row.conditions.is_empty());
    let applying = conditional.iter().filter(|row| row.conditions.iter().any(|c| holds(*c)));
    Listing {
        usual: general.iter().find_map(|row| row.duration(kind)),
        conditional: applying.filter_map(|row| row.duration(kind)).max(),
        depends_on_size: general.iter().any(|row| row.depends_on_size),
        tag_update: match general.iter().find_map(|row| row.tags) {
            None => Some(TAG_UPDATE),
            Some(TagUpdate::Takes(duration)) => Some(duration),
            Some(TagUpdate::Slow) => None,
        },
        quick_attributes: general.iter().flat_map(|row| &row.quick_attributes).copied().collect(),
    }
}

/// The removals that some row depends on.
pub(super) fn removals() -> impl Iterator<Item = Removal> {
    let conditions = JUDGED.0.values().flatten().flat_map(|row| &row.conditions);
    conditions.filter_map(|condition| match condition {
        Condition::PlanRemoves(removal) => Some(*removal),
        Condition::Sets(_) | Condition::Has(_) => None,
    })
}

/// Rows by type or `prefix_*`.
struct Table(BTreeMap<&'static str, Vec<Row>>);

impl Table {
    fn parse(text: &'static str) -> Table {
        let mut table = BTreeMap::<_, Vec<_>>::new();
        for (pattern, row) in lines(text).filter_map(Row::parse) {
            table.entry(pattern).or_default().push(row);
        }
        Table(table)
    }

    fn rows(&self, pattern: &str) -> &[Row] {
        self.0.get(pattern).map_or(&[], Vec::as_slice)
    }
}

fn lines(text: &'static str) -> impl Iterator<Item = &'static str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

#[derive(Clone, Copy)]
enum TagUpdate {
    Takes(Duration),
    Slow,
}

#[derive(Default)]
struct Row {
    create: Option<Duration>,
    update: Option<Duration>,
    delete: Option<Duration>,
    /// The row applies if this is empty, or if one of the conditions holds.
    conditions: Vec<Condition>,
    depends_on_size: bool,
    tags: Option<TagUpdate>,
    quick_attributes: Vec<&'static str>,
}

impl Row {
    fn parse(line: &'static str) -> Option<(&'static str, Row)> {
        let mut words = line.split_whitespace();
        let pattern = words.next()?;
        let mut row = Row::default();
        for column in [&mut row.create, &mut row.update, &mut row.delete] {
            *column = match words.next()? {
                "-" => None,
                duration => Some(parse(duration)?),
            };
        }
        for option in words {
            let (name, value) = option.split_once('=').unwrap_or((option, ""));
            let values = value.split(',');
            match (name, value) {
                ("size", "") => row.depends_on_size = true,
                (_, "") => return None,
                ("tags", "slow") => row.tags = Some(TagUpdate::Slow),
                ("tags", _) => row.tags = Some(TagUpdate::Takes(parse(value)?)),
                ("quick", _) => row.quick_attributes.extend(values),
                ("sets", _) => row.conditions.extend(values.map(Condition::Sets)),
                ("has", _) => row.conditions.extend(values.map(Condition::Has)),
                ("plan-removes", _) => row.conditions.extend(values.map(plan_removes)),
                _ => return None,
            }
        }
        Some((pattern, row))
    }

    fn duration(&self, kind: CallKind) -> Option<Duration> {
        match kind {
            CallKind::Create => self.create,
            CallKind::Update => self.update,
            CallKind::Delete => self.delete,
            CallKind::Invoke => None,
        }
    }
}

fn plan_removes(text: &'static str) -> Condition {
    let (ty, attribute) = text.split_once('.').map_or((text, None), |(ty, a)| (ty, Some(a)));
    Condition::PlanRemoves(Removal { ty, attribute })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_parses_and_no_type_has_two_general_rows() {
        let mut all = lines(JUDGED_TEXT).chain(lines(DERIVED_TEXT));
        assert_eq!(all.find(|line| Row::parse(line).is_none()), None);
        for (pattern, rows) in JUDGED.0.iter().chain(&DERIVED.0) {
            assert!(rows.iter().filter(|row| row.conditions.is_empty()).count() <= 1, "{pattern}");
        }
    }

    #[test]
    fn every_judged_aws_type_exists() {
        let patterns = JUDGED.0.keys().copied().chain(removals().map(|removal| removal.ty));
        for pattern in patterns.filter(|pattern| pattern.starts_with("aws_")) {
            let exists = match pattern.strip_suffix('*') {
                Some(prefix) => DERIVED.0.keys().any(|ty| ty.starts_with(prefix)),
                None => DERIVED.0.contains_key(pattern),
            };
            assert!(exists, "{pattern}");
        }
    }
}
