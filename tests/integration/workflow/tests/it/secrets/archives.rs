//! An `archive_file` never publishes the local records.

use crate::estate::{Estate, RunOutput};

const REFUSAL: [&str; 2] = ["An archive includes local records", "\".plumb\""];

fn run(estate: &Estate, arguments: &[&str]) -> RunOutput {
    estate.run_with(arguments, &[("TEST_PROVIDER_CLOUD", "1")])
}

/// An estate with records, to which a function with an archive of `source_dir` is added. The
/// provider's command packs the directory `packed`.
fn estate(source_dir: &str, packed: &str, more: &str) -> Estate {
    let estate = Estate::new("");
    estate.write("src/handler.py", "");
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&format!(
        r#"
resource "terraform_data" "late" {{ input = "." }}
data "archive_file" "code" {{
  provider    = test
  source_dir  = {source_dir}
  source_file = "src/handler.py"
  output_path = "code.tgz"
  command     = "tar -czf code.tgz -C {packed}"
  {more}
}}
resource "test_thing" "function" {{ name = "f${{data.archive_file.code.result}}" }}
"#
    ));
    estate
}

#[test]
fn a_plan_with_such_an_archive_is_refused_before_any_change() {
    for when_built in ["", "depends_on = [terraform_data.late]"] {
        let estate = estate("path.module", ". .plumb src", when_built);
        run(&estate, &["plan", "-out=saved"]).assert_failed(&REFUSAL);
        assert!(!estate.path().join("saved").exists());
        run(&estate, &["apply", "-auto-approve"]).assert_failed(&REFUSAL);
        assert!(estate.recorded().is_empty());
        let destroyed = run(&estate, &["destroy", "-auto-approve"]);
        assert!(destroyed.status.success(), "{}", destroyed.printed());
    }
}

#[test]
fn an_archive_whose_directory_only_the_apply_knows_is_not_built() {
    let estate = estate("terraform_data.late.output", ". .plumb src", "");
    run(&estate, &["apply", "-auto-approve"]).assert_failed(&REFUSAL);
    assert!(!estate.path().join("code.tgz").exists());
    assert!(estate.things().is_empty());
}

#[test]
fn other_archives_are_published() {
    for (source_dir, packed) in [
        ("\"src\"", "src ."),
        ("\"${terraform_data.late.output}/src\"", "src ."),
        ("path.module", ". src"),
        ("\".plumb\"", ".plumb layout records"),
    ] {
        let estate = estate(source_dir, packed, "");
        let applied = run(&estate, &["apply", "-auto-approve"]);
        assert_eq!(estate.names(), ["f"], "{}", applied.printed());
    }
}
