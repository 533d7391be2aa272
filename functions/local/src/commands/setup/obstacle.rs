//! Finds out whether setup would define no estate, so that nobody is sent to it in vain.

use super::{layout, root_modules};
use project_settings::Project;
use std::path::Path;

/// Why setup defines no estate, and what a person must do first.
pub(crate) struct Obstacle {
    pub(crate) problem: &'static str,
    pub(crate) fix: &'static str,
}

/// `root` is the folder of `plumb.toml`, or the working directory if there is none.
pub(crate) fn obstacle(root: &Path, project: &Project) -> Option<Obstacle> {
    if !project.estates.is_empty() {
        return None;
    }
    let top = root.ancestors().find(|folder| folder.join(".git").exists());
    // Outside a repository, setup itself says what to do.
    let has_root_module = top.is_none_or(has_root_module);
    if !has_root_module {
        return Some(Obstacle {
            problem: "No estates are defined, and no root module was found in this repository.",
            fix: "Run this command in the repository with your Terraform configuration. If it is in a folder such as examples or modules, add [estates.NAME] with its directory to plumb.toml.",
        });
    }
    root.join(project_settings::FILE).exists().then_some(Obstacle {
        problem: "plumb.toml defines no estates.",
        fix: "Uncomment the guesses in plumb.toml that are right, or add [estates.NAME] with a root module's directory.",
    })
}

fn has_root_module(top: &Path) -> bool {
    let Ok(listed) = layout::listed_files(top) else { return true };
    let listed: Vec<&str> = listed.iter().map(String::as_str).collect();
    let found = root_modules::find(top, &listed);
    !found.roots.is_empty() || !found.units.is_empty()
}
