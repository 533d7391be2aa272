//! The directory in which the steps of a case run.

use super::answers::{parse_messages, planned, recorded, usual};
use crate::estate::directory;
use crate::programs;
use serde_json::Value;
use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use tempfile::TempDir;

pub(super) struct Scene {
    directory: TempDir,
    /// Numbers that replace random IDs, in the order of their first appearance.
    ids: HashMap<String, usize>,
}

/// The exit status and output of one run of `plumb`.
struct RunOutput {
    code: i32,
    stdout: String,
    stderr: String,
}

/// Splits a command into words. Single quotes group words, and double quotes are ordinary
/// characters.
fn words(command: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut quoted = false;
    for c in command.chars() {
        match (c, words.last_mut()) {
            ('\'', _) => quoted = !quoted,
            (' ', _) if !quoted => words.push(String::new()),
            (c, Some(word)) => word.push(c),
            (_, None) => {}
        }
    }
    words
}

fn is_name(text: &str) -> bool {
    text.chars().all(|c| c.is_alphanumeric() || c == '_')
}

impl Scene {
    pub(super) fn new() -> Scene {
        let scene = Scene { directory: directory(), ids: HashMap::new() };
        let built = programs::provider();
        let overrides = format!(
            "provider_installation {{\n  dev_overrides {{\n    \"plumbline/test\" = {:?}\n  }}\n  direct {{}}\n}}\n",
            built.parent().unwrap()
        );
        std::fs::write(scene.path("cli.tfrc"), overrides).unwrap();
        scene
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
        if text.contains("source") {
            self.run(&["get"], &[]);
        }
    }

    pub(super) fn delete(&self, name: &str) {
        std::fs::remove_file(self.path(name)).unwrap();
    }

