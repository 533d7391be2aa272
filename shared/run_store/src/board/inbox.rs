//! The keys through which one write takes the news of many writers.
//!
//! Nothing here decides whether a write is correct. A turn only saves work, and a writer gets a
//! response only from the board itself.

use super::format::{Header, Inbox};
use crate::cache::AT_ONCE;
use crate::json_record::encode;
use crate::keys;
use crate::states::RunStates;
use engine_model::environment::identifiers::hexadecimal;
use futures::stream::{StreamExt, iter};
use records::{Key, StoreError};
use run_model::board::News;
use std::pin::pin;
use std::time::Duration;

/// For how long an inbox is used. That limits its listing, and the tickets in the header.
const OPEN_MILLISECONDS: i64 = 60_000;
/// If the board is not written for this long, another writer gets a turn.
const TURN_MILLISECONDS: i64 = 4_000;
/// For how long a writer reads the inbox. It must write before its turn has ended.
const READING_TIME: Duration = Duration::from_secs(2);
/// A bucket's lifecycle rule has long deleted keys of this age.
const KEPT_MILLISECONDS: i64 = 7 * 24 * 60 * 60 * 1000;
const PAGE_SIZE: usize = 1000;

/// The news of one writer.
pub(super) struct Posted {
    pub(super) ticket: String,
    pub(super) news: Vec<News>,
}

/// Names the news of one submission. Tickets sort by time, so the oldest news is read first.
pub(super) fn new_ticket(states: &RunStates) -> String {
    let random = hexadecimal(states.random());
    format!("{:013}-{}", states.clock().now().as_millisecond(), &random[..16])
}

impl Inbox {
    pub(super) fn is_open(&self, now: i64) -> bool {
        now.saturating_sub(self.opened) < OPEN_MILLISECONDS
    }

    pub(super) async fn post(
        &self,
        states: &RunStates,
        ticket: &str,
        news: &[News],
    ) -> Result<(), StoreError> {
        let key = keys::posted_news_of(&self.opened, &ticket)?;
        states.create_record(&key, encode(&news)).await.map(drop)
    }

    /// The key whose creator may now write the version after `header`.
    pub(super) fn turn(&self, header: &Header, now: i64) -> Result<Key, StoreError> {
        let number = now.saturating_sub(header.written) / TURN_MILLISECONDS;
        keys::board_turn(&self.opened, header.write_id.as_str(), &number)
    }

    /// The tickets that the board has yet to note, oldest first.
    pub(super) async fn waiting(&self, states: &RunStates) -> Result<Vec<String>, StoreError> {
        let prefix = keys::posted_news(&self.opened);
        let mut tickets = Vec::new();
        for entry in states.store().list(&prefix).await? {
            let ticket = entry.key.as_str().strip_prefix(&prefix).unwrap_or_default();
            if !self.noted.contains(ticket) {
                tickets.push(ticket.to_owned());
            }
        }
        Ok(tickets)
    }

    /// Reads as many of these tickets as a turn has time for. The others keep waiting.
    pub(super) async fn collect(&self, states: &RunStates, tickets: Vec<String>) -> Vec<Posted> {
        let reads: Vec<_> = tickets.into_iter().map(|ticket| self.read(states, ticket)).collect();
        let time_is_up = states.clock().sleep(READING_TIME);
        let mut reads = pin!(iter(reads).buffer_unordered(AT_ONCE).take_until(time_is_up));
        let mut collected = Vec::new();
        while let Some(result) = reads.next().await {
            match result {
                Ok(posted) => collected.push(posted),
                Err(error) => tracing::warn!(%error, "news stays in the board's inbox"),
            }
        }
        collected.sort_by(|a, b| a.ticket.cmp(&b.ticket));
        collected
    }

    /// A newer release may have posted news that this one cannot decode. Its own writer notes it.
    async fn read(&self, states: &RunStates, ticket: String) -> Result<Posted, StoreError> {
        let key = keys::posted_news_of(&self.opened, &ticket)?;
        let body = states.store().get(&key).await?.map(|record| record.body).unwrap_or_default();
        match serde_json::from_slice(&body) {
            Ok(news) => Ok(Posted { ticket, news }),
            Err(error) => {
                Err(StoreError::Corrupt { location: key.to_string(), problem: error.to_string() })
            }
        }
    }
}

/// Deletes old inboxes from a store that has no lifecycle rules, such as a directory. In a bucket
/// it finds none, and no function may delete them.
pub(super) async fn delete_old(states: &RunStates) -> Result<(), StoreError> {
    let store = states.store();
    let oldest = states.clock().now().as_millisecond() - KEPT_MILLISECONDS;
    let first_kept = keys::posted_news(&oldest);
    loop {
        let entries = store.list_first(&keys::board_inboxes(), PAGE_SIZE).await?;
        let old_count = entries.partition_point(|entry| entry.key.as_str() < first_kept.as_str());
        for entry in &entries[..old_count] {
            store.delete(&entry.key, &entry.version).await?;
        }
        if old_count < PAGE_SIZE {
            return Ok(());
        }
    }
}
