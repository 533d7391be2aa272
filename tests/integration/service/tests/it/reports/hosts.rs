//! Connects a deployment to a [`FakeHost`].

use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use jiff::Timestamp;
use project_settings::secrets::{Secret, SecretError, Secrets};
use run_step::environment::function::FunctionEnvironment;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use test_environment::SetClock;
use test_runs::fake_host::FakeHost;
use vcs::host::RepositoryHosts;

/// The deployment's repositories, all served by `host`.
pub(crate) async fn served_by(
    host: &Arc<FakeHost>,
    environment: &FunctionEnvironment,
) -> RepositoryHosts {
    RepositoryHosts {
        app_tokens: Default::default(),
        deployment: environment.deployment().await.unwrap(),
        secrets: Arc::new(AnyToken),
        https: host.clone(),
        clock: environment.clock.clone(),
    }
}

struct AnyToken;

#[async_trait]
impl Secrets for AnyToken {
    async fn read(&self, name: &str) -> Result<Secret, SecretError> {
        Ok(Secret::new(name.replace("chat/", "https://chat.example/")))
    }
}

/// A clock on which sleeping takes no real time. A sleep of more than a day never ends, so that a
/// step can finish before a distant deadline.
pub(crate) struct SkippingClock(pub(crate) Arc<SetClock>);

impl Clock for SkippingClock {
    fn now(&self) -> Timestamp {
        self.0.now()
    }
    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        if duration > Duration::from_hours(24) {
            return Box::pin(std::future::pending());
        }
        self.0.advance(duration.as_secs().try_into().unwrap());
        Box::pin(tokio::task::yield_now())
    }
}
