//! Servers that do not enforce conditions, and responses that lack a version.

use std::collections::BTreeMap;
use std::sync::Mutex;

use bytes::Bytes;
use records::s3::S3Store;
use records::{RecordStore, StoreError};

use super::canned::{Answer, BucketRequest, connection, serve};
use crate::key;

/// The way in which a server mishandles conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ServerFault {
    /// It accepts a method's condition but ignores it.
    Ignores(&'static str, &'static str),
    /// It does not implement conditions for a method.
    Lacks(&'static str),
    /// It rejects an outdated write, but performs it anyway.
    WritesAllTheSame,
    /// It rejects requests whose condition holds.
    RefusesAll,
    /// It rejects a delete, but performs it anyway.
    DeletesAllTheSame,
    /// It confirms a delete, but does not perform it.
    DeletesNothing,
    /// It reports success to all writers that create one object at the same time.
    LosesRaces,
}

/// Bodies and versions, by name.
#[derive(Default)]
struct Objects(BTreeMap<String, (String, u32)>, u32);

impl Objects {
    fn answer(&mut self, request: &BucketRequest, server_fault: ServerFault) -> Answer {
        let name = request.target.split('?').next().unwrap().to_owned();
        let refused = Answer::s3(412, "PreconditionFailed", "At least one did not hold");
        let present = self.0.get(&name).map(|(_, version)| format!("\"{version:032x}\""));
        let names = |header: &str| request.headers.get(header);
        let ignores = |header| server_fault == ServerFault::Ignores(leak(&request.method), header);
        let holds =
            (names("if-none-match").is_none() || present.is_none() || ignores("if-none-match"))
                && names("if-match")
                    .is_none_or(|tag| present.as_ref() == Some(tag) || ignores("if-match"));
        let holds =
            holds && !(server_fault == ServerFault::RefusesAll && names("if-match").is_some());
        let was_once = names("if-match").is_some_and(|tag| {
            u32::from_str_radix(tag.trim_matches('"'), 16).is_ok_and(|version| version > 0)
        });
        let conditional = names("if-match").or(names("if-none-match")).is_some();
        match request.method.as_str() {
            _ if conditional && server_fault == ServerFault::Lacks(leak(&request.method)) => {
                Answer::s3(501, "NotImplemented", "A header you provided implies functionality")
            }
            "GET" if request.target.contains("list-type") => {
                Answer::ok("<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
            }
            "GET" => match self.0.get(&name) {
                None => Answer::s3(404, "NoSuchKey", "The specified key does not exist."),
                Some((body, version)) => tagged(*version, body.clone()),
            },
            "PUT" => {
                let is_race = name.rsplit('/').next().is_some_and(|last| last.contains('-'));
                let races = server_fault == ServerFault::LosesRaces && is_race;
                if holds || races || server_fault == ServerFault::WritesAllTheSame && was_once {
                    self.1 += 1;
                    self.0.insert(name, (request.body.clone(), self.1));
                }
                if holds || races { tagged(self.1, String::new()) } else { refused }
            }
            "DELETE" => {
                if holds && server_fault != ServerFault::DeletesNothing
                    || !holds && server_fault == ServerFault::DeletesAllTheSame
                {
                    self.0.remove(&name);
                }
                if holds { Answer { status: 204, ..Answer::ok("") } } else { refused }
            }
            other => panic!("nobody asks {other}"),
        }
    }
}

fn leak(method: &str) -> &'static str {
    if method == "PUT" { "PUT" } else { "DELETE" }
}

fn tagged(version: u32, body: String) -> Answer {
    Answer { headers: vec![("etag", format!("\"{version:032x}\""))], ..Answer::ok(body) }
}

async fn tried(server_fault: ServerFault) -> StoreError {
    let objects = Mutex::new(Objects::default());
    let url = serve(move |request| objects.lock().unwrap().answer(request, server_fault)).await;
    let store = S3Store::new(connection(&url)).unwrap();
    store.put_if_absent(&key("a"), Bytes::from_static(b"1")).await.unwrap_err()
}

