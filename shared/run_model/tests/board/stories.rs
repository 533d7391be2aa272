//! Histories that chance seldom produces. The search's oracle judges them too.

use crate::cloud::Address;
use crate::dice::Dice;
use crate::layout::Estate::{
    self, ProdApp, ProdDb, ProdNet, Shared, StagingApp, StagingDb, StagingNet,
};
use crate::layout::{ESTATES, Layout};
use crate::repository::Block::{self, FailsToApply, Output, Queue, RemoteState, Resource, Worker};
use crate::repository::{Commit, Edit, File, hash};
use crate::search::usual_layout;
use crate::team::Page;
use crate::workers::work;
use crate::world::World;
use run_model::board::EstateStatus::{Apart, NeedsRetry, RolledBack, Running, UpToDate};
use run_model::board::RunStatus::{Applying, OnHold, Queued, WaitingForApproval};
use run_model::board::{CommitStatus, EstateStatus, Kind, Movement, News, Outcome, PushNews, View};
use std::collections::BTreeMap;

/// The commit that every story begins with.
const FIRST: Commit = 2;
const APPS: [Estate; 2] = [StagingApp, ProdApp];

struct Story(World);

fn set(estate: Estate, block: Block, value: u32) -> Edit {
    (File::Own(estate), block, Some(value))
}

fn unset(estate: Estate, block: Block) -> Edit {
    (File::Own(estate), block, None)
}

fn release(value: u32) -> [Edit; 2] {
    APPS.map(|estate| set(estate, Resource(0), value))
}

fn readme(value: u32) -> [Edit; 1] {
    [(File::Readme, Resource(0), Some(value))]
}

/// Each network has a queue, whose worker is in the database.
const QUEUES: [(Estate, Block); 4] =
    [(StagingNet, Queue(1)), (ProdNet, Queue(1)), (StagingDb, Worker(1)), (ProdDb, Worker(1))];

impl Story {
    fn new(approvals: &[Estate]) -> Story {
        Story::with(Layout { approvals: approvals.iter().copied().collect(), ..usual_layout() })
    }

    fn with_programs(approvals: &[Estate]) -> Story {
        let approvals = approvals.iter().copied().collect();
        Story::with(Layout { approvals, with_programs: APPS.into(), ..usual_layout() })
    }

    fn with(layout: Layout) -> Story {
        let mut world = World::new(Dice(1), layout, 4);
        world.open(&QUEUES.map(|(estate, block)| set(estate, block, 1))).unwrap();
        Story(world)
    }

    fn wait(&mut self) {
        self.0.wait().unwrap();
    }

    fn finish(&mut self) {
        self.0.approve_until_done().unwrap();
    }

    fn push_only(&mut self, edits: &[Edit]) -> Commit {
        let commit = self.0.commit(0, edits, None);
        self.0.examine().unwrap();
        commit
    }

    fn push(&mut self, edits: &[Edit]) -> Commit {
        let commit = self.push_only(edits);
        self.wait();
        commit
    }

    fn request(&mut self, estates: &[Estate], commit: Commit, kind: Kind) {
        self.0.request(estates, commit, kind);
        self.wait();
    }

    fn configure(&mut self, edit: impl FnOnce(&mut Layout)) {
        self.0.configure(edit).unwrap();
        self.wait();
    }

    fn page(&mut self, estate: Estate) -> Page {
        self.0.pages().into_iter().rfind(|page| page.estate == estate).unwrap()
    }

    fn approve_only(&mut self, estate: Estate) {
        let approval = self.page(estate).approval.unwrap();
        self.0.decide(vec![approval]).unwrap();
    }

    fn approve(&mut self, estate: Estate) {
        self.approve_only(estate);
        self.wait();
    }

    fn decline(&mut self, estate: Estate) {
        let page = self.page(estate);
        self.0.decline(&page);
        self.0.fold().unwrap();
        self.wait();
    }

