//! `plumb rollout`: shows the runs of one commit, and approves their plans together.

mod batches;

use super::commit::{estate_query, known_commit};
use super::output::{columns, parse, show};
use super::planning::wait_for_plans;
use super::{RemoteRun, api, post, refused};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::prompt::ask;
use crate::reporter::to_stderr;
use crate::session::Session;
use batches::{Batches, ConfirmedPlan};
use run_api::client::{RemoteApi, in_query};
use run_api::responses::{Approvable, RolloutApproved, RolloutEstate, RolloutView, RunDetails};
use serde_json::{Value, json};
use values::remedy::PLUMB;
use views::short_hash;
use views::visible::named_line;

pub(in crate::commands) async fn rollout(
    invocation: &Invocation,
    environment: ProcessEnvironment,
) -> u8 {
    crate::commands::run_in_session(invocation, environment, run).await
}

async fn run(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let approves = flags.switch("approve", false);
    check_flags(session, flags, approves)?;
    let commit = commit(session, flags)?;
    let api = api(session, flags).await?;
    let path = format!("/rollouts/{commit}{}", estate_query(session)?);
    if approves {
        return approve(session, flags, &api, &wait_for_plans(session, &api, &path).await?).await;
    }
    let response = api.get(&path).await.map_err(refused)?;
    show(session, flags, &response, |rollout: &RolloutView| table(rollout) + &next_step(rollout))?;
    Ok(0)
}

fn check_flags(session: &Session, flags: &Flags, approves: bool) -> Result<(), UsageError> {
    let can_ask =
        flags.switch("input", session.environment.input()) && !flags.switch("json", false);
    if approves && !can_ask {
        let detail = format!(
            "-approve shows the plans and asks for confirmation, so it needs input and does not work with -json. In a script, use \"{PLUMB} approve -digest=DIGEST RUN\", or POST /rollouts/COMMIT/approve."
        );
        return Err(UsageError::other("Cannot ask for confirmation", detail));
    }
    if !approves && flags.switch("override", false) {
        return Err(UsageError::other("Invalid arguments", "-override works only with -approve."));
    }
    Ok(())
}

/// The hash or prefix of the commit that the command line names.
fn commit(session: &Session, flags: &Flags) -> Result<String, Failure> {
    let name = match flags.positional.as_slice() {
        [] => "HEAD",
        [name] => name,
        _ => return Err(UsageError::other("Too many arguments", "Give at most one commit.").into()),
    };
    known_commit(session, name)
}

fn table(rollout: &RolloutView) -> String {
    let hash = short_hash(&rollout.commit);
    let title =
        rollout.headline.as_ref().map(ToString::to_string).or_else(|| rollout.title.clone());
    let title =
        title.map_or_else(|| format!("Commit {hash}"), |title| format!("{title} (commit {hash})"));
    let mut text = named_line(&title);
    text.extend(rollout.other_changes.iter().map(|other| named_line(other)));
    text.push('\n');
    if !rollout.estates.is_empty() {
        let rows: Vec<_> = rollout.estates.iter().map(row).collect();
        text += &columns(["ESTATE", "STAGE", "STATUS", "CHANGES", "NOTE", "RUN"], &rows);
    }
    if !rollout.unaffected.is_empty() {
        text.push_str(&named_line(&format!("Not affected: {}", rollout.unaffected.join(", "))));
    }
    if rollout.hidden > 0 {
        text.push_str(&format!("Estates that you may not read: {}\n", rollout.hidden));
    }
    text
}

fn row(estate: &RolloutEstate) -> [String; 6] {
    let run = estate.run.as_ref();
    let early = estate.early_plan.as_ref();
    let run_counts = run.and_then(|run| run.counts());
    let planned_early = early.and_then(|plan| plan.counts());
    let status = run.map_or_else(|| "no run".to_owned(), |run| run.plain_status());
    let approver = early.and_then(|plan| plan.approved_by.as_ref());
    let approval = approver.map(|_| "approved early".to_owned());
    let notes = Vec::from_iter(
        run.and_then(|run| run.headline.caution.clone()).into_iter().chain(approval),
    );
    [
        estate.estate.clone(),
        estate.stage.clone().unwrap_or_default(),
        status,
        run_counts.or(planned_early).unwrap_or_default().line(),
        notes.join(", "),
        run.map(|run| run.run.clone()).unwrap_or_default(),
    ]
}

