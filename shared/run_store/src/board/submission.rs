//! Brings one writer's news into the board.
//!
//! A writer reads the board, decides, and writes it back on the condition that it is unchanged.
//! Each such round has one winner, so a burst of n writers would take n rounds and n² requests. A
//! writer that has lost a round therefore opens an inbox with its write. While that is open,
//! writers post their news there and poll the board, and one at a time writes the news of all.
//!
//! Noting news again changes nothing. After any failure, a writer can therefore start over.

use super::error::BoardError;
use super::format::{Header, Inbox};
use super::inbox::new_ticket;
use super::record::{Current, new_header, write};
use crate::states::RunStates;
use bytes::Bytes;
use records::{Key, Version};
use run_model::board::{Board, Job, News};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Half of the time that `report` has.
const MAX_TIME: Duration = Duration::from_secs(60);
/// The most attempts in a row that the store may fail. It has retried each request already.
const MAX_FAILURES: u32 = 5;
/// The limit of the first pause. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_millis(400);
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// A stored version of the board that has a writer's news.
#[derive(Clone, Debug)]
pub struct Settled {
    pub board: Board,
    /// The jobs whose executions the caller must start. Its write may have had other writers' news
    /// too, so they can belong to any estate. An execution that carries on is not among them.
    pub to_start: Vec<Job>,
    header: Header,
    version: Version,
}

pub(super) struct Submission<'a> {
    states: &'a RunStates,
    sender: &'a str,
    news: &'a [News],
    ticket: String,
    /// Whether one of its writes of the board has failed.
    has_lost: bool,
    /// The inbox that has its news.
    posted_to: Option<i64>,
    /// The last turn that it has taken, or found taken.
    last_turn: Option<Key>,
}