    fn run(&self, arguments: &[&str], environment: &[(&str, &str)]) -> RunOutput {
        let output = Command::new(programs::plumb())
            .args(arguments)
            .current_dir(self.directory.path())
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.directory.path())
            .env("TMPDIR", self.directory.path())
            .env("PLUMB__TRANSACTIONS__MARGIN", "0s")
            .env("PLUMB__TRANSACTIONS__SKEW", "0s")
            .env("TF_CLI_CONFIG_FILE", self.path("cli.tfrc"))
            .envs(environment.iter().copied())
            .stdin(Stdio::null())
            .output()
            .unwrap();
        RunOutput {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    /// Runs one step, and returns its result as lines.
    pub(super) fn step(&mut self, command: &str) -> Vec<String> {
        let words = words(command);
        let variables: Vec<(&str, &str)> = words
            .iter()
            .map_while(|word| word.split_once('='))
            .take_while(|(name, _)| is_name(name))
            .collect();
        let words: Vec<&str> = words.iter().skip(variables.len()).map(String::as_str).collect();
        let lines = match words.as_slice() {
            ["drift", name, changes] => {
                self.drift(name, &serde_json::from_str(changes).unwrap());
                return Vec::new();
            }
            ["read", name] => {
                let text = std::fs::read_to_string(self.path(name)).unwrap();
                let has_content = |line: &&str| !line.is_empty() && !line.starts_with('#');
                text.lines().filter(has_content).map(str::to_owned).collect()
            }
            [verb @ ("plan" | "apply" | "destroy"), arguments @ ..] => {
                self.planned(verb, arguments, &variables)
            }
            words => self.printed(words, &variables),
        };
        lines.iter().map(|line| self.plain(line)).collect()
    }

    /// Simulates drift: edits or deletes the test provider's objects that have this name or type.
    fn drift(&self, name: &str, changes: &Value) {
        for folder in std::fs::read_dir(self.path("world")).unwrap() {
            let folder = folder.unwrap().path();
            let Ok(files) = std::fs::read_dir(&folder) else { continue };
            for file in files.map(|file| file.unwrap().path()) {
                let text = std::fs::read_to_string(&file).unwrap();
                let mut object: Value = serde_json::from_str(&text).unwrap();
                if object["name"] != name && !folder.ends_with(name) {
                    continue;
                }
                match changes.as_object() {
                    None => std::fs::remove_file(file).unwrap(),
                    Some(changes) => {
                        for (name, value) in changes {
                            object[name] = value.clone();
                        }
                        std::fs::write(file, object.to_string()).unwrap();
                    }
                }
            }
        }
    }

    /// Makes a plan, applies it if the step asks for that, and returns the result as lines.
    fn planned(&self, verb: &str, options: &[&str], environment: &[(&str, &str)]) -> Vec<String> {
        let mut arguments =
            vec!["plan", "-json", "-input=false", "-detailed-exitcode", "-out=saved"];
        arguments.extend(options.iter().copied().filter(|option| *option != "-in-order"));
        if verb == "destroy" {
            arguments.push("-destroy");
        }
        let result = self.run(&arguments, environment);
        let mut lines = vec![format!("exit {}", result.code)];
        lines.extend(parse_messages(&result.stdout).0);
        if result.code == 1 {
            return lines;
        }
        lines.extend(planned(&self.json(&["show", "-json", "saved"], environment)));
        if verb == "plan" {
            return lines;
        }
        let result = self.run(&["apply", "-json", "-input=false", "saved"], environment);
        let (summaries, mut done) = parse_messages(&result.stdout);
        if !options.contains(&"-in-order") {
            done.sort();
        }
        lines.push(format!("exit {}", result.code));
        lines.extend(summaries);
        lines.extend(done);
        lines.extend(recorded(&self.json(&["show", "-json"], environment)));
        lines
    }

    fn json(&self, arguments: &[&str], environment: &[(&str, &str)]) -> Value {
        let result = self.run(arguments, environment);
        serde_json::from_str(&result.stdout).unwrap_or_else(|e| panic!("{e}: {}", result.stderr))
    }

    /// The output of a command, with its errors and warnings.
    fn printed(&self, words: &[&str], environment: &[(&str, &str)]) -> Vec<String> {
        let RunOutput { code, stdout, stderr } = self.run(words, environment);
        let mut lines = vec![format!("exit {code}")];
        // Terraform and `plumb` word these messages differently, so they are not compared.
        if matches!(words, ["workspace", "new" | "select" | "delete", ..]) {
            return lines;
        }
        let everything = if code == 0 { stderr } else { format!("{stderr}{stdout}") };
        let found: BTreeSet<String> = everything
            .lines()
            .filter_map(|line| {
                let line = line.strip_prefix("│ ").unwrap_or(line);
                let (severity, summary) = line.split_once(": ")?;
                matches!(severity, "Error" | "Warning")
                    .then(|| format!("{}: {}", severity.to_lowercase(), usual(summary)))
            })
            .filter(|line| !line.contains("development overrides"))
            .collect();
        lines.extend(found);
        let quiet = matches!(words, ["taint" | "untaint" | "import", ..]);
        if code == 0 && !quiet {
            lines.extend(stdout.lines().filter(|line| !line.is_empty()).map(str::to_owned));
        }
        lines
    }

    /// Replaces the random parts of a line.
    fn plain(&mut self, line: &str) -> String {
        let directory = self.directory.path().canonicalize().unwrap();
        let mut rest = line.replace(directory.to_str().unwrap(), "DIRECTORY");
        let mut plain = String::new();
        while let Some(at) = (0..rest.len()).find(|at| is_uuid(rest.as_bytes(), *at)) {
            let count = self.ids.len() + 1;
            let number = *self.ids.entry(rest[at..at + UUID].to_owned()).or_insert(count);
            plain.push_str(&format!("{}id-{number}", &rest[..at]));
            rest = rest.split_off(at + UUID);
        }
        plain + &rest
    }
}

/// The length of a UUID.
const UUID: usize = 36;

fn is_uuid(bytes: &[u8], at: usize) -> bool {
    let Some(bytes) = bytes.get(at..at + UUID) else { return false };
    bytes.iter().enumerate().all(|(i, byte)| match i {
        8 | 13 | 18 | 23 => *byte == b'-',
        _ => matches!(byte, b'0'..=b'9' | b'a'..=b'f'),
    })
}
