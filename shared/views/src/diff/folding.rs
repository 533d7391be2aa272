//! Makes room for the changed rows of a difference that is too long to show.

use super::row::{DiffRow, KNOWN_AFTER_APPLY, Mark, Part, RowValue};
use std::borrow::Cow;

/// A nested value of at most this many rows is never folded.
const SHORT_VALUE: usize = 10;

/// Folds the context of the changes if there are more than `limit` rows. The context is unchanged
/// lines, unchanged nested values, and the old content of values that become unknown.
pub(crate) fn fold_context(rows: &[DiffRow], limit: usize) -> Cow<'_, [DiffRow]> {
    if rows.len() <= limit || rows.iter().all(|row| row.mark == Mark::Same) {
        return Cow::Borrowed(rows);
    }
    let mut folded = Vec::new();
    let mut rest = rows;
    while let Some(first) = rest.first() {
        let lines: Vec<usize> = rest.iter().map_while(unchanged_lines).collect();
        let consumed = if lines.len() > 1 {
            let value = RowValue::Hidden(lines.iter().sum(), Part::Line);
            folded.push(DiffRow { value, ..first.clone() });
            lines.len()
        } else if let Some((close, note)) = foldable_value(rest) {
            let note = DiffRow { depth: first.depth + 1, ..DiffRow::note(note) };
            folded.extend([first.clone(), note, rest[close].clone()]);
            close + 1
        } else {
            folded.push(first.clone());
            1
        };
        rest = &rest[consumed..];
    }
    Cow::Owned(folded)
}

/// The number of unchanged lines that a row stands for.
fn unchanged_lines(row: &DiffRow) -> Option<usize> {
    match (row.mark, &row.value) {
        (Mark::Same, RowValue::Line(_)) => Some(1),
        (Mark::Same, RowValue::Hidden(count, Part::Line)) => Some(*count),
        _ => None,
    }
}

/// If the first row opens a long value that is only context, the index of the row that closes it
/// and a note to show instead of its content.
fn foldable_value(rows: &[DiffRow]) -> Option<(usize, &'static str)> {
    let open = rows.first().filter(|row| matches!(row.value, RowValue::Open(_)))?;
    let close = 1 + rows[1..].iter().position(|row| row.depth <= open.depth)?;
    let becomes_unknown = rows.get(close + 1).is_some_and(|next| {
        (next.depth, &next.name) == (open.depth, &open.name)
            && matches!(&next.value, RowValue::Text(text) if text == KNOWN_AFTER_APPLY)
    });
    if close <= SHORT_VALUE {
        None
    } else if rows[..close].iter().all(|row| row.mark == Mark::Same) {
        Some((close, "The unchanged value is omitted."))
    } else {
        (open.mark == Mark::Remove && becomes_unknown)
            .then_some((close, "The old value is omitted."))
    }
}
