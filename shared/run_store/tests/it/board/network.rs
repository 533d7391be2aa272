//! Connects real S3 clients to the S3 emulator in simulated time, so that a measurement does not
//! depend on how fast or how busy the machine is.

use super::dice::Dice;
use aws_smithy_runtime_api::client::http::{
    HttpConnector, HttpConnectorFuture, SharedHttpConnector, http_client_fn,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::client::stalled_stream_protection::StalledStreamProtectionConfig;
use aws_smithy_types::body::SdkBody;
use aws_smithy_types::byte_stream::ByteStream;
use backends::StoreEnvironment;
use engine_model::environment::clock::Clock;
use records::s3::{S3Connection, S3Settings, S3Store};
use records::{Key, RecordStore};
use run_store::states::RunStates;
use std::fmt;
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::OneBucket;
use test_environment::time::Time;
use test_servers::{Answer, BucketServer};
use tokio::sync::Notify;

/// The time that each write of the board is charged for parsing, deciding and compressing.
const DECISION: Duration = Duration::from_millis(100);
/// The longest of the client's first two pauses after a throttled request.
const THROTTLED_PAUSE: Duration = Duration::from_millis(200);
const STEP: Duration = Duration::from_millis(5);

#[derive(Clone, Copy, Default)]
pub(super) struct Conditions {
    /// In milliseconds. Each request takes between half and one and a half times as long.
    pub(super) latency: u64,
    /// The percentage of requests that get `503 SlowDown`.
    pub(super) throttled: u64,
    /// The percentage of writers that die at a random moment, unless they have ended by then.
    pub(super) fatal: u64,
    /// So many of the first writers that get a turn die with it.
    pub(super) fatal_turns: usize,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Counts {
    pub(super) requests: usize,
    pub(super) turns: usize,
    pub(super) versions: usize,
    pub(super) deaths: usize,
}

pub(super) struct Network {
    pub(super) server: BucketServer,
    pub(super) time: Time,
    pub(super) dice: Arc<Dice>,
    /// Without any, requests take no time and are not counted.
    pub(super) conditions: Mutex<Option<Conditions>>,
    pub(super) counts: Mutex<Counts>,
}

/// A warm function, which has a client of its own.
pub(super) struct Function {
    pub(super) states: RunStates,
    pub(super) death: Arc<Notify>,
}

impl Network {
    pub(super) async fn function(self: &Arc<Network>) -> Function {
        let death = Arc::new(Notify::new());
        let link = SharedHttpConnector::new(Link { network: self.clone(), death: death.clone() });
        let sdk = OneBucket.aws(None).await.into_builder();
        let sdk = sdk.http_client(http_client_fn(move |_, _| link.clone()));
        let sdk = sdk.stalled_stream_protection(StalledStreamProtectionConfig::disabled()).build();
        let mut settings = S3Settings::new(BucketServer::BUCKET);
        settings.endpoint = Some(self.server.endpoint());
        settings.path_style = true;
        settings.parallelism = NonZeroUsize::new(16);
        // The client's timeouts are in real time.
        settings.timeouts.answer = Duration::from_secs(3600);
        let store = S3Store::new(S3Connection::new(settings, &sdk).unwrap()).unwrap();
        // A client's first write checks the server, which it would not do on AWS.
        store.put_if_absent(&Key::new("warm").unwrap(), "warm".into()).await.unwrap();
        let states =
            RunStates::new(Arc::new(store), Arc::new(self.time.clone()), self.dice.clone());
        Function { states, death }
    }

    /// The client pauses in real time after a throttled request. This keeps simulated time from
    /// running faster, so that it does not skip far ahead during such a pause.
    pub(super) async fn hold_back_time(self: Arc<Network>) {
        loop {
            self.time.sleep(STEP).await;
            std::thread::sleep(STEP);
            tokio::task::yield_now().await;
        }
    }
}

#[derive(Clone)]
struct Link {
    network: Arc<Network>,
    death: Arc<Notify>,
}

impl Link {
    async fn respond(&self, request: HttpRequest) -> Answer {
        let Network { server, time, dice, conditions, counts } = &*self.network;
        let (head, body) = request.try_into_http1x().unwrap().into_parts();
        let body = ByteStream::new(body).collect().await.unwrap().into_bytes();
        let Some(conditions) = *conditions.lock().unwrap() else {
            return server.respond(&head, body);
        };
        let writes_board = head.method == "PUT" && head.uri.path().ends_with("/board.gz");
        let takes_turn = head.method == "PUT" && head.uri.path().contains("/turns/");
        if writes_board {
            time.sleep(DECISION).await;
        }
        counts.lock().unwrap().requests += 1;
        let latency = Duration::from_millis(conditions.latency) / 2 + dice.time(conditions.latency);
        if dice.percent(conditions.throttled) {
            // The real pause may be over in no simulated time, so it is charged here.
            time.sleep(latency + THROTTLED_PAUSE).await;
            return Answer::slow_down();
        }
        time.sleep(latency / 2).await;
        let answer = server.respond(&head, body);
        let mut dies = false;
        {
            let mut counts = counts.lock().unwrap();
            counts.versions += usize::from(writes_board && answer.status == 200);
            if takes_turn && answer.status == 200 {
                counts.turns += 1;
                dies = counts.turns <= conditions.fatal_turns;
            }
        }
        if dies {
            self.death.notify_waiters();
            return std::future::pending().await;
        }
        time.sleep(latency / 2).await;
        answer
    }
}

impl HttpConnector for Link {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let link = self.clone();
        HttpConnectorFuture::new(async move {
            let answer = link.respond(request).await;
            let status = answer.status.try_into().unwrap();
            let length = answer.body.len().to_string();
            let mut response = HttpResponse::new(status, SdkBody::from(answer.body));
            response.headers_mut().insert("content-length", length);
            for (name, value) in answer.headers {
                response.headers_mut().insert(name, value);
            }
            Ok(response)
        })
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Link")
    }
}