fn next_step(rollout: &RolloutView) -> String {
    let hash = &rollout.commit;
    if rollout.estates.iter().any(|estate| estate.approvable.is_some()) {
        format!("\nTo review and approve the plans: {PLUMB} rollout -approve {hash}\n")
    } else {
        String::new()
    }
}

async fn approve(
    session: &Session,
    flags: &Flags,
    api: &RemoteApi,
    rollout: &RolloutView,
) -> Result<u8, Failure> {
    let mut plans = Vec::new();
    let mut names = Vec::new();
    let mut skipped = String::new();
    for estate in &rollout.estates {
        let name = &estate.estate;
        let mut skip =
            |reason: &str| skipped.push_str(&named_line(&format!("{name} is left out: {reason}.")));
        let (Some(run), Some(Approvable { digest, needs_override })) =
            (&estate.run, &estate.approvable)
        else {
            if let Some(reason) = &estate.approval_refusal {
                skip(reason);
            }
            continue;
        };
        if *needs_override && !flags.switch("override", false) {
            skip(
                "an earlier stage has not applied this commit; to approve it anyway, add -override",
            );
            continue;
        }
        let run = RemoteRun { id: run.run.clone(), estate: name.clone() };
        let text = match estate.early_plan {
            Some(_) => early_text(api, &rollout.commit, name, digest).await?,
            None => final_text(api, &run, digest).await?,
        };
        let Some(text) = text else {
            skip("its plan has just changed or cannot be read; repeat the command");
            continue;
        };
        session.reporter.print(&format!("{}\n{text}\n", named_line(&format!("Estate {name}:"))));
        plans.push(ConfirmedPlan {
            body: json!({
                "estate": name, "run": run.id, "digest": digest, "override": needs_override,
            }),
            is_early: estate.early_plan.is_some(),
        });
        names.push(name.as_str());
    }
    session.reporter.print(&format!("{}\n{skipped}", table(rollout)));
    if plans.is_empty() {
        let detail = "No plan of this commit can be approved by you now.";
        return Err(Failure::error("Nothing to approve", detail));
    }
    let title = "Do you want to approve these plans?".to_owned();
    let detail = format!(
        "They are for {}. An estate that was planned early asks again if its changes differ in its turn. Only 'yes' will be accepted.",
        named_line(&names.join(", ")).trim_end()
    );
    if !ask(&session.stop, session.reporter.messages, title, detail)
        .await
        .is_ok_and(|answer| answer == "yes")
    {
        let detail = "The answer was not \"yes\". No run was changed.";
        return Err(Failure::error("Confirmation cancelled", detail));
    }
    send_approvals(session, api, &rollout.commit, Batches::new(plans)).await
}

async fn send_approvals(
    session: &Session,
    api: &RemoteApi,
    commit: &str,
    mut batches: Batches,
) -> Result<u8, Failure> {
    let path = format!("/rollouts/{commit}/approve");
    let mut is_any_refused = false;
    while let Some(body) = batches.next_request() {
        let RolloutApproved { approved, refused } = parse(&post(api, &path, &body).await?)?;
        for plan in approved {
            let early = if plan.is_early { " early" } else { "" };
            session.reporter.print(&named_line(&format!("{} is approved{early}.", plan.estate)));
        }
        for plan in batches.settle(refused) {
            is_any_refused = true;
            let message = format!("{} is not approved: {}.", plan.estate, plan.error);
            to_stderr(&message.lines().map(named_line).collect::<String>());
        }
    }
    Ok(u8::from(is_any_refused))
}

/// The text of the plan with this digest. `None` if the run has another one by now.
async fn final_text(
    api: &RemoteApi,
    run: &RemoteRun,
    digest: &str,
) -> Result<Option<String>, Failure> {
    let details: RunDetails = parse(&api.get_run(&run.path()).await.map_err(refused)?)?;
    Ok((details.run.plan_digest.as_deref() == Some(digest)).then_some(details.text))
}

/// Like [`final_text`], for an early plan.
async fn early_text(
    api: &RemoteApi,
    commit: &str,
    estate: &str,
    digest: &str,
) -> Result<Option<String>, Failure> {
    let path = format!("/rollouts/{commit}?estate={}", in_query(estate));
    let response: Value = api.get(&path).await.map_err(refused)?;
    let estate_with_digest = parse::<RolloutView>(&response)?
        .estates
        .into_iter()
        .find(|estate| estate.approvable.as_ref().is_some_and(|plan| plan.digest == digest));
    Ok(estate_with_digest.and_then(|estate| estate.early_plan?.text))
}
