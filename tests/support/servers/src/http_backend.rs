//! A server for Terraform's `http` backend, with one state and its lock.

use crate::wire::{self, Answer, Outcome};
use hyper::body::Bytes;
use hyper::http::request::Parts;
use std::sync::{Arc, Mutex};

#[derive(Default)]
struct Content {
    state: Option<Bytes>,
    lock: Option<Bytes>,
}

/// Serves the state, `LOCK` and `UNLOCK` at one address. While there is a lock, a write must name
/// its id.
pub struct HttpBackend {
    address: String,
    content: Arc<Mutex<Content>>,
}

impl HttpBackend {
    /// Starts a server without a state.
    pub fn start() -> HttpBackend {
        let content = Arc::new(Mutex::new(Content::default()));
        let shared = Arc::clone(&content);
        let address = wire::serve(move |head, body| {
            let (status, body) = respond(&mut shared.lock().unwrap(), head, body);
            Outcome::Answered(Answer { status, headers: Vec::new(), body })
        });
        HttpBackend { address: format!("http://{address}/state"), content }
    }

    /// The address of the state and its lock.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The state, if there is one.
    pub fn state(&self) -> Option<Bytes> {
        self.content.lock().unwrap().state.clone()
    }

    /// Replaces the state, even if it is locked.
    pub fn put(&self, state: impl Into<Bytes>) {
        self.content.lock().unwrap().state = Some(state.into());
    }

    /// Removes the state, even if it is locked.
    pub fn remove(&self) {
        self.content.lock().unwrap().state = None;
    }

    /// Replaces the lock, and returns whether there was one.
    pub fn set_lock(&self, lock: Option<&'static str>) -> bool {
        let mut content = self.content.lock().unwrap();
        std::mem::replace(&mut content.lock, lock.map(Bytes::from)).is_some()
    }
}

fn respond(content: &mut Content, head: &Parts, body: Bytes) -> (u16, Bytes) {
    let id = wire::parameter(head.uri.query().unwrap_or_default(), "ID");
    let is_named = |lock: &Bytes| {
        id.as_ref().is_some_and(|id| String::from_utf8_lossy(lock).contains(id.as_str()))
    };
    match (head.method.as_str(), content.lock.clone()) {
        ("GET", _) => {
            return content.state.clone().map_or((404, Bytes::new()), |state| (200, state));
        }
        ("LOCK", None) => content.lock = Some(body),
        ("UNLOCK", Some(lock)) if lock == body => content.lock = None,
        ("POST", lock) if lock.as_ref().is_none_or(is_named) => content.state = Some(body),
        (_, lock) => return (409, lock.unwrap_or_default()),
    }
    (200, Bytes::new())
}
