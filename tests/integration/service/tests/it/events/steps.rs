//! The real steps' part in handling events: they publish the resource index, and read marked
//! instances.

use super::{Fixture, group};
use crate::steps::success;
use records::{Key, RecordStore};
use run_model::reference::{Answer, Mode, Outcome};
use run_model::status::Status;

const FILES: &[(&str, &str)] = &[
    ("plumb.toml", "[estates.network]\ndirectory = \"network\"\nrefresh = \"changed\"\n"),
    (
        "network/main.tf",
        "resource \"terraform_data\" \"a\" {}\nresource \"terraform_data\" \"b\" {}\n",
    ),
];
const DEPLOYMENT: &str = r#"
approvals.required = false
[repositories."github.com/acme/infra"]
[estates.network]
repository = "github.com/acme/infra"
"#;

impl Fixture {
    /// An estate whose configuration is applied.
    async fn with_records() -> Fixture {
        let fixture = Fixture::new(&[]).await;
        let root = fixture.scene.environment.scratch.parent().unwrap().to_owned();
        // The fixture uploads this file whenever it begins a run.
        std::fs::write(root.join("deployment"), DEPLOYMENT).unwrap();
        let scene = &fixture.scene;
        let run = success(scene.fetch(&scene.begin("apply", Mode::Deploy).await, FILES).await);
        let run = success(scene.plan(&run).await);
        success(scene.apply(&run).await);
        fixture.end(&run, Outcome::Applied, None).await;
        fixture
    }

    /// Plans, and returns the run's output.
    async fn plan(&self, name: &str) -> String {
        let scene = &self.scene;
        let run = success(scene.fetch(&scene.begin(name, Mode::Deploy).await, FILES).await);
        let Answer::NothingToDo { run } = scene.plan(&run).await else { panic!("{name}") };
        scene.report(&run, Outcome::Planned, None).await.text
    }

    /// Makes the index map the ID of group 1 to this address.
    async fn index_as(&self, address: &str) {
        self.clock.advance(1);
        self.applied("network", &[(address.to_owned(), group(1).1)]).await;
    }
}

#[tokio::test]
async fn an_apply_publishes_the_index_and_a_plan_restores_it() {
    let fixture = Fixture::with_records().await;
    let key = Key::new("~events/index/network.json").unwrap();
    let published = fixture.store.get(&key).await.unwrap().unwrap();
    assert!(String::from_utf8_lossy(&published.body).contains("\"instances\":2"));
    fixture.clock.advance(1);
    fixture.plan("current").await;
    assert_eq!(fixture.store.get(&key).await.unwrap().unwrap().version, published.version);
    fixture.store.delete(&key, &published.version).await.unwrap();
    fixture.plan("deleted").await;
    assert!(fixture.store.get(&key).await.unwrap().is_some());
}

#[tokio::test]
async fn a_marked_instance_is_read_until_a_read_is_safely_later_than_its_event() {
    let fixture = Fixture::with_records().await;
    fixture.plan("first").await;
    assert!(fixture.plan("clean").await.contains("2 unchanged instances were skipped"));
    fixture.index_as("terraform_data.a").await;
    assert_eq!(fixture.send(&[fixture.opened_port(1)]).await.matched, 1);
    for (name, seconds) in [("marked", 59), ("too-early", 1), ("late-enough", 1)] {
        let text = fixture.plan(name).await;
        assert!(text.contains("1 unchanged instance was skipped"), "{name}: {text}");
        fixture.clock.advance(seconds);
    }
    assert!(fixture.plan("later").await.contains("2 unchanged instances were skipped"));
}

#[tokio::test]
async fn a_target_that_the_branch_does_not_have_does_not_fail_the_check() {
    let fixture = Fixture::with_records().await;
    fixture.index_as("terraform_data.removed").await;
    fixture.send(&[fixture.opened_port(1)]).await;
    let check = fixture.next_check().await.unwrap().reference();
    let planned = fixture.scene.plan(&success(fixture.scene.fetch(&check, FILES).await)).await;
    let report = fixture.scene.report(planned.run(), Outcome::Planned, None).await;
    assert_eq!(report.status, Status::NothingToDo, "{}", report.text);
    assert!(!report.text.contains("not for routine use"), "{}", report.text);
}
