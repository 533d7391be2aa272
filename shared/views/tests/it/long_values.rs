//! Differences of long texts, lists, sets and JSON documents.

use crate::reader::read_plan;
use engine_model::plan::Plan;
use proptest::prelude::*;
use serde_json::{Value as Json, json};
use views::PlanView;
use views::comment::{CommentOptions, comment};
use views::page::{PageOptions, run_file_page};
use views::plan_text::{TextOptions, write_plan};
use views::run_report::{PlanReport, RunReport};

fn update(before: Json, after: Json, unknown: Json) -> Plan {
    let optional_attribute = |ty: Json| json!({"type": ty, "optional": true, "computed": true});
    let block = json!({"attributes": {
        "echo": optional_attribute(json!("string")), "text": optional_attribute(json!("string")),
        "list": optional_attribute(json!(["list", "string"])), "set": optional_attribute(json!(["set", "string"])),
    }});
    let provider = "registry.terraform.io/hashicorp/x";
    let schemas = json!({"resource_schemas": {"x_vm": {"version": 0, "block": block}}});
    let change = json!({
        "address": "x_vm.a", "mode": "managed", "type": "x_vm", "name": "a",
        "provider_name": provider,
        "change": {"actions": ["update"], "before": before, "after": after,
            "after_unknown": unknown, "before_sensitive": {}, "after_sensitive": {}},
    });
    let plan = json!({
        "timestamp": "2026-01-01T00:00:00Z", "resource_changes": [change], "resource_drift": [],
    });
    read_plan(&plan, &json!({"provider_schemas": {provider: schemas}}))
}

/// The lines of the plan's text that show an item, without their indentation.
fn shown_items(before: Json, after: Json) -> Vec<String> {
    let plan = update(before, after, json!({}));
    let mut out = Vec::new();
    write_plan(&PlanView::new(&plan), TextOptions::default(), &mut out).unwrap();
    let text = String::from_utf8(out).unwrap();
    text.lines().filter(|line| line.contains("item")).map(|line| line.trim().to_owned()).collect()
}

fn count_marked(lines: &[String]) -> usize {
    lines.iter().filter(|line| line.starts_with(['+', '-', '~'])).count()
}

fn items(numbers: impl IntoIterator<Item = usize>) -> Vec<String> {
    numbers.into_iter().map(|number| format!("item{number}")).collect()
}

/// The number of marked lines in the difference of two texts, from which both must be readable.
fn marked_lines(before: &[String], after: &[String]) -> usize {
    let lines = shown_items(json!({"text": before.join("\n")}), json!({"text": after.join("\n")}));
    for (side, other_mark) in [(before, '+'), (after, '-')] {
        let own_lines = lines.iter().filter(|line| !line.starts_with(other_mark));
        assert!(own_lines.map(|line| line.trim_start_matches(['+', '-', ' '])).eq(side));
    }
    count_marked(&lines)
}

#[test]
fn only_the_changed_items_of_a_long_value_are_marked() {
    let before = items(0..5_000);
    let mut after = before.clone();
    after[4_990] = "item-new".to_owned();
    after.remove(3);
    let shapes: [fn(&[String]) -> Json; 4] = [
        |items| json!({"text": items.join("\n")}),
        |items| json!({"text": json!({"all": items}).to_string()}),
        |items| json!({"list": items}),
        |items| json!({"set": items}),
    ];
    for shape in shapes {
        assert_eq!(count_marked(&shown_items(shape(&before), shape(&after))), 3);
    }
}

#[test]
fn moved_and_copied_lines_leave_the_others_unmarked() {
    let distinct = items(0..4_000);
    assert_eq!(marked_lines(&distinct, &items((600..4_000).chain(0..600))), 1_200);
    assert_eq!(marked_lines(&distinct, &items((2_000..2_600).chain(0..4_000))), 600);
    let repeated = || (0..4_000).map(|number| number % 3);
    let first = items([9].into_iter().chain(repeated()));
    let last = items(repeated().chain([9]));
    assert_eq!(marked_lines(&first, &last), 2);
}

/// A quadratic algorithm would need several billion steps.
#[test]
fn values_with_nothing_in_order_are_compared() {
    assert_eq!(marked_lines(&items(0..40_000), &items((0..40_000).rev())), 79_998);
    let [before, after] = [0..40_000, 40_000..80_000].map(|range| json!({"set": items(range)}));
    assert_eq!(count_marked(&shown_items(before, after)), 80_000);
}

#[test]
fn context_does_not_push_changed_lines_out_of_comments_and_pages() {
    let mut lines = items(0..2_500);
    let old = lines.join("\n");
    for line in lines.iter_mut().step_by(200) {
        line.push_str("-edited");
    }
    let plan = update(
        json!({"echo": old, "list": [old, old]}),
        json!({"list": [old, lines.join("\n")]}),
        json!({"echo": true}),
    );
    assert_edits_shown(&plan, 13);
}

#[test]
fn comments_and_pages_show_the_changes_within_a_long_line() {
    let shapes: [fn(&str) -> Json; 4] = [
        |line| json!({"text": line}),
        |line| json!({"text": format!("first\n{line}\nlast")}),
        |line| json!({"list": [line]}),
        |line| json!({"set": [line]}),
    ];
    for count in [600, 6_000] {
        let mut words = items(0..count);
        let old = words.join("é");
        for at in [0, count / 2, count - 1] {
            words[at].push_str("-edited");
        }
        for shape in shapes {
            assert_edits_shown(&update(shape(&old), shape(&words.join("é")), json!({})), 3);
        }
    }
}

fn assert_edits_shown(plan: &Plan, count: usize) {
    let plan = Some(PlanReport::new(&PlanView::new(plan)));
    let report = RunReport { plan, ..RunReport::default() };
    let page = run_file_page(&report, None, PageOptions::default());
    let options =
        CommentOptions { marker: "", mode: "plan", commit: None, link: None, room: 65_000 };
    for shown in [page, comment(&report, options)] {
        assert_eq!(shown.matches("-edited").count(), count, "{shown}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn a_repetitive_text_has_no_more_marks_than_edits(
        before in prop::collection::vec(0..4_usize, 2_400),
        edits in prop::collection::vec((0..2_200_usize, prop::option::of(0..5_usize)), 1..200),
    ) {
        let mut after = before.clone();
        for (at, inserted) in &edits {
            if let Some(item) = inserted {
                after.insert(*at, *item);
            } else {
                after.remove(*at);
            }
        }
        prop_assume!(before != after);
        prop_assert!(marked_lines(&items(before), &items(after)) <= edits.len());
    }
}