impl<'a> Submission<'a> {
    pub(super) fn new(states: &'a RunStates, sender: &'a str, news: &'a [News]) -> Submission<'a> {
        let ticket = new_ticket(states);
        Submission {
            states,
            sender,
            news,
            ticket,
            has_lost: false,
            posted_to: None,
            last_turn: None,
        }
    }

    /// Saves the read if the board is still `last`. That may be old, so a conflict is no sign of a
    /// burst, and neither does it show that news changes nothing.
    pub(super) async fn run_after(self, last: Settled) -> Result<Settled, BoardError> {
        if last.header.inbox.as_ref().is_some_and(|inbox| inbox.is_open(self.now())) {
            return self.run().await;
        }
        let mut board = last.board.clone();
        board.decide(self.news);
        if board != last.board {
            let header = self.next_header(&last.header, &board);
            match write(self.states, &header, &board, &last.version).await {
                Ok(version) => return Ok(self.settled(header, board, version)),
                Err(BoardError::Store(error)) if error.is_conflict() => {}
                Err(error) => tracing::warn!(%error, "retrying an update of the board"),
            }
        }
        self.run().await
    }

    pub(super) async fn run(mut self) -> Result<Settled, BoardError> {
        let clock = self.states.clock();
        let end = self.states.pauses_end.min(clock.elapsed() + MAX_TIME);
        let mut pause = FIRST_PAUSE;
        let mut failures = 0;
        loop {
            let mut must_pause = true;
            match self.attempt().await {
                Ok(Some(settled)) => return Ok(settled),
                Ok(None) => failures = 0,
                // The winner has made progress, and may have opened an inbox.
                Err(BoardError::Store(error)) if error.is_conflict() => must_pause = false,
                Err(BoardError::Store(error)) => {
                    failures += 1;
                    if error.is_denial() || failures == MAX_FAILURES || clock.elapsed() >= end {
                        return Err(error.into());
                    }
                    tracing::warn!(%error, "retrying an update of the board");
                }
                Err(error) => return Err(error),
            }
            if clock.elapsed() >= end {
                return Err(BoardError::Contended);
            }
            if must_pause {
                clock.sleep(self.jittered(pause)).await;
                pause = MAX_PAUSE.min(pause * 2);
            }
        }
    }

    /// Returns `None` if the news waits in the inbox.
    async fn attempt(&mut self) -> Result<Option<Settled>, BoardError> {
        let current = Current::read(self.states).await?;
        let header = current.header();
        match &header.inbox {
            // A caller without news need not wait for a burst to end.
            Some(inbox)
                if inbox.noted.contains(&self.ticket)
                    || (self.news.is_empty() && inbox.is_open(self.now())) =>
            {
                Ok(Some(self.settled(header.clone(), current.board()?, current.version.clone())))
            }
            Some(inbox) if inbox.is_open(self.now()) => {
                if self.posted_to != Some(inbox.opened) {
                    inbox.post(self.states, &self.ticket, self.news).await?;
                    self.posted_to = Some(inbox.opened);
                }
                if !self.take_turn(inbox.turn(header, self.now())?).await? {
                    return Ok(None);
                }
                self.write_for_all(&current, inbox).await.map(Some)
            }
            _ => self.write_alone(&current).await.map(Some),
        }
    }

    async fn write_alone(&mut self, current: &Current<'_>) -> Result<Settled, BoardError> {
        let before = current.board()?;
        let mut board = before.clone();
        board.decide(self.news);
        let mut header = self.next_header(current.header(), &board);
        // An earlier attempt may have had a turn. If its write arrived after this one has returned,
        // this sender would never start its jobs. Closing the inbox makes that write fail.
        let has_inbox = current.header().inbox.is_some();
        if !has_inbox && board == before && header.starters == current.header().starters {
            return Ok(self.settled(current.header().clone(), board, current.version.clone()));
        }
        if self.has_lost {
            header.inbox = Some(Inbox { opened: header.written, noted: BTreeSet::new() });
        }
        self.write(current, header, board).await
    }

    async fn take_turn(&mut self, turn: Key) -> Result<bool, BoardError> {
        if self.last_turn.as_ref() == Some(&turn) {
            return Ok(false);
        }
        // The body must be unique, because a store may report an identical record as created.
        let is_taken = self.states.create_record(&turn, Bytes::from(self.ticket.clone())).await?;
        self.last_turn = Some(turn);
        Ok(is_taken)
    }

    async fn write_for_all(
        &mut self,
        current: &Current<'_>,
        inbox: &Inbox,
    ) -> Result<Settled, BoardError> {
        let mut board = current.board()?;
        let mut others = inbox.waiting(self.states).await?;
        others.retain(|ticket| *ticket != self.ticket);
        let is_burst_over = others.is_empty();
        let collected = inbox.collect(self.states, others).await;
        board.decide(collected.iter().flat_map(|posted| &posted.news).chain(self.news));
        let mut header = self.next_header(current.header(), &board);
        if !is_burst_over {
            let mut inbox = inbox.clone();
            inbox.noted.extend(collected.into_iter().map(|posted| posted.ticket));
            inbox.noted.insert(self.ticket.clone());
            header.inbox = Some(inbox);
        }
        self.write(current, header, board).await
    }

    /// Makes this sender the starter of each execution that has none. That is stored, so that the
    /// sender finds them again if the write's response is lost, or it dies and is retried.
    fn next_header(&self, previous: &Header, board: &Board) -> Header {
        let mut starters = BTreeMap::new();
        for job in board.jobs() {
            let starter = previous.starters.get(&job.execution).map_or(self.sender, String::as_str);
            starters.insert(job.execution, starter.to_owned());
        }
        let mut header = new_header(self.states);
        header.starters = starters;
        header
    }

    async fn write(
        &mut self,
        current: &Current<'_>,
        header: Header,
        board: Board,
    ) -> Result<Settled, BoardError> {
        let result = write(self.states, &header, &board, &current.version).await;
        self.has_lost |= result.is_err();
        result.map(|version| self.settled(header, board, version))
    }

    fn settled(&self, header: Header, board: Board, version: Version) -> Settled {
        let mut to_start = board.jobs();
        to_start
            .retain(|job| header.starters.get(&job.execution).is_some_and(|s| s == self.sender));
        Settled { board, to_start, header, version }
    }

    fn now(&self) -> i64 {
        self.states.clock().now().as_millisecond()
    }

    /// Between half of `pause` and all of it, so that writers do not poll in step.
    fn jittered(&self, pause: Duration) -> Duration {
        let mut share = [0];
        self.states.random().fill(&mut share);
        pause / 2 + pause / 2 * u32::from(share[0]) / u32::from(u8::MAX)
    }
}