    /// Lets jobs end until the estate's apply is admitted.
    fn wait_for_apply(&mut self, estate: Estate) {
        while self.status(estate) != Running(Applying) {
            assert!(!self.0.work.is_empty());
            work(&mut self.0);
            self.0.fold().unwrap();
        }
    }

    fn status(&self, estate: Estate) -> EstateStatus {
        self.0.status(estate)
    }

    fn value(&self, estate: Estate, block: Block) -> Option<u32> {
        self.0.history.cloud.get(estate, Address::Own(File::Own(estate), block)).value
    }

    fn version(&self, estate: Estate) -> u32 {
        self.value(estate, Resource(0)).unwrap()
    }

    fn is_done(&self) -> bool {
        self.0.history.layout.present.iter().all(|estate| self.status(*estate) == UpToDate)
    }

    fn commit_status(&self, commit: Commit) -> CommitStatus {
        let commits = View::new(&self.0.board).commits();
        commits.iter().find(|(push, _)| push.commit == commit.to_string()).unwrap().1
    }
}

#[test]
fn one_approval_of_all_that_a_rollout_shows_is_enough() {
    let mut story = Story::new(&ESTATES);
    let change = ESTATES[..7].iter().map(|estate| set(*estate, Resource(0), 2)).collect();
    for edits in [change, QUEUES.map(|(estate, block)| unset(estate, block)).to_vec()] {
        story.push(&edits);
        let pages = story.0.pages();
        story.0.inbox.extend(pages.into_iter().filter_map(|page| page.approval));
        story.wait();
        assert!(story.is_done());
    }
}

#[test]
fn a_plan_is_made_again_after_a_targeted_run_has_overtaken_it() {
    let mut story = Story::new(&[Shared]);
    story.push(&[set(Shared, Resource(0), 2)]);
    story.finish();
    story.push(&[set(Shared, Resource(1), 2)]);
    story.request(&[Shared], FIRST, Kind::Partial);
    story.approve(Shared);
    assert_eq!(story.version(Shared), 1);
    story.finish();
    assert_eq!(story.version(Shared), 2);
}

#[test]
fn an_approved_removal_is_held_if_its_reader_leaves_the_rollback() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingNet, Queue(2), 1), set(StagingDb, Worker(2), 1)]);
    story.request(&[StagingNet, StagingDb], FIRST, Kind::Full);
    story.approve(StagingNet);
    story.push(&[set(StagingDb, Resource(1), 2)]);
    assert_eq!(story.status(StagingNet), Running(OnHold));
    assert!(story.value(StagingNet, Queue(2)).is_some());
}

#[test]
fn an_object_can_return_while_its_removal_is_applied() {
    let mut story = Story::new(&[]);
    story.push_only(&QUEUES.map(|(estate, block)| unset(estate, block)));
    story.wait_for_apply(StagingNet);
    let slow = std::mem::take(&mut story.0.work);
    story.push(&QUEUES.map(|(estate, block)| set(estate, block, 1)));
    story.0.work = slow;
    story.finish();
    assert!(story.is_done());
}

#[test]
fn a_push_of_unknown_concern_leaves_a_waiting_rollback_alone() {
    let mut story = Story::with_programs(&[]);
    let bad = story.push(&release(2));
    story.request(&APPS, FIRST, Kind::Full);
    story.push(&readme(1));
    story.finish();
    assert_eq!(APPS.map(|estate| story.version(estate)), [1, 1]);
    assert_eq!(story.status(ProdApp), RolledBack);
    assert_eq!(story.commit_status(bad), CommitStatus::Red);
}

