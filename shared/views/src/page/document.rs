//! The HTML document around a page's content. It loads no external resources and runs only its own
//! script.

use super::html::visible;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("script.js");
/// `live.js` runs first, because it records the markup before the other script changes it.
const LIVE_SCRIPT: &str = concat!(include_str!("live.js"), include_str!("script.js"));

/// Whether a page replaces its content when the server has a newer version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Updates {
    Never,
    /// The page requests its own URL. Other pages have neither the script nor the permission for
    /// that.
    Live,
}

impl Updates {
    fn script(self) -> &'static str {
        match self {
            Updates::Never => SCRIPT,
            Updates::Live => LIVE_SCRIPT,
        }
    }
}

/// Whether a page may submit forms. This determines its security policies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sends {
    /// The page submits nothing.
    Nothing,
    /// The page may submit forms to its own origin.
    Form,
}

impl Sends {
    /// The content security policy, which allows only the page's own script and style. It is in the
    /// page, and a server may also send it as a header.
    pub fn content_policy(self) -> String {
        content_policy(self, Updates::Never)
    }

    /// The referrer policy, which never reveals the page's URL to another origin. A page with a
    /// form cannot use `no-referrer`: browsers would then send `Origin: null`, and the server needs
    /// the origin to check requests that lack `Sec-Fetch-Site`.
    pub fn referrer_policy(self) -> &'static str {
        match self {
            Sends::Nothing => "no-referrer",
            Sends::Form => "same-origin",
        }
    }
}

pub(super) fn content_policy(sends: Sends, updates: Updates) -> String {
    let forms = match sends {
        Sends::Nothing => "'none'",
        Sends::Form => "'self'",
    };
    let connections = match updates {
        Updates::Never => "",
        Updates::Live => "connect-src 'self'; ",
    };
    format!(
        "default-src 'none'; script-src '{}'; style-src '{}'; img-src data:; {connections}base-uri 'none'; form-action {forms}",
        hash(updates.script()),
        hash(STYLE)
    )
}

/// A complete page with `content` as its body.
pub(super) fn document(title: &str, sends: Sends, updates: Updates, content: &Markup) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(content_policy(sends, updates));
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta name="referrer" content=(sends.referrer_policy());
                meta name="robots" content="noindex";
                title { (visible(&html! { (title) })) }
                link rel="icon" href="data:,";
                style { (PreEscaped(STYLE)) }
            }
            body {
                a class="skip" href="#main" { "Skip to content" }
                (visible(content))
                script { (PreEscaped(updates.script())) }
            }
        }
    };
    page.into_string()
}

fn hash(text: &str) -> String {
    format!("sha256-{}", STANDARD.encode(Sha256::digest(text.as_bytes())))
}
