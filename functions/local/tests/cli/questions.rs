//! Read-only commands: `console`, `graph` and `metadata functions`.

use crate::scene::{CommandOutput, Scene};

const CONFIGURATION: &str = r#"
variable "given" { default = "g" }
variable "missing" {}
variable "secret" {
  default   = "s"
  sensitive = true
}
locals { both = [var.given, terraform_data.one.id] }
resource "terraform_data" "one" { input = var.given }
resource "terraform_data" "two" {
  count = 2
  input = terraform_data.one.output
}
resource "terraform_data" "none" {
  count = 0
}
resource "terraform_data" "last" { input = [terraform_data.two[0].id, local.both] }
module "m" {
  source = "./m"
  x      = 1
}
"#;
const MODULE: &str = r#"
variable "x" {}
resource "terraform_data" "inner" { input = var.x }
output "y" { value = var.x + 1 }
"#;

fn scene() -> Scene {
    let scene = Scene::new(&[("main.tf", CONFIGURATION), ("m/main.tf", MODULE)]);
    scene.succeed(&["init"]);
    scene
}

fn console(scene: &Scene, lines: &str) -> CommandOutput {
    scene.run_with(&["console"], &[], lines)
}

#[test]
fn the_last_line_of_a_pipe_is_answered() {
    let scene = scene();
    let answer = |lines| console(&scene, lines).stdout;
    assert_eq!(answer("1\nvar.given\n"), "\"g\"\n");
    assert_eq!(answer("module.m.y"), "2\n");
    assert_eq!(answer("var.missing\n"), "(known after apply)\n");
    assert_eq!(answer("var.secret\n"), "(sensitive value)\n");
    assert_eq!(answer("local.both\n"), "[\n  \"g\",\n  (known after apply),\n]\n");
    assert_eq!(answer("terraform_data.none\n"), "[]\n");
    assert_eq!(answer("type(toset([\"a\"]))\n"), "set(string)\n");
    assert_eq!(answer("1\nexit\n2\n"), "");
}

/// The expected texts are those of Terraform 1.16.
#[test]
fn a_resource_that_was_never_applied_is_an_object_with_unknown_attributes() {
    let scene = scene();
    let answer = |lines| console(&scene, lines).stdout;
    let attributes = ["id", "input", "output", "store", "triggers_replace"]
        .map(|name| format!("  \"{name}\" = (known after apply)\n"));
    assert_eq!(answer("terraform_data.one"), format!("{{\n{}}}\n", attributes.concat()));
    assert_eq!(answer("type(local.both[1])"), "string\n");
    assert_eq!(answer("terraform_data.two"), "(known after apply)\n");
}

#[test]
fn the_first_error_ends_a_pipe() {
    let scene = scene();
    let output = console(&scene, "1 + \"a\"\nvar.nope\n");
    output.assert_refused("Unsuitable value for right operand: a number is required.");
    console(&scene, "var.nope\n").assert_refused("has not been declared");
    console(&scene, "terraform_data.one.inptu\n").assert_refused("Did you mean \"input\"?");
}

#[test]
fn resources_are_as_recorded_or_as_planned() {
    let scene = scene();
    let planned =
        scene.run_with(&["console", "-plan", "-var=missing=1"], &[], "terraform_data.one.input\n");
    assert_eq!(planned.stdout, "\"g\"\n");
    scene.succeed(&["apply", "-auto-approve", "-var=missing=1"]);
    assert_eq!(console(&scene, "length(terraform_data.two)\n").stdout, "2\n");
    assert_eq!(console(&scene, "terraform_data.two[1].output\n").stdout, "\"g\"\n");
    assert_eq!(console(&scene, "local.both[1] == terraform_data.one.id\n").stdout, "true\n");
    let changed = ["console", "-plan", "-var=missing=1", "-var=given=new"];
    let planned = scene.run_with(&changed, &[], "terraform_data.one.input\n");
    assert_eq!(planned.stdout, "\"new\"\n");
    assert_eq!(console(&scene, "terraform_data.one.input\n").stdout, "\"g\"\n");
}

#[test]
fn the_graph_shows_resources_without_detours() {
    let scene = scene();
    let expected = r#"digraph G {
  rankdir = "RL";
  node [shape = rect, fontname = "sans-serif"];
  "terraform_data.last" [label="terraform_data.last"];
  "terraform_data.none" [label="terraform_data.none"];
  "terraform_data.one" [label="terraform_data.one"];
  "terraform_data.two" [label="terraform_data.two"];
  subgraph "cluster_module.m" {
    label = "module.m"
    fontname = "sans-serif"
    "module.m.terraform_data.inner" [label="terraform_data.inner"];
  }
  "terraform_data.last" -> "terraform_data.two";
  "terraform_data.two" -> "terraform_data.one";
}
"#;
    assert_eq!(scene.succeed(&["graph"]).stdout, expected);
}

