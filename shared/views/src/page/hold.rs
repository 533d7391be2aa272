//! An estate's hold on the home page and on its own.

use super::html::{pill, section};
use crate::run_report::Tone;
use maud::{Markup, html};

/// The text of a hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShownHold {
    /// Why the estate is on hold, in a few words.
    pub cause: String,
    /// The sentences that say how to end the hold, with commands between backticks.
    pub exit: String,
}

impl ShownHold {
    pub(super) fn badge() -> Markup {
        pill(Tone::Waiting, "on hold")
    }

    pub(super) fn section(&self) -> Markup {
        let content = html! {
            p { "Cause: " (self.cause) ". No run applies without a person." }
            p {
                @for (index, part) in self.exit.split('`').enumerate() {
                    @if index % 2 == 1 { code { (part) } } @else { (part) }
                }
            }
        };
        section("hold", "This estate is on hold", content)
    }
}
