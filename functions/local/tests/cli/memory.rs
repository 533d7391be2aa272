//! A plan's memory grows in proportion to its estate.

use crate::scene::Scene;
use std::process::Command;

const ROOT: &str = r#"
variable "n" {}
resource "terraform_data" "a" { count = var.n }
module "m" {
  source = "./m"
  count  = var.n
  all    = terraform_data.a
  index  = count.index
}
"#;
const MODULE: &str = r#"
variable "all" { type = list(object({ id = string })) }
variable "index" {}
resource "terraform_data" "b" { input = var.all[var.index].id }
"#;
/// Runs its arguments, and prints their largest resident set.
const MEASURE: &str = "import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)";

#[test]
fn the_instances_of_a_module_share_an_argument_with_unknown_parts() {
    let scene = Scene::new(&[("main.tf", ROOT), ("m/main.tf", MODULE)]);
    scene.succeed(&["init"]);
    let peak = |count: usize| -> u64 {
        let plan = scene.command(&["plan", &format!("-var=n={count}")]);
        let mut measuring = Command::new("python3");
        measuring.args(["-c", MEASURE]).arg(plan.get_program()).args(plan.get_args());
        let output = measuring.current_dir(scene.path()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().parse().unwrap()
    };
    let small = peak(40);
    let large = peak(400);
    assert!(large < 2 * small, "{small} and {large}");
}
