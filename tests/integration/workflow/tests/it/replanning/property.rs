//! For random configurations and random drift, a saved plan is accepted if and only if a new plan
//! has the same change digest and the same inputs behind unknown values.
//!
//! Validation reads only the write set and the read set, so it cannot know of changes that a new
//! plan would add for other resources. The resources that these plans leave alone therefore ignore
//! their own drift.
//!
//! The digest covers the unset, computed `zone` of an object that is updated, replaced or deleted.
//! Validation leaves it to the service, so the new plan does not see its drift.

use super::property_review::reviewed_changes;
use super::{add_unmanaged, change_digest, remove, save_plan, validate};
use crate::estate::Estate;
use crate::soak;
use serde_json::json;
use std::fmt::Write;

const SEEDS_AT_ONCE: usize = 12;
const DRIFTS_PER_SEED: usize = 4;
const SOURCES: [&str; 3] = ["source0", "source1", "source2"];
const STABLE: [&str; 2] = ["stable0", "stable1"];
const FILES: [&str; 2] = ["file0", "file1"];

/// SplitMix64.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % end as u64) as usize
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }
}

/// A numeric expression over the objects in `objects`, data sources and files.
fn expression(random: &mut Random, objects: &[String], depth: usize) -> String {
    let object = random.pick(objects);
    let choice = random.below(if depth == 0 { 6 } else { 10 });
    let mut inner = || expression(random, objects, depth.saturating_sub(1));
    match choice {
        0 => format!("{object}.size"),
        1 => format!("{object}.revision"),
        2 => format!("tonumber({object}.tags.a)"),
        3 => format!("tonumber(lookup({object}.tags, \"b\", \"0\"))"),
        4 => format!("length({object}.tags)"),
        5 => format!("tonumber(file(\"{}\"))", random.pick(&FILES)),
        6 => format!("({} > 1 ? {} : {})", inner(), inner(), inner()),
        7 => format!("min({}, {})", inner(), inner()),
        8 => format!("({} % 2)", inner()),
        _ => format!("({} + {})", inner(), inner()),
    }
}

/// Every `changed` resource is created, updated, replaced or destroyed when `generation` goes from
/// 1 to 2.
fn configuration(random: &mut Random) -> String {
    let mut text = "variable \"generation\" {\n  default = 1\n}\n".to_owned();
    let mut objects = vec!["data.test_thing.linked".to_owned()];
    text += "data \"test_thing\" \"linked\" {\n  name = \"source${data.test_thing.source0.size % 3}\"\n}\n";
    for name in SOURCES {
        writeln!(text, "data \"test_thing\" \"{name}\" {{\n  name = \"{name}\"\n}}").unwrap();
        objects.push(format!("data.test_thing.{name}"));
    }
    for name in STABLE {
        let body = "size = 1\n  tags = { a = 1 }\n  lifecycle {\n    ignore_changes = all\n  }";
        writeln!(text, "resource \"test_thing\" \"{name}\" {{\n  name = \"{name}\"\n  {body}\n}}")
            .unwrap();
        objects.push(format!("test_thing.{name}"));
    }
    let known_objects = objects.clone();
    for index in 0..=random.below(3) {
        let name = format!("changed{index}");
        let size = expression(random, &objects, 2);
        let tag = expression(random, &objects, 1);
        let count = match random.below(6) {
            0 => "var.generation - 1".to_owned(),
            1 => "2 - var.generation".to_owned(),
            2 => format!("1 + {} % 2", expression(random, &known_objects, 1)),
            _ => {
                objects.push(format!("test_thing.{name}[0]"));
                "1".to_owned()
            }
        };
        let kind = random.pick(&["null", "null", "var.generation"]);
        let ignored = random.pick(&["", "", "size", "tags[\"a\"]", "zone"]);
        writeln!(
            text,
            r#"resource "test_thing" "{name}" {{
  count = {count}
  name  = "{name}-${{count.index}}"
  kind  = {kind}
  size  = {size}
  tags  = {{ a = {tag}, generation = var.generation }}
  lifecycle {{
    ignore_changes = [{ignored}]
  }}
}}"#
        )
        .unwrap();
    }
    text
}

