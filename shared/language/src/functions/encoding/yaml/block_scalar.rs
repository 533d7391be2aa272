//! Reads literal (`|`) and folded (`>`) scalars.

use super::cursor::{Cursor, is_break, is_white};
use super::scalars::{Scalar, Style, fold};
use crate::functions::failure::Failure;

/// Reads from the `|` or `>`. `indent` is the first column inside the enclosing block entry.
pub(super) fn read(cursor: &mut Cursor, indent: usize) -> Result<Scalar, Failure> {
    let is_folded = cursor.take() == Some('>');
    let is_chomping = |c| matches!(c, '+' | '-');
    let chomping = cursor.take_if(is_chomping);
    let width = cursor.take_if(|c| matches!(c, '1'..='9')).and_then(|c| c.to_digit(10));
    let chomping = chomping.or_else(|| cursor.take_if(is_chomping));
    cursor.finish_line()?;
    // Terraform requires indentation even if the scalar is the whole document.
    let least = indent.max(1);
    let margin = match width {
        Some(width) => least + width as usize - 1,
        None => least.max(detect_margin(*cursor)?),
    };

    let can_fold = |line: &str| is_folded && line.starts_with(|c| !is_white(c));
    let mut text = String::new();
    let mut breaks = String::new();
    let mut previous = "";
    while let Some(line) = next_line(cursor, margin) {
        if !line.is_empty() {
            if can_fold(previous) && can_fold(line) {
                text.push_str(fold(&breaks));
            } else {
                text.push_str(&breaks);
            }
            text.push_str(line);
            breaks.clear();
            previous = line;
        }
        breaks.extend(cursor.take());
    }
    match chomping {
        Some('+') => text.push_str(&breaks),
        None if !text.is_empty() => text.extend(breaks.chars().next()),
        _ => {}
    }
    Ok(Scalar { text, style: Style::Block })
}

/// The widest indentation of the first line of text and the empty lines before it.
fn detect_margin(mut ahead: Cursor) -> Result<usize, Failure> {
    let blank = ahead.take_while(|c| c == ' ' || is_break(c));
    if ahead.peek() == Some('\t') {
        return Err(ahead.tab_error());
    }
    Ok(blank.split(is_break).map(str::len).max().unwrap_or_default())
}

/// Reads a line without its margin and its line break, unless the scalar ends before it.
fn next_line<'t>(cursor: &mut Cursor<'t>, margin: usize) -> Option<&'t str> {
    while cursor.column < margin && cursor.eat(' ') {}
    let belongs = is_break(cursor.peek()?) || cursor.column == margin;
    belongs.then(|| cursor.take_while(|c| !is_break(c)))
}
