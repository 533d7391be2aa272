//! After any sequence of edits and applies without drift, `-refresh=changed` gives the same plan as
//! a full refresh.

use crate::estate::Estate;
use crate::soak::{self, Random};
use serde_json::Value;
use std::fmt::Write;

const SEEDS_AT_ONCE: usize = 4;
const STEPS: usize = 10;
const BLOCKS: u64 = 6;

/// One resource block. Each field selects one of a few forms.
#[derive(Clone, Default)]
struct Block {
    count: u64,
    size: u64,
    /// The earlier block that `size` and `lifecycle` refer to.
    source: u64,
    kind: u64,
    tag: u64,
    lifecycle: u64,
    /// How often it was renamed.
    name: u64,
}

struct Model {
    blocks: Vec<Block>,
    default_zone: u64,
}

impl Model {
    fn address(&self, index: usize) -> String {
        format!("test_thing.t{index}_{}", self.blocks[index].name)
    }

    fn block(&self, index: usize) -> String {
        let block = &self.blocks[index];
        let source = self.address(block.source as usize % index.max(1));
        let size = match if index == 0 { block.size % 2 } else { block.size } {
            literal @ (0 | 1) => literal.to_string(),
            2 => format!("{source}[0].size + 1"),
            3 => format!("element({source}[*].revision, count.index)"),
            4 => format!("length({source})"),
            _ => "tonumber(file(\"number\"))".to_owned(),
        };
        let tag = ["\"a\"", "\"b\"", "sensitive(\"a\")"][block.tag as usize];
        let lifecycle = match block.lifecycle {
            1 => "ignore_changes = [size]".to_owned(),
            2 => "ignore_changes = all".to_owned(),
            3 => "create_before_destroy = true".to_owned(),
            4 if index > 0 => format!("replace_triggered_by = [{source}[0]]"),
            _ => String::new(),
        };
        let name = block.name;
        let count = block.count + 1;
        let kind = block.kind;
        let mut text = format!(
            r#"resource "test_thing" "t{index}_{name}" {{
  count = {count}
  name  = "t{index}-${{count.index}}"
  kind  = "{kind}"
  size  = {size}
  tags  = {{ tag = {tag} }}
  lifecycle {{
    {lifecycle}
  }}
}}
output "t{index}" {{ value = test_thing.t{index}_{name}[*].size }}
"#
        );
        for old in 0..name {
            let from = format!("t{index}_{old}");
            let to = format!("t{index}_{}", old + 1);
            writeln!(text, "moved {{\n from = test_thing.{from}\n to = test_thing.{to}\n}}")
                .unwrap();
        }
        text
    }

    fn write(&self, estate: &Estate) -> String {
        estate.configure(&(0..self.blocks.len()).map(|at| self.block(at)).collect::<String>());
        let main = std::fs::read_to_string(estate.path().join("main.tf")).unwrap();
        let provider = format!("world = \"world\"\n  default_zone = \"zone{}\"", self.default_zone);
        let main = main.replace("world = \"world\"", &provider);
        estate.write("main.tf", &main);
        main
    }

    fn edit(&mut self, random: &mut Random, estate: &Estate) {
        let index = random.below(BLOCKS) as usize;
        let address = format!("{}[0]", self.address(index));
        let block = &mut self.blocks[index];
        match random.below(12) {
            0 => block.count = random.below(3),
            1..=3 => (block.size, block.source) = (random.below(6), random.below(BLOCKS)),
            4 => block.kind = random.below(2),
            5 => block.tag = random.below(3),
            6 | 7 => block.lifecycle = random.below(5),
            8 => block.name += 1,
            9 => self.default_zone = random.below(2),
            10 => estate.write("number", &random.below(3).to_string()),
            // This fails if a rename is not applied yet, which changes nothing.
            _ => {
                estate.run(&["taint", &address]);
            }
        }
    }
}

/// Everything that a saved plan would do, and what it depends on.
fn shown(estate: &Estate, file: &str) -> Value {
    let mut plan = estate.succeed(&["show", "-json", "-reads", file]).json();
    plan.as_object_mut().unwrap().remove("timestamp");
    plan
}

/// Runs the edits of one seed. Returns how many plans both skipped an instance and had changes.
fn check(seed: u64) -> usize {
    let random = &mut Random::from_seed(seed);
    let estate = Estate::installed("");
    estate.write("number", "0");
    let mut model = Model { blocks: vec![Block::default(); BLOCKS as usize], default_zone: 0 };
    for _ in 0..20 {
        model.edit(random, &estate);
    }
    model.write(&estate);
    estate.succeed(&["apply", "-auto-approve"]);
    let mut partial = 0;
    for step in 0..STEPS {
        for _ in 0..random.below(3) {
            model.edit(random, &estate);
        }
        let main = model.write(&estate);
        let changed = estate.succeed(&["plan", "-refresh=changed", "-out=changed.bin"]);
        // Make the full plan on a copy of the estate, so that it does not update the index of
        // unchanged instances.
        let copy = estate.copy();
        let providers = estate.path().join(".terraform");
        let full = copy
            .run_with(&["plan", "-out=full.bin"], &[("TF_DATA_DIR", providers.to_str().unwrap())]);
        assert!(full.status.success(), "{}", full.printed());
        std::fs::copy(copy.path().join("full.bin"), estate.path().join("full.bin")).unwrap();
        let plans = ["changed.bin", "full.bin"].map(|file| shown(&estate, file));
        assert_eq!(plans[0], plans[1], "seed {seed}, step {step}\n{main}");
        partial +=
            usize::from(changed.flat().contains("skipped") && changed.stdout.contains("Plan:"));
        if random.below(3) > 0 {
            estate.succeed(&["apply", "changed.bin"]);
        }
    }
    partial
}

#[test]
fn a_plan_of_what_changed_equals_a_full_plan() {
    let seeds = Vec::from_iter(0..soak::or(200, 1) as u64);
    let mut partial = 0;
    for seeds in seeds.chunks(SEEDS_AT_ONCE) {
        std::thread::scope(|scope| {
            let checks: Vec<_> = seeds.iter().map(|seed| scope.spawn(|| check(*seed))).collect();
            partial += checks.into_iter().map(|check| check.join().unwrap()).sum::<usize>();
        });
    }
    assert!(partial >= seeds.len(), "only {partial} plans with changes skipped anything");
}
