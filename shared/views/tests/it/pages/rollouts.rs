//! The home page, and the page of a rollout.

use super::site::{run, site};
use super::{hostile, markup, scenes};
use serde_json::{from_value, json};
use views::headline::Headline;
use views::page::{
    EstateRow, HomePage, RolloutEstate, RolloutOffer, RolloutPage, RolloutRow, RunRow, Turn,
};
use views::run_report::{Counts, DiffRow, Mark, Message, PlanReport, RowValue, Tone};

pub(super) const TITLE: &str = "Keep logs for 90 days";
const WAITING: &str = "waiting for approval";

fn headline(what: &str, who: &str) -> Headline {
    Headline { what: what.into(), who: who.into(), caution: None }
}

fn estate(stage: &str, layer: &str, status: &str) -> RolloutEstate {
    let name = format!("{stage}-{layer}");
    let address = "module.logs.aws_cloudwatch_log_group.this";
    let value = RowValue::Change("30".into(), "90".into());
    let row = DiffRow {
        mark: Mark::Change,
        name: "retention_in_days".into(),
        value,
        ..DiffRow::note("")
    };
    let action = engine_model::plan::changes::Action::Update;
    let change = json!({"address": address, "type": "aws_cloudwatch_log_group", "action": action, "rows": [row]});
    let counts = Counts { update: 1, ..Counts::default() };
    let tone = if status == WAITING { Tone::Waiting } else { Tone::Neutral };
    RolloutEstate {
        stage: Some(stage.into()),
        run: Some(RunRow {
            kind: TITLE.into(),
            changes: "1 to change".into(),
            ..run(&name, status, tone, 1)
        }),
        plan: Some(PlanReport {
            counts,
            changes: vec![from_value(change).unwrap()],
            ..PlanReport::default()
        }),
        fingerprints: from_value(json!({"fingerprints": {address: "same"}})).unwrap(),
        is_early: status != WAITING,
        rejection: (status == WAITING).then(|| name.clone()),
        offer: (stage == "staging")
            .then(|| RolloutOffer { field: name.clone(), needs_override: false }),
        name,
        ..RolloutEstate::default()
    }
}

/// One change to six estates in two stages.
fn rollout(title: &str) -> RolloutPage {
    let mut estates = vec![
        estate("staging", "network", WAITING),
        estate("staging", "data", "queued (after staging-network)"),
        estate("staging", "app", "queued (after staging-data)"),
    ];
    estates.extend(
        ["network", "data", "app"]
            .map(|name| estate("production", name, "queued (after stage staging)")),
    );
    let commit = "1a2b3c4".into();
    let headline = Some(headline(title, "ada"));
    RolloutPage {
        commit,
        headline,
        status: WAITING.into(),
        tone: Tone::Waiting,
        estates,
        ..RolloutPage::default()
    }
}

pub(super) fn rollout_page(title: &str) -> String {
    site("grace").rollout_page(&rollout(title)).html
}

pub(super) fn home_page(title: &str) -> String {
    let mut runs: Vec<RunRow> =
        rollout(title).estates.into_iter().filter_map(|estate| estate.run).collect();
    for run in &mut runs[1..] {
        run.status = "queued (after another run)".into();
        run.changes = String::new();
    }
    let estate = |run: &RunRow| EstateRow {
        name: run.estate.clone(),
        last_run: Some(run.clone()),
        ..EstateRow::default()
    };
    let estates: Vec<EstateRow> = runs.iter().map(estate).collect();
    let applied = estates
        .iter()
        .map(|estate| (estate.name.clone(), "5d6e7f8, 1 commit behind".into()))
        .collect();
    let row = |headline, commit: &str, turn, runs| RolloutRow {
        headline,
        other_changes: Vec::new(),
        commit: Some(commit.into()),
        turn,
        runs,
    };
    let done = ["staging-app", "production-app"].map(|name| run(name, "applied", Tone::Good, 5));
    let failed = run("staging-app", "failed (apply)", Tone::Bad, 6);
    let rollouts = vec![
        row(headline(title, "ada"), "1a2b3c4", Turn::User, runs),
        row(headline("Create the uploader's role", "bob"), "5d6e7f8", Turn::Nobody, done.into()),
        row(headline("Add a bucket for uploads", "bob"), "9c0d1e2", Turn::Nobody, vec![failed]),
    ];
    site("grace").home_page(&HomePage { rollouts, estates, applied, ..HomePage::default() }).html
}

#[test]
fn a_headline_stays_text() {
    let tags = |text: &str| [home_page(text), rollout_page(text)].map(|page| markup::read(&page).0);
    for text in hostile() {
        assert_eq!(tags(text), tags("x"), "{text}");
    }
}

#[test]
fn errors_come_first_and_the_button_repeats_what_is_dangerous() {
    let mut page = rollout(TITLE);
    page.estates[0].caution = Some("rollback".into());
    page.estates[0].plan = scenes::waiting().plan;
    page.estates[5].errors = vec![Message { error: true, text: "No such role".into() }];
    let page = site("grace").rollout_page(&page).html;
    let (before, rest) = page.split_once("class=\"approve bad\">").unwrap();
    let button = rest.split_once("</button>").unwrap().0;
    assert!(before.contains("No such role"));
    assert!(button.contains("rollback of staging-network<"), "{button}");
    assert!(button.contains("Deletes the data of"), "{button}");
}