#[test]
fn pushes_of_unknown_concern_before_staging_applies_do_not_hold_production() {
    let only_production = [set(ProdApp, Resource(1), 2)];
    let histories: [&[&[Edit]]; 3] = [
        &[&release(2), &readme(1)],
        &[&release(2), &readme(1), &release(3)],
        &[&release(2), &only_production, &readme(1)],
    ];
    for pushes in histories {
        let mut story = Story::with_programs(&[StagingApp]);
        for edits in pushes {
            story.push(edits);
        }
        story.approve(StagingApp);
        assert!(story.is_done(), "{pushes:?}");
    }
}

#[test]
fn a_force_push_of_unknown_concern_drops_a_waiting_run() {
    let without_paths = [StagingApp].into();
    let mut story =
        Story::with(Layout { approvals: [StagingApp].into(), without_paths, ..usual_layout() });
    story.push(&[set(StagingApp, Resource(0), 2)]);
    story.0.commit(0, &[set(StagingApp, Resource(0), 1)], Some(FIRST));
    story.0.examine().unwrap();
    story.wait();
    assert!(story.is_done());
}

#[test]
fn a_deletion_does_not_wait_for_a_readers_other_changes() {
    for block in [Resource(1), FailsToApply] {
        let mut story = Story::with_programs(if block == FailsToApply { &[] } else { &[ProdApp] });
        story.push(&[set(ProdApp, block, 2)]);
        story.push(&[unset(Shared, Resource(0))]);
        assert_eq!(story.value(Shared, Resource(0)), None);
    }
}

#[test]
fn a_deletion_waits_for_a_reader_that_the_same_push_changes() {
    let mut story = Story::new(&[StagingApp]);
    story.push(&[unset(StagingNet, Resource(0)), set(StagingApp, Resource(5), 1)]);
    assert_eq!(story.status(StagingNet), Running(Queued));
    story.approve(StagingApp);
    assert!(story.is_done());
}

#[test]
fn an_object_that_moves_to_a_reader_is_deleted_first() {
    let mut story = Story::new(&[StagingNet]);
    story.push(&[set(StagingNet, Resource(5), 1)]);
    story.finish();
    story.push(&[unset(StagingNet, Resource(5)), set(StagingApp, Resource(5), 1)]);
    assert_eq!(story.value(StagingApp, Resource(5)), None);
    story.approve(StagingNet);
    assert!(story.is_done());
}

#[test]
fn after_a_restore_each_estates_next_plan_with_changes_needs_a_person() {
    for estate in [ProdApp, Shared] {
        let mut story = Story::new(&[]);
        story.push(&release(2));
        let earlier = story.0.board.clone();
        story.request(&[ProdApp], FIRST, Kind::Full);
        story.finish();
        story.0.restore(earlier).unwrap();
        story.wait();
        story.push(&[set(estate, Resource(1), 2)]);
        assert_eq!(story.version(ProdApp), 1);
        assert_eq!(story.status(estate), Running(OnHold));
        story.finish();
        story.push(&[set(estate, Resource(1), 3)]);
        assert!(story.is_done());
    }
}

#[test]
fn a_stale_plan_gets_one_more_attempt_and_a_refused_one_none() {
    for (refusal, attempts) in [(Outcome::Stale, 2), (Outcome::Refused, 1)] {
        let mut story = Story::new(&[]);
        story.0.habits.refusal = Some(refusal);
        story.push(&[set(Shared, Resource(0), 2)]);
        let endings = story.0.history.lives[&Shared].endings.iter();
        assert_eq!(endings.filter(|(.., outcome)| *outcome == refusal).count(), attempts);
        assert_eq!(story.status(Shared), NeedsRetry);
    }
}

#[test]
fn a_refused_apply_leaves_no_trace() {
    let mut story = Story::new(&[ProdApp]);
    story.push(&release(2));
    story.0.habits.refusal = Some(Outcome::Refused);
    story.0.request_in_place(StagingApp, Kind::Destroy);
    story.wait();
    story.approve(StagingApp);
    story.request(&[StagingApp], FIRST, Kind::Partial);
    story.approve(StagingApp);
    assert_eq!(APPS.map(|estate| story.status(estate)), [UpToDate, Running(WaitingForApproval)]);
}

