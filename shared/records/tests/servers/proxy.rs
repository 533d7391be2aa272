//! A proxy between a store and its server, which records every request and injects faults.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// A recorded request.
#[derive(Clone, Debug)]
pub(crate) struct ProxiedRequest {
    /// Its position in order of arrival, from 0.
    pub(crate) number: usize,
    pub(crate) method: String,
    /// Path and query.
    pub(crate) target: String,
    /// By name in lower case.
    pub(crate) headers: BTreeMap<String, String>,
}

impl ProxiedRequest {
    pub(crate) fn is_list(&self) -> bool {
        self.method == "GET" && self.target.contains("list-type=2")
    }

    pub(crate) fn is_read(&self) -> bool {
        self.method == "GET" && !self.target.contains('?') || self.target.contains("x-id=GetObject")
    }

    pub(crate) fn is_write(&self) -> bool {
        self.method == "PUT" || self.method == "DELETE"
    }
}

/// The fault to inject into a request.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// No fault.
    Passes,
    /// The connection closes before the server gets the request.
    CutBefore,
    /// The server performs it, but the response is lost.
    AnswerLost,
    /// The server performs it, but the connection closes during the response.
    AnswerCut,
    /// The server gets it after this delay.
    Delayed(Duration),
    /// The server never gets it, and there is no response.
    Swallowed,
    /// The proxy sends this response without forwarding the request.
    Answered(String),
    /// It is forwarded without this header.
    Without(&'static str),
}

/// An error response in S3's documented format.
pub(crate) fn error(status: &str, code: &str, message: &str) -> Fault {
    let body = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>{code}</Code><Message>{message}</Message>\
         <RequestId>4442587FB7D0A2F9</RequestId><HostId>host</HostId></Error>"
    );
    let length = body.len();
    Fault::Answered(format!(
        "HTTP/1.1 {status}\r\nContent-Type: application/xml\r\nx-amz-request-id: 4442587FB7D0A2F9\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    ))
}

pub(crate) fn slow_down() -> Fault {
    error("503 Slow Down", "SlowDown", "Please reduce your request rate.")
}

type Choose = dyn Fn(&ProxiedRequest) -> Fault + Send + Sync;

/// The proxy, which stops when it is dropped.
pub(crate) struct Proxy {
    address: SocketAddr,
    shared: Arc<Shared>,
    accepting: JoinHandle<()>,
}

struct Shared {
    upstream: String,
    choose: Box<Choose>,
    seen: Mutex<Vec<ProxiedRequest>>,
    under_way: AtomicUsize,
    most_under_way: AtomicUsize,
}

impl Proxy {
    /// Starts a proxy for the server at `endpoint`. `choose` selects the fault for each request.
    pub(crate) async fn before(
        endpoint: &str,
        choose: impl Fn(&ProxiedRequest) -> Fault + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let shared = Arc::new(Shared {
            upstream: endpoint.trim_start_matches("http://").to_owned(),
            choose: Box::new(choose),
            seen: Mutex::default(),
            under_way: AtomicUsize::new(0),
            most_under_way: AtomicUsize::new(0),
        });
        let accepting = tokio::spawn({
            let shared = Arc::clone(&shared);
            async move {
                while let Ok((client, _)) = listener.accept().await {
                    let shared = Arc::clone(&shared);
                    tokio::spawn(async move { shared.serve(client).await });
                }
            }
        });
        Self { address, shared, accepting }
    }

    pub(crate) fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Every request since the start or the last call.
    pub(crate) fn take_seen(&self) -> Vec<ProxiedRequest> {
        std::mem::take(&mut *self.shared.seen.lock().unwrap())
    }

    /// The most requests that were under way at once.
    pub(crate) fn most_under_way(&self) -> usize {
        self.shared.most_under_way.load(Ordering::SeqCst)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

impl Shared {
    /// Serves one request. Returning early closes the connection, like a network failure.
    async fn serve(&self, mut client: TcpStream) -> Option<()> {
        let (head, mut body) = read_head(&mut client).await?;
        let (first, rest) = head.split_once("\r\n")?;
        let mut words = first.split(' ');
        let method = words.next()?.to_owned();
        let target = words.next()?.to_owned();
        let headers: BTreeMap<_, _> = rest
            .split("\r\n")
            .filter_map(|line| line.split_once(": "))
            .map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned()))
            .collect();
        if headers.contains_key("expect") {
            client.write_all(b"HTTP/1.1 100 Continue\r\n\r\n").await.ok()?;
        }
        let length: usize =
            headers.get("content-length").map_or(Some(0), |length| length.parse().ok())?;
        while body.len() < length {
            if client.read_buf(&mut body).await.ok()? == 0 {
                return None;
            }
        }
        let seen = {
            let mut requests = self.seen.lock().unwrap();
            let seen = ProxiedRequest { number: requests.len(), method, target, headers };
            requests.push(seen.clone());
            seen
        };
        let under_way = self.under_way.fetch_add(1, Ordering::SeqCst) + 1;
        self.most_under_way.fetch_max(under_way, Ordering::SeqCst);
        let done = self.meet_fate(&seen, first, &body, &mut client).await;
        self.under_way.fetch_sub(1, Ordering::SeqCst);
        done
    }

    async fn meet_fate(
        &self,
        seen: &ProxiedRequest,
        first: &str,
        body: &[u8],
        client: &mut TcpStream,
    ) -> Option<()> {
        let fate = (self.choose)(seen);
        let dropped_header = if let Fault::Without(header) = fate { header } else { "" };
        match fate {
            Fault::CutBefore => return None,
            Fault::Swallowed => std::future::pending().await,
            Fault::Answered(answer) => return client.write_all(answer.as_bytes()).await.ok(),
            Fault::Delayed(time) => tokio::time::sleep(time).await,
            _ => {}
        }
        let answer = self.forward(seen, first, body, dropped_header).await?;
        match fate {
            Fault::AnswerLost => None,
            Fault::AnswerCut => client.write_all(answer.get(..answer.len() / 2)?).await.ok(),
            _ => client.write_all(&answer).await.ok(),
        }
    }

    async fn forward(
        &self,
        seen: &ProxiedRequest,
        first: &str,
        body: &[u8],
        dropped_header: &str,
    ) -> Option<Vec<u8>> {
        let mut server = TcpStream::connect(&self.upstream).await.ok()?;
        let mut head = format!("{first}\r\n");
        for (name, value) in &seen.headers {
            if !["connection", "expect", dropped_header].contains(&name.as_str()) {
                head.push_str(&format!("{name}: {value}\r\n"));
            }
        }
        head.push_str("connection: close\r\n\r\n");
        server.write_all(head.as_bytes()).await.ok()?;
        server.write_all(body).await.ok()?;
        let mut answer = Vec::new();
        server.read_to_end(&mut answer).await.ok()?;
        Some(answer)
    }
}

/// Reads a request's head, without the final blank line, and any bytes that followed it.
async fn read_head(client: &mut TcpStream) -> Option<(String, Vec<u8>)> {
    let mut read = Vec::new();
    loop {
        if let Some(end) = read.windows(4).position(|window| window == b"\r\n\r\n") {
            let body = read.split_off(end + 4);
            read.truncate(end);
            return Some((String::from_utf8(read).ok()?, body));
        }
        if client.read_buf(&mut read).await.ok()? == 0 {
            return None;
        }
    }
}
