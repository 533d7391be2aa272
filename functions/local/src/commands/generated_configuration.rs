//! `-generate-config-out`: writes configuration for imported objects to a file in the root module.

use crate::failure::Failure;
use crate::whole_file::{self, Readers};
use engine_model::plan::PlanMode;
use engine_plan::planner::GeneratedResource;
use language::diagnostics::Diagnostic;
use std::path::Path;

/// Validates the flag before planning starts. `root` is the root module's resolved directory.
///
/// # Errors
/// If the file exists or would not be loaded as configuration, or the planning mode does not
/// import.
pub(super) fn check(root: &Path, path: &str, mode: PlanMode) -> Result<(), Failure> {
    if mode != PlanMode::Normal {
        return Err(Failure::error(
            "Invalid generate-config-out flag",
            "Config can only be generated during a normal plan operation, and not during a refresh-only or destroy plan.",
        ));
    }
    let file = Path::new(path);
    if file.exists() {
        return Err(Failure::error(
            "Target generated file already exists",
            "Terraform can only write generated config into a new file. Either choose a different target location or move all existing configuration out of the target file, delete it and try again.",
        ));
    }
    let is_beside = whole_file::folder_of(file).canonicalize().is_ok_and(|folder| folder == root);
    if is_beside
        && file.extension().is_some_and(|extension| extension == "tf" || extension == "tofu")
    {
        Ok(())
    } else {
        Err(Failure::error(
            "Invalid generate-config-out flag",
            format!(
                "The generated file must be part of the configuration, because the plan is made from it. Instead of {path:?}, give a \".tf\" file in the root module's directory."
            ),
        ))
    }
}

/// Writes the generated resource blocks to a file.
///
/// # Errors
/// If the file cannot be written.
pub(super) fn write(path: &str, generated: &[GeneratedResource]) -> Result<(), Failure> {
    let mut text = String::from(
        "# __generated__ by Plumbline\n# Please review these resources and move them into your main configuration files.\n",
    );
    for GeneratedResource { key, text: block, .. } in generated {
        text.push_str(&format!("\n# __generated__ by Plumbline from {key}\n{block}\n"));
    }
    whole_file::write(Path::new(path), text.as_bytes(), Readers::Everybody).map_err(|error| {
        Failure::error(
            "Failed to save generated config",
            format!("The generated configuration could not be written to {path}: {error}."),
        )
    })
}

/// Terraform's warning that generated configuration is experimental.
pub(super) fn warning() -> Diagnostic {
    Diagnostic::warning(
        "Config generation is experimental",
        "Generating configuration during import is currently experimental, and the generated configuration format may change in future versions.",
    )
}
