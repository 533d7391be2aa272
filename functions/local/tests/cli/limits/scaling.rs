//! Expressions over whole resources inside instances, and limits that are reached early and
//! reported briefly.

use crate::scene::Scene;

/// Enough instances for results to be reused between them.
const SOURCES: &str = r#"
variable "tag" {}
resource "terraform_data" "a" {
  count = 70
  input = "${var.tag}${count.index}"
}
resource "terraform_data" "b" {
  count = 70
  input = {
    id     = element(terraform_data.a[*].output, count.index)
    random = length([for a in terraform_data.a : a.id]) > 0 ? uuid() : ""
    nested = [for i in [count.index] : [for a in terraform_data.a : "${a.output}-${i}"][0]][0]
  }
}
output "b" { value = terraform_data.b[*].output }
"#;

#[test]
fn reused_results_belong_to_their_module_instance_and_loop() {
    let main = "module \"m\" {\n source = \"./m\"\n for_each = toset([\"x\", \"y\"])\n tag = each.key\n}\n\
        output \"all\" { value = module.m }";
    let scene = Scene::new(&[("main.tf", main), ("m/main.tf", SOURCES)]);
    scene.succeed(&["init"]);
    scene.succeed(&["apply", "-auto-approve"]);
    let all_values: serde_json::Value =
        serde_json::from_str(&scene.succeed(&["output", "-json", "all"]).stdout).unwrap();
    let mut random = std::collections::BTreeSet::new();
    for (tag, index) in ["x", "y"].into_iter().flat_map(|tag| (0..70).map(move |i| (tag, i))) {
        let b = &all_values[tag]["b"][index];
        assert_eq!(b["id"], format!("{tag}{index}"));
        assert_eq!(b["nested"], format!("{tag}0-{index}"));
        assert!(random.insert(b["random"].to_string()));
    }
}

#[test]
fn a_reused_result_is_in_the_read_set() {
    let main = r#"
variable "last" { default = "" }
resource "terraform_data" "a" { count = 70 }
resource "terraform_data" "b" {
  count = 70
  input = [element(terraform_data.a[*].id, count.index), count.index == 69 ? var.last : ""]
}
"#;
    let scene = Scene::new(&[("main.tf", main)]);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.succeed(&["plan", "-var=last=1", "-out=plan"]);
    let reads = scene.succeed(&["show", "-reads", "plan"]).stdout;
    assert!(reads.contains("terraform_data.a[69]"), "{reads}");
}

#[test]
fn a_list_that_doubles_is_refused_at_the_limit_of_functions() {
    for step in ["concat(LAST, LAST)", "flatten([LAST, LAST])"] {
        let line = |n| format!("l{} = {}\n", n + 1, step.replace("LAST", &format!("local.l{n}")));
        let main = format!("locals {{\nl0 = [1]\n{}}}", (0..40).map(line).collect::<String>());
        let output = Scene::new(&[("main.tf", &main)]).run(&["validate"]);
        output.assert_refused("2097152");
    }
}

#[test]
fn too_many_instances_are_refused_without_a_partial_plan() {
    let main = "resource \"terraform_data\" \"a\" { count = 100 }\n\
        resource \"terraform_data\" \"b\" { count = 1048500 + length(terraform_data.a) - 100 }";
    let output = Scene::new(&[("main.tf", main)]).run(&["plan"]);
    output.assert_refused("Too many instances");
    assert!(output.stdout.len() < 1_000, "{}", output.stdout);
}

#[test]
fn an_error_does_not_print_a_huge_value() {
    for wrong in [
        "tonumber(local.s)",
        "local.s + 1",
        "{ for k in [1, 2] : local.s => k }",
        "regex(\"(${local.s}\", \"\")",
    ] {
        let main = format!("locals {{\n s = format(\"%100000s\", \"x\")\n wrong = {wrong}\n}}");
        let output = Scene::new(&[("main.tf", &main)]).run(&["validate"]);
        assert_eq!(output.code, 1, "{wrong}");
        assert!(output.stderr.len() < 2_000, "{wrong}: {} bytes", output.stderr.len());
        assert!(output.stderr.contains("a string of"), "{}", output.stderr);
    }
}
