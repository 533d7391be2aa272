//! The user's limits on calls count when an apply decides where it runs and pauses.

use super::{Fixture, PAST_THE_FIRST_THIRD, errors};
use engine_model::environment::clock::Clock;
use providers::limited;
use providers::limits::{CallLimit, CallLimits};
use std::num::{NonZeroU32, NonZeroUsize};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use test_environment::SetClock;

const INTERVAL: Duration = Duration::from_millis(1);

pub(super) fn limit(fixture: &mut Fixture, ty: &str, concurrency: usize, rate: u32) {
    let limits = vec![CallLimit {
        types: vec![ty.to_owned()],
        concurrency: NonZeroUsize::new(concurrency),
        calls_per_second: NonZeroU32::new(rate),
        ..CallLimit::default()
    }];
    let providers = Arc::new(fixture.cloud.providers());
    fixture.context.environment.providers =
        limited(providers, CallLimits { limits, ..CallLimits::default() });
}

fn things(count: usize, arguments: &str) -> String {
    format!(
        "resource \"cloud_thing\" \"t\" {{\ncount = {count}\nname = \"t${{count.index}}\"\n{arguments}\n}}\n"
    )
}

#[tokio::test]
async fn a_limit_lengthens_only_the_estimates_of_its_own_calls() {
    let text = things(20, "password = ephemeral.cloud_password.p.id")
        + "ephemeral \"cloud_password\" \"p\" { name = \"p\" }\nresource \"local_file\" \"f\" { name = \"f\" }\n";
    for (ty, fits) in [("local_file", true), ("cloud_thing", false)] {
        let mut fixture = Fixture { estimate: 60, ..Fixture::new(10) };
        let plan = fixture.plan(&text).await;
        limit(&mut fixture, ty, 1, 0);
        let long_calls = fixture.invoke(&plan, 1).await.long_calls;
        assert_eq!(long_calls.is_empty(), fits, "{ty}");
        assert!(long_calls.iter().all(|call| call.to_string().contains("[[limits]]")));
    }
}

#[tokio::test]
async fn a_rate_counts_even_for_calls_that_take_no_time_and_for_reads() {
    let reads = "data \"cloud_lookup\" \"l\" {\ncount = 900\nname = cloud_thing.t[0].id\n}\n";
    for text in [things(900, ""), things(1, "") + reads] {
        let mut fixture =
            Fixture { estimate: 0, handover: Duration::from_secs(60), ..Fixture::new(10) };
        let plan = fixture.plan(&text).await;
        limit(&mut fixture, "cloud_*", 0, 1);
        let outcome = fixture.invoke(&plan, 1).await;
        let refusal = outcome.long_calls[0].to_string();
        assert!(refusal.contains("as a whole") && refusal.contains("[[limits]]"), "{refusal}");
        assert_eq!(fixture.world().calls, 0);
    }
}

/// Counts the waits for a rate limit, which end at once.
struct CountingClock(Arc<SetClock>, AtomicU32);

impl Clock for CountingClock {
    fn now(&self) -> jiff::Timestamp {
        self.0.now()
    }

    fn elapsed(&self) -> Duration {
        self.0.elapsed() + INTERVAL * self.1.load(Ordering::SeqCst)
    }

    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        if duration != INTERVAL {
            return self.0.sleep(duration);
        }
        self.1.fetch_add(1, Ordering::SeqCst);
        Box::pin(async {})
    }
}

#[tokio::test]
async fn calls_that_are_left_to_the_next_invocation_do_not_use_up_a_rate() {
    let mut fixture = Fixture::new(1);
    let plan = fixture.plan(&things(50, "")).await;
    limit(&mut fixture, "cloud_thing", 0, 1000);
    let clock = Arc::new(CountingClock(fixture.cloud.clock.clone(), AtomicU32::new(0)));
    fixture.context.environment.clock = clock.clone();
    let paused = fixture.invoke(&plan, PAST_THE_FIRST_THIRD).await;
    assert!(paused.is_to_be_continued(), "{}", errors(&paused));
    assert!(clock.1.load(Ordering::SeqCst) <= 2);
}
