//! Builds the frame: the changing lines below the permanent output.

use super::board::{Phase, Progressing};
use super::terminal::Size;
use crate::activity::duration;
use crate::visible::is_misleading;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// No frame is shown for this many milliseconds, so that short work does not flicker.
const FIRST_FRAME_DELAY: i64 = 400;
/// The maximum number of lines for running operations.
const RUNNING: usize = 10;
/// The full width of the progress bar, in columns.
const BAR: usize = 24;
/// A narrower bar is left out.
const MIN_BAR_WIDTH: usize = 8;
/// Columns left free at the end of a line, where a terminal echoes `^C`.
const MARGIN: usize = 3;

/// The lines of a frame, without control characters or colours. They fit the terminal's width and
/// half of its height.
pub fn frame(work: &Progressing, now: i64, size: Size) -> Vec<String> {
    let width = size.columns.saturating_sub(MARGIN);
    if now - work.since < FIRST_FRAME_DELAY || width < 20 || size.rows < 4 {
        return Vec::new();
    }
    let room = (size.rows / 2).max(1) - 1;
    let mut lines = Vec::new();
    let shown = if work.running.len() <= RUNNING.min(room) {
        work.running.len()
    } else {
        // One line says how many more there are.
        RUNNING.min(room).saturating_sub(1)
    };
    for running in work.running.iter().take(shown) {
        let tail = format!(": {} [{}]", running.verb, elapsed(running.since, now));
        lines.push(fitted("  ", &running.name, &tail, width));
    }
    if shown < work.running.len() && room > 0 {
        lines.push(fitted("  ", "", &format!("and {} more", work.running.len() - shown), width));
    }
    for waiting in work.waiting.iter().take(room.saturating_sub(lines.len())) {
        let on = match waiting.on.as_slice() {
            [first, rest @ ..] if !rest.is_empty() => format!("{first} and {} more", rest.len()),
            on => on.concat(),
        };
        lines.push(fitted("  ", &format!("{} waits for {on}", waiting.name), "", width));
    }
    lines.push(fitted("", "", &summary(work, now, width), width));
    lines
}

fn summary(work: &Progressing, now: i64, width: usize) -> String {
    let title = match work.phase {
        Phase::Planning => "Planning",
        Phase::Applying => "Applying",
    };
    let mut parts = vec![match work.total {
        Some(total) => format!("{} of {total} done", work.done),
        None => format!("{} read", work.done),
    }];
    let counted =
        [(work.running.len(), "running"), (work.to_begin, "pending"), (work.failed, "failed")];
    let counted = counted.into_iter().filter(|(count, _)| *count > 0);
    parts.extend(counted.map(|(count, label)| format!("{count} {label}")));
    let text = format!("{} [{}]", parts.join(", "), elapsed(work.since, now));
    // The bar's brackets and the spaces around them take four columns.
    let room = width.saturating_sub(title.len() + text.len() + 4);
    match work.total {
        Some(total) if room >= MIN_BAR_WIDTH => {
            format!("{title} [{}] {text}", bar(work.done, total, room.min(BAR)))
        }
        _ => format!("{title} {text}"),
    }
}

fn bar(done: usize, total: usize, length: usize) -> String {
    let filled = (length * done.min(total)).checked_div(total).unwrap_or(0);
    let head = if filled < length { ">" } else { "" };
    format!("{}{head}{}", "=".repeat(filled), " ".repeat((length - filled).saturating_sub(1)))
}

fn elapsed(since: i64, now: i64) -> String {
    duration((now - since).max(0) / 1000)
}

/// Joins the parts into a line of at most `width` columns, truncating first `middle` and then
/// `tail`. Control characters and invisible ones are shown as `?`, since they could affect the
/// terminal or hide other text.
pub fn fitted(head: &str, middle: &str, tail: &str, width: usize) -> String {
    let clean = |text: &str| -> String {
        text.chars().map(|c| if c.is_control() || is_misleading(c) { '?' } else { c }).collect()
    };
    let middle = clean(middle);
    let tail = clean(tail);
    let fixed = head.width() + tail.width();
    let middle = cut(&middle, width.saturating_sub(fixed));
    let room = width.saturating_sub(head.width() + middle.width());
    format!("{head}{middle}{}", cut(&tail, room))
}

/// Truncates a text to `width` columns, ending in `...` if anything is left out.
fn cut(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }
    let dots = ".".repeat(width.min(3));
    let mut remaining_width = width - dots.len();
    let mut out = String::new();
    for c in text.chars() {
        let columns = c.width().unwrap_or(0);
        if columns > remaining_width {
            break;
        }
        remaining_width -= columns;
        out.push(c);
    }
    out + &dots
}
