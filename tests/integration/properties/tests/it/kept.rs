//! Replays `fuzz/corpus`, which has an input for each code path that fuzzing found, and every input
//! that ever failed.

use std::fs;
use std::path::{Path, PathBuf};

pub(crate) fn corpus(target: &str) -> Vec<PathBuf> {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../fuzz/corpus").join(target);
    let mut inputs: Vec<_> =
        fs::read_dir(corpus).unwrap().map(|entry| entry.unwrap().path()).collect();
    inputs.sort();
    assert!(!inputs.is_empty());
    inputs
}

fn holds_of_all(target: &str, property: fn(&[u8])) {
    for input in corpus(target) {
        // If a check panics, the last line printed names its input.
        println!("{}", input.display());
        property(&fs::read(input).unwrap());
    }
}

#[test]
fn native_syntax() {
    holds_of_all("native_syntax", properties::native_syntax);
}

#[test]
fn json_syntax() {
    holds_of_all("json_syntax", properties::json_syntax);
}

#[test]
fn template() {
    holds_of_all("template", properties::template);
}

#[test]
fn messagepack() {
    holds_of_all("messagepack", properties::messagepack);
}

#[test]
fn tfvars() {
    holds_of_all("tfvars", properties::tfvars);
}
