//! Refuses a unit that uses a [withheld output](values::withheld).
//!
//! Terragrunt does not say which outputs a unit uses, and its `try` would hide a failure. So the
//! unit's files must name each output that they take from such a dependency.

use super::dependencies::Read;
use super::files::UnitFiles;
use std::collections::BTreeMap;
use std::path::PathBuf;
use values::withheld::{ADVICE, subject};

/// `labels` has the directory of each rendered dependency. Another label may mean any dependency.
pub(super) fn check(
    files: &UnitFiles,
    labels: &BTreeMap<&str, PathBuf>,
    read: &BTreeMap<PathBuf, Read>,
) -> Result<(), String> {
    let withheld = |Use { label, output }: Use<'_>| {
        let unit = labels.get(label).filter(|unit| read.contains_key(*unit));
        let outputs = read
            .iter()
            .filter(|(path, _)| unit.is_none_or(|unit| unit == *path))
            .flat_map(|(_, read)| &read.outputs);
        let mut used = outputs.filter(|(name, _)| output.is_none_or(|output| *output == ***name));
        used.find_map(|(_, value)| subject(value).map(str::to_owned))
    };
    for (name, lines) in files.code() {
        let code = lines.join("\n").replace("[\"", ".").replace("\"]", "");
        let references = code
            .split(|character: char| !character.is_alphanumeric() && !"._-".contains(character));
        if let Some(output) = references.filter_map(Use::from_reference).find_map(withheld) {
            return Err(format!("{} uses {output}, which is withheld. {ADVICE}", name.display()));
        }
    }
    Ok(())
}

struct Use<'a> {
    label: &'a str,
    /// `None` if the reference takes all outputs.
    output: Option<&'a str>,
}

impl<'a> Use<'a> {
    fn from_reference(reference: &'a str) -> Option<Use<'a>> {
        let parts: Vec<&str> = reference.trim_end_matches('.').split('.').collect();
        if let Some(at) = parts.iter().skip(1).position(|part| *part == "outputs") {
            return Some(Use { label: parts[at], output: parts.get(at + 2).copied() });
        }
        match parts[..] {
            // A file may be called `dependency.hcl`.
            [.., "dependency", label] if label != "hcl" => Some(Use { label, output: None }),
            _ => None,
        }
    }
}
