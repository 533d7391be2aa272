//! Asks a worker to unpack an estate's providers before its turn comes. That only saves time, so a
//! failure is logged, and nothing is retried.

use crate::lambda::{self, InvocationType};
use providers::https::HttpsClient;
use providers::install::Locks;
use run_model::reference::{EstateReference, WarmInvocation};
use run_model::runner::StepName;
use run_step::environment::function::FunctionEnvironment;
use run_store::json_record::encode;
use std::time::Duration;
use tokio::time::timeout;

/// With fewer unreserved executions, warming could take one that a step needs.
const MIN_CONCURRENCY: u64 = 100;
/// The wait for a response that Lambda gives at once.
const LAMBDA_TIMEOUT: Duration = Duration::from_secs(1);
/// The wait for a worker that unpacks. It is long, because a plan would begin that work again.
const WORKER_TIMEOUT: Duration = Duration::from_secs(120);

/// Warms the workers of one estate.
pub(crate) struct Warmer<'a> {
    environment: &'a FunctionEnvironment,
    https: HttpsClient,
    invocation: WarmInvocation,
}

impl<'a> Warmer<'a> {
    /// `lock_file` is the result of [`lock_file`].
    pub(crate) fn new(
        environment: &'a FunctionEnvironment,
        estate: &EstateReference,
        lock_file: String,
    ) -> Warmer<'a> {
        let invocation = WarmInvocation { warm: estate.clone(), lock_file };
        Warmer { environment, https: environment.https(WORKER_TIMEOUT), invocation }
    }

    /// Warms the worker whose turn is next, and waits until it is free again. Lambda would give a
    /// step that arrives earlier another sandbox, which would begin to unpack again.
    pub(crate) async fn warm_next(&self, worker: StepName) {
        self.invoke(worker, InvocationType::RequestResponse, WORKER_TIMEOUT).await;
    }

    /// Warms a worker while another step works, or a person decides.
    pub(crate) async fn warm_later(&self, worker: StepName) {
        self.invoke(worker, InvocationType::Event, LAMBDA_TIMEOUT).await;
    }

    async fn invoke(&self, worker: StepName, invocation_type: InvocationType, limit: Duration) {
        let Some(function) = self.function_of(worker) else { return };
        if self.invocation.lock_file.is_empty() {
            return;
        }
        let has_room = self.environment.has_room_for_warming.get_or_init(|| self.has_room());
        if !*has_room.await {
            return;
        }
        let sdk = self.environment.store_environment.aws(None).await;
        let payload = encode(&self.invocation);
        let invoking = lambda::invoke(&sdk, &self.https, function, invocation_type, payload);
        match timeout(limit, invoking).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, %worker, "cannot warm a worker"),
            Err(_) => tracing::warn!(%worker, "stopped waiting for a worker to get warm"),
        }
    }

    /// The name of the estate's worker. Only a stack sets these variables, and only for the workers
    /// that this function may warm.
    fn function_of(&self, worker: StepName) -> Option<&'a str> {
        let is_protected = self.environment.protected_estates().contains(&self.invocation.warm.0);
        let set = if is_protected { "PROTECTED_" } else { "" };
        let variable = format!("PLUMB_WARM_{set}{}", worker.to_string().to_uppercase());
        self.environment.variables.get(&variable).map(String::as_str)
    }

    async fn has_room(&self) -> bool {
        let sdk = self.environment.store_environment.aws(None).await;
        let reading = lambda::account_limits(&sdk, &self.https);
        let problem = match timeout(LAMBDA_TIMEOUT, reading).await {
            Ok(Ok(limits)) => {
                let unreserved = limits["UnreservedConcurrentExecutions"].as_u64();
                return unreserved.is_some_and(|unreserved| unreserved >= MIN_CONCURRENCY);
            }
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        tracing::warn!(problem, "cannot read Lambda's quota, so this sandbox warms no worker");
        false
    }
}

/// The text of a lock file. It is empty if there is nothing to unpack.
pub(crate) fn lock_file(locks: &Locks) -> String {
    if locks.0.is_empty() { String::new() } else { locks.to_string() }
}
