//! The released forms of `plumb.toml` say the same as the working one.

use engine::record::key::EstateName;
use language::files::Memory;
use operations::project::workspace::{WorkspaceError, WorkspaceName};
use operations::project::{EstateSelection, Project, ProjectFile};
use std::path::Path;

const TEXT: &str = r#"
[store.s3]
bucket = "records"

[plans]
expiry = "2h"

[estates."app-{env}"]
directory = "app"
environments = ["dev"]
var_files = ["{env}.tfvars"]
workspace = "{env}"
backend_config = { key = "{env}/app" }

[estates."app-dev..old"]
directory = "old"
"#;

#[test]
fn settings_survive_the_conversion_in_both_directions() {
    let project = Project::parse(TEXT, []).unwrap();
    assert_eq!(project.terms().plan_expiry, 2 * 60 * 60);
    let selection = EstateSelection { directory: Path::new("app"), name: None };
    let selected = project.select(selection).unwrap();
    assert_eq!(selected.settings.unwrap().var_files, [Path::new("dev.tfvars")]);

    let estate = EstateName::new("app-dev").unwrap();
    let taken = WorkspaceName::new("old").unwrap().estate(&estate, &project);
    assert!(matches!(taken, Err(WorkspaceError::Taken { .. })));
}

#[test]
fn a_project_file_has_the_settings_that_a_project_lacks() {
    let files = Memory::new();
    let file = ProjectFile::parse(TEXT, [], &files).unwrap();
    assert_eq!(file.project, Project::parse(TEXT, []).unwrap());
    let definition = &file.definitions["app-dev"];
    assert_eq!(definition.workspace, Some(WorkspaceName::new("dev").unwrap()));
    assert_eq!(definition.backend(Some("s3"), &files).unwrap().string("key"), Some("dev/app"));
}
