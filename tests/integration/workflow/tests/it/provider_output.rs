//! A provider's output after its handshake.

use crate::estate::{Estate, PROTOCOLS};

#[test]
fn a_provider_that_prints_more_than_a_pipe_holds_keeps_working_and_is_logged() {
    for protocol in PROTOCOLS {
        let estate = Estate::new("");
        let environment = [
            ("TEST_PROVIDER_PROTOCOL", protocol),
            ("TEST_PROVIDER_PRINTS", "4000"),
            ("TF_LOG", "debug"),
            ("TF_LOG_PATH", "log"),
        ];
        let output = estate.run_with(&["providers", "schema", "-json"], &environment);
        assert_eq!(output.status.code(), Some(0), "{}", output.printed());
        assert!(!output.printed().contains("<line"), "{}", output.printed());
        // Chunks end in the middle of lines; the log has each line whole.
        let log = std::fs::read_to_string(estate.path().join("log")).unwrap();
        for line in 0..100 {
            for channel in ["stdout", "stderr"] {
                let expected = format!("<line {line} of {channel}>");
                assert!(log.contains(&expected), "{expected} is not logged");
            }
        }
    }
}

#[test]
fn providers_log_only_errors_unless_the_user_has_set_a_level() {
    let estate = Estate::installed("resource \"test_thing\" \"a\" { name = \"a\" }");
    let levels = |environment: &[(&str, &str)]| {
        assert!(estate.run_with(&["plan"], environment).status.success());
        std::fs::read_to_string(estate.path().join("log-levels")).unwrap()
    };
    assert_eq!(levels(&[]), "error,error\n");
    assert_eq!(levels(&[("TF_LOG", "debug")]), ",\n");
    assert_eq!(levels(&[("TF_LOG_SDK", "info")]), "info,\n");
}

#[test]
fn a_provider_collects_garbage_less_often_unless_the_user_has_chosen() {
    let estate = Estate::installed("resource \"test_thing\" \"a\" { name = \"a\" }");
    let setting = |environment: &[(&str, &str)]| {
        assert!(estate.run_with(&["plan"], environment).status.success());
        estate.provider_starts().pop().unwrap()
    };
    assert_eq!(setting(&[]), "GOGC=400");
    assert_eq!(setting(&[("GOGC", "50")]), "GOGC=50");
    assert_eq!(setting(&[("GOMEMLIMIT", "1GiB")]), "GOGC=");
    let program = std::fs::File::options().write(true).open(estate.provider_program("1.0.0"));
    program.unwrap().set_len(41 << 20).unwrap();
    std::fs::remove_file(estate.path().join(".terraform.lock.hcl")).unwrap();
    estate.succeed(&["init"]);
    assert_eq!(setting(&[]), "GOGC=200");
}
