//! Tests whether an S3-compatible server really enforces conditional requests.
//!
//! Some servers accept a condition and ignore it, and some do not check and write atomically.
//! Either fault would let two applies each believe that it is the only one. The only way to find
//! out is to try.

use std::hash::{BuildHasher, RandomState};

use bytes::Bytes;
use tokio::task::JoinSet;

use super::answer::{Failure, Meaning};
use super::objects::{Condition, Objects};
use super::probe_keys::{FOLDER, PASSED};
use crate::{Key, StoreError, Version};

/// How many writers race to create one object, and how many races are run.
const RACERS: usize = 12;
const RACES: usize = 4;

/// Refuses a server that does not enforce conditions. The probe runs once, and a marker next to the
/// records remembers that it passed.
pub(super) async fn require_conditional_writes(objects: &Objects) -> Result<(), StoreError> {
    let connection = &objects.connection;
    let Some(endpoint) = connection.other_server() else { return Ok(()) };
    connection
        .probe_passed()
        .get_or_try_init(|| probe_unless_marked(objects, endpoint))
        .await
        .map(drop)
}

async fn probe_unless_marked(objects: &Objects, endpoint: &str) -> Result<(), StoreError> {
    let mark = Key::new(PASSED)?;
    let body = Bytes::from(format!("{endpoint} keeps conditions, as tried by version 1\n"));
    match objects.get(&mark).await {
        Ok(Some(present)) if present.body == body => return Ok(()),
        Ok(_) => {}
        Err(error) if error.is_key_unusable() => {
            tracing::debug!(%error, "the marker has a former key, so the server is probed again");
        }
        Err(error) => return Err(error),
    }
    let key = Key::new(format!("{FOLDER}{:016x}", RandomState::new().hash_one(endpoint)))?;
    let probe = Probe { objects, name: objects.name(&key)?, key };
    let outcome = probe.run().await;
    probe.remove().await;
    outcome?;
    let name = objects.name(&mark)?;
    objects
        .put_once(&name, &body, None)
        .await
        .map(drop)
        .map_err(|failure| objects.error("PutObject", Some(&mark), true, failure))
}

struct Probe<'a> {
    objects: &'a Objects,
    key: Key,
    name: String,
}

impl Probe<'_> {
    async fn run(&self) -> Result<(), StoreError> {
        let wrong = Condition::Is(Version::new("00000000000000000000000000000000"));
        let first = self.expect_success(self.put("1", &Condition::Absent).await)?;
        self.expect_refusal(self.put("2", &Condition::Absent).await, "PUT with If-None-Match: *")?;
        self.expect_refusal(self.put("3", &wrong).await, "PUT with If-Match")?;
        let first = Condition::Is(first);
        let second = self.expect_success(self.put("4", &first).await)?;
        self.expect_refusal(self.put("5", &first).await, "PUT with If-Match")?;
        let stale = self.objects.delete_once(&self.name, Some(&first.version())).await;
        self.expect_refusal(stale, "DELETE with If-Match")?;
        match self.objects.get(&self.key).await? {
            Some(present) if present.body == "4" && present.version == second => {}
            Some(_) => return Err(self.unsuitable_error("a rejected write took effect")),
            None => return Err(self.unsuitable_error("a rejected DELETE took effect")),
        }
        self.objects
            .delete_once(&self.name, Some(&second))
            .await
            .map_err(|failure| self.failed("DeleteObject", failure))?;
        if self.objects.get(&self.key).await?.is_some() {
            return Err(self.unsuitable_error(
                "a DELETE with If-Match succeeded but did not delete the object",
            ));
        }
        let again = self.objects.delete_once(&self.name, Some(&second)).await;
        self.expect_refusal(again, "DELETE with If-Match of an already deleted object")?;
        self.race().await
    }

    /// If several writers create the same object at once, at most one may succeed.
    async fn race(&self) -> Result<(), StoreError> {
        for round in 0..RACES {
            let mut racers = JoinSet::new();
            let name = format!("{}-{round}", self.name);
            for racer in 0..RACERS {
                let objects = self.objects.clone();
                let name = name.clone();
                racers.spawn(async move {
                    let body = Bytes::from(format!("{racer}"));
                    objects.put_once(&name, &body, Some(&Condition::Absent)).await
                });
            }
            let outcomes = racers.join_all().await;
            // Count the responses. The stored object proves nothing, because it is always one
            // writer's.
            let winners = outcomes.iter().filter(|outcome| outcome.is_ok()).count();
            let _ = self.objects.delete_once(&name, None).await;
            if winners > 1 {
                return Err(self.unsuitable_error(&format!(
                    "{winners} of {RACERS} concurrent requests created the same object"
                )));
            }
        }
        Ok(())
    }

    async fn put(&self, body: &'static str, condition: &Condition) -> Result<Version, Failure> {
        self.objects
            .put_once(&self.name, &Bytes::from_static(body.as_bytes()), Some(condition))
            .await
    }

    fn expect_success(&self, result: Result<Version, Failure>) -> Result<Version, StoreError> {
        result.map_err(|failure| match (failure.status, failure.meaning) {
            (Some(501), _) => self.unsuitable_error("PUT with a condition is not implemented"),
            (_, Meaning::Precondition | Meaning::NoSuchKey) => {
                self.unsuitable_error("PUT is rejected even when its condition is met")
            }
            _ => self.failed("PutObject", failure),
        })
    }

    fn expect_refusal<T>(
        &self,
        result: Result<T, Failure>,
        description: &str,
    ) -> Result<(), StoreError> {
        match result {
            Ok(_) => Err(self.unsuitable_error(&format!("{description} ignores its condition"))),
            Err(failure)
                if matches!(failure.meaning, Meaning::Precondition | Meaning::NoSuchKey) =>
            {
                Ok(())
            }
            Err(failure) if failure.status == Some(501) => {
                Err(self.unsuitable_error(&format!("{description} is not implemented")))
            }
            Err(failure) => Err(self.failed(
                if description.starts_with("PUT") { "PutObject" } else { "DeleteObject" },
                failure,
            )),
        }
    }

    fn failed(&self, operation: &'static str, failure: Failure) -> StoreError {
        self.objects.error(operation, Some(&self.key), false, failure)
    }

    fn unsuitable_error(&self, reason: &str) -> StoreError {
        let connection = &self.objects.connection;
        StoreError::Unsuitable {
            location: connection.location(),
            problem: format!(
                "the server at {} does not enforce conditional requests: {reason}. Concurrent applies \
                 would overwrite each other's records. Use AWS, another server, or a newer version \
                 of this one",
                connection.other_server().unwrap_or_default()
            ),
        }
    }

    /// Errors are ignored, because a leftover probe object is harmless.
    async fn remove(&self) {
        let _ = self.objects.delete_once(&self.name, None).await;
    }
}
