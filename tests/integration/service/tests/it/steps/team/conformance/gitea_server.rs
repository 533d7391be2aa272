//! A repository at the real Gitea that `scripts/stand-ins` runs.

use super::super::git::Person;
use super::super::host::{Verdict, address};
use super::super::machine::SECRET;
use super::{ROOT, Server, history};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use http::{Request, Response, StatusCode};
use project_settings::secrets::Secret;
use providers::https::{Https, HttpsClient};
use run_api::ApiRequest;
use run_model::source::Commit;
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use vcs::host::{Gitea, RepositoryHost};

/// The repository's owner, whose token the client has.
pub(super) const OWNER: Person = "acme";
/// A person who may only read the repository.
pub(super) const READER: Person = "eve";
pub(super) const SCOPES: [&str; 2] = ["write:repository", "write:issue"];
const PEOPLE: [Person; 6] = ["ada", "bob", "carol", "grace", "heidi", READER];
const TIMEOUT: Duration = Duration::from_secs(180);

pub(super) struct GiteaServer {
    /// Its host and port.
    authority: String,
    /// Everyone's password.
    password: String,
    https: Arc<HttpsClient>,
    token: String,
    /// The repository's current name.
    name: Cell<&'static str>,
    clone: TempDir,
    hashes: Vec<String>,
    webhooks: mpsc::Receiver<ApiRequest>,
}

fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| panic!("{name} is not set; run tests/e2e/gitea"))
}

/// Reads a webhook, and confirms it.
fn receive(mut stream: &TcpStream) -> ApiRequest {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map(Result::unwrap).skip(1);
    let header = |line: String| {
        line.split_once(": ").map(|(name, value)| (name.to_lowercase(), value.into()))
    };
    let headers: BTreeMap<String, String> = lines.map_while(header).collect();
    let mut body = vec![0; headers["content-length"].parse().unwrap()];
    reader.read_exact(&mut body).unwrap();
    stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n").unwrap();
    let method = "POST".into();
    let path = "/webhooks/gitea".into();
    ApiRequest { method, path, headers, body: body.into(), ..ApiRequest::default() }
}

/// The input of `git fast-import` for [`history`]. It prints the hash of each commit.
fn import_script() -> String {
    let git = history();
    let mut script = String::new();
    let data = |text: &str| format!("data {}\n{text}\n", text.len());
    for (position, commit) in git.commits.iter().enumerate() {
        let mark = position + 1;
        let by = commit.author;
        script += &format!("commit refs/heads/imported\nmark :{mark}\n");
        script += &format!("committer {by} <{}> {} +0000\n", address(by), 1_700_000_000 + mark);
        let trailer =
            commit.co_author.map(|person| format!("\n\nCo-authored-by: <{}>", address(person)));
        script += &data(&format!("Edit{}\n", trailer.unwrap_or_default()));
        script.extend(commit.parent.map(|parent| format!("from :{}\n", parent + 1)));
        script += "deleteall\n";
        for (path, content) in git.files(position) {
            script += &format!("M 644 inline {path}\n{}", data(&content));
        }
        script += &format!("\nget-mark :{mark}\n");
    }
    script
}

