//! Module outputs during an apply whose provider returns `""` for a planned null.

use crate::cloud::Cloud;
use engine_model::plan::PlanMode;
use engine_model::state::State;
use providers::limits::CallLimits;
use values::Value;

const ROOT: &str = r#"
    module "m" {
      source = "./m"
      count  = 2
    }
    resource "aws_s3_thing" "user" { name = jsonencode(module.m[1].out) }
    output "used" { value = aws_s3_thing.user.name }
    output "passed_on" { value = jsonencode(module.m[1].out) }
"#;

/// Applies a module whose output has this body. Returns the state and the errors' summaries.
fn apply(output: &str) -> (State, Vec<String>) {
    let module = format!(
        "resource \"aws_s3_thing\" \"a\" {{ name = \"a\" }}\noutput \"out\" {{\n{output}\n}}"
    );
    let cloud = Cloud::default();
    cloud.state().has_legacy_sdk = true;
    let estate = cloud.estate(CallLimits::default());
    let files = [("main.tf", ROOT), ("m/main.tf", &*module)];
    let (_, _, diagnostics) = cloud.run(estate.apply_in(&files, &[], PlanMode::Normal));
    let errors = diagnostics
        .into_iter()
        .filter(|diagnostic| diagnostic.is_error())
        .map(|diagnostic| diagnostic.summary);
    (estate.state(), errors.collect())
}

/// The JSON of the output as a resource has used it, and as a root output has recorded it.
fn results(expression: &str) -> [Value; 2] {
    let (state, errors) = apply(&format!("value = {expression}"));
    assert!(errors.is_empty(), "{errors:?}");
    ["used", "passed_on"].map(|name| state.outputs[name].value.clone())
}

#[test]
fn resources_get_the_planned_value_and_root_outputs_the_recorded_one() {
    assert_eq!(results("aws_s3_thing.a.value"), ["null", r#""""#].map(Value::string));
}

#[test]
fn a_known_output_cannot_fail_on_the_returned_value() {
    assert_eq!(results("tonumber(aws_s3_thing.a.value)"), ["null", "null"].map(Value::string));
}

#[test]
fn a_partly_unknown_output_is_evaluated_from_the_results() {
    let [used, passed_on] = results("[aws_s3_thing.a.value, uuid()]");
    assert!(used.as_str().unwrap().starts_with(r#"["","#), "{used:?}");
    assert_eq!(used, passed_on);
}

#[test]
fn the_preconditions_of_a_known_output_see_the_results() {
    let (_, errors) = apply(
        r#"value = aws_s3_thing.a.value
        precondition {
          condition     = aws_s3_thing.a.value == null
          error_message = "It is set."
        }"#,
    );
    assert_eq!(errors[0], "Module output value precondition failed");
}
