//! `plumb apply -remote=URL RUN`: applies a run's plan on the deployment that made it.

use super::logs::follow;
use super::output::parse;
use super::{RemoteRun, api, confirm_plan, decision_body, post, refused, run_of};
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::session::Session;
use run_api::client::in_query;
use run_api::responses::{RunDetails, Started};
use run_model::status::Status;
use serde_json::json;
use values::remedy::PLUMB;

/// The flags of `apply` that work with `-remote`. Others are refused, because ignoring one such as
/// `-target` would apply more than the user requested.
const FLAGS: [&str; 5] = ["remote", "digest", "override", "input", "no-color"];

pub(in crate::commands) async fn apply(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    if let Some(other) = flags.names().find(|name| !FLAGS.contains(name)) {
        let detail = format!(
            "The -{other} option cannot be used with -remote, because a deployment applies a run's plan exactly as it was made. Remove the option. To apply without a prompt, use -digest=DIGEST."
        );
        return Err(UsageError::other("Option not supported with -remote", detail).into());
    }
    let id = run_of(flags)?;
    let api = api(session, flags).await?;
    let run = RemoteRun::find(session, &api, id).await?;
    let id = &run.id;
    let response = api.get_run(&run.path()).await.map_err(refused)?;
    let details: RunDetails = parse(&response)?;
    let Some(plan) = &details.run.plan else {
        let detail = format!(
            "Run {id} has no saved plan. Only runs started by a push or by \"{PLUMB} submit -apply\" save one."
        );
        return Err(Failure::error("Nothing to apply", detail));
    };
    let digest = match flags.value("digest") {
        Some(digest) => digest.to_owned(),
        None => confirm_plan(session, flags, &details, "apply").await?,
    };
    let mut body = decision_body(flags, &run, &digest);
    // Approve the waiting run. If a second run applied its plan, it would keep waiting.
    if details.run.status == Status::WaitingForApproval {
        post(&api, &format!("/runs/{id}/approve"), &body).await?;
        return follow(session, flags, &api, &run, &details.text).await;
    }
    body["run"] = json!(id);
    let begun = post(&api, &format!("/plans/{}/apply", in_query(plan)), &body).await?;
    let run = RemoteRun { id: parse::<Started>(&begun)?.run, ..run };
    follow(session, flags, &api, &run, "").await
}