impl GiteaServer {
    pub(super) async fn new() -> GiteaServer {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (sender, webhooks) = mpsc::channel();
        let url = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            listener.incoming().all(|stream| sender.send(receive(&stream.unwrap())).is_ok())
        });
        let mut server = GiteaServer {
            authority: variable("GITEA_ENDPOINT").replace("http://", ""),
            password: variable("STAND_INS_SECRET_KEY"),
            https: Arc::new(HttpsClient::new(TIMEOUT)),
            token: String::new(),
            name: Cell::new("infra"),
            clone: tempfile::tempdir().unwrap(),
            hashes: Vec::new(),
            webhooks,
        };
        for person in PEOPLE.into_iter().chain([OWNER]) {
            let user = json!({
                "username": person, "email": address(person),
                "password": server.password, "must_change_password": false,
            });
            server.call(&variable("STAND_INS_ACCESS_KEY"), "POST /admin/users", user).await;
        }
        server.call(OWNER, "POST /user/repos", json!({"name": "infra", "private": true})).await;
        for person in PEOPLE {
            let access = json!({"permission": if person == READER { "read" } else { "write" }});
            server.call(OWNER, &format!("PUT ~/collaborators/{person}"), access).await;
        }
        let hook = json!({
            "type": "gitea", "active": true, "events": ["push", "pull_request"],
            "config": {"url": url, "content_type": "json", "secret": SECRET},
        });
        server.call(OWNER, "POST ~/hooks", hook).await;
        server.token = server.new_token(OWNER, &SCOPES).await;
        server.git("init", "");
        server.hashes =
            server.git("fast-import", &import_script()).lines().map(Into::into).collect();
        let root = server.sha(ROOT);
        server.git(&format!("tag -m Release v1 {root}"), "");
        server.push_refs("ada", &format!("{root}:refs/heads/main v1"));
        server.webhook(|event| event["ref"] == "refs/heads/main");
        server
    }

    /// Runs Git in the clone, and returns its output.
    pub(super) fn git(&self, arguments: &str, input: &str) -> String {
        let mut git = Command::new("git")
            .args(["-c", "user.name=ada", "-c", "user.email=ada@example.com"])
            .args(arguments.split(' '))
            .current_dir(&self.clone)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        git.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let output = git.wait_with_output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    pub(super) fn push_refs(&self, by: Person, refs: &str) {
        let GiteaServer { authority, password, name, .. } = self;
        let url = format!("http://{by}:{password}@{authority}/{OWNER}/{}", name.get());
        self.git(&format!("push --force {url} {refs}"), "");
    }

    /// `request` is a method and a path, in which `~` stands for the repository.
    async fn send(&self, by: &str, request: &str, body: &Value) -> Response<Bytes> {
        let (method, path) = request.split_once(' ').unwrap();
        let path = path.replace('~', &format!("/repos/{OWNER}/{}", self.name.get()));
        let login = BASE64_STANDARD.encode(format!("{by}:{}", self.password));
        let request = Request::builder()
            .method(method)
            .uri(format!("http://{}/api/v1{path}", self.authority))
            .header("authorization", format!("Basic {login}"))
            .header("content-type", "application/json");
        self.https.send(request.body(body.to_string().into()).unwrap(), 1 << 20).await.unwrap()
    }

    /// Sends a request that must succeed. Gitea refuses a merge while it checks for conflicts.
    pub(super) async fn call(&self, by: &str, request: &str, body: Value) -> Value {
        let started = Instant::now();
        loop {
            let response = self.send(by, request, &body).await;
            if response.status() != StatusCode::METHOD_NOT_ALLOWED || started.elapsed() > TIMEOUT {
                assert!(response.status().is_success(), "{request}: {response:?}");
                return serde_json::from_slice(response.body()).unwrap_or_default();
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    pub(super) async fn new_token(&self, of: Person, scopes: &[&str]) -> String {
        let token = json!({"name": scopes.concat(), "scopes": scopes});
        let token = self.call(of, &format!("POST /users/{of}/tokens"), token).await;
        token["sha1"].as_str().unwrap().to_owned()
    }

    pub(super) fn client_with(&self, token: &str) -> Arc<dyn RepositoryHost> {
        let api = format!("http://{}/api/v1", self.authority);
        let token = Secret::new(token);
        Arc::new(Gitea::new(self.https.clone(), &self.repository(), Some(&api), Some(token)))
    }

    /// Waits for a webhook, and drops those before it.
    pub(super) fn webhook(&self, is_wanted: impl Fn(&Value) -> bool) -> ApiRequest {
        loop {
            let request = self.webhooks.recv_timeout(TIMEOUT).unwrap();
            if is_wanted(&serde_json::from_slice(&request.body).unwrap()) {
                return request;
            }
        }
    }
}

impl Server for GiteaServer {
    fn client(&self) -> Arc<dyn RepositoryHost> {
        self.client_with(&self.token)
    }

    fn repository(&self) -> String {
        format!("{}/{OWNER}/infra", self.authority)
    }

    fn sha(&self, commit: usize) -> String {
        self.hashes[commit].clone()
    }

    async fn push(&self, commit: usize) -> ApiRequest {
        self.push_refs("ada", &format!("{}:refs/heads/main", self.sha(commit)));
        self.webhook(|event| event["after"] == self.sha(commit))
    }

    async fn propose(&self, commit: usize) -> ApiRequest {
        self.push_refs("ada", &format!("{}:refs/heads/topic", self.sha(commit)));
        if self.call("ada", "GET ~/pulls", Value::Null).await == json!([]) {
            let request = json!({"head": "topic", "base": "main", "title": "Edit"});
            self.call("ada", "POST ~/pulls", request).await;
        }
        self.webhook(|event| event["pull_request"]["head"]["sha"] == self.sha(commit))
    }

    async fn comment(&self, by: Person, text: &str) -> ApiRequest {
        self.call(by, "POST ~/issues/1/comments", json!({"body": text})).await;
        self.webhook(|event| event["comment"]["body"] == text)
    }

    async fn review(&self, by: Person, verdict: Verdict) {
        let event =
            if verdict == Verdict::ChangesRequested { "REQUEST_CHANGES" } else { "APPROVED" };
        let review = json!({"event": event, "body": "Text"});
        let review = self.call(by, "POST ~/pulls/1/reviews", review).await;
        if verdict == Verdict::Dismissed {
            let request = format!("POST ~/pulls/1/reviews/{}/dismissals", review["id"]);
            self.call(OWNER, &request, json!({"message": "Text"})).await;
        }
    }

    async fn merge(&self) {
        self.call("grace", "POST ~/contents/unrelated", json!({"content": "YQo="})).await;
        let merge = json!({"Do": "rebase", "delete_branch_after_merge": true});
        self.call("grace", "POST ~/pulls/1/merge", merge).await;
    }

    async fn green(&self, commit: &Commit) -> Vec<String> {
        let request = format!("GET ~/commits/{}/status", commit.sha);
        let shown = self.call(OWNER, &request, Value::Null).await;
        let green = shown["statuses"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|status| status["status"] == "success");
        green.map(|status| status["context"].as_str().unwrap().to_owned()).collect()
    }

    async fn rename(&self) {
        self.call(OWNER, "PATCH ~", json!({"name": "renamed"})).await;
        self.name.set("renamed");
    }
}
