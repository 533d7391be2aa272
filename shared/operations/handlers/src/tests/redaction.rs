//! Redaction of secrets that become known during an apply.

use crate::redaction::Redactor;
use values::Value;

#[test]
fn an_argument_is_hidden_whole_unless_it_contains_a_result() {
    let (redactor, secret) = (Redactor::default(), |text| Value::string(text).sensitive());
    let observer = redactor.observer();
    observer.object_known(&secret("hunter2"));
    observer.arguments_known(&secret("hunter2-too-long"));
    observer.arguments_known(&secret("aHVudGVyMg=="));
    assert_eq!(
        redactor.conceal("hunter2-too-long, aHVudGVyMg=="),
        "(sensitive value)-too-long, (sensitive value)"
    );
}
