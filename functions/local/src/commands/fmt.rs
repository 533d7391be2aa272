//! `plumb fmt`: formats configuration files.

use crate::environment::ProcessEnvironment;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::session::Session;
use crate::whole_file::{self, Readers};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::files::relative_path;
use language::formatting;
use language::source::Sources;
use project_settings::paths::normalize;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use views::unified_diff::write_unified_diff;

const EXTENSIONS: [&str; 7] =
    [".tf", ".tofu", ".tofutest.hcl", ".tfvars", ".tftest.hcl", ".tfmock.hcl", ".tfquery.hcl"];
/// The exit code after an error.
const FAILED: u8 = 2;
/// The exit code of `-check` if a file is not formatted.
const UNFORMATTED: u8 = 3;

pub(super) fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    let (session, flags) = match super::begin(invocation, environment) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let mut work = Work::from_flags(&flags);
    let from_stdin = flags.positional.first().is_some_and(|first| first == "-");
    let listed = work.list && !from_stdin;
    if from_stdin {
        work.list = false;
        work.write = false;
    }
    if work.check {
        work.list = true;
        work.write = false;
    }
    let default_targets = [".".to_owned()];
    match &flags.positional[..] {
        _ if from_stdin => work.standard_input(),
        [] => work.paths(&session, &default_targets),
        paths => work.paths(&session, paths),
    }
    if !work.check || listed && !work.diagnostics.has_errors() {
        session.reporter.write(|out| out.write_all(&work.output));
    }
    session.reporter.diagnostics(&work.diagnostics, &work.sources);
    if work.diagnostics.has_errors() {
        FAILED
    } else if work.check && !work.output.is_empty() {
        UNFORMATTED
    } else {
        0
    }
}

/// The options of `fmt`, and the output and diagnostics collected so far.
struct Work {
    check: bool,
    diff: bool,
    list: bool,
    recursive: bool,
    write: bool,
    sources: Sources,
    output: Vec<u8>,
    diagnostics: Diagnostics,
}

impl Work {
    fn from_flags(flags: &Flags) -> Work {
        Work {
            check: flags.switch("check", false),
            diff: flags.switch("diff", false),
            list: flags.switch("list", true),
            recursive: flags.switch("recursive", false),
            write: flags.switch("write", true),
            sources: Sources::new(),
            output: Vec::new(),
            diagnostics: Diagnostics::new(),
        }
    }

    fn refuse(&mut self, summary: String, detail: impl Into<String>) {
        self.diagnostics.push(Diagnostic::error(summary, detail));
    }

    fn standard_input(&mut self) {
        let mut text = Vec::new();
        match io::stdin().lock().read_to_end(&mut text) {
            Ok(_) => self.text("<stdin>", text, None),
            Err(error) => self.refuse("Failed to read standard input".into(), format!("{error}.")),
        }
    }

    /// Formats the paths from the command line, stopping at the first that does not exist.
    fn paths(&mut self, session: &Session, paths: &[String]) {
        let _ = paths.iter().all(|path| self.path(session, path));
    }

    /// Formats a file or directory from the command line. Returns whether it exists.
    fn path(&mut self, session: &Session, target: &str) -> bool {
        let path = relative(&session.directory.path, Path::new(target));
        let Ok(metadata) = std::fs::metadata(&path) else {
            self.refuse(
                format!("No file or directory at {}", path.display()),
                "Check the path. Any files listed after it were not formatted.",
            );
            return false;
        };
        if metadata.is_dir() {
            self.directory(&path);
        } else if is_laid_out(&path.to_string_lossy()) {
            self.file(&path);
        } else {
            self.refuse(
                "Only .tf, .tofu, .tfvars, and .tftest.hcl files can be processed with plumb fmt"
                    .into(),
                format!("{} was not changed.", path.display()),
            );
        }
        true
    }

    fn directory(&mut self, path: &Path) {
        let entries = std::fs::read_dir(path).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        let mut entries = match entries {
            Ok(entries) => entries,
            Err(error) => {
                let summary = format!("Cannot read directory {}", path.display());
                return self.refuse(summary, format!("{error}."));
            }
        };
        entries.sort_by_key(std::fs::DirEntry::file_name);
        for entry in entries {
            let name = entry.file_name();
            let name = name.to_string_lossy();
            if is_ignored(&name) {
                continue;
            }
            let inner = if path == Path::new(".") {
                PathBuf::from(entry.file_name())
            } else {
                path.join(entry.file_name())
            };
            if entry.file_type().is_ok_and(|ty| ty.is_dir()) {
                if self.recursive {
                    self.directory(&inner);
                }
            } else if is_laid_out(&name) {
                self.file(&inner);
            }
        }
    }

    fn file(&mut self, path: &Path) {
        match std::fs::read(path) {
            Ok(text) => self.text(&path.to_string_lossy(), text, Some(path)),
            Err(error) => {
                self.refuse(format!("Failed to read file {}", path.display()), format!("{error}."));
            }
        }
    }

    fn text(&mut self, name: &str, text: Vec<u8>, path: Option<&Path>) {
        let file = self.sources.add(name, text);
        let formatted = match formatting::format(&self.sources, file) {
            Ok(formatted) => formatted,
            Err(diagnostics) => return self.diagnostics.extend(diagnostics),
        };
        let text = self.sources.text(file);
        if *text != *formatted {
            if self.list {
                self.print(format!("{name}\n").as_bytes());
            }
            if self.write
                && let Some(path) = path
                && let Err(error) = whole_file::write(path, &formatted, Readers::Unchanged)
            {
                return self.refuse(format!("Failed to write {name}"), format!("{error}."));
            }
            if self.diff {
                let mut diff = Vec::new();
                // Writing into memory does not fail.
                let _ = write_unified_diff(name, &text, &formatted, &mut diff);
                self.print(&diff);
            }
        }
        if !self.list && !self.write && !self.diff {
            self.print(&formatted);
        }
    }

    /// Adds text to the output. As in Terraform, a missing final newline is added.
    fn print(&mut self, text: &[u8]) {
        self.output.extend_from_slice(text);
        if !text.ends_with(b"\n") {
            self.output.push(b'\n');
        }
    }
}

fn is_laid_out(name: &str) -> bool {
    EXTENSIONS.iter().any(|extension| name.ends_with(extension))
}

/// Whether a file is hidden, or is an editor's backup.
fn is_ignored(name: &str) -> bool {
    name.starts_with('.') || name.ends_with('~') || (name.starts_with('#') && name.ends_with('#'))
}

/// Makes a path relative to the working directory, resolving `.` and `..` without following links.
fn relative(working_directory: &Path, target: &Path) -> PathBuf {
    relative_path(working_directory, &normalize(&working_directory.join(target)))
}
