//! A Cloud Storage emulator with the requests of Terraform's `gcs` backend.

use crate::wire::{self, Answer, Outcome, decoded, parameter};
use hyper::body::Bytes;
use hyper::http::request::Parts;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

#[derive(Default)]
struct Bucket {
    /// The generation and content of each object.
    objects: BTreeMap<String, (u64, Bytes)>,
    last_generation: u64,
}

/// A running server with one bucket, which has any name. It enforces `ifGenerationMatch`.
pub struct GcsServer {
    endpoint: String,
    bucket: Arc<Mutex<Bucket>>,
}

impl GcsServer {
    /// Serves an empty bucket.
    pub fn start() -> GcsServer {
        let bucket = Arc::new(Mutex::new(Bucket::default()));
        let shared = Arc::clone(&bucket);
        let address = wire::serve(move |head, body| {
            Outcome::Answered(shared.lock().unwrap().respond(head, body))
        });
        GcsServer { endpoint: format!("http://{address}/storage/v1/"), bucket }
    }

    /// The value for `storage_custom_endpoint`.
    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// The content of an object, without a request.
    pub fn get(&self, name: &str) -> Option<Bytes> {
        self.bucket.lock().unwrap().objects.get(name).map(|(_, content)| content.clone())
    }

    /// Stores an object, without a request.
    pub fn put(&self, name: &str, content: impl Into<Bytes>) {
        self.bucket.lock().unwrap().put(name, content.into());
    }

    /// Removes an object, without a request.
    pub fn remove(&self, name: &str) {
        self.bucket.lock().unwrap().objects.remove(name);
    }
}

impl Bucket {
    fn put(&mut self, name: &str, content: Bytes) {
        self.last_generation += 1;
        self.objects.insert(name.to_owned(), (self.last_generation, content));
    }

    fn generation(&self, name: &str) -> String {
        self.objects.get(name).map_or(0, |(generation, _)| *generation).to_string()
    }

    /// Lists with the delimiter `/`, in one page.
    fn list(&self, prefix: &str) -> Answer {
        let mut items = Vec::new();
        let mut prefixes = BTreeSet::new();
        for rest in self.objects.keys().filter_map(|name| name.strip_prefix(prefix)) {
            if let Some((folder, _)) = rest.split_once('/') {
                prefixes.insert(format!("{prefix}{folder}/"));
            } else {
                items.push(json!({ "name": format!("{prefix}{rest}") }));
            }
        }
        let body = json!({ "items": items, "prefixes": prefixes }).to_string().into();
        Answer { status: 200, headers: Vec::new(), body }
    }

    fn respond(&mut self, head: &Parts, body: Bytes) -> Answer {
        let query = |name| parameter(head.uri.query().unwrap_or_default(), name);
        let in_path = head.uri.path().split_once("/o/").map(|(_, name)| decoded(name));
        let Some(name) = in_path.or_else(|| query("name")) else {
            return self.list(&query("prefix").unwrap_or_default());
        };
        let conflicts = query("ifGenerationMatch")
            .is_some_and(|generation| generation != self.generation(&name));
        let (status, body) = match (head.method.as_str(), self.objects.get(&name)) {
            ("GET" | "DELETE", None) => (404, Bytes::new()),
            _ if conflicts => (412, Bytes::new()),
            ("GET", Some((_, content))) => (200, content.clone()),
            ("POST", _) => {
                self.put(&name, body);
                (200, json!({ "generation": self.generation(&name) }).to_string().into())
            }
            ("DELETE", _) => {
                self.objects.remove(&name);
                (204, Bytes::new())
            }
            _ => (405, Bytes::new()),
        };
        Answer { status, headers: vec![("x-goog-generation", self.generation(&name))], body }
    }
}
