//! The names of workspaces and of their estates.

use engine_model::record_format::key::EstateName;
use project_settings::Project;
use project_settings::workspace::{WorkspaceError, WorkspaceName};

fn estate(of: &str, workspace: &str, project: &Project) -> Result<String, WorkspaceError> {
    let of = EstateName::new(of).unwrap();
    Ok(WorkspaceName::new(workspace)?.estate(&of, project)?.to_string())
}

#[test]
fn a_workspace_is_an_estate_of_its_own() {
    let project = Project::default();
    assert_eq!(estate("service", "default", &project).unwrap(), "service");
    assert_eq!(estate("service", "dev", &project).unwrap(), "service..dev");
}

#[test]
fn no_two_workspaces_are_one_estate() {
    let project = Project::default();
    for name in ["", "a/b", "a b", "ü"] {
        let refused = estate("service", name, &project);
        assert!(matches!(refused, Err(WorkspaceError::InvalidName(_))), "{name}");
    }
    for name in [".a", "a..b"] {
        assert!(matches!(estate("service", name, &project), Err(WorkspaceError::Dots(_))));
    }
    let pairs = [("a", "b"), ("a.", "b"), ("a..b", "c"), ("a", "b.c"), ("a..b.", "c")];
    let names: std::collections::BTreeSet<String> =
        pairs.iter().map(|(of, name)| estate(of, name, &project).unwrap()).collect();
    assert_eq!(names.len(), pairs.len());
}

#[test]
fn an_estate_that_the_project_names_is_no_workspace() {
    let text =
        "[estates.service]\ndirectory = \"a\"\n[estates.\"service..dev\"]\ndirectory = \"b\"\n";
    let project = Project::parse(text, [], None).unwrap();
    assert!(matches!(estate("service", "dev", &project), Err(WorkspaceError::Taken { .. })));
}
