//! Functions that only one tool has, in plans and applies.

use crate::estate::Estate;

#[test]
fn a_caught_error_of_the_dialect_warns_once() {
    let estate = Estate::new(
        r#"
resource "test_thing" "a" {
  count = 3
  name  = "a${count.index}"
  kind  = try(yamldecode("<<: [{kind: ${count.index}}]").kind, "fallback")
}
output "text" {
  value = try(urldecode("a+b"), "")
}
"#,
    );
    // Validation does not know `count.index`.
    for (command, expected) in [("validate", 1), ("plan", 2)] {
        let printed = estate.succeed(&[command, "-json"]).printed();
        assert_eq!(printed.matches("under [language]").count(), expected, "{printed}");
    }
}

#[test]
fn the_apply_checks_the_assumption_of_a_module_output() {
    let estate = Estate::new(
        r#"
module "m" {
  source = "./m"
}
resource "terraform_data" "user" {
  for_each = toset([module.m.name])
}
"#,
    );
    estate.write("dialect.tofu", "");
    estate.write(
        "m/main.tf",
        r#"
resource "terraform_data" "a" {
  input = "actual"
}
output "name" {
  value = assumeequal(terraform_data.a.output, "assumed")
}
"#,
    );
    estate.succeed(&["get"]);
    estate.run(&["apply", "-auto-approve"]).assert_failed(&["does not match the assumed value"]);
    assert_eq!(Vec::from_iter(estate.recorded()), ["module.m.terraform_data.a"]);
}
