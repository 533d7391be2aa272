//! `plumb retry`: starts a new run with the source and options of one that did not succeed.

use super::logs::follow;
use super::output::{parse, show};
use super::run::RemoteRun;
use super::{api, post, run_of};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::session::Session;
use run_api::responses::Started;
use serde_json::json;
use values::remedy::PLUMB;

pub(in crate::commands) async fn retry(
    invocation: &Invocation,
    environment: ProcessEnvironment,
) -> u8 {
    crate::commands::run_in_session(invocation, environment, start).await
}

async fn start(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let earlier = run_of(flags)?;
    let api = api(session, flags).await?;
    let RemoteRun { id: earlier, estate } = RemoteRun::find(session, &api, earlier).await?;
    let body = json!({"estate": estate});
    let started = post(&api, &format!("/runs/{earlier}/retry"), &body).await?;
    let Started { run } = parse(&started)?;
    show(session, flags, &started, |_: &Started| {
        format!(
            "Run {run} retries run {earlier}. To see its status: {PLUMB} runs show -remote={} {run}\n",
            api.address()
        )
    })?;
    if flags.switch("follow", false) {
        follow(session, flags, &api, &RemoteRun { id: run, estate }, "").await
    } else {
        Ok(0)
    }
}
