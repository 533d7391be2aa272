//! Runs the configurations in `tests/data/conformance`, and checks that `plumb` reports the same as
//! Terraform did at every step.

mod answers;
mod scene;
mod transcript;

use crate::soak;
use scene::Scene;
use std::path::Path;
use transcript::{Case, Part, read};

/// Describes how a case's result differs from the recorded one, if it does.
fn difference(group: &str, common: &Case, case: &Case, variables: &str) -> Option<String> {
    let mut scene = Scene::new();
    for part in common.parts.iter().chain(&case.parts) {
        match part {
            Part::File { name, text } => scene.write(name, text),
            Part::Deleted { name } => scene.delete(name),
            Part::Step { command, expected } => {
                let mut actual_lines = scene.step(&format!("{variables}{command}"));
                // Only `plumb` knows both dialects.
                actual_lines.retain(|line| line != "warning: Caught error depends on the dialect");
                actual_lines.retain(|line| line != "warning: Result depends on the release");
                if group.starts_with("opentofu") {
                    // OpenTofu's plans do not have these fields.
                    actual_lines
                        .retain(|line| line != "applyable false" && line != "complete false");
                }
                if actual_lines != *expected {
                    let expected = expected.join("\n    ");
                    let actual = actual_lines.join("\n    ");
                    return Some(format!("  $ {command}\n    {expected}\n  but\n    {actual}\n"));
                }
            }
        }
    }
    None
}

/// Compares the cases of a file, in two parallel halves: all in the soak, and otherwise every
/// sixth. `variables` are environment settings that precede each command.
fn compare(group: &str, variables: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../data/conformance/configurations");
    let text = std::fs::read_to_string(path.join(format!("{group}.txt"))).unwrap();
    let (common, cases) = read(&text);
    let compared = |cases: &[Case]| -> String {
        let cases = cases.iter().filter(|case| !case.differs()).step_by(soak::or(1, 6));
        cases
            .filter_map(|case| {
                Some(format!(
                    "{group}/{}\n{}",
                    case.name,
                    difference(group, &common, case, variables)?
                ))
            })
            .collect()
    };
    let (first, second) = cases.split_at(cases.len() / 2);
    let different = std::thread::scope(|threads| {
        let beside = threads.spawn(|| compared(second));
        compared(first) + &beside.join().unwrap()
    });
    assert!(different.is_empty(), "{different}");
}

macro_rules! groups {
    ($($group:ident),*) => {
        $(#[test]
        fn $group() {
            compare(stringify!($group), "");
        })*

        #[test]
        fn every_file_of_cases_is_compared() {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../data/conformance/configurations");
            let files = std::fs::read_dir(folder).unwrap();
            let mut names: Vec<String> = files
                .map(|file| file.unwrap().path().file_stem().unwrap().to_str().unwrap().into())
                .collect();
            names.sort();
            assert_eq!(names, [$(stringify!($group)),*]);
        }
    };
}

groups!(
    actions,
    conditions,
    crossings,
    cycles,
    failures,
    files,
    imports,
    indirect,
    interfaces,
    kept,
    keys,
    lifecycle,
    mixed,
    module_sources,
    modules,
    moves,
    nested,
    opentofu_enabled,
    opentofu_exclude,
    opentofu_expressions,
    opentofu_imports,
    opentofu_kept,
    opentofu_language,
    opentofu_providers,
    opentofu_removed,
    opentofu_settings,
    operators,
    orders,
    partial,
    protocol_6_11,
    provider,
    removed,
    replacements,
    rules,
    state,
    store,
    tolerated,
    types,
    values,
    versions
);

#[test]
fn rules_in_protocol_5() {
    compare("rules", "TEST_PROVIDER_PROTOCOL=5 ");
}
