//! Parses flags as Terraform does: one dash or two, `-name=value` or `-name value`, and `=true` or
//! `=false` on boolean flags. Flags end at the first word without a dash.

use language::syntax::suggest;

/// The name and kind of a command's flag.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Flag {
    /// A boolean flag.
    Switch(&'static str),
    /// A boolean flag that also accepts this word as its value.
    SwitchOr(&'static str, &'static str),
    /// A flag with a value.
    Value(&'static str),
    /// A boolean flag of Terraform's that has no effect. It is accepted so that scripts keep
    /// working.
    Ignored(&'static str),
    /// Like [`Flag::Ignored`], with a value.
    IgnoredValue(&'static str),
    /// A flag of Terraform's that is refused as unsupported.
    Unsupported(&'static str),
}

impl Flag {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Flag::Switch(n)
            | Flag::SwitchOr(n, _)
            | Flag::Value(n)
            | Flag::Ignored(n)
            | Flag::IgnoredValue(n)
            | Flag::Unsupported(n) => n,
        }
    }
}

/// The command line is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum UsageError {
    NotUtf8,
    UnknownGlobal {
        flag: String,
    },
    Undefined {
        flag: String,
        /// A flag with a similar name, to suggest.
        similar: Option<&'static str>,
    },
    MissingValue {
        flag: String,
    },
    NotABool {
        flag: String,
        value: String,
    },
    Unsupported {
        flag: String,
    },
    /// Any other problem, such as an invalid combination of flags or arguments.
    Other {
        summary: String,
        detail: String,
    },
}

const GOES_FIRST: &str = "This option goes before the command";

impl UsageError {
    pub(crate) fn other(summary: &str, detail: impl Into<String>) -> UsageError {
        UsageError::Other { summary: summary.into(), detail: detail.into() }
    }

    /// The summary and detail for a diagnostic.
    pub(crate) fn parts(&self) -> (String, String) {
        let flags = |detail: String| ("Failed to parse command-line flags".to_owned(), detail);
        match self {
            UsageError::NotUtf8 => flags("an argument is not valid UTF-8".into()),
            UsageError::UnknownGlobal { flag } => (
                "Invalid global option".into(),
                format!(
                    "{flag:?} is not a global option. Only -chdir=DIR, -estate=NAME, -help and -version go before the command; put other options after it."
                ),
            ),
            UsageError::Undefined { flag, similar } => {
                if let Some(reason) = unsupported_feature(flag) {
                    return (format!("Unsupported option: -{flag}"), reason.to_owned());
                }
                let hint = match (flag.as_str(), similar) {
                    ("chdir", _) => format!("\n\n{GOES_FIRST}: plumb -chdir=DIR COMMAND"),
                    ("estate", _) => format!("\n\n{GOES_FIRST}: plumb -estate=NAME COMMAND"),
                    (_, Some(similar)) => format!("\n\nDid you mean -{similar}?"),
                    (_, None) => String::new(),
                };
                flags(format!("flag provided but not defined: -{flag}{hint}"))
            }
            UsageError::MissingValue { flag } => flags(format!("flag needs an argument: -{flag}")),
            UsageError::NotABool { flag, value } => {
                flags(format!("invalid boolean value {value:?} for -{flag}: parse error"))
            }
            UsageError::Unsupported { flag } => (
                format!("Unsupported option: -{flag}"),
                format!(
                    "Plumbline does not support Terraform's -{flag} option for this command. Nothing was changed."
                ),
            ),
            UsageError::Other { summary, detail } => (summary.clone(), detail.clone()),
        }
    }
}

/// Why no command has this flag of Terraform or OpenTofu, and what to use instead.
fn unsupported_feature(flag: &str) -> Option<&'static str> {
    match flag {
        "policies" => Some(
            "Plumbline does not evaluate the policies of HCP Terraform. Remove the option. To check plans, give the estate a policy in plumb.toml.",
        ),
        "json-into" => Some(
            "Plumbline does not support OpenTofu's -json-into option. Use -json, and redirect standard output to the file.",
        ),
        "lint" => Some("Plumbline does not have OpenTofu's linter. Remove the option."),
        "oci-mirror" => Some(
            "Plumbline does not install providers from OCI registries. Use -net-mirror or -fs-mirror.",
        ),
        _ => None,
    }
}

