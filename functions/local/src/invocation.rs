//! Splits the command line into global options, the command's name and its unparsed arguments.

use crate::command_table;
use crate::environment::ProcessEnvironment;
use crate::flags::UsageError;
use std::ffi::OsString;
use std::path::PathBuf;

/// A command with its arguments.
#[derive(Debug, Default)]
pub(crate) struct Invocation {
    /// The words of the command's name. Empty if no command was given.
    pub(crate) command: Vec<String>,
    /// The command's flags and arguments. Those from `TF_CLI_ARGS` come first.
    pub(crate) arguments: Vec<String>,
    /// The value of `-chdir`.
    pub(crate) directory: Option<PathBuf>,
    /// The value of `-estate`.
    pub(crate) estate: Option<String>,
    /// Whether `-version` was given. As in Terraform, the command is then `version`.
    pub(crate) version: bool,
    /// Whether `-help` was given, with or without a command.
    pub(crate) help: bool,
}

impl Invocation {
    /// Parses the program's arguments, and adds those from `TF_CLI_ARGS`.
    ///
    /// # Errors
    /// If an argument is not UTF-8, or a flag before the command is unknown.
    pub(crate) fn parse(
        arguments: Vec<OsString>,
        environment: &ProcessEnvironment,
    ) -> Result<Invocation, UsageError> {
        let arguments: Vec<String> = arguments
            .into_iter()
            .map(|argument| argument.into_string().map_err(|_| UsageError::NotUtf8))
            .collect::<Result<_, _>>()?;
        let mut invocation = Invocation::default();
        let mut options = arguments.iter().take_while(|argument| *argument != "--");
        invocation.version = options.any(|argument| is_version(argument));
        let mut arguments = arguments.into_iter().peekable();
        while let Some(argument) = arguments.next_if(|argument| argument.starts_with('-')) {
            let flag = argument.trim_start_matches('-');
            match flag {
                "help" | "h" => invocation.help = true,
                "version" | "v" if invocation.version => {}
                "install-autocomplete" | "uninstall-autocomplete" => {
                    invocation.command = vec![flag.to_owned()];
                    return Ok(invocation);
                }
                _ => match flag.split_once('=') {
                    Some(("chdir", directory)) => invocation.directory = Some(directory.into()),
                    Some(("estate", name)) => invocation.estate = Some(name.into()),
                    _ if invocation.version => invocation.arguments.push(argument),
                    _ => return Err(UsageError::UnknownGlobal { flag: argument }),
                },
            }
        }
        if invocation.version && arguments.peek().is_none_or(|command| command != "version") {
            invocation.command.push("version".to_owned());
            return Ok(invocation);
        }
        let Some(command) = arguments.next() else { return Ok(invocation) };
        let is_group = command_table::is_group(&command);
        invocation.command.push(command);
        if is_group {
            invocation.command.extend(arguments.next_if(|argument| !argument.starts_with('-')));
        }
        let specific = format!("TF_CLI_ARGS_{}", invocation.command.join("_").replace('-', "_"));
        for text in [environment.get("TF_CLI_ARGS"), environment.get(&specific)] {
            invocation.arguments.extend(words(text.unwrap_or_default()));
        }
        let is_help = |a: &str| matches!(a, "-help" | "--help" | "-h");
        for argument in arguments {
            if is_help(&argument) {
                invocation.help = true;
            } else if !(invocation.version && is_version(&argument)) {
                invocation.arguments.push(argument);
            }
        }
        Ok(invocation)
    }

    /// The command's name, such as `state list`.
    pub(crate) fn name(&self) -> String {
        self.command.join(" ")
    }
}

fn is_version(argument: &str) -> bool {
    matches!(argument, "-version" | "--version" | "-v" | "--v")
}

/// Splits text into words as Terraform splits `TF_CLI_ARGS`. Unlike in a shell, `#` starts no
/// comment, and a backslash within double quotes escapes any character.
pub(crate) fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match (c, quote) {
            ('\\', None | Some('"')) => word.get_or_insert_default().extend(chars.next()),
            (c, Some(q)) if c == q => quote = None,
            (c, Some(_)) => word.get_or_insert_default().push(c),
            ('"' | '\'', None) => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (c, None) if c.is_whitespace() => words.extend(word.take()),
            (c, None) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}
