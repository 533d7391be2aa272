//! Redaction of secrets that become known during an apply.

#![expect(clippy::unwrap_used, reason = "what a test cannot do without may panic")]

use redaction::Redactor;
use values::Value;
use values::address::ResourceInstance;

#[test]
fn an_argument_is_hidden_whole_unless_it_contains_a_result() {
    let redactor = Redactor::default();
    let secret = |text| Value::string(text).sensitive();
    let observer = redactor.observer();
    observer.object_known(&secret("hunter2"));
    observer.arguments_known(&secret("hunter2-too-long"));
    observer.arguments_known(&secret("aHVudGVyMg=="));
    assert_eq!(
        redactor.conceal("hunter2-too-long, aHVudGVyMg=="),
        "(sensitive value)-too-long, (sensitive value)"
    );
}

/// A redactor that has seen an object with these attributes, and a parameter whose sensitive value
/// is `published`.
fn publishing(ty: &str, attributes: &[(&str, Value)], published: &str) -> Redactor {
    let mut redactor = Redactor::default();
    let parameter = Value::object([("value", Value::string(published).sensitive())]);
    for (ty, object) in [("aws_ssm_parameter", parameter), (ty, Value::object(attributes.to_vec()))]
    {
        let address: ResourceInstance = format!("{ty}.it").parse().unwrap();
        redactor.of_object(&address.resource, &object);
    }
    redactor
}

fn hides(redactor: &Redactor, text: &str) -> bool {
    let is_hidden = redactor.conceal(text) != text;
    assert_eq!(redactor.detector().finds_in(text), is_hidden);
    assert_eq!(redactor.conceal_piece(&mut String::new(), text) != text, is_hidden);
    is_hidden
}

#[test]
fn a_published_name_is_no_secret_unless_it_was_generated_or_made_from_one() {
    let text = "acme-jobs";
    let name = Value::string("acme-jobs");
    for attribute in ["id", "arn", "name", "bucket", "function_name"] {
        assert!(!hides(&publishing("aws_thing", &[(attribute, name.clone())], text), text));
    }
    assert!(hides(&publishing("aws_thing", &[("description", name.clone())], text), text));
    assert!(hides(&publishing("random_string", &[("id", name.clone())], text), text));
    let from_secret = [("id", name.clone()), ("name", name.clone().sensitive())];
    assert!(hides(&publishing("aws_thing", &from_secret, text), text));
    let mut given = publishing("aws_thing", &[("id", name.clone())], text);
    given.add_marked(&name.sensitive());
    assert!(hides(&given, text));
}

#[test]
fn copies_of_given_secrets_get_the_mark_however_short_they_are() {
    let mut redactor = Redactor::default();
    for secret in [Value::string("hunter2"), Value::string("pin"), Value::number(42_i64)] {
        redactor.add_marked(&secret.sensitive());
    }
    let texts = ["db://app:hunter2@host", "pin", "42", "pinned"];
    let mut values = texts.map(|text| Value::object([("it", Value::string(text))]));
    redactor.mark_copies(&mut values);
    assert_eq!(values.map(|value| value.deep_marks().is_secret()), [true, true, true, false]);
}
