//! A GitHub or GitLab API and chat webhooks in memory. It keeps what it is sent and serves scripted
//! responses.

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use providers::https::{Https, HttpsError};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Mutex;

pub const GITHUB: &str = "github.com/acme/infra";
/// Only the setting `kind` shows that this is GitLab.
pub const GITLAB: &str = "git.example.com/acme/infra";

/// A full hash of one repeated digit.
pub fn sha(digit: char) -> String {
    digit.to_string().repeat(40)
}

type Hook = Pin<Box<dyn Future<Output = ()> + Send>>;

#[derive(Default)]
pub struct FakeHost(Mutex<State>);

#[derive(Default)]
struct State {
    /// Responses to every GET whose URL ends with the key.
    pages: BTreeMap<String, Response<Bytes>>,
    /// Responses for one request each whose method and URL contain the text.
    once: Vec<(String, Response<Bytes>)>,
    /// Runs during the next request that contains the text.
    hook: Option<(String, Hook)>,
    requests: Vec<String>,
    statuses: Vec<Value>,
    comments: Vec<String>,
    /// The message that each chat channel has received.
    chats: BTreeMap<String, Value>,
}

pub fn response(status: u16, headers: &[(&str, &str)], body: &Value) -> Response<Bytes> {
    let builder =
        headers.iter().fold(Response::builder(), |b, (name, value)| b.header(*name, *value));
    builder.status(status).body(body.to_string().into()).unwrap()
}

impl FakeHost {
    pub fn page(&self, end: &str, response: Response<Bytes>) {
        self.0.lock().unwrap().pages.insert(end.to_owned(), response);
    }

    pub fn json(&self, end: &str, body: &Value) {
        self.page(end, response(200, &[], body));
    }

    pub fn once(&self, request: &str, response: Response<Bytes>) {
        self.0.lock().unwrap().once.push((request.to_owned(), response));
    }

    pub fn during(&self, request: &str, hook: impl Future<Output = ()> + Send + 'static) {
        self.0.lock().unwrap().hook = Some((request.to_owned(), Box::pin(hook)));
    }

    /// Whether the request for [`FakeHost::during`] is yet to come.
    pub fn has_hook(&self) -> bool {
        self.0.lock().unwrap().hook.is_some()
    }

    /// The number of requests so far whose method and URL contain the text.
    pub fn count(&self, text: &str) -> usize {
        self.0.lock().unwrap().requests.iter().filter(|line| line.contains(text)).count()
    }

    /// The method and URL of each request, in order.
    pub fn requests(&self) -> Vec<String> {
        self.0.lock().unwrap().requests.clone()
    }

    /// The bodies of the statuses that were accepted, in order.
    pub fn statuses(&self) -> Vec<Value> {
        self.0.lock().unwrap().statuses.clone()
    }

    /// The chat messages since the last call, by channel.
    pub fn take_chats(&self) -> BTreeMap<String, Value> {
        std::mem::take(&mut self.0.lock().unwrap().chats)
    }

    pub fn add_comment(&self, body: &str) {
        self.0.lock().unwrap().comments.push(body.to_owned());
    }

    pub fn comments(&self) -> Vec<String> {
        self.0.lock().unwrap().comments.clone()
    }
}

#[async_trait]
impl Https for FakeHost {
    async fn send(
        &self,
        request: Request<Bytes>,
        limit: u64,
    ) -> Result<Response<Bytes>, HttpsError> {
        let line = format!("{} {}", request.method(), request.uri());
        let hook = self.0.lock().unwrap().hook.take_if(|(text, _)| line.contains(&*text));
        if let Some((_, hook)) = hook {
            hook.await;
        }
        let mut state = self.0.lock().unwrap();
        state.requests.push(line.clone());
        if let Some(at) = state.once.iter().position(|(text, _)| line.contains(text)) {
            return Ok(state.once.remove(at).1);
        }
        if let Some((_, page)) = state.pages.iter().find(|(end, _)| line.ends_with(*end)) {
            if page.body().len() as u64 > limit {
                let host = request.uri().host().unwrap_or_default();
                return Err(HttpsError::TooLarge(host.to_owned(), limit));
            }
            return Ok(page.clone());
        }
        let body: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        let text = body["body"].as_str().unwrap_or_default().to_owned();
        let about_comments = line.contains("/comments") || line.contains("/notes");
        match request.method().as_str() {
            "GET" if about_comments => {
                let comments = state
                    .comments
                    .iter()
                    .enumerate()
                    .map(|(id, body)| json!({"id": id, "body": body}));
                return Ok(response(200, &[], &comments.collect()));
            }
            "GET" => return Ok(response(404, &[], &json!({"message": "Not Found"}))),
            "POST" if request.uri().host() == Some("chat.example") => {
                let channel = request.uri().path()[1..].to_owned();
                assert_eq!(state.chats.insert(channel, body), None, "a second message");
            }
            "POST" if about_comments => state.comments.push(text),
            "POST" => state.statuses.push(body),
            _ => state.comments[line.rsplit('/').next().unwrap().parse::<usize>().unwrap()] = text,
        }
        Ok(response(201, &[], &json!({})))
    }
}
