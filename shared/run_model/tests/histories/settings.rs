//! Which estates an edit of `plumb.toml` changes.

use run_model::settings_change::SettingsChange;

const SETTINGS: &str = r#"
[estates.network]
directory = "network"

[estates."app-{env}"]
directory = "app"
environments = ["staging", "production"]
"#;
const ESTATES: [&str; 3] = ["network", "app-staging", "app-production"];

fn affected(before: &str, after: &str) -> Vec<&'static str> {
    let change = SettingsChange::between(before, after);
    ESTATES.into_iter().filter(|estate| change.affects(estate)).collect()
}

#[test]
fn comments_and_new_estates_affect_no_other_estate() {
    assert!(SettingsChange::between(SETTINGS, &format!("# Estates\n{SETTINGS}")).is_empty());
    let added = SETTINGS.replace(r#""staging","#, r#""staging", "test","#);
    assert!(affected(SETTINGS, &added).is_empty());
    assert!(SettingsChange::between(SETTINGS, &added).affects("app-test"));
}

#[test]
fn a_table_affects_the_estates_that_it_defines() {
    assert_eq!(affected(SETTINGS, &SETTINGS.replace(r#""network""#, r#""net""#)), ["network"]);
    assert_eq!(affected(SETTINGS, &SETTINGS.replace(r#""app""#, r#""web""#)), ESTATES[1..]);
    let with_one_estate =
        format!("{SETTINGS}[estates.app-production]\nvar_files = [\"large.tfvars\"]\n");
    assert_eq!(affected(SETTINGS, &with_one_estate), ["app-production"]);
}

#[test]
fn a_pattern_without_listed_environments_affects_the_names_that_fit_it() {
    let before = "[estates.\"app-{env}\"]\ndirectory = \"live/{env}\"\n";
    assert_eq!(affected(before, &before.replace("live", "envs")), ESTATES[1..]);
}

#[test]
fn a_dropped_environment_is_removed() {
    let change = SettingsChange::between(SETTINGS, &SETTINGS.replace(r#""staging","#, ""));
    assert_eq!(ESTATES.map(|estate| change.removes(estate)), [false, true, false]);
}

#[test]
fn an_unreadable_file_affects_every_estate() {
    assert_eq!(affected(SETTINGS, "[estates"), ESTATES);
    assert_eq!(affected("[estates", SETTINGS), ESTATES);
}
