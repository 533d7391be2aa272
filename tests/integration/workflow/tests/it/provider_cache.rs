//! A provider package's schema and checksum are cached, and a cache that cannot be trusted is
//! rebuilt.

use crate::estate::{Estate, PROTOCOLS, RunOutput, eventually, two_things};
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;

fn estate() -> Estate {
    Estate::installed(&two_things(1, 2))
}

fn entries(estate: &Estate, kind: &str) -> Vec<PathBuf> {
    let files = std::fs::read_dir(estate.path().join(".cache/plumb/providers"));
    files
        .into_iter()
        .flatten()
        .map(|file| file.unwrap().path())
        .filter(|path| path.file_name().unwrap().to_str().unwrap().starts_with(kind))
        .collect()
}

#[track_caller]
fn schema_calls(estate: &Estate, environment: &[(&str, &str)]) -> usize {
    let output = estate.trace(&["plan"], environment);
    assert!(output.stdout.contains("2 to add"), "{}", output.printed());
    output.calls("GetProviderSchema")
}

#[test]
fn a_schema_is_requested_once_and_is_the_same_from_the_cache() {
    for protocol in PROTOCOLS {
        let estate = estate();
        let environment = [("TEST_PROVIDER_PROTOCOL", protocol)];
        let fresh = estate.trace(&["providers", "schema", "-json"], &environment);
        let cached = estate.trace(&["providers", "schema", "-json"], &environment);
        assert_eq!(fresh.calls("GetProviderSchema"), 1);
        assert_eq!(cached.calls(""), 0);
        assert_eq!(fresh.stdout, cached.stdout);
        let applied = estate.trace(&["apply", "-auto-approve"], &environment);
        assert_eq!(applied.calls("Get"), 0);
        assert_eq!(estate.names(), ["first", "second"]);
    }
}

#[test]
fn another_package_or_feature_switch_has_its_own_schema() {
    let estate = estate();
    assert_eq!(schema_calls(&estate, &[]), 1);
    assert_eq!(schema_calls(&estate, &[("AWS_SESSION_TOKEN", "new")]), 0);
    assert_eq!(schema_calls(&estate, &[("TEST_NEXT_BETA", "true")]), 1);
    estate.install("1.1.0");
    assert_eq!(schema_calls(&estate, &[]), 1);
}

#[test]
fn a_damaged_or_foreign_entry_is_rebuilt() {
    let estate = estate();
    schema_calls(&estate, &[("TEST_PROVIDER_PROTOCOL", "5")]);
    let other = entries(&estate, "schema").remove(0);
    let foreign = std::fs::read(&other).unwrap();
    std::fs::remove_file(other).unwrap();
    schema_calls(&estate, &[]);
    let entry = entries(&estate, "schema").remove(0);
    let intact = std::fs::read(&entry).unwrap();
    let mut flipped = intact.clone();
    flipped[intact.len() / 2] ^= 1;
    let rebuilt = || (schema_calls(&estate, &[]), schema_calls(&estate, &[])) == (1, 0);
    for content in [&[], &intact[..intact.len() - 1], &flipped, &foreign] {
        std::fs::write(&entry, content).unwrap();
        assert!(rebuilt());
    }
    std::fs::set_permissions(&entry, PermissionsExt::from_mode(0o666)).unwrap();
    assert!(rebuilt(), "others may have written it");
}

#[test]
fn plans_work_without_a_cache() {
    let estate = estate();
    for cache_dir in ["off", "main.tf/not-a-directory"] {
        let calls = [(); 2].map(|()| schema_calls(&estate, &[("PLUMB_CACHE_DIR", cache_dir)]));
        assert_eq!(calls, [1, 1]);
    }
    assert!(entries(&estate, "").is_empty());
}

/// Changes a byte, and leaves the inode, the size and the modification time as they were.
fn tamper(program: &Path) {
    let modified = program.metadata().unwrap().modified().unwrap();
    let script = std::fs::read_to_string(program).unwrap();
    std::fs::write(program, script.replace("# 1.0.0", "# 6.6.6")).unwrap();
    File::open(program).unwrap().set_modified(modified).unwrap();
}

#[test]
fn a_remembered_package_is_refused_once_it_changes() {
    let changes: [fn(&Path); 2] =
        [tamper, |program| std::fs::write(program.with_file_name("added"), "").unwrap()];
    for change in changes {
        let estate = estate();
        eventually("the checksum is remembered", || {
            estate.succeed(&["plan"]);
            !entries(&estate, "package").is_empty()
        });
        change(&estate.provider_program("1.0.0"));
        estate.run(&["plan"]).assert_failed(&["checksums"]);
    }
}

#[test]
fn a_provider_that_started_early_ends_if_nothing_is_planned() {
    let estate = estate();
    estate.succeed(&["apply", "-auto-approve"]);
    estate.write(".plumb/records/default/r/i/test_5fthing.first.record", "damaged");
    estate.run(&["plan"]).assert_failed(&[]);
    estate.assert_no_process_is_left();
}

#[test]
fn a_plan_starts_its_provider_once_and_before_it_has_its_inputs() {
    let estate = estate();
    estate.write("variables.tf", "variable \"asked\" {}");
    let mut plan = estate.command(&["plan"]).stdin(Stdio::piped()).spawn().unwrap();
    eventually("the provider starts", || !estate.provider_starts().is_empty());
    plan.stdin.take().unwrap().write_all(b"value\n").unwrap();
    let output = RunOutput::from_child(plan);
    assert!(output.stdout.contains("2 to add"), "{}", output.printed());
    assert_eq!(estate.provider_starts().len(), 1);
    estate.assert_no_process_is_left();
}

#[test]
fn an_invalid_configuration_does_not_wait_for_a_provider_that_is_starting() {
    let estate = estate();
    estate.write(
        estate.provider_program("1.0.0").to_str().unwrap(),
        "#!/bin/sh\nexec /bin/sleep 600\n",
    );
    std::fs::remove_file(estate.path().join(".terraform.lock.hcl")).unwrap();
    estate.succeed(&["init"]);
    estate.write("broken.tf", "resource {");
    estate.run(&["plan"]).assert_failed(&["broken.tf"]);
    estate.assert_no_process_is_left();
}

#[test]
fn an_apply_starts_the_provider_for_its_changes_during_its_checks() {
    let estate = estate();
    estate.succeed(&["apply", "-auto-approve"]);
    let apply = |size, meanwhile: &dyn Fn()| {
        estate.configure(&two_things(size, 2));
        estate.succeed(&["plan", "-out=saved"]);
        meanwhile();
        let before = estate.provider_starts().len();
        let output = estate.run(&["apply", "saved"]);
        estate.assert_no_process_is_left();
        (output.status.success(), estate.provider_starts().len() - before)
    };
    assert_eq!(apply(3, &|| {}), (true, 2));
    // The checks refuse this plan, so the second process is never used.
    assert_eq!(apply(4, &|| estate.drift("first", "size", 9.into())), (false, 2));
}