#[test]
fn a_push_replaces_an_approved_run_that_waits_or_is_paused() {
    for estate in APPS {
        let mut story = Story::new(&APPS);
        if estate == StagingApp {
            story.configure(|layout| layout.paused.extend([StagingApp]));
        }
        story.push(&release(2));
        let run = story.page(estate).run;
        story.approve(estate);
        story.push(&release(3));
        assert_ne!(story.page(estate).run, run);
    }
}

#[test]
fn a_push_does_not_replace_an_approved_run_that_is_free_to_apply() {
    let mut story = Story::new(&APPS);
    story.push(&release(2));
    story.approve(ProdApp);
    story.approve_only(StagingApp);
    while story.status(ProdApp) == Running(Queued) {
        work(&mut story.0);
        story.0.fold().unwrap();
    }
    story.push(&[set(ProdApp, Resource(0), 3)]);
    assert_eq!(story.version(ProdApp), 2);
}

#[test]
fn declining_an_unapplied_rollback_removes_its_pins_and_marks() {
    let mut story = Story::new(&[]);
    story.push(&release(2));
    story.request(&APPS, FIRST, Kind::Full);
    story.decline(StagingApp);
    assert!(story.is_done());

    let mut story = Story::new(&[ProdApp]);
    story.push(&release(2));
    story.request(&[StagingApp], FIRST, Kind::Full);
    story.decline(StagingApp);
    assert_eq!(story.status(ProdApp), Running(WaitingForApproval));
}

#[test]
fn the_apply_of_the_bad_release_is_no_part_of_its_rollback() {
    for has_ended in [true, false] {
        let mut story = Story::new(&[]);
        story.push_only(&[set(StagingApp, Resource(0), 2)]);
        story.wait_for_apply(StagingApp);
        story.0.request(&[StagingApp], FIRST, Kind::Full);
        story.0.fold().unwrap();
        if has_ended {
            story.wait();
        }
        story.decline(StagingApp);
        assert!(story.is_done());
    }
}

#[test]
fn declining_the_rest_of_a_partly_applied_rollback_keeps_its_pins() {
    for has_ended in [true, false] {
        let mut story = Story::new(&[]);
        story.push(&release(2));
        story.request(&APPS, FIRST, Kind::Full);
        story.approve_only(StagingApp);
        if has_ended {
            story.wait();
        }
        story.decline(ProdApp);
        assert_eq!(APPS.map(|estate| story.status(estate)), [RolledBack, NeedsRetry]);
    }
}

#[test]
fn a_pause_of_staging_makes_production_wait_and_its_end_holds_the_open_changes() {
    let mut story = Story::new(&[]);
    story.configure(|layout| layout.paused.extend([StagingApp]));
    story.push(&release(2));
    story.configure(|layout| layout.paused.clear());
    assert_eq!(APPS.map(|estate| story.status(estate)), [Running(OnHold), Running(Queued)]);
}

#[test]
fn the_status_says_what_has_replaced_the_branch_and_uploads_are_not_held() {
    let mut story = Story::new(&[]);
    for kind in [Kind::Upload, Kind::Upload, Kind::Variables, Kind::Destroy] {
        story.0.request_in_place(StagingApp, kind);
        story.wait();
        if kind != Kind::Upload {
            story.approve(StagingApp);
        }
        assert_eq!(story.status(StagingApp), Apart(kind));
    }
}

#[test]
fn a_declined_change_still_holds_production_after_the_estate_has_left_staging() {
    let mut story = Story::new(&[StagingApp]);
    story.push(&release(2));
    story.decline(StagingApp);
    story.configure(|layout| layout.stages.retain(|estate, _| *estate != StagingApp));
    assert_eq!(story.status(ProdApp), Running(OnHold));
}

