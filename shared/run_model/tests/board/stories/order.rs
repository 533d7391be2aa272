//! Waits, holds and the replacement of runs.

use super::*;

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
fn pushes_of_unknown_concern_before_staging_applies_do_not_hold_production() {
    let only_production = [set(ProdApp, Resource(1), 2)];
    let histories: [&[&[Edit]]; 3] = [
        &[&new_version(2), &readme(1)],
        &[&new_version(2), &readme(1), &new_version(3)],
        &[&new_version(2), &only_production, &readme(1)],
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
fn after_a_restore_each_estates_next_plan_with_changes_needs_a_person() {
    for estate in [ProdApp, Shared] {
        let mut story = Story::new(&[]);
        story.push(&new_version(2));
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
    story.push(&new_version(2));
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
        story.push(&new_version(2));
        let run = story.page(estate).run;
        story.approve(estate);
        story.push(&new_version(3));
        assert_ne!(story.page(estate).run, run);
    }
}

#[test]
fn a_push_does_not_replace_an_approved_run_that_is_free_to_apply() {
    let mut story = Story::new(&APPS);
    story.push(&new_version(2));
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
fn a_pause_of_staging_makes_production_wait_and_its_end_holds_the_open_changes() {
    let mut story = Story::new(&[]);
    story.configure(|layout| layout.paused.extend([StagingApp]));
    story.push(&new_version(2));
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
    story.push(&new_version(2));
    story.decline(StagingApp);
    story.configure(|layout| layout.stages.retain(|estate, _| *estate != StagingApp));
    assert_eq!(story.status(ProdApp), Running(OnHold));
}

#[test]
fn a_retry_of_the_fix_does_not_make_up_for_the_first_failure() {
    let mut story = Story::new(&[]);
    let broken = story.push(&[&new_version(2)[..], &[set(StagingApp, FailsToApply, 1)]].concat());
    story.0.habits.refusal = Some(Outcome::Failed);
    let fix = story.push(&[&new_version(3)[..], &[unset(StagingApp, FailsToApply)]].concat());
    story.0.habits.refusal = None;
    story.request(&[StagingApp], fix, Kind::Full);
    assert_eq!(story.status(ProdApp), Running(OnHold));
    assert_eq!(story.commit_status(broken), CommitStatus::Red);
}

#[test]
fn a_successful_retry_makes_up_for_its_failure() {
    let mut story = Story::new(&[]);
    story.0.habits.refusal = Some(Outcome::Failed);
    let commit = story.push(&new_version(2));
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
fn an_old_declined_change_is_not_forgotten_while_an_estate_lacks_it() {
    let mut story = Story::new(&[StagingApp]);
    story.push(&new_version(2));
    story.decline(StagingApp);
    for value in 2..10 {
        story.push(&[set(Shared, Resource(1), value)]);
    }
    story.push(&new_version(3));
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
    story.push(&new_version(2));
    story.push(&[&new_version(1)[..], &[set(ProdDb, Resource(1), 1)]].concat());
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
fn production_waits_for_a_reader_that_has_not_planned_since_a_rename() {
    let mut story = Story::new(&[StagingDb]);
    story.0.configure(|layout| layout.renamings.extend([(StagingNet, 1)])).unwrap();
    story.decline(StagingDb);
    story.push(&[set(StagingNet, Output, 2), set(ProdNet, Output, 2)]);
    assert_eq!(story.status(ProdNet), Running(Queued));
    story.finish();
    assert!(story.is_done());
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
fn a_destroy_that_fails_before_it_begins_holds_nothing() {
    let mut story = Story::new(&[]);
    story.0.habits.refusal = Some(Outcome::Failed);
    story.0.request_in_place(ProdApp, Kind::Destroy);
    story.finish();
    assert_eq!(story.status(ProdApp), UpToDate);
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
        unrecorded: [].into(),
    }));
    world.fold().unwrap();
    for estate in APPS {
        world.request(&[estate], 0, Kind::Full);
        world.fold().unwrap();
    }
    assert_eq!(world.status(ProdApp), Running(Queued));
}
