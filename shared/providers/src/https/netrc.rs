//! Reads user names and passwords from `.netrc`.

use url::{Position, Url};

/// A parsed `.netrc`. It does not implement `Debug`, so that its passwords cannot be logged.
#[derive(Default)]
pub struct Netrc {
    entries: Vec<Entry>,
}

#[derive(Default)]
struct Entry {
    /// `None` for the `default` entry.
    machine: Option<String>,
    login: String,
    password: String,
}

impl Netrc {
    /// Parses a file's text, skipping unknown keywords.
    pub fn parse(text: &str) -> Netrc {
        let mut entries: Vec<Entry> = Vec::new();
        // A keyword's value may be on the next line.
        let mut keyword = None;
        let mut lines = text.lines();
        while let Some(line) = lines.next() {
            for word in line.split_whitespace() {
                match (keyword.take(), word, entries.last_mut()) {
                    (Some("machine"), _, _) => {
                        entries.push(Entry { machine: Some(word.to_owned()), ..Entry::default() });
                    }
                    (Some("login"), _, Some(entry)) => entry.login = word.to_owned(),
                    (Some("password"), _, Some(entry)) => entry.password = word.to_owned(),
                    (None, "machine" | "login" | "password" | "account", _) => keyword = Some(word),
                    (None, "default", _) => entries.push(Entry::default()),
                    (None, "macdef", _) => {
                        // A macro ends with an empty line.
                        lines.find(|line| line.is_empty());
                        break;
                    }
                    (None, _, _) if word.starts_with('#') => break,
                    _ => {}
                }
            }
        }
        Netrc { entries }
    }

    /// The user name and password for a URL. Returns `None` if they would cross a network
    /// unencrypted.
    pub fn credentials(&self, url: &Url) -> Option<(String, String)> {
        if url.scheme() != "https" && !matches!(url.host_str(), Some("127.0.0.1" | "localhost")) {
            return None;
        }
        let host = &url[Position::BeforeHost..Position::AfterPort];
        let is_host = |machine: &str| machine.eq_ignore_ascii_case(host);
        let entry = self
            .entries
            .iter()
            .find(|entry| entry.machine.as_deref().is_some_and(is_host))
            .or_else(|| self.entries.iter().find(|entry| entry.machine.is_none()))?;
        Some((entry.login.clone(), entry.password.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login_for(text: &str, url: &str) -> Option<String> {
        let (user, password) = Netrc::parse(text).credentials(&Url::parse(url).unwrap())?;
        Some(format!("{user}:{password}"))
    }

    #[test]
    fn a_host_gets_its_own_password_alone() {
        let text = "# machine c login no\nmachine a login ada password #1\nmacdef m\nmachine c\n\n\
                    machine b:8443\n  login\n  default account x password machine\n";
        assert_eq!(login_for(text, "https://A/x").unwrap(), "ada:#1");
        assert_eq!(login_for(text, "https://b:8443/x").unwrap(), "default:machine");
        for url in ["https://b/x", "https://c/x", "https://a.example.com/x", "http://a/x"] {
            assert_eq!(login_for(text, url), None, "{url}");
        }
        let text = format!("{text}default login any password one");
        assert_eq!(login_for(&text, "https://c/x").unwrap(), "any:one");
    }
}
