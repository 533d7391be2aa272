//! Work that one request has no time for.

use super::{DIGEST, GRACE, body, scene};
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use records::{Key, MemoryStore, RecordStore, Version};
use run_store::document::Document;
use run_store::states::RunStates;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::SetClock;

/// A second passes with each reading.
struct RacingClock(Arc<SetClock>);

impl Clock for RacingClock {
    fn now(&self) -> Timestamp {
        self.0.advance(1);
        self.0.now()
    }

    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

#[tokio::test]
async fn the_response_names_the_plans_that_were_not_reached() {
    let mut scene = scene().await;
    scene.environment.clock = Arc::new(RacingClock(scene.clock.clone()));
    let plans = vec![json!({"estate": "network", "run": "absent", "digest": DIGEST}); 29];
    for verb in ["approve", "reject"] {
        let path = format!("/rollouts/{}/{verb}", "a".repeat(40));
        let response = body(&scene.post(GRACE, &path, json!({"plans": plans})).await);
        let is_left = |plan: usize| response["refused"][plan]["out_of_time"] == true;
        assert!(!is_left(0) && is_left(28), "{response}");
    }
}

/// Makes each pause as long as it may be, and adds them up.
#[derive(Default)]
struct LongestPauses(Mutex<Duration>);

impl Clock for LongestPauses {
    fn now(&self) -> Timestamp {
        Timestamp::UNIX_EPOCH
    }

    fn elapsed(&self) -> Duration {
        *self.0.lock().unwrap()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        *self.0.lock().unwrap() += duration;
        Box::pin(async {})
    }
}

impl Random for LongestPauses {
    fn fill(&self, bytes: &mut [u8]) {
        bytes.fill(u8::MAX);
    }
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Count(u32);

impl Document for Count {}

#[tokio::test]
async fn the_pauses_of_all_writes_share_one_limit() {
    let store = Arc::new(MemoryStore::new());
    let pauses = Arc::new(LongestPauses::default());
    let limit = Duration::from_secs(20);
    let states = RunStates::new(store.clone(), pauses.clone(), pauses.clone());
    let states = states.pausing_within(limit);
    for name in ["first", "second"] {
        let key = Key::new(name).unwrap();
        let version = Mutex::new(Version::absent());
        let lose_twenty_races = |count: &mut Option<Count>| {
            let Count(count) = count.get_or_insert_default();
            *count += 1;
            if *count <= 20 {
                let mut version = version.lock().unwrap();
                let write = store.put_if_version(&key, count.to_string().into(), &version);
                let written = write.now_or_never().unwrap().unwrap();
                *version = written;
            }
        };
        let changed = states.change_document(&key, lose_twenty_races).await.unwrap();
        assert_eq!(changed.unwrap().0, 21);
        assert_eq!(pauses.elapsed(), limit);
    }
}
