//! The arguments that a Terragrunt unit adds to Terraform's commands.

use language::variables::VariableArgument;
use std::num::NonZeroUsize;

/// Options that do not change what a deployment plans or applies.
const WITHOUT_EFFECT: [&str; 8] = [
    "auto-approve",
    "compact-warnings",
    "detailed-exitcode",
    "input",
    "lock",
    "lock-timeout",
    "no-color",
    "out",
];
/// Options whose value may be the next argument.
const WITH_VALUE: [&str; 6] =
    ["backend-config", "lock-timeout", "out", "parallelism", "var", "var-file"];

#[derive(Debug, Default, PartialEq)]
pub(super) struct PlanArguments {
    pub(super) variables: Vec<VariableArgument>,
    pub(super) parallelism: Option<NonZeroUsize>,
}

impl PlanArguments {
    pub(super) fn parse(arguments: &[String]) -> Result<PlanArguments, String> {
        let mut parsed = PlanArguments::default();
        for (name, value) in options(arguments) {
            match name {
                "var" => parsed.variables.push(VariableArgument::Assignment(value.to_owned())),
                "var-file" => parsed.variables.push(VariableArgument::File(value.into())),
                "parallelism" if value.parse::<NonZeroUsize>().is_ok() => {
                    parsed.parallelism = value.parse().ok();
                }
                "refresh" if value != "false" => {}
                name if WITHOUT_EFFECT.contains(&name) => {}
                name => {
                    return Err(format!(
                        "`extra_arguments` adds -{name}, which is not supported. Remove it"
                    ));
                }
            }
        }
        Ok(parsed)
    }
}

/// The values of `-backend-config` in the arguments of `init`.
pub(super) fn backend_config(arguments: &[String]) -> Vec<String> {
    options(arguments)
        .filter(|(name, _)| *name == "backend-config")
        .map(|(_, value)| value.to_owned())
        .collect()
}

/// Each option's name, without dashes, and its value.
fn options(arguments: &[String]) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = arguments.iter().map(String::as_str);
    std::iter::from_fn(move || {
        let option = rest.next()?.trim_start_matches('-');
        if let Some(name_and_value) = option.split_once('=') {
            return Some(name_and_value);
        }
        let value = if WITH_VALUE.contains(&option) { rest.next() } else { None };
        Some((option, value.unwrap_or("")))
    })
}
