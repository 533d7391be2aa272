//! The product's names and versions, for output.

use crate::short_hash;

/// The product's name, for use in sentences.
pub const NAME: &str = "Plumbline";
/// The name of the CLI's executable.
pub const COMMAND: &str = "plumb";
/// The version of Terraform whose formats are written, for programs that check it.
pub const TERRAFORM_VERSION: &str = language::version::COMPATIBLE_TERRAFORM_VERSION;

/// The program that the CLI was started as. Tools such as tfcmt and Atlantis find the parts of a
/// plan by the lines that name it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Program {
    #[default]
    Plumbline,
    Terraform,
    OpenTofu,
}

impl Program {
    /// The program whose executable has this name.
    pub fn from_command(command: &str) -> Program {
        let mut others = [Program::Terraform, Program::OpenTofu].into_iter();
        others.find(|program| program.command() == command).unwrap_or_default()
    }

    /// Its name, for use in sentences.
    pub fn name(self) -> &'static str {
        match self {
            Program::Plumbline => NAME,
            Program::Terraform => "Terraform",
            Program::OpenTofu => "OpenTofu",
        }
    }

    /// The name of its executable.
    pub fn command(self) -> &'static str {
        match self {
            Program::Plumbline => COMMAND,
            Program::Terraform => "terraform",
            Program::OpenTofu => "tofu",
        }
    }
}

/// An estate's applied commit and its number of unapplied commits: `1a2b3c4, 2 commits behind`.
/// `None` if neither is known.
pub fn standing_line(applied: Option<&str>, title: Option<&str>, behind: usize) -> Option<String> {
    let mut commit = applied.map_or_else(|| "unknown".to_owned(), short_hash);
    commit.extend(title.map(|title| format!(" ({})", plain_line(title, SHORT_TITLE))));
    match behind {
        0 => applied.map(|_| commit),
        1 => Some(format!("{commit}, 1 commit behind")),
        _ => Some(format!("{commit}, {behind} commits behind")),
    }
}

/// The most characters of a commit's title in a list.
pub const SHORT_TITLE: usize = 50;

/// Text as one line of at most `longest` characters, with spaces in place of invisible ones.
pub fn plain_line(text: &str, longest: usize) -> String {
    let plain = |c: char| if crate::visible::is_misleading(c) || c.is_control() { ' ' } else { c };
    let mut line: String = text.chars().take(longest).map(plain).collect();
    if text.chars().nth(longest).is_some() {
        line.pop();
        line.push('…');
    }
    line
}
