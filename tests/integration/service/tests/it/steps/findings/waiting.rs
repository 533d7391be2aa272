//! The changes of a commit whose run is in flight are not drift.

use super::estate::{Estate, changed};
use crate::steps::origin::waiting;
use run_model::reference::{Mode, Outcome, RunReference};
use views::findings::{Finding, FindingKind};

const MAIN: &str = "resource \"terraform_data\" \"a\" { input = \"one\" }\n";

fn pending(name: &str) -> Finding {
    Finding { kind: FindingKind::Pending, ..changed(name) }
}

impl Estate {
    async fn waiting_run(&self) -> RunReference {
        let run = self.begin(Mode::Deploy).await;
        let run = self.plan(&run, &MAIN.replace("one", "two"), |_| {}).await;
        waiting(self.scene.render(&run).await)
    }

    /// The names of the resources that have findings.
    async fn drifted(&self) -> Vec<String> {
        let shown = self.get("/estates/network/drift").await;
        shown["findings"]
            .as_array()
            .unwrap()
            .iter()
            .map(|finding| finding["address"].as_str().unwrap().replace("terraform_data.", ""))
            .collect()
    }
}

#[tokio::test]
async fn a_change_becomes_a_finding_only_if_its_run_ends_without_applying_it() {
    let estate = Estate::applied("", MAIN).await;
    estate.finds(&[pending("earlier")]).await;
    let run = estate.waiting_run().await;
    let findings = [changed("port"), pending("a"), pending("earlier")];
    estate.finds(&findings).await;
    assert_eq!(estate.drifted().await, ["port", "earlier"]);

    estate.scene.decline(&run).await;
    estate.finds(&findings).await;
    assert_eq!(estate.drifted().await, ["port", "a", "earlier"]);
}

#[tokio::test]
async fn a_change_that_is_applied_during_a_check_is_no_finding() {
    let estate = Estate::applied("", MAIN).await;
    let run = estate.waiting_run().await;
    let check = estate.begin(Mode::Drift).await;
    let checked = estate.try_to_plan(&check, &MAIN.replace("one", "two")).await;
    estate.clock.advance(1);
    estate.scene.approve(&run).await;
    estate.apply(&run).await;
    let report = estate.scene.report(checked.run(), Outcome::Planned, None).await;
    assert!(!report.has_changes && estate.drifted().await.is_empty(), "{report:?}");
}
