//! The bucket's objects. Each request is atomic, including the check of its condition.

use hyper::body::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha2::{Digest, Sha256};
use std::fmt::Write as _;
use std::ops::Bound;

use super::{Received, State, xml};
use crate::wire::{Answer, parameter};

/// The most keys in one page of a listing, as in S3.
const PAGE: usize = 1000;
const KMS_KEY: &str = "x-amz-server-side-encryption-aws-kms-key-id";

#[derive(Clone)]
pub(super) struct Object {
    pub(super) body: Bytes,
    etag: String,
    kms_key: String,
}

impl State {
    /// Stores an object, and returns its ETag.
    pub(super) fn put(&mut self, key: &str, body: Bytes) -> String {
        self.put_encrypted(key, body, "")
    }

    /// Like S3's MD5, the ETag depends only on the body, unless the write names a KMS key.
    fn put_encrypted(&mut self, key: &str, body: Bytes, kms_key: &str) -> String {
        let digest = Sha256::new().chain_update(&body).chain_update(kms_key).finalize();
        let etag = hex::encode(&digest[..16]);
        self.objects.insert(
            key.to_owned(),
            Object { body, etag: etag.clone(), kms_key: kms_key.to_owned() },
        );
        etag
    }

    pub(super) fn object(&mut self, received: &Received, body: Bytes) -> Answer {
        let key = &received.key;
        let present = self.objects.get(key);
        let if_match = received.headers.get("if-match").map(|etag| etag.trim_matches('"'));
        let if_none_match = received.headers.get("if-none-match").map(String::as_str);
        let missing = || Answer::s3_error(404, "NoSuchKey", "The specified key does not exist.");
        if let Some(etag) = if_match {
            match present {
                None => return missing(),
                Some(present) if present.etag != etag => return precondition_failed(),
                Some(_) => {}
            }
        }
        match received.method.as_str() {
            "GET" => match present {
                None => missing(),
                Some(present) => {
                    let mut headers = vec![("etag", format!("\"{}\"", present.etag))];
                    if !present.kms_key.is_empty() {
                        headers.push((KMS_KEY, present.kms_key.clone()));
                    }
                    Answer { status: 200, headers, body: present.body.clone() }
                }
            },
            "PUT" => {
                match if_none_match {
                    Some("*") if present.is_some() => return precondition_failed(),
                    None | Some("*") => {}
                    Some(_) => {
                        return Answer::s3_error(
                            501,
                            "NotImplemented",
                            "If-None-Match takes * alone.",
                        );
                    }
                }
                let kms_key = received.headers.get(KMS_KEY);
                let etag = self.put_encrypted(key, body, kms_key.map_or("", String::as_str));
                let headers = vec![("etag", format!("\"{etag}\""))];
                Answer { status: 200, headers, body: Bytes::new() }
            }
            "DELETE" => {
                self.objects.remove(key);
                Answer { status: 204, headers: Vec::new(), body: Bytes::new() }
            }
            _ => Answer::s3_error(405, "MethodNotAllowed", "The method is not allowed."),
        }
    }

    pub(super) fn list(&self, query: &str) -> Answer {
        let prefix = parameter(query, "prefix").unwrap_or_default();
        let from = match parameter(query, "continuation-token") {
            Some(token) => Bound::Excluded(token),
            None => Bound::Included(prefix.clone()),
        };
        let mut matching = self
            .objects
            .range((from, Bound::Unbounded))
            .take_while(|(key, _)| key.starts_with(&prefix))
            .peekable();
        let mut contents = String::new();
        let mut last = "";
        for (key, object) in matching.by_ref().take(PAGE) {
            let _ = write!(
                contents,
                "<Contents><Key>{}</Key><ETag>&quot;{}&quot;</ETag><Size>{}</Size></Contents>",
                encoded(key),
                object.etag,
                object.body.len()
            );
            last = key;
        }
        let next = match matching.peek() {
            None => "<IsTruncated>false</IsTruncated>".to_owned(),
            Some(_) => format!(
                "<IsTruncated>true</IsTruncated><NextContinuationToken>{last}</NextContinuationToken>"
            ),
        };
        let body = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<ListBucketResult><EncodingType>url</EncodingType>{next}\
             {contents}</ListBucketResult>"
        );
        Answer { status: 200, headers: xml(), body: body.into() }
    }
}

fn precondition_failed() -> Answer {
    let message = "At least one of the pre-conditions you specified did not hold";
    Answer::s3_error(412, "PreconditionFailed", message)
}

fn encoded(key: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');
    utf8_percent_encode(key, ESCAPED).to_string()
}