#[test]
fn signatures_of_functions_are_in_both_spellings() {
    let scene = Scene::new(&[]);
    let signatures = scene.succeed(&["metadata", "functions", "-json"]).json();
    let signatures = signatures["function_signatures"].as_object().unwrap();
    assert_eq!(signatures.len(), 238);
    assert_eq!(signatures["upper"], signatures["core::upper"]);
    assert_eq!(signatures["merge"]["variadic_parameter"]["is_nullable"], true);
    assert_eq!(signatures["keys"]["parameters"][0]["type"], "dynamic");
    assert!(!signatures.contains_key("type"));
    scene.run(&["metadata", "functions"]).assert_refused("-json");
}

#[test]
fn the_steps_of_operations_are_drawn() {
    let main =
        "variable \"v\" { default = 1 }\nresource \"terraform_data\" \"a\" { input = var.v }\n";
    let scene = Scene::new(&[("main.tf", main)]);
    let has = |arguments: &[&str], line: &str| {
        let drawn = scene.succeed(&[&["graph"], arguments].concat()).stdout;
        assert!(drawn.lines().any(|drawn| drawn.trim() == line), "{line}: {drawn}");
    };
    // Terraform 1.11.4 prints these lines too.
    let resource =
        r#""[root] terraform_data.a (expand)" [label = "terraform_data.a", shape = "box"]"#;
    has(&["-type=plan"], resource);
    has(&["-type=plan"], r#""[root] terraform_data.a (expand)" -> "[root] var.v""#);
    scene.succeed(&["plan", "-out=p"]);
    has(&["-plan=p"], r#""[root] terraform_data.a" -> "[root] terraform_data.a (expand)""#);
    assert!(!scene.succeed(&["graph", "-type=plan-destroy"]).stdout.contains("terraform_data"));
    scene.succeed(&["apply", "p"]);
    has(&["-type=plan-destroy"], resource);
    scene.write("main.tf", b"locals {\n  a = local.b\n  b = local.a\n}\n");
    let red = r#""[root] local.a (expand)" -> "[root] local.b (expand)" [color = "red", penwidth = "2.0"]"#;
    has(&["-type=plan", "-draw-cycles"], red);
    scene.run(&["graph", "-type=validate"]).assert_refused("Unsupported graph type");
}

#[test]
fn the_console_evaluates_in_a_module_instance() {
    let scene = scene();
    let calls = "module \"many\" {\n  source = \"./m\"\n  count = 2\n  x = count.index + 10\n}\n";
    scene.write("many.tf", calls.as_bytes());
    scene.succeed(&["init"]);
    let run =
        |flags: &[&str], line: &str| scene.run_with(&[&["console"], flags].concat(), &[], line);
    assert_eq!(run(&["-scope=module.m", "-lock=false", "-lock-timeout=1s"], "var.x").stdout, "1\n");
    let planned = ["-scope=module.many[1]", "-plan", "-var=missing=m"];
    assert_eq!(run(&planned, "terraform_data.inner.input").stdout, "11\n");
    run(&["-scope=module.m"], "var.given").assert_refused("undeclared input variable");
    for absent in ["-scope=module.many", "-scope=module.many[2]", "-scope=module.other"] {
        run(&[absent], "1").assert_refused("has no module instance");
    }
    run(&["-scope=terraform_data.one"], "1").assert_refused("Invalid module instance address");
}

#[test]
fn a_graph_is_written_as_a_mermaid_flowchart() {
    let scene = scene();
    let expected = r#"flowchart LR
  terraform_data.last["terraform_data.last"]
  terraform_data.none["terraform_data.none"]
  terraform_data.one["terraform_data.one"]
  terraform_data.two["terraform_data.two"]
  subgraph module.m
    module.m.terraform_data.inner["terraform_data.inner"]
  end
  terraform_data.last --> terraform_data.two
  terraform_data.two --> terraform_data.one
"#;
    assert_eq!(scene.succeed(&["graph", "-format=mermaid"]).stdout, expected);
    assert_eq!(scene.succeed(&["graph", "-format=dot"]).stdout, scene.succeed(&["graph"]).stdout);
    scene.run(&["graph", "-format=svg"]).assert_refused("Unsupported graph format: svg");

    scene.write("cycle.tf", b"locals {\n  a = local.b\n  b = local.a\n}\n");
    let steps = scene.succeed(&["graph", "-format=mermaid", "-type=plan", "-draw-cycles"]).stdout;
    assert!(
        steps.contains(r#"{"provider[&quot;terraform.io/builtin/terraform&quot;]"}"#),
        "{steps}"
    );
    assert_eq!(steps.matches(":::cycle").count(), 2, "{steps}");
}
