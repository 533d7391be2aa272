//! The JSON that each chat service takes. Text goes only into elements that are not parsed as
//! markup, so that it cannot become a link or a mention.

use super::ChatMessage;
use run_model::deployment::ChatService;
use serde_json::{Value, json};

/// The size limit of one line, in bytes after escaping. With it, the longest message stays below
/// Slack's limits and the 28 KB of Teams.
const MAX_LINE_BYTES: usize = 450;
/// Slack's limit for a header, in characters.
const MAX_HEADER_LENGTH: usize = 150;

impl ChatMessage {
    /// The body of the request to an incoming webhook.
    pub(crate) fn payload(&self, service: ChatService) -> String {
        match service {
            ChatService::Teams => self.for_teams().to_string(),
            // The enum is non-exhaustive, but Slack is its only other variant.
            _ => self.for_slack().to_string(),
        }
    }

    fn header(&self) -> &str {
        self.headline.as_ref().unwrap_or(&self.title)
    }

    fn body(&self) -> impl Iterator<Item = &String> {
        self.headline.iter().map(|_| &self.title).chain(&self.lines)
    }

    fn for_slack(&self) -> Value {
        let plain = |text: &str, limit| json!({"type": "plain_text", "text": line(text, limit, slack_entity), "emoji": false});
        let mut blocks =
            vec![json!({"type": "header", "text": plain(self.header(), MAX_HEADER_LENGTH)})];
        let section = |text: Value| json!({"type": "section", "text": text});
        blocks.extend(self.body().map(|text| section(plain(text, MAX_LINE_BYTES))));
        blocks.extend(self.link.iter().map(|(label, url)| {
            let url = line(&url.replace('|', "%7C"), usize::MAX, slack_entity);
            section(json!({"type": "mrkdwn", "text": format!("<{url}|{label}>"), "verbatim": true}))
        }));
        // Slack shows the top-level `text` in desktop and mobile notifications, and `blocks` in the
        // channel.
        let text = line(&self.summary(), MAX_LINE_BYTES, slack_entity);
        json!({"text": text, "mrkdwn": false, "unfurl_links": false, "blocks": blocks})
    }

    /// An Adaptive Card. Unlike a `TextBlock`, a `TextRun` does not render Markdown.
    fn for_teams(&self) -> Value {
        let block = |text: &str, weight: &str| {
            let text = line(text, MAX_LINE_BYTES, |_| None);
            let run = json!({"type": "TextRun", "text": text, "weight": weight});
            json!({"type": "RichTextBlock", "inlines": [run]})
        };
        let mut body = vec![block(self.header(), "Bolder")];
        body.extend(self.body().map(|text| block(text, "Default")));
        let open = |(label, url): &(String, String)| {
            json!({
                "type": "Action.OpenUrl",
                "title": label,
                "url": url,
            })
        };
        let card = json!({
            "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
            "type": "AdaptiveCard",
            "version": "1.2",
            "msteams": {"width": "Full"},
            "body": body,
            "actions": self.link.iter().map(open).collect::<Value>(),
        });
        let attachment =
            json!({"contentType": "application/vnd.microsoft.card.adaptive", "content": card});
        json!({"type": "message", "attachments": [attachment]})
    }
}

fn slack_entity(character: char) -> Option<&'static str> {
    match character {
        '&' => Some("&amp;"),
        '<' => Some("&lt;"),
        '>' => Some("&gt;"),
        _ => None,
    }
}

/// Text on one line, escaped, and cut to `limit` bytes.
fn line(text: &str, limit: usize, escape: fn(char) -> Option<&'static str>) -> String {
    const CUT: char = '…';
    let mut line = String::new();
    for character in text.chars() {
        let end = line.len();
        match escape(character) {
            Some(entity) => line.push_str(entity),
            None if is_layout(character) => line.push(' '),
            None => line.push(character),
        }
        if line.len() + CUT.len_utf8() > limit {
            line.truncate(end);
            line.push(CUT);
            break;
        }
    }
    line
}

/// Whether a character could fake another line, or reverse the text after it.
fn is_layout(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}
