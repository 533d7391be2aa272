//! Parses the transcripts of test cases. `tests/data/conformance/configurations.py` describes their
//! format.

#[derive(Default)]
pub(super) struct Case {
    pub(super) name: String,
    about: Vec<String>,
    pub(super) parts: Vec<Part>,
}

/// One element of a case. They are run in order.
pub(super) enum Part {
    File { name: String, text: String },
    Deleted { name: String },
    Step { command: String, expected: Vec<String> },
}

impl Case {
    /// Whether `plumb` is known to differ from Terraform in this case.
    pub(super) fn differs(&self) -> bool {
        self.about.iter().any(|line| line.starts_with("differs: "))
    }
}

/// Parses a file into the part that all its cases share, and the cases.
pub(super) fn read(text: &str) -> (Case, Vec<Case>) {
    let mut common = Case::default();
    let mut cases: Vec<Case> = Vec::new();
    for line in text.lines() {
        if let Some(name) = line.strip_prefix("=== ") {
            cases.push(Case { name: name.into(), ..Case::default() });
            continue;
        }
        let case = cases.last_mut().unwrap_or(&mut common);
        if let Some(name) = line.strip_prefix("--- ") {
            case.parts.push(match name.strip_suffix(" deleted") {
                Some(name) => Part::Deleted { name: name.into() },
                None => Part::File { name: name.into(), text: String::new() },
            });
        } else if let Some(command) = line.strip_prefix("$ ") {
            case.parts.push(Part::Step { command: command.into(), expected: Vec::new() });
        } else {
            match (case.parts.last_mut(), line.strip_prefix("> ")) {
                (Some(Part::Step { expected, .. }), Some(line)) => expected.push(line.into()),
                (Some(Part::File { text, .. }), _) => text.extend([line, "\n"]),
                (None, _) => case.about.push(line.into()),
                _ => assert!(line.is_empty(), "{}: {line:?} belongs to nothing", case.name),
            }
        }
    }
    (common, cases)
}
