//! Configurations that could exhaust memory or the stack give an error or the correct result.

mod scaling;

use crate::scene::Scene;

fn nested(open: &str, inner: &str, close: &str, depth: usize) -> String {
    format!("{}{inner}{}", open.repeat(depth), close.repeat(depth))
}

fn resource(body: &str) -> String {
    format!("resource \"terraform_data\" \"a\" {{\n{body}\n}}\n")
}

#[track_caller]
fn assert_refused(command: &str, main: &str, says: &str) {
    Scene::new(&[("main.tf", main)]).run(&[command]).assert_refused(says);
}

#[test]
fn there_are_no_instances_without_number() {
    for count in ["1e9", "1e18"] {
        assert_refused("plan", &resource(&format!("count = {count}")), "Too many instances");
    }
    let call = |source: &str, count| {
        format!("module \"m\" {{\n source = \"{source}\"\n count = {count}\n}}")
    };
    let files =
        [("main.tf", &*call("./a", 1_100)), ("a/main.tf", &call("../b", 1_000)), ("b/main.tf", "")];
    let scene = Scene::new(&files);
    scene.succeed(&["init"]);
    scene.run(&["plan"]).assert_refused("Too many instances");
}

#[test]
fn blocks_and_types_are_not_nested_without_end() {
    let blocks = resource(&nested("a {\n", "", "}\n", 19_000));
    assert_refused("validate", &blocks, "nested too deeply");
    let output = Scene::new(&[("main.tf", &blocks)]).run(&["fmt"]);
    assert!(output.code == 2 && output.stderr.contains("Result too large"), "{}", output.stderr);
    let ty = nested("object({a = optional(", "any", ", {})})", 3_000);
    assert_refused("validate", &format!("variable \"v\" {{\n type = {ty}\n}}"), "256 levels");
    let ty = nested("list(object({a = optional(", "list(object({}))", ", [{}, {}])}))", 20);
    let variable = format!("variable \"v\" {{\n type = {ty}\n default = [{{}}]\n}}");
    assert_refused("validate", &variable, "Result too large");
}

#[test]
fn what_is_shared_is_not_recorded_without_bound() {
    let shared = "[for text in [format(\"%1000000s\", \"\")] : [for i in range(1000) : text]]";
    assert_refused("plan", &format!("output \"o\" {{ value = {shared} }}"), "Result too large");
}

#[test]
fn a_device_is_not_read_without_end() {
    assert_refused("plan", "output \"o\" { value = file(\"/dev/zero\") }", "not a regular file");
}

#[test]
fn the_deepest_value_that_a_record_holds_is_applied_changed_and_shown() {
    let main = |leaf| resource(&format!("input = {}", nested("{a=", leaf, "}", 254)));
    let scene = Scene::new(&[("main.tf", &main("1"))]);
    scene.succeed(&["apply", "-auto-approve", "-json"]);
    scene.write("main.tf", main("timestamp()").as_bytes());
    for command in [
        &["plan", "-out=plan"][..],
        &["explain", "terraform_data.a", "plan"],
        &["show", "-html", "plan"],
        &["show", "-json", "plan"],
        &["apply", "plan"],
        &["state", "pull"],
        &["destroy", "-auto-approve", "-json"],
    ] {
        scene.succeed(command);
    }
    scene.write("main.tf", main("[1]").as_bytes());
    scene.run(&["plan"]).assert_refused("Value nested too deeply");
}

#[test]
fn a_state_with_the_deepest_values_is_pushed_and_migrated() {
    let value = nested("{a=", "1", "}", 254);
    let main =
        resource(&format!("input = {value}")) + &format!("output \"o\" {{ value = {value} }}");
    let scene = Scene::new(&[("main.tf", &main)]);
    scene.succeed(&["apply", "-auto-approve", "-json"]);
    let state = scene.succeed(&["state", "pull"]).stdout;
    scene.write("pulled", state.as_bytes());
    scene.succeed(&["state", "push", "pulled"]);

    let other = Scene::new(&[("main.tf", &main), ("terraform.tfstate", &state)]);
    other.run(&["apply", "-auto-approve"]).assert_refused("migrate");
    other.succeed(&["migrate"]);
    other.succeed(&["plan", "-detailed-exitcode"]);
}
