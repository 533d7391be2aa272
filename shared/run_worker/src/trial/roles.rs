//! Tries to assume the roles of every estate. A session policy leaves the sessions without
//! permissions, and they are dropped at once.

use aws_sdk_sts::Client;
use aws_sdk_sts::config::{Credentials, IdentityCache};
use aws_sdk_sts::error::ProvideErrorMetadata;
use aws_sdk_sts::types::Tag;
use backends::aws::assumed_role::AssumedRole;
use engine_model::environment::identifiers::RunId;
use engine_model::record_format::key::EstateName;
use futures::stream::{StreamExt, iter};
use run_model::deployment::{DeployedEstate, Deployment, RolePair};
use run_model::trial::{Assumption, Purpose, RoleAttempt, TrialStep};
use run_step::environment::function::FunctionEnvironment;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

const AT_ONCE: usize = 16;
/// The time for all estates. Without a route to STS, requests would use up the invocation.
const TIME_LIMIT: Duration = Duration::from_secs(60);
/// The shortest session that STS offers, in seconds.
const SESSION: i32 = 15 * 60;

pub(super) async fn try_all(
    environment: &FunctionEnvironment,
    deployment: &Deployment,
    run: &RunId,
    step: TrialStep,
) -> Vec<RoleAttempt> {
    let mut attempts: Vec<_> = deployment.estates.iter().flat_map(untried).collect();
    if attempts.is_empty() {
        return attempts;
    }
    let protected = environment.protected_estates();
    for attempt in &mut attempts {
        if EstateName::new(&attempt.estate).is_ok_and(|name| protected.contains(&name)) {
            attempt.purpose = Purpose::Protected;
        }
    }
    let sts = Client::new(&environment.store_environment.aws(None).await);
    let work = iter(&mut attempts).for_each_concurrent(AT_ONCE, |attempt| {
        let settings = deployment.estates.get(&attempt.estate);
        // Providers run with the plan roles, so they can do whatever those can.
        let mut plan_roles = BTreeSet::new();
        if attempt.purpose == Purpose::Apply && step != TrialStep::Apply {
            let pairs = settings.into_iter().flat_map(DeployedEstate::role_pairs);
            plan_roles.extend(pairs.map(|pair| pair.plan));
        }
        let sts = &sts;
        async move {
            let session = Session { estate: &attempt.estate, run };
            attempt.result = session.try_role(sts, &attempt.role, &plan_roles).await;
        }
    });
    tokio::select! {
        biased;
        () = work => {}
        () = tokio::time::sleep(TIME_LIMIT) => {}
    }
    attempts
}

fn untried((estate, settings): (&String, &DeployedEstate)) -> Vec<RoleAttempt> {
    let mut roles = BTreeSet::new();
    for RolePair { plan, apply } in settings.role_pairs() {
        if plan == apply {
            roles.insert((Purpose::Shared, plan));
        } else {
            roles.extend([(Purpose::Plan, plan), (Purpose::Apply, apply)]);
        }
    }
    let attempt = |(purpose, role): (Purpose, &str)| {
        let result = Assumption::Unknown("STS did not respond in time".to_owned());
        RoleAttempt { estate: estate.clone(), role: role.to_owned(), purpose, result }
    };
    roles.into_iter().map(attempt).collect()
}

/// A test session of an estate's role. It is named and tagged like a session of the estate's own
/// runs, because a trust policy may check that.
struct Session<'a> {
    estate: &'a str,
    run: &'a RunId,
}

impl Session<'_> {
    /// Tries the role directly, and then through each of `plan_roles`.
    async fn try_role(&self, sts: &Client, role: &str, plan_roles: &BTreeSet<&str>) -> Assumption {
        match self.assume(sts, role, None).await {
            Ok(Some(_)) => return Assumption::Assumed,
            Ok(None) => {}
            Err(undecided) => return undecided,
        }
        for plan_role in plan_roles {
            match self.try_through(sts, plan_role, role).await {
                Ok(Assumption::Denied) => {}
                Ok(result) | Err(result) => return result,
            }
        }
        Assumption::Denied
    }

    async fn try_through(
        &self,
        sts: &Client,
        plan_role: &str,
        role: &str,
    ) -> Result<Assumption, Assumption> {
        let Some(credentials) = self.assume(sts, plan_role, Some(role)).await? else {
            return Ok(Assumption::Denied);
        };
        let config = sts.config().to_builder().credentials_provider(credentials);
        let planning = Client::from_conf(config.identity_cache(IdentityCache::no_cache()).build());
        let session = self.assume(&planning, role, None).await?;
        Ok(session.map_or(Assumption::Denied, |_| Assumption::Through(plan_role.to_owned())))
    }

    /// Assumes `role` in a session that can do nothing but assume the role `next`. `None` if STS
    /// denies the request both with and without tags.
    async fn assume(
        &self,
        sts: &Client,
        role: &str,
        next: Option<&str>,
    ) -> Result<Option<Credentials>, Assumption> {
        let statement = match next {
            Some(next) => {
                json!({"Effect": "Allow", "Action": ["sts:AssumeRole", "sts:TagSession"], "Resource": next})
            }
            None => json!({"Effect": "Deny", "Action": "*", "Resource": "*"}),
        };
        let request = sts
            .assume_role()
            .role_arn(role)
            .role_session_name(AssumedRole::session_name(self.run))
            .duration_seconds(SESSION)
            .policy(json!({"Version": "2012-10-17", "Statement": [statement]}).to_string());
        let tags = [("plumbline:estate", self.estate), ("plumbline:run", self.run.as_str())];
        let tag = |(key, value): (&str, &str)| Tag::builder().key(key).value(value).build().ok();
        let tags = tags.into_iter().filter_map(tag).collect();
        let response = match request.clone().set_tags(Some(tags)).send().await {
            // An estate's name may also be invalid as a tag.
            Err(error) if matches!(error.code(), Some("AccessDenied" | "ValidationError")) => {
                request.send().await
            }
            response => response,
        };
        match response {
            Ok(output) => {
                let keys = output
                    .credentials
                    .ok_or_else(|| Assumption::Failed("STS returned no credentials".to_owned()))?;
                let id = keys.access_key_id;
                let secret = keys.secret_access_key;
                Ok(Some(Credentials::new(id, secret, Some(keys.session_token), None, "trial")))
            }
            Err(error) => match error.code() {
                Some("AccessDenied") => Ok(None),
                Some(code) if code.contains("Throttl") => {
                    Err(Assumption::Unknown(format!("STS returned {code}")))
                }
                Some(code) => Err(Assumption::Failed(format!("STS returned {code}"))),
                None => Err(Assumption::Failed("STS did not respond".to_owned())),
            },
        }
    }
}
