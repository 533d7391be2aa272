//! The functions of Terragrunt that need no program and no network. All others return unknown
//! values.

use super::FILE;
use super::environment::Environment;
use language::evaluate::constant;
use language::files::{FileKind, FileSystem, relative_path};
use language::source::Sources;
use language::syntax::parse_body;
use project_settings::paths::normalize;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::Value;

/// The functions that can fail here. They then fail in Terragrunt too.
const FALLIBLE: [&str; 4] =
    ["find_in_parent_folders", "get_env", "read_terragrunt_config", "read_tfvars_file"];

pub(super) fn can_fail(name: &str) -> bool {
    FALLIBLE.contains(&name)
}

/// Whether a path is known not to exist. One outside the repository is not.
pub(super) fn is_absent(files: &dyn FileSystem, path: &Path) -> bool {
    files.kind(path).is_err_and(|error| error.kind() == ErrorKind::NotFound)
}

/// `None` if the result is unknown.
type Outcome = Result<Option<Value>, String>;

/// The place of a call.
pub(super) struct Caller<'a> {
    pub(super) root: &'a Path,
    pub(super) unit: &'a Path,
    /// The unit's directory, unless the call is in a file of `read_terragrunt_config`.
    pub(super) directory: &'a Path,
    /// The included files, by their labels.
    pub(super) parents: &'a [(Arc<str>, Option<PathBuf>)],
    pub(super) files: &'a dyn FileSystem,
    pub(super) environment: &'a Environment,
    pub(super) read_configuration: &'a dyn Fn(&Path) -> Value,
}

impl Caller<'_> {
    pub(super) fn call(&self, name: &str, arguments: &[Value]) -> Outcome {
        let first = match arguments.first().map(Value::as_str) {
            Some(None) => return Ok(None),
            first => first.flatten(),
        };
        let otherwise = |problem: String| arguments.get(1).cloned().map(Some).ok_or(problem);
        let commands = |extra_commands: &[&str]| {
            let names = ["apply", "plan"].iter().chain(extra_commands);
            Some(Value::tuple(names.map(Value::string).collect::<Vec<_>>()))
        };
        Ok(match (name, first) {
            ("get_env", Some(name)) => match self.environment.get(name) {
                None => otherwise(format!(
                    "{name} is not set. Add it to the estate's `environment` in deployment.toml"
                ))?,
                found => found,
            },
            ("find_in_parent_folders", name) => match self.find_above(name.unwrap_or(FILE)) {
                None => {
                    otherwise(format!("no folder above has a committed {}", name.unwrap_or(FILE)))?
                }
                Some(found) => text_of(&found),
            },
            ("read_terragrunt_config", Some(name)) => {
                let path = normalize(&self.directory.join(name));
                match self.files.kind(&path) {
                    _ if is_absent(self.files, &path) => otherwise(self.absent(&path))?,
                    Ok(FileKind::Directory) => Some((self.read_configuration)(&path.join(FILE))),
                    // These files have another syntax.
                    _ if name.ends_with(".values.hcl") || name.ends_with(".stack.hcl") => None,
                    _ => Some((self.read_configuration)(&path)),
                }
            }
            ("read_tfvars_file", Some(name)) => {
                let path = normalize(&self.directory.join(name));
                if is_absent(self.files, &path) && is_absent(self.files, &self.unit.join(name)) {
                    return Err(self.absent(&path));
                }
                self.variables_as_json(&path).map(Value::string)
            }
            ("get_terraform_commands_that_need_vars", _) => {
                commands(&["console", "destroy", "import", "push", "refresh"])
            }
            ("get_terraform_commands_that_need_locking", _) => {
                commands(&["destroy", "import", "refresh", "taint", "untaint"])
            }
            ("get_terraform_commands_that_need_input", _) => {
                commands(&["import", "init", "refresh"])
            }
            ("get_terraform_commands_that_need_parallelism", _) => commands(&["destroy"]),
            (name, label) => self.path(name, label).as_deref().and_then(text_of),
        })
    }

    fn path(&self, function: &str, label: Option<&str>) -> Option<PathBuf> {
        let parent = || match self.parents {
            [] => Some(self.directory),
            [(_, only)] => only.as_deref()?.parent(),
            parents => {
                parents.iter().find(|(name, _)| Some(&**name) == label)?.1.as_deref()?.parent()
            }
        };
        Some(match function {
            "get_terragrunt_dir" => self.directory.to_owned(),
            "get_original_terragrunt_dir" => self.unit.to_owned(),
            "get_parent_terragrunt_dir" => parent()?.to_owned(),
            "get_repo_root" => self.root.to_owned(),
            "get_path_to_repo_root" => relative_path(self.directory, self.root),
            "get_path_from_repo_root" => relative_path(self.root, self.directory),
            "path_relative_from_include" => relative_path(self.directory, parent()?),
            "path_relative_to_include" => relative_path(parent()?, self.directory),
            _ => return None,
        })
    }

    fn find_above(&self, name: &str) -> Option<PathBuf> {
        let folders =
            self.directory.ancestors().skip(1).take_while(|folder| folder.starts_with(self.root));
        for folder in folders {
            let path = normalize(&folder.join(name));
            if name == FILE {
                let json = path.with_extension("hcl.json");
                if self.files.kind(&json).is_ok() {
                    return Some(json);
                }
            }
            if self.files.kind(&path).is_ok() {
                return Some(path);
            }
        }
        None
    }

    fn variables_as_json(&self, path: &Path) -> Option<String> {
        let text = self.files.read(path).ok()?;
        let sources = Sources::new();
        if path.extension().is_some_and(|extension| extension == "json") {
            return String::from_utf8(text).ok();
        }
        let (body, diagnostics) = parse_body(&sources, sources.add("variables", text));
        if diagnostics.has_errors() {
            return None;
        }
        let variables = body
            .attributes
            .iter()
            .map(|attribute| (attribute.name.clone(), constant(&attribute.expression).0));
        values::json::encode(&Value::object(variables)).ok()
    }

    fn absent(&self, path: &Path) -> String {
        format!("{} is not in the commit", path.strip_prefix(self.root).unwrap_or(path).display())
    }
}

fn text_of(path: &Path) -> Option<Value> {
    path.to_str().map(Value::string)
}