#[test]
fn a_retry_of_the_fix_does_not_make_up_for_the_first_failure() {
    let mut story = Story::new(&[]);
    let broken = story.push(&[&release(2)[..], &[set(StagingApp, FailsToApply, 1)]].concat());
    story.0.habits.refusal = Some(Outcome::Failed);
    let fix = story.push(&[&release(3)[..], &[unset(StagingApp, FailsToApply)]].concat());
    story.0.habits.refusal = None;
    story.request(&[StagingApp], fix, Kind::Full);
    assert_eq!(story.status(ProdApp), Running(OnHold));
    assert_eq!(story.commit_status(broken), CommitStatus::Red);
}

#[test]
fn a_successful_retry_makes_up_for_its_failure() {
    let mut story = Story::new(&[]);
    story.0.habits.refusal = Some(Outcome::Failed);
    let commit = story.push(&release(2));
    story.0.habits.refusal = None;
    story.request(&[StagingApp], commit, Kind::Full);
    assert!(story.is_done());
    assert_eq!(story.commit_status(commit), CommitStatus::Green);
}

#[test]
fn a_targeted_run_waits_for_an_output_that_reaches_staging_through_an_estate_without_a_stage() {
    let mut layout = Layout { approvals: [StagingDb].into(), ..usual_layout() };
    layout.stages.remove(&StagingDb);
    let mut story = Story::with(layout);
    let commit = story.push(&[(File::Module(0), Output, Some(2))]);
    story.request(&[ProdNet], commit, Kind::Partial);
    assert!(story.page(ProdNet).is_waiting);
}

#[test]
fn a_rollback_to_a_forgotten_commit_is_held() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingDb, Resource(0), 2)]);
    for value in 2..10 {
        story.push(&[set(ProdNet, Resource(1), value)]);
    }
    story.request(&[StagingDb], FIRST, Kind::Full);
    assert_eq!(story.status(StagingDb), Running(OnHold));
}

#[test]
fn an_old_declined_change_is_not_forgotten_while_an_estate_lacks_it() {
    let mut story = Story::new(&[StagingApp]);
    story.push(&release(2));
    story.decline(StagingApp);
    for value in 2..10 {
        story.push(&[set(Shared, Resource(1), value)]);
    }
    story.push(&release(3));
    story.approve(StagingApp);
    assert_eq!(story.status(ProdApp), Running(OnHold));
}

#[test]
fn a_plan_that_only_repeats_a_command_shows_that_a_change_was_taken_back() {
    let without_paths = [ProdApp].into();
    let mut story =
        Story::with(Layout { approvals: [StagingApp].into(), without_paths, ..usual_layout() });
    let now = story.0.history.tick();
    let life = story.0.history.life(StagingApp);
    life.interrupted = Some(now);
    life.endings.push((now, Kind::Partial, Outcome::Lost));
    story.push(&release(2));
    story.push(&[&release(1)[..], &[set(ProdDb, Resource(1), 1)]].concat());
    story.approve(StagingApp);
    assert_eq!(story.version(ProdApp), 1);
}

#[test]
fn outputs_reach_the_readers_of_a_renamed_estate() {
    let mut story = Story::new(&[]);
    story.configure(|layout| layout.renamings.extend([(Shared, 1)]));
    story.push(&[set(Shared, Output, 2)]);
    story.finish();
    assert!(story.is_done());
}

#[test]
fn a_rollback_to_before_an_estate_was_added_is_held() {
    // After many pushes, the board has forgotten all that concern the estate.
    for later_pushes in [1, 8] {
        let mut story = Story::new(&[]);
        story.configure(|layout| layout.present.retain(|estate| *estate != Shared));
        story.push(&[set(Shared, Resource(0), 2)]);
        for value in 0..later_pushes {
            story.push(&readme(value));
        }
        story.configure(|layout| layout.present.extend([Shared]));
        story.finish();
        story.request(&[Shared], FIRST, Kind::Full);
        assert_eq!(story.status(Shared), Running(OnHold));
    }
}

