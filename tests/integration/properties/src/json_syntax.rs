use std::sync::Arc;

use language::files::Memory;
use language::source::Sources;
use language::syntax::parse_json_body;
use values::{Number, json};

use crate::diagnostics::have_places;
use crate::evaluation::{Environment, is_quick, reads_back};
use crate::module::is_read_or_refused;

/// Checks the JSON syntax, and the JSON codecs of values and types. Errors point into the text, any
/// JSON that `serde_json` accepts is accepted, and a decoded value survives a round trip.
///
/// # Panics
/// If one of these does not hold.
pub fn json_syntax(input: &[u8]) {
    let sources = Arc::new(Sources::new());
    let file = sources.add("main.tf.json", input);
    let (body, diagnostics) = parse_json_body(&sources, file);
    have_places(&diagnostics, &sources);
    is_read_or_refused("main.tf.json", input);
    if is_quick(input) && !diagnostics.has_errors() {
        let environment = Environment::new(sources, Memory::new());
        environment.evaluate_body(&body);
        environment.evaluate_by_schema(&body);
    }
    values_read_back(input);
    types_read_back(input);
}

fn values_read_back(input: &[u8]) {
    match json::decode(input) {
        Ok(value) => {
            let Ok(text) = json::encode(&value) else { panic!("{value:?} cannot be written") };
            assert_eq!(json::decode(text.as_bytes()), Ok(value.clone()), "{text}");
            reads_back(&value);
        }
        Err(error) => {
            let other: serde_json::Result<serde_json::Value> = serde_json::from_slice(input);
            assert!(!other.is_ok_and(|tree| numbers_are_taken(&tree)), "{error}");
        }
    }
}

/// Whether our `Number` can represent every number in the tree. Recursion is safe, because
/// `serde_json` limits the depth.
fn numbers_are_taken(tree: &serde_json::Value) -> bool {
    match tree {
        serde_json::Value::Number(number) => Number::parse(&number.to_string()).is_some(),
        serde_json::Value::Array(items) => items.iter().all(numbers_are_taken),
        serde_json::Value::Object(members) => members.values().all(numbers_are_taken),
        _ => true,
    }
}

fn types_read_back(input: &[u8]) {
    if let Ok(ty) = json::type_from_json(input) {
        let text = json::type_to_json(&ty);
        assert_eq!(json::type_from_json(text.as_bytes()), Ok(ty), "{text}");
    }
}
