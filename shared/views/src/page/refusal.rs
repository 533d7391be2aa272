//! The error page for a request from a browser.

use super::decision::RunPage;
use super::document::{Sends, Updates, document};
use super::html::section;
use super::site::{ServedPage, Site};
use maud::{Markup, html};
use std::io::{self, Write};
use values::quote::percent_encoded;

const TITLE: &str = "Request failed · Plumbline";

/// Writes a page that says why a request failed. If the request was for a run, `back` adds a link
/// to that run's page, whose URL is the request's without its last path segment.
///
/// # Errors
/// If the writer fails.
pub fn write_refusal_page(
    why: &str,
    back: Option<RunPage<'_>>,
    out: &mut dyn Write,
) -> io::Result<()> {
    out.write_all(document(TITLE, Sends::Nothing, Updates::Never, &content(why, back)).as_bytes())
}

impl Site {
    /// Like [`write_refusal_page`], with the navigation.
    pub fn refusal_page(&self, why: &str, back: Option<RunPage<'_>>) -> ServedPage {
        self.page(TITLE, Sends::Nothing, &content(why, back))
    }
}

fn content(why: &str, back: Option<RunPage<'_>>) -> Markup {
    let reason = html! {
        p class="message bad" { (why) }
        @if let Some(RunPage { estate, run }) = back {
            p {
                a href={ "../" (percent_encoded(run)) "?estate=" (percent_encoded(estate)) } {
                    "Back to the run"
                }
            }
        }
    };
    html! {
        header { p class="brand" { "Plumbline" } h1 { "Request failed" } }
        main id="main" { (section("why", "Reason", reason)) }
    }
}