#[test]
fn a_run_waits_while_an_apply_is_changing_its_inputs() {
    let mut story = Story::new(&[]);
    story.push_only(&[set(Shared, Output, 2)]);
    story.wait_for_apply(Shared);
    let slow = std::mem::take(&mut story.0.work);
    story.push(&[set(StagingApp, Resource(0), 2)]);
    assert_eq!(story.status(StagingApp), Running(Queued));
    story.0.work = slow;
    story.wait();
    assert_eq!(story.status(StagingApp), UpToDate);
}

#[test]
fn a_stale_saved_plan_neither_replaces_a_run_nor_pins_its_commit() {
    let mut story = Story::new(&[Shared]);
    story.push(&[set(Shared, Resource(0), 2)]);
    let saved = story.0.signed_plans.last().unwrap().clone();
    story.approve(Shared);
    story.push(&[set(Shared, Resource(0), 3)]);
    story.0.apply_saved_plan(saved);
    story.wait();
    story.approve(Shared);
    assert_eq!(story.version(Shared), 3);
}

#[test]
fn a_plan_that_discovers_a_busy_upstream_estate_is_made_again_after_it() {
    let mut story = Story::new(&[Shared]);
    let reads = set(StagingNet, RemoteState(Shared), 1);
    story.push(&[reads, set(StagingNet, Resource(0), 2), set(Shared, Resource(0), 2)]);
    assert_eq!(story.status(StagingNet), Running(Queued));
    let approved = story.0.history.now;
    story.approve(Shared);
    let applied = story.0.signed_plans.last().unwrap();
    assert!(applied.estate == StagingNet && applied.job_began > approved);
}

#[test]
fn a_plan_that_discovers_an_upstream_estate_is_void_if_that_has_changed_meanwhile() {
    let mut story = Story::new(&[Shared]);
    story.push(&[set(Shared, Output, 2)]);
    story.push_only(&[set(StagingNet, RemoteState(Shared), 1)]);
    work(&mut story.0);
    let late = std::mem::take(&mut story.0.inbox);
    story.approve(Shared);
    story.0.inbox = late;
    story.finish();
    assert!(story.is_done());
}

#[test]
fn declarations_from_before_a_renaming_are_ignored_after_it() {
    let mut story = Story::new(&[]);
    let head = story.0.board.head(&story.0.history.layout.branch(0)).unwrap();
    let old = story.0.declarations(0, head.clone());
    story.configure(|layout| layout.renamings.extend([(Shared, 1)]));
    let new = story.0.declarations(0, head);
    story.0.board.decide([&new]);
    let mut board = story.0.board.clone();
    board.decide([&old]);
    assert_eq!(board, story.0.board);
}

#[test]
fn a_submitted_removal_gives_way_to_a_later_push_that_its_reader_needs() {
    let mut story = Story::new(&[Shared, StagingApp]);
    let removal = story.push(&[unset(Shared, Resource(0)), set(StagingApp, Resource(0), 2)]);
    story.push(&[set(Shared, Queue(2), 1), set(StagingApp, Worker(2), 1)]);
    story.request(&[Shared], removal, Kind::Full);
    story.finish();
    assert_eq!(story.status(Shared), UpToDate);
}

#[test]
fn a_run_of_a_forgotten_commit_still_waits_for_staging() {
    let mut story = Story::new(&APPS);
    story.push(&release(2));
    let forgotten = story.push(&readme(0));
    for value in 1..8 {
        story.push(&readme(value));
    }
    story.request(&[ProdApp], forgotten, Kind::Partial);
    assert!(story.page(ProdApp).is_waiting);
}

