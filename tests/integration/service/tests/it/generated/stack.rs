//! The generated parts of the template and the state machine.

use super::assert_is_generated;

fn assert_is_current(name: &str, generate: fn(&str) -> Result<String, String>) {
    let path = format!("{}/../../../{name}", env!("CARGO_MANIFEST_DIR"));
    let committed = std::fs::read_to_string(&path).unwrap();
    let generated = generate(&committed).unwrap_or_else(|problem| panic!("{name}: {problem}"));
    assert_is_generated(name, &generated);
}

#[test]
fn the_template_is_up_to_date() {
    assert_is_current("template.yaml", run_stack::template::generate);
}

#[test]
fn the_definition_is_up_to_date() {
    assert_is_current("functions/run.asl.json", |definition| {
        run_stack::protected_states::generate(&run_stack::retriers::generate(definition)?)
    });
}
