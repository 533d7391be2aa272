//! The test runs of `plumb doctor -trial`.

use super::origin::{admitted, assert_fails, waiting};
use super::{DEPLOYMENT, Scene, scene, success};
use engine_model::environment::identifiers::RunId;
use engine_model::record_format::key::EstateName;
use run_model::author::Author;
use run_model::board::View;
use run_model::reference::{Answer, EstateReference, Outcome, RunReference};
use run_model::source::RunSource;
use run_model::state::NewRun;
use run_model::trial::{ESTATE, Stage};
use run_step::environment::trial::source_archive;
use run_store::artifact;
use run_store::trial::TrialStores;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// Settings that turn approvals off. They do not apply to the runs of `plumb doctor -trial`.
const LAX: &str = "[approvals]\nrequired = false\n";

fn estate() -> EstateName {
    EstateName::new(ESTATE).unwrap()
}

impl Scene {
    async fn planned_stage(&self, stage: Stage) -> Answer {
        self.settle_in().await;
        let artifacts = self.environment.stores(&estate()).await.unwrap().artifacts;
        let upload = artifact::put_by_digest(&*artifacts, "~uploads", source_archive().unwrap());
        let states = self.environment.run_states().await.unwrap();
        let mut origin = states.new_origin(&NewRun {
            run: RunId::new(&*self.environment.random),
            estate: EstateReference(estate()),
            kind: stage.kind(),
            source: RunSource::Bundle(upload.await.unwrap()),
            before: None,
            author: Author::Login("ada".into()),
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        });
        origin.options = stage.options();
        let run = states.begin_run(origin).await.unwrap().0.reference();
        self.try_to_plan(&success(self.fetch(&run, &[]).await)).await.unwrap()
    }

    async fn approved_and_applied(&self, run: &RunReference) {
        waiting(self.render(run).await);
        self.approve(run).await;
        success(self.validate(run).await);
        success(self.apply(run).await);
        self.report(run, Outcome::Applied, None).await;
    }

    /// The files of all stores, except caches that are checked against a listing.
    fn stored_files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut files = BTreeMap::new();
        let mut open = vec![self.folder.path().to_owned()];
        while let Some(path) = open.pop() {
            if path.is_file() {
                files.insert(path.clone(), std::fs::read(path).unwrap());
            } else if !path.ends_with("scratch") && !path.ends_with("~summaries/caches") {
                open.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
            }
        }
        files
    }
}

#[tokio::test]
async fn removal_deletes_all_of_a_trial_and_nothing_of_an_estate() {
    let scene = scene(&format!("{DEPLOYMENT}{LAX}"));
    let run = admitted(scene.render(&scene.signed("r1").await).await);
    scene.report(&success(scene.apply(&run).await), Outcome::Applied, None).await;
    let mut before = scene.stored_files();
    let first_board = scene.board().await;
    for stage in [Stage::Create, Stage::LongRunner, Stage::Drift, Stage::Destroy] {
        match (stage, scene.planned_stage(stage).await) {
            (Stage::Drift, Answer::NothingToDo { run }) => {
                scene.report(&run, Outcome::Planned, None).await;
            }
            (_, Answer::Success { run }) => scene.approved_and_applied(&run).await,
            other => panic!("{other:?}"),
        }
    }
    let own_stores = scene.environment.stores(&estate()).await.unwrap();
    let records = own_stores.records;
    let artifacts = own_stores.artifacts;
    let stores = TrialStores { runs: scene.runs_store().await, records, artifacts };
    assert_eq!(stores.stored_runs().await.unwrap().len(), 4);
    assert!(stores.remove().await.unwrap() > 0);
    let mut after = scene.stored_files();
    assert_eq!(Vec::from_iter(after.keys()), Vec::from_iter(before.keys()));
    // The board still lists the trial's estate.
    for files in [&mut before, &mut after] {
        files.retain(|path, _| !path.to_string_lossy().contains("~board"));
    }
    assert!(after == before);
    let board = scene.board().await;
    assert_eq!((board.open_runs().count(), board.jobs()), (0, Vec::new()));
    assert_eq!(View::new(&board).estate(&run.estate), View::new(&first_board).estate(&run.estate));
    assert_eq!(stores.remove().await.unwrap(), 0);
}

#[tokio::test]
async fn a_signed_and_approved_plan_with_another_configuration_is_not_applied() {
    let scene = scene(DEPLOYMENT);
    let run = scene.planned_stage(Stage::Create).await.run().clone();
    let key = scene.environment.key().await.unwrap();
    let extra = "resource \"terraform_data\" \"other\" {}\n";
    let changed = scene.with_changed_plan(&run, &key, |plan| {
        plan.bundle.files.insert("other.tf".into(), extra.into());
    });
    let changed = changed.await;
    scene.record_approval(&changed).await;
    scene.forge_admission(&changed).await;
    assert_fails(&scene.validate(&changed).await, "unauthentic");
    assert_fails(&scene.apply(&changed).await, "unauthentic");
}
