//! Formats a provisioner's output, or hides it.

use values::Marks;

/// Whether output is hidden, and why. A command that was given a secret could print it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Concealment {
    Shown,
    Sensitive,
    Ephemeral,
    Both,
}

impl Concealment {
    /// The concealment for a configuration with these marks.
    pub(crate) fn from_marks(marks: Marks) -> Concealment {
        match (marks.is_secret(), marks.is_ephemeral()) {
            (false, false) => Concealment::Shown,
            (true, false) => Concealment::Sensitive,
            (false, true) => Concealment::Ephemeral,
            (true, true) => Concealment::Both,
        }
    }

    /// The text that replaces each hidden line.
    fn text(self) -> Option<&'static str> {
        match self {
            Concealment::Shown => None,
            Concealment::Sensitive => Some("(output suppressed due to sensitive value in config)"),
            Concealment::Ephemeral => Some("(output suppressed due to ephemeral value in config)"),
            Concealment::Both => {
                Some("(output suppressed due to sensitive, ephemeral value in config)")
            }
        }
    }

    /// Shows one line of output. It is split at carriage returns too. Empty parts are dropped,
    /// unless the whole line is empty.
    pub(super) fn lines(self, written: &str, mut show: impl FnMut(&str)) {
        if let Some(text) = self.text() {
            return show(text);
        }
        let mut has_lines = false;
        for line in written.split(['\r', '\n']).map(str::trim_end).filter(|line| !line.is_empty()) {
            show(line);
            has_lines = true;
        }
        if !has_lines {
            show("");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(concealment: Concealment, written: &str) -> Vec<String> {
        let mut lines = Vec::new();
        concealment.lines(written, |line| lines.push(line.to_owned()));
        lines
    }

    #[test]
    fn carriage_returns_end_lines_and_an_empty_line_stays_one() {
        assert_eq!(shown(Concealment::Shown, "  a \rb\r"), ["  a", "b"]);
        assert_eq!(shown(Concealment::Shown, ""), [""]);
        assert_eq!(shown(Concealment::Shown, " \r\r"), [""]);
    }

    #[test]
    fn what_comes_of_marked_values_is_not_shown() {
        let both = Concealment::from_marks(Marks::SENSITIVE | Marks::EPHEMERAL);
        let line = "(output suppressed due to sensitive, ephemeral value in config)";
        assert_eq!(shown(both, "a\rb"), [line]);
    }
}