/// Changes one thing and describes it.
fn drift(random: &mut Random, estate: &Estate) -> String {
    let name = random.pick(&estate.names());
    let number = random.below(4);
    let mut tags = estate.thing(&name)["tags"].clone();
    let (attribute, value) = match random.below(8) {
        0 => {
            let file = random.pick(&FILES);
            estate.write(file, &number.to_string());
            return format!("{file} = {number}");
        }
        1 if name.starts_with("changed") => {
            remove(estate, &name);
            return format!("{name} is gone");
        }
        1 | 2 => ("revision", json!(number)),
        3 | 4 => ("size", json!(number)),
        5 => ("zone", json!("elsewhere")),
        key => {
            tags[if key == 6 { "a" } else { "b" }] = json!(number.to_string());
            ("tags", tags)
        }
    };
    estate.drift(&name, attribute, value.clone());
    format!("{name}.{attribute} = {value}")
}

/// Whether the plan was accepted after each drift.
fn check(seed: u64) -> Vec<bool> {
    let random = &mut Random(seed);
    let configuration = configuration(random);
    let planned = Estate::new(&configuration);
    for name in SOURCES {
        add_unmanaged(&planned, name, json!({"a": "1"}));
    }
    for name in FILES {
        planned.write(name, "1");
    }
    let targets = STABLE.map(|name| format!("-target=test_thing.{name}"));
    planned.succeed(&["apply", "-auto-approve", &targets[0], &targets[1]]);
    planned.succeed(&["apply", "-auto-approve"]);
    let actions =
        planned.succeed(&["plan", "-json", "-var=generation=2", "-out=plan.bin"]).planned();
    let saved = (change_digest(&planned, "plan.bin"), reviewed_changes(&planned));
    let mut accepted = Vec::new();
    for _ in 0..DRIFTS_PER_SEED {
        let estate = planned.copy();
        let drifts: Vec<_> = (0..=random.below(3)).map(|_| drift(random, &estate)).collect();
        let validated = validate(&estate, &[]);
        let reference = estate.copy();
        for name in estate.names() {
            let address = format!("test_thing.{}]", name.replace('-', "["));
            if actions.iter().any(|(changed, _)| *changed == address) {
                reference.drift(&name, "zone", planned.thing(&name)["zone"].clone());
            }
        }
        save_plan(&reference, &["-var=generation=2"]);
        let fresh = (change_digest(&reference, "plan.bin"), reviewed_changes(&reference));
        let is_same = fresh == saved;
        let case = format!("seed {seed}, {drifts:?}\n{configuration}");
        assert_eq!(
            validated.status.code(),
            Some(if is_same { 0 } else { 4 }),
            "{case}{}",
            validated.printed()
        );
        if is_same {
            let applied = estate.run(&["apply", "plan.bin"]);
            assert!(applied.status.success(), "{case}{}", applied.printed());
        }
        accepted.push(is_same);
    }
    accepted
}

#[test]
fn a_saved_plan_is_accepted_if_and_only_if_a_new_plan_has_the_same_changes_and_inputs() {
    let seeds = Vec::from_iter(0..soak::or(480, 3) as u64);
    let mut accepted = Vec::new();
    for seeds in seeds.chunks(SEEDS_AT_ONCE) {
        std::thread::scope(|scope| {
            let checks: Vec<_> = seeds.iter().map(|seed| scope.spawn(|| check(*seed))).collect();
            accepted.extend(checks.into_iter().flat_map(|check| check.join().unwrap()));
        });
    }
    assert!(accepted.contains(&true) && accepted.contains(&false), "{accepted:?}");
}