const SERVER_FAULTS: [(ServerFault, &str); 10] = [
    (
        ServerFault::Ignores("PUT", "if-none-match"),
        "PUT with If-None-Match: * ignores its condition",
    ),
    (ServerFault::Ignores("PUT", "if-match"), "PUT with If-Match ignores its condition"),
    (ServerFault::Ignores("DELETE", "if-match"), "DELETE with If-Match ignores its condition"),
    (ServerFault::Lacks("PUT"), "PUT with a condition is not implemented"),
    (ServerFault::Lacks("DELETE"), "DELETE with If-Match is not implemented"),
    (ServerFault::WritesAllTheSame, "a rejected write took effect"),
    (ServerFault::RefusesAll, "PUT is rejected even when its condition is met"),
    (ServerFault::DeletesAllTheSame, "a rejected DELETE took effect"),
    (ServerFault::DeletesNothing, "a DELETE with If-Match succeeded but did not delete the object"),
    (ServerFault::LosesRaces, "of 12 concurrent requests created the same object"),
];

/// The store's error for each of these servers.
pub(crate) async fn faulty_server_errors() -> Vec<StoreError> {
    let mut errors = Vec::new();
    for (server_fault, _) in SERVER_FAULTS {
        errors.push(tried(server_fault).await);
    }
    errors
}

#[tokio::test]
async fn each_pretence_is_named() {
    for (server_fault, text) in SERVER_FAULTS {
        let refused = tried(server_fault).await;
        assert!(matches!(refused, StoreError::Unsuitable { .. }), "{server_fault:?}: {refused:?}");
        assert!(refused.to_string().contains(text), "{server_fault:?}: {refused}");
    }
}

#[tokio::test]
async fn a_list_that_tells_no_whole_or_no_versions_is_no_list() {
    let contents = |key: &str, etag: &str| {
        format!("<Contents><Key>{key}</Key>{etag}<Size>1</Size></Contents>")
    };
    let etag = "<ETag>&quot;0123456789abcdef0123456789abcdef&quot;</ETag>";
    for (list, text) in [
        (contents("team-a/a", ""), "has no ETags"),
        (contents("team-b/a", etag), "outside the requested prefix"),
        (format!("<IsTruncated>true</IsTruncated>{}", contents("team-a/a", etag)), "is truncated"),
        (
            format!("<EncodingType>url</EncodingType>{}", contents("team-a/%ff", etag)),
            "is not valid text",
        ),
    ] {
        let body = format!("<ListBucketResult>{list}</ListBucketResult>");
        let url = serve(move |_| Answer::ok(body.clone())).await;
        let store = S3Store::new(connection(&url)).unwrap();
        for error in [store.list("").await.unwrap_err(), store.get_all("").await.unwrap_err()] {
            assert!(matches!(error, StoreError::Corrupt { .. }), "{text}: {error:?}");
            assert!(error.to_string().contains(text), "{error}");
        }
    }
}

#[tokio::test]
async fn the_first_keys_of_a_long_list_take_one_request() {
    let requests = std::sync::Arc::new(Mutex::new(Vec::new()));
    let seen = requests.clone();
    let url = serve(move |request| {
        seen.lock().unwrap().push(request.target.clone());
        let entry = |name| format!("<Contents><Key>team-a/{name}</Key><ETag>1</ETag></Contents>");
        Answer::ok(format!(
            "<ListBucketResult><IsTruncated>true</IsTruncated>\
             <NextContinuationToken>next</NextContinuationToken>{}{}</ListBucketResult>",
            entry("a"),
            entry("b")
        ))
    })
    .await;
    let listed = S3Store::new(connection(&url)).unwrap().list_first("", 2).await.unwrap();
    assert_eq!(listed.into_iter().map(|entry| entry.key).collect::<Vec<_>>(), [key("a"), key("b")]);
    let requests = requests.lock().unwrap();
    assert!(matches!(&requests[..], [only] if only.contains("max-keys=2")), "{requests:?}");
}

#[tokio::test]
async fn an_answer_without_a_version_is_none() {
    let url = serve(|_| Answer::ok("body")).await;
    let error = S3Store::new(connection(&url)).unwrap().get(&key("a")).await.unwrap_err();
    let StoreError::Service { operation, source, .. } = &error else { panic!("{error:?}") };
    assert_eq!(operation, "GetObject");
    let cause =
        std::iter::successors(Some(&**source as &dyn std::error::Error), |error| error.source());
    let text: Vec<_> = cause.map(ToString::to_string).collect();
    assert!(text.iter().any(|text| text.contains("has no ETag")), "{text:?}");
}
