//! If a review treats two plans as the same, their applies send providers the same values. Edits
//! that affect no planned change keep a review valid.
//!
//! The review digest is computed inside the service, so this compares the parts of the plan files
//! that it is made of. `tests/e2e/review-once` covers the way from these to an approval.

use super::property_flows::{Flow, Reach, STEP_PREFIX, Source};
use super::property_trials::{COVERING_SEEDS, Planned, apply, for_seeds, plan};
use crate::estate::Estate;
use crate::soak;
use engine_model::plan::changes::Action;
use engine_model::saved_plan::UnverifiedPlan;
use std::collections::BTreeMap;

const SOURCES: &[Source] = &[
    Source::File,
    Source::Template,
    Source::Data,
    Source::Upstream,
    Source::Literal,
    Source::Literal,
];

/// The values and the recorded inputs of each change and each changed output of `plan.bin`.
pub(super) fn reviewed_changes(estate: &Estate) -> BTreeMap<String, String> {
    let bytes = std::fs::read(estate.path().join("plan.bin")).unwrap();
    let file = UnverifiedPlan::parse(&bytes).unwrap();
    let saved = file.contents_for_showing();
    let inputs = saved.inputs_by_change().unwrap();
    let changes = saved.digests_by_change(&[0; 64]).into_iter().map(|(name, values)| {
        let change = format!("{values} {:?}", inputs.changes.get(&name));
        (name, change)
    });
    let outputs =
        saved.plan.changes.outputs.iter().filter(|(_, output)| output.action != Action::NoOp).map(
            |(name, output)| {
                let change = format!("{:?} {:?}", output.after, inputs.outputs.get(&**name));
                (format!("output {name}"), change)
            },
        );
    changes.chain(outputs).collect()
}

/// Plans again in `estate`, and returns the names of the changes that differ from the reviewed
/// ones.
fn differences(planned: &Planned, estate: &Estate, case: &str) -> Vec<String> {
    plan(estate, case);
    let [reviewed, now] = [&planned.estate, estate].map(reviewed_changes);
    reviewed
        .keys()
        .chain(now.keys().filter(|name| !reviewed.contains_key(*name)))
        .filter(|name| reviewed.get(*name) != now.get(*name))
        .cloned()
        .collect()
}

/// Whether the review still holds after these inputs changed.
fn is_approved(planned: &Planned, flows: &[&Flow]) -> bool {
    let (estate, case) = planned.edited(flows);
    let differences = differences(planned, &estate, &case);
    // A credential that is written in the configuration is reviewed like the rest of it.
    let is_fresh = flows[0].reach == Reach::Credential && flows[0].source != Source::Literal;
    if differences.is_empty() {
        let fresh = if is_fresh { flows } else { &[] };
        apply(&estate, &case).assert_same(&planned.received.with_fresh_credentials(fresh), &case);
        return true;
    }
    let must_hold = is_fresh || flows[0].reach == Reach::Nothing;
    assert!(!must_hold, "needs a new review needlessly: {case}{differences:?}");
    false
}

fn assert_layout_does_not_matter(planned: &Planned) {
    let (estate, mut case) = planned.edited(&[]);
    for flow in &planned.flows {
        // Rename only locals. Renaming a data source would change an address in the plan, and a
        // renamed module must be installed again.
        let text = flow.text.replace(&format!("local.{STEP_PREFIX}"), "local.renamed_");
        let text = text.replace(&format!("\n{STEP_PREFIX}"), "\nrenamed_");
        let text = text.replace('\n', " # A comment.\n\n  ");
        std::fs::remove_file(estate.path().join(format!("{}.tf", flow.name))).unwrap();
        estate.write(&format!("moved_{}.tf", flow.name), &text);
        case += &flow.text;
    }
    let differences = differences(planned, &estate, &case);
    assert!(differences.is_empty(), "the layout matters: {case}{differences:?}");
}

#[test]
fn plans_that_one_review_approves_apply_the_same() {
    let approved = for_seeds(soak::or(100, COVERING_SEEDS), |seed| {
        let planned = Planned::generate(seed, SOURCES);
        assert_layout_does_not_matter(&planned);
        planned.edits().iter().map(|flows| is_approved(&planned, flows)).collect()
    });
    assert!(approved.contains(&true) && approved.contains(&false), "{approved:?}");
}