#[test]
fn a_reader_waits_for_an_estate_that_is_destroyed_while_its_removal_waits() {
    let mut story = Story::new(&[StagingDb]);
    story.push(&QUEUES.map(|(estate, block)| unset(estate, block)));
    story.0.request_in_place(StagingNet, Kind::Destroy);
    story.wait();
    story.approve_only(StagingNet);
    while story.status(StagingNet) == Running(Applying) {
        work(&mut story.0);
        story.0.fold().unwrap();
    }
    assert!(story.page(StagingDb).is_waiting);
}

#[test]
fn a_newer_upload_replaces_one_that_waits() {
    let mut story = Story::new(&[Shared]);
    let mut runs = Vec::new();
    for _ in 0..2 {
        story.0.request_in_place(Shared, Kind::Upload);
        story.wait();
        runs.push(story.page(Shared).run);
    }
    let waiting: Vec<_> = story.0.pages().into_iter().map(|page| page.run).collect();
    assert_eq!(waiting, runs[1..]);
}

#[test]
fn a_destroy_after_half_an_apply_is_no_rollback() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingApp, Resource(0), 2), set(StagingApp, FailsToApply, 2)]);
    story.0.request_in_place(StagingApp, Kind::Destroy);
    story.wait();
    let name = story.0.name(StagingApp);
    let run = story.page(StagingApp).run;
    assert_eq!(View::new(&story.0.board).run(&name, &run).unwrap().undoes, []);
}

#[test]
fn a_destroy_that_fails_before_it_begins_holds_nothing() {
    let mut story = Story::new(&[]);
    story.0.habits.refusal = Some(Outcome::Failed);
    story.0.request_in_place(ProdApp, Kind::Destroy);
    story.finish();
    assert_eq!(story.status(ProdApp), UpToDate);
}

#[test]
fn a_reader_does_not_wait_for_an_output_that_a_rollback_has_undone() {
    let mut story = Story::new(&[ProdDb]);
    let good = story.push(&[set(ProdNet, Output, 1)]);
    story.finish();
    story.push(&[set(ProdNet, Output, 2)]);
    assert_eq!(story.status(ProdDb), Running(WaitingForApproval));
    story.request(&[ProdNet], good, Kind::Full);
    story.approve(ProdNet);
    assert_eq!([ProdNet, ProdDb].map(|estate| story.status(estate)), [RolledBack, UpToDate]);
}

#[test]
fn an_approved_removal_is_held_even_if_its_reader_then_creates_the_same_type() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingNet, Resource(1), 1), set(StagingDb, Resource(0), 2)]);
    story.request(&[StagingNet, StagingDb], FIRST, Kind::Full);
    story.approve(StagingNet);
    story.push(&[set(StagingDb, Resource(1), 2)]);
    assert_eq!(story.status(StagingNet), Running(OnHold));
    assert!(story.value(StagingNet, Resource(1)).is_some());
}

#[test]
fn a_run_of_the_applied_commit_undoes_the_push_that_overtakes_it() {
    let mut story = Story::new(&[]);
    story.0.request_in_place(ProdApp, Kind::Destroy);
    story.wait();
    let run = story.page(ProdApp).run;
    story.push(&[set(ProdApp, Resource(0), 2)]);
    let name = story.0.name(ProdApp);
    assert_eq!(View::new(&story.0.board).run(&name, &run).unwrap().undoes.len(), 1);
}

#[test]
fn the_first_submitted_runs_of_a_deployment_keep_their_order() {
    let mut world = World::new(Dice(1), usual_layout(), 4);
    world.configure(|_| {}).unwrap();
    world.send(News::Pushed(PushNews {
        branch: world.history.layout.branch(0),
        before: None,
        commit: hash(0),
        movement: Movement::Start,
        concerns: BTreeMap::new(),
        runs: BTreeMap::new(),
    }));
    world.fold().unwrap();
    for estate in APPS {
        world.request(&[estate], 0, Kind::Full);
        world.fold().unwrap();
    }
    assert_eq!(world.status(ProdApp), Running(Queued));
}