/// A command's parsed flags and positional arguments.
#[derive(Clone, Debug, Default)]
pub(crate) struct Flags {
    given: Vec<(&'static str, String)>,
    /// The names of the given flags that have no effect.
    pub(crate) ignored: Vec<&'static str>,
    /// The arguments after the flags.
    pub(crate) positional: Vec<String>,
}

/// Boolean flags that Terraform accepts anywhere, even after positional arguments.
const ANYWHERE: [&str; 2] = ["no-color", "compact-warnings"];

impl Flags {
    /// Parses a command's arguments, given the flags that it has.
    ///
    /// # Errors
    /// If a flag is unknown or unsupported, or its value is missing or not a valid boolean.
    pub(crate) fn parse(arguments: &[String], known_flags: &[Flag]) -> Result<Flags, UsageError> {
        let mut flags = Flags::default();
        let anywhere = |argument: &str| {
            let name =
                ANYWHERE.into_iter().find(|name| argument.strip_prefix('-') == Some(name))?;
            known_flags.iter().any(|known_flag| known_flag.name() == name).then_some(name)
        };
        flags
            .given
            .extend(arguments.iter().filter_map(|a| Some((anywhere(a)?, "true".to_owned()))));
        let mut arguments = arguments.iter().filter(|argument| anywhere(argument).is_none());
        while let Some(argument) = arguments.next() {
            let stripped = argument.strip_prefix("--").or_else(|| argument.strip_prefix('-'));
            let text = match stripped {
                Some("") if argument == "--" => {
                    flags.positional.extend(arguments.by_ref().cloned());
                    break;
                }
                Some(text) if !text.is_empty() => text,
                _ => {
                    flags.positional.push(argument.clone());
                    flags.positional.extend(arguments.by_ref().cloned());
                    break;
                }
            };
            let (name, value) = match text.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (text, None),
            };
            let flag = || name.to_owned();
            let Some(definition) = known_flags.iter().find(|known_flag| known_flag.name() == name)
            else {
                return Err(UsageError::Undefined {
                    flag: flag(),
                    similar: similar(name, known_flags),
                });
            };
            match *definition {
                Flag::SwitchOr(name, word) if value.as_deref() == Some(word) => {
                    flags.given.push((name, word.to_owned()));
                }
                Flag::Switch(name) | Flag::SwitchOr(name, _) | Flag::Ignored(name) => {
                    let value = value.unwrap_or_else(|| "true".to_owned());
                    let on = parse_bool(&value)
                        .ok_or_else(|| UsageError::NotABool { flag: flag(), value })?;
                    match definition {
                        Flag::Ignored(_) => flags.ignored.push(name),
                        _ => flags.given.push((name, on.to_string())),
                    }
                }
                Flag::Value(name) | Flag::IgnoredValue(name) => {
                    let value = value
                        .or_else(|| arguments.next().cloned())
                        .ok_or_else(|| UsageError::MissingValue { flag: flag() })?;
                    match definition {
                        Flag::IgnoredValue(_) => flags.ignored.push(name),
                        _ => flags.given.push((name, value)),
                    }
                }
                Flag::Unsupported(_) => return Err(UsageError::Unsupported { flag: flag() }),
            }
        }
        Ok(flags)
    }

    /// The value of a boolean flag, or `default` if it was not given.
    pub(crate) fn switch(&self, name: &str, default: bool) -> bool {
        self.value(name).map_or(default, |value| value == "true")
    }

    /// The last value of a flag.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        self.given.iter().rev().find(|(flag, _)| *flag == name).map(|(_, value)| value.as_str())
    }

    /// The names of the flags that were given.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.given.iter().map(|(name, _)| *name)
    }

    /// Every value of these flags, in the order of the command line.
    pub(crate) fn all<'f>(
        &'f self,
        names: &'f [&str],
    ) -> impl Iterator<Item = (&'static str, &'f str)> {
        self.given
            .iter()
            .filter(|(name, _)| names.contains(name))
            .map(|(name, value)| (*name, value.as_str()))
    }

    /// Checks the number of positional arguments. `detail` explains the correct usage.
    ///
    /// # Errors
    /// If there are more than `most`.
    pub(crate) fn at_most(&self, most: usize, detail: &str) -> Result<(), UsageError> {
        let extra = self.positional.get(most..).unwrap_or_default();
        if extra.is_empty() {
            return Ok(());
        }
        // If the command takes no arguments, moving an option would not help.
        let misplaced =
            extra.iter().find(|word| most > 0 && word.len() > 1 && word.starts_with('-'));
        let detail = match misplaced {
            Some(flag) => {
                // The value may be a secret.
                let name = flag.split('=').next().unwrap_or_default();
                format!("{detail} Put {name} before the arguments.")
            }
            None => detail.to_owned(),
        };
        Err(UsageError::other("Too many command line arguments", detail))
    }
}

/// The supported flag that `name` may be a typo of.
fn similar(name: &str, known_flags: &[Flag]) -> Option<&'static str> {
    let names = known_flags
        .iter()
        .filter(|flag| matches!(flag, Flag::Switch(_) | Flag::SwitchOr(..) | Flag::Value(_)))
        .map(|flag| flag.name());
    suggest(name, names.filter(|candidate| candidate.chars().next() == name.chars().next()))
}

fn parse_bool(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{Flag, Flags};

    #[test]
    fn no_color_stands_anywhere_and_other_flags_before_the_arguments() {
        let known_flags = [Flag::Switch("json"), Flag::Switch("no-color")];
        let parse = |words: &[&str]| {
            let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            Flags::parse(&words, &known_flags).unwrap()
        };
        let flags = parse(&["-json", "a.tfplan", "-no-color"]);
        assert!(flags.switch("no-color", false) && flags.switch("json", false));
        assert_eq!(flags.positional, ["a.tfplan"]);
        assert_eq!(parse(&["a.tfplan", "-json"]).positional, ["a.tfplan", "-json"]);
    }
}
