//! An S3 emulator for one bucket: conditional writes, versions, paged listings, and the settings
//! that `plumb contract check` reads.

mod objects;
mod settings;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use hyper::body::Bytes;
use hyper::http::request::Parts;

use crate::wire::{self, Answer, Outcome, decoded, parameter};

/// A request that the server has received.
#[derive(Clone, Debug)]
pub struct Received {
    /// The position in the order of arrival, from 0.
    pub number: usize,
    pub method: String,
    /// The decoded object key. Empty if the request is for the bucket itself.
    pub key: String,
    /// The raw query string.
    pub query: String,
    /// Header names are in lower case.
    pub headers: BTreeMap<String, String>,
}

impl Received {
    /// Whether it lists objects.
    pub fn is_list(&self) -> bool {
        self.method == "GET" && parameter(&self.query, "list-type").is_some()
    }

    /// Whether it reads an object.
    pub fn is_read(&self) -> bool {
        self.method == "GET" && !self.key.is_empty()
    }

    /// Whether it writes or removes an object.
    pub fn is_write(&self) -> bool {
        matches!(self.method.as_str(), "PUT" | "DELETE") && !self.key.is_empty()
    }

    /// The bucket setting that it reads, such as `versioning`.
    pub fn setting(&self) -> Option<&'static str> {
        if !self.key.is_empty() {
            return None;
        }
        settings::PARTS.iter().copied().find(|part| parameter(&self.query, part).is_some())
    }
}

/// Intercepts a request before the bucket handles it. Returning `None` lets it through.
type Choose = dyn Fn(&Received) -> Option<Answer> + Send + Sync;

#[derive(Default)]
struct State {
    objects: BTreeMap<String, objects::Object>,
    settings: BTreeMap<&'static str, String>,
    received: Vec<Received>,
    choose: Option<Box<Choose>>,
}

/// A running server with one bucket, `records`, which account 111122223333 owns. Its settings pass
/// the contract check for `records/` and `artifacts/`.
pub struct BucketServer {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl BucketServer {
    /// The bucket's name.
    pub const BUCKET: &'static str = "records";
    /// The bucket's owner.
    pub const OWNER: &'static str = "111122223333";

    /// Serves an empty bucket.
    pub fn start() -> Self {
        let state = Arc::new(Mutex::new(State {
            settings: settings::as_they_have_to_be(),
            ..State::default()
        }));
        let served = Arc::clone(&state);
        let address = wire::serve(move |head, body| {
            Outcome::Answered(served.lock().unwrap().answer(head, body))
        });
        Self { address, state }
    }

    /// The endpoint URL. Requests use path-style addressing.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Responds to a request without a connection, for a client that runs in simulated time.
    pub fn respond(&self, head: &Parts, body: Bytes) -> Answer {
        self.state().answer(head, body)
    }

    /// Every request since the start or the last call.
    pub fn take_received(&self) -> Vec<Received> {
        std::mem::take(&mut self.state().received)
    }

    /// Stores an object directly, without a request or any condition.
    pub fn put(&self, key: &str, body: impl Into<Bytes>) {
        self.state().put(key, body.into());
    }

    /// The content of an object, without a request.
    pub fn get(&self, key: &str) -> Option<Bytes> {
        self.state().objects.get(key).map(|object| object.body.clone())
    }

    /// Removes an object, without a request.
    pub fn remove(&self, key: &str) {
        self.state().objects.remove(key);
    }

    /// The keys of all objects.
    pub fn keys(&self) -> Vec<String> {
        self.state().objects.keys().cloned().collect()
    }

    /// Replaces the document of a bucket setting, which is named as in [`BucketServer::unset`].
    pub fn set(&self, part: &'static str, document: &str) {
        self.state().settings.insert(part, document.to_owned());
    }

    /// Removes a bucket setting: `versioning`, `lifecycle`, `publicAccessBlock`, `encryption` or
    /// `policy`.
    pub fn unset(&self, part: &str) {
        self.state().settings.remove(part);
    }

    /// Intercepts all later requests. If `choose` returns a response, it replaces the bucket's.
    pub fn intercept(&self, choose: impl Fn(&Received) -> Option<Answer> + Send + Sync + 'static) {
        self.state().choose = Some(Box::new(choose));
    }

    /// Stops intercepting requests.
    pub fn pass_all(&self) {
        self.state().choose = None;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

impl Answer {
    /// An error response in S3's format.
    pub fn s3_error(status: u16, code: &str, message: &str) -> Self {
        let body = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>{code}</Code><Message>{message}</Message>\
             <RequestId>4442587FB7D0A2F9</RequestId><HostId>host</HostId></Error>"
        );
        Self { status, headers: xml(), body: body.into() }
    }

    /// S3's throttling response.
    pub fn slow_down() -> Self {
        Self::s3_error(503, "SlowDown", "Please reduce your request rate.")
    }
}

fn xml() -> Vec<(&'static str, String)> {
    vec![
        ("content-type", "application/xml".to_owned()),
        ("x-amz-request-id", "4442587FB7D0A2F9".to_owned()),
    ]
}

impl State {
    fn answer(&mut self, head: &Parts, body: Bytes) -> Answer {
        let path = head.uri.path().trim_start_matches('/');
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        let headers = head.headers.iter().filter_map(|(name, value)| {
            Some((name.as_str().to_owned(), value.to_str().ok()?.to_owned()))
        });
        let received = Received {
            number: self.received.len(),
            method: head.method.to_string(),
            key: decoded(key),
            query: head.uri.query().unwrap_or_default().to_owned(),
            headers: headers.collect(),
        };
        self.received.push(received.clone());
        if let Some(answer) = self.choose.as_ref().and_then(|choose| choose(&received)) {
            return answer;
        }
        if bucket != BucketServer::BUCKET {
            let message = "The specified bucket does not exist";
            return Answer::s3_error(404, "NoSuchBucket", message);
        }
        let owner = received.headers.get("x-amz-expected-bucket-owner");
        if owner.is_some_and(|owner| owner != BucketServer::OWNER) {
            return Answer::s3_error(403, "AccessDenied", "Access Denied");
        }
        match received.setting() {
            Some(part) if received.method == "GET" => settings::answer(&self.settings, part),
            _ if received.is_list() => self.list(&received.query),
            _ if received.key.is_empty() => {
                Answer::s3_error(501, "NotImplemented", "This is no part of the tests' bucket.")
            }
            _ => self.object(&received, body),
        }
    }
}
