//! `plumb completions`: the completion scripts, and the hidden command that they call.

use super::Session;
use crate::command_table::{self, Candidates, Command, FlagEntry, GLOBAL};
use crate::environment::ProcessEnvironment;
use crate::flags::Flag;
use crate::invocation::{Invocation, words};
use crate::reporter::{OutputOptions, to_stderr};
use crate::whole_file::{self, Readers};
use records::Opening;
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The hidden command that completion scripts call. Its argument is the line up to the cursor.
pub(crate) const COMPLETE: &str = "__complete";

/// The time limit for reading candidates from the record store.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

const BASH: &str = r#"# bash completion for plumb
_plumb() {
    local line word kept IFS=$'\n'
    line=${COMP_LINE:0:COMP_POINT}
    word=${line##*[[:space:]]}
    # What stands before these characters, bash keeps.
    kept=${word%"${word##*[=:]}"}
    COMPREPLY=()
    while IFS= read -r word; do
        case $word in
        :files) COMPREPLY+=($(compgen -f -- "${line##*[[:space:]=]}")); compopt -o filenames ;;
        :directories) COMPREPLY+=($(compgen -d -- "${line##*[[:space:]=]}")); compopt -o filenames ;;
        *)
            word=${word%%$'\t'*}
            word=${word#"$kept"}
            case $word in *[\"\[\ \&\$]*) word=$(printf %q "$word") ;; *=) compopt -o nospace ;; esac
            COMPREPLY+=("$word")
            ;;
        esac
    done < <(plumb __complete "$line" 2>/dev/null)
}
complete -F _plumb plumb
"#;

const ZSH: &str = r#"#compdef plumb
_plumb() {
    local line
    local -a candidates
    for line in "${(@f)$(plumb __complete "$LBUFFER" 2>/dev/null)}"; do
        case $line in
        :files) [[ $PREFIX == -*=* ]] && compset -P '*='; _files ;;
        :directories) [[ $PREFIX == -*=* ]] && compset -P '*='; _files -/ ;;
        '') ;;
        *=) compadd -S '' -- "$line" ;;
        *) candidates+=("${line%%$'\t'*}") ;;
        esac
    done
    (( $#candidates )) && compadd -- "${candidates[@]}"
}
if [ "$funcstack[1]" = _plumb ]; then
    _plumb "$@"
else
    compdef _plumb plumb
fi
"#;

const FISH: &str = r#"# fish completion for plumb
function __plumb_complete
    for line in (plumb __complete (commandline -cp) 2>/dev/null)
        switch $line
            case ':files'
                __fish_complete_path (commandline -ct | string replace -r '^-[^=]*=' '')
            case ':directories'
                __fish_complete_directories (commandline -ct | string replace -r '^-[^=]*=' '')
            case '*'
                echo $line
        end
    end
end
complete -c plumb -f -a '(__plumb_complete)'
"#;

/// Prints the script for a shell.
pub(super) fn run(invocation: &Invocation) -> u8 {
    let flags = match super::parsed(invocation) {
        Ok(flags) => flags,
        Err(code) => return code,
    };
    let script = match flags.positional.as_slice() {
        [shell] => match shell.as_str() {
            "bash" => BASH,
            "zsh" => ZSH,
            "fish" => FISH,
            other => {
                to_stderr(&format!("Unsupported shell {other}. Choose bash, zsh or fish.\n"));
                return 1;
            }
        },
        _ => {
            to_stderr("Specify a shell: plumb completions bash, zsh or fish.\n");
            return 1;
        }
    };
    let _ = io::stdout().write_all(script.as_bytes());
    0
}

/// The line in a shell's startup file that loads the completions.
fn startup_line(shell: &str) -> String {
    format!("source <(plumb completions {shell})")
}

/// The existing startup files of bash and zsh, each with its shell's name.
fn startup_files(environment: &ProcessEnvironment) -> Vec<(PathBuf, &'static str)> {
    let Some(home) = environment.home() else { return Vec::new() };
    let files = [(".bashrc", "bash"), (".zshrc", "zsh")];
    files
        .into_iter()
        .map(|(name, shell)| (home.join(name), shell))
        .filter(|(path, _)| path.is_file())
        .collect()
}

/// The path for fish's completion script, if the user has a fish configuration.
fn fish_file(environment: &ProcessEnvironment) -> Option<PathBuf> {
    let folder = environment.home()?.join(".config/fish");
    folder.is_dir().then(|| folder.join("completions/plumb.fish"))
}

/// `-install-autocomplete`: makes each of the user's shells load the completions.
pub(super) fn install(environment: &ProcessEnvironment) -> u8 {
    let mut done = Vec::new();
    for (path, shell) in startup_files(environment) {
        let line = startup_line(shell);
        done.push(change(&path, |text| {
            if text.lines().any(|present| present == line) {
                return None;
            }
            let separator = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
            Some(format!("{text}{separator}{line}\n"))
        }));
    }
    if let Some(path) = fish_file(environment) {
        let written = path
            .parent()
            .map_or(Ok(()), std::fs::create_dir_all)
            .and_then(|()| whole_file::write(&path, FISH.as_bytes(), Readers::Everybody));
        done.push(written.map(|()| path));
    }
    report_changes(done, "now loads plumb completions in new shells")
}

/// `-uninstall-autocomplete`: undoes [`install`].
pub(super) fn uninstall(environment: &ProcessEnvironment) -> u8 {
    let mut done = Vec::new();
    for (path, shell) in startup_files(environment) {
        let line = startup_line(shell);
        done.push(change(&path, |text| {
            let kept: String =
                text.split_inclusive('\n').filter(|existing| existing.trim_end() != line).collect();
            (kept != text).then_some(kept)
        }));
    }
    if let Some(path) = fish_file(environment).filter(|path| path.is_file()) {
        done.push(std::fs::remove_file(&path).map(|()| path));
    }
    report_changes(done, "no longer loads plumb completions")
}

/// Rewrites a file if `edit` returns new content.
fn change(path: &Path, edit: impl FnOnce(&str) -> Option<String>) -> io::Result<PathBuf> {
    if let Some(text) = edit(&std::fs::read_to_string(path)?) {
        whole_file::write(path, text.as_bytes(), Readers::Unchanged)?;
    }
    Ok(path.to_owned())
}

fn report_changes(done: Vec<io::Result<PathBuf>>, what: &str) -> u8 {
    if done.is_empty() {
        to_stderr(
            "No .bashrc, .zshrc or .config/fish was found in the home directory. To set up completions yourself, see: plumb completions -help\n",
        );
        return 1;
    }
    let mut code = 0;
    for result in done {
        match result {
            Ok(path) => {
                let _ = writeln!(io::stdout(), "{} {what}.", path.display());
            }
            Err(error) => {
                to_stderr(&format!("Failed to update a shell startup file: {error}.\n"));
                code = 1;
            }
        }
    }
    code
}

/// Prints the completions for the end of `line`, one on each line, with an optional description
/// after a tab. The lines `:files` and `:directories` tell the shell to complete paths itself.
pub(super) async fn complete(line: &str, environment: ProcessEnvironment) -> u8 {
    let mut before = words(line);
    // After unescaped whitespace, the cursor is at the start of a new word.
    let current = if line.ends_with(char::is_whitespace) && !line.ends_with("\\ ") {
        String::new()
    } else {
        before.pop().unwrap_or_default()
    };
    let answer = Completion::at_cursor(before.get(1..).unwrap_or_default(), &current);
    let mut out = String::new();
    for (candidate, about) in &answer.offered {
        if about.is_empty() {
            out.push_str(&format!("{candidate}\n"));
        } else {
            out.push_str(&format!("{candidate}\t{about}\n"));
        }
    }
    let (front, typed) = answer.typed;
    let extra_lines = match answer.kind {
        Candidates::None => Vec::new(),
        Candidates::Files => vec![":files".to_owned()],
        Candidates::Directories => vec![":directories".to_owned()],
        Candidates::Words(words) => words.iter().map(|word| format!("{front}{word}")).collect(),
        kind => {
            let lookup = tokio::time::timeout(
                REQUEST_TIMEOUT,
                recorded(kind, answer.invocation, environment),
            );
            let recorded_names = lookup.await.ok().flatten().unwrap_or_default();
            recorded_names.into_iter().map(|name| format!("{front}{name}")).collect()
        }
    };
    let prefix = format!("{front}{typed}");
    for candidate in extra_lines.iter().filter(|c| c.starts_with(':') || c.starts_with(&prefix)) {
        out.push_str(candidate);
        out.push('\n');
    }
    let _ = io::stdout().write_all(out.as_bytes());
    0
}

/// What can be completed at the cursor.
#[derive(Default)]
struct Completion {
    /// Command or flag names, each with its description.
    offered: Vec<(String, &'static str)>,
    kind: Candidates,
    /// The current word, split into a prefix to keep (such as `-target=`) and the text to complete.
    typed: (String, String),
    invocation: Invocation,
}

impl Completion {
    fn at_cursor(before: &[String], current: &str) -> Completion {
        let mut completion =
            Completion { typed: (String::new(), current.to_owned()), ..Completion::default() };
        let mut before = before.iter().map(String::as_str).peekable();
        while let Some(flag) = before.next_if(|word| word.starts_with('-')) {
            match flag.trim_start_matches('-').split_once('=') {
                Some(("chdir", directory)) => {
                    completion.invocation.directory = Some(directory.into())
                }
                Some(("estate", name)) => completion.invocation.estate = Some(name.to_owned()),
                _ => {}
            }
        }
        let Some(first) = before.next() else {
            if current.starts_with('-') {
                completion.flags(GLOBAL.iter());
            } else {
                completion.commands("");
            }
            return completion;
        };
        let mut name = vec![first.to_owned()];
        if command_table::is_group(first) {
            match before.next_if(|word| !word.starts_with('-')) {
                Some(second) => name.push(second.to_owned()),
                None => completion.commands(&format!("{first} ")),
            }
        }
        if let Some(command) = command_table::command(&name) {
            completion.arguments(command, &before.collect::<Vec<_>>());
        }
        completion
    }

    /// Offers the next word of each command whose name starts with `words`.
    fn commands(&mut self, words: &str) {
        let mut seen = BTreeSet::new();
        for command in command_table::commands() {
            let Some(rest) = command.name.strip_prefix(words) else { continue };
            let (word, about) = match rest.split_once(' ') {
                Some((group, _)) => (group, ""),
                None => (rest, command.does),
            };
            if word.starts_with(&self.typed.1) && seen.insert(word) {
                self.offered.push((word.to_owned(), about));
            }
        }
    }

    fn arguments(&mut self, command: &'static Command, before: &[&str]) {
        let takes_value = |word: &str| {
            let name = word.strip_prefix("--").or_else(|| word.strip_prefix('-'))?;
            command.flags().find(|entry| {
                entry.flag.name() == name
                    && matches!(entry.flag, Flag::Value(_) | Flag::IgnoredValue(_))
            })
        };
        if let Some(entry) = before.last().and_then(|word| takes_value(word)) {
            self.kind = entry.takes;
            return;
        }
        if self.typed.1.starts_with('-') {
            return self.flags(command.flags());
        }
        let mut count = 0;
        let mut words = before.iter();
        while let Some(word) = words.next() {
            let is_flag = word.starts_with('-') && *word != "-";
            if !is_flag {
                count += 1;
            } else if takes_value(word).is_some() {
                words.next();
            }
        }
        let kinds = command.arguments;
        self.kind = kinds.get(count).or(kinds.last()).copied().unwrap_or_default();
    }

    fn flags(&mut self, mut flags: impl Iterator<Item = &'static FlagEntry>) {
        let typed = self.typed.1.clone();
        if let Some((name, value)) = typed.split_once('=') {
            let flag_entry = flags.find(|entry| name.trim_start_matches('-') == entry.flag.name());
            self.typed = (format!("{name}="), value.to_owned());
            self.kind = flag_entry
                .map(|entry| match entry.flag {
                    Flag::Switch(_) => Candidates::Words(&["true", "false"]),
                    _ => entry.takes,
                })
                .unwrap_or_default();
            return;
        }
        for entry in flags.filter(|entry| !entry.says.is_empty()) {
            let name = match (entry.flag, entry.written) {
                (Flag::Value(name), _) => format!("-{name}="),
                (flag, "") => format!("-{}", flag.name()),
                (flag, written) => format!("-{}={written}", flag.name()),
            };
            if name.starts_with(&typed) {
                self.offered.push((name, entry.says));
            }
        }
    }
}

/// Reads workspace names, output names or addresses from the store. Errors are not reported: they
/// only leave nothing to offer.
async fn recorded(
    kind: Candidates,
    invocation: Invocation,
    environment: ProcessEnvironment,
) -> Option<Vec<String>> {
    let session = Session::begin(
        &invocation,
        invocation.directory.as_deref(),
        environment,
        OutputOptions::default(),
    )
    .ok()?;
    if kind == Candidates::Workspaces {
        let names = super::workspace::existing(&session).await.ok()?;
        return Some(names.into_iter().collect());
    }
    let (estate, _) = session.estate(Opening::Existing).await.ok()??;
    let state = estate.read().await.ok()?.state;
    Some(match kind {
        Candidates::Outputs => state.outputs.keys().map(ToString::to_string).collect(),
        _ => state.instances.keys().map(ToString::to_string).collect(),
    })
}
