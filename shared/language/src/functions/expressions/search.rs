//! Finds the matches of a program by backtracking. No fork is tried twice at one position, so
//! finding a match takes time linear in the length of the text.

use super::classes::contains;
use super::program::{Program, Step};
use super::tree::Anchor;
use crate::functions::failure::Failure;
use std::collections::VecDeque;
use std::ops::Range;

const MAX_BYTES: usize = 512 << 20;
const BLOCK: usize = u64::BITS as usize;

/// An entry of the backtracking stack.
enum Retreat {
    /// Tries a step at a position, and then at each of the `earlier` characters before it. A loop
    /// such as `.*` therefore needs only one entry.
    Resume {
        step: u32,
        at: usize,
        earlier: u32,
    },
    Restore {
        slot: usize,
        saved: Option<usize>,
    },
}

pub(super) struct Search<'a> {
    program: &'a Program,
    text: &'a str,
    /// The first position at which the next match may start.
    start: usize,
    previous_end: Option<usize>,
    slots: Vec<Option<usize>>,
    stack: Vec<Retreat>,
    /// The forks that were tried: a word for each fork and each block of positions, beginning with
    /// the block of `start`.
    tried: VecDeque<u64>,
}

impl<'a> Search<'a> {
    pub(super) fn new(program: &'a Program, text: &'a str) -> Search<'a> {
        Search {
            program,
            text,
            start: 0,
            previous_end: None,
            slots: vec![None; 2 * program.groups.len() + 2],
            stack: Vec::new(),
            tried: VecDeque::new(),
        }
    }

    /// The text of a group in the latest match. Group 0 is the whole match.
    pub(super) fn group(&self, number: usize) -> Option<&'a str> {
        let [start, end] = *self.slots.as_chunks::<2>().0.get(number)?;
        self.text.get(start?..end?)
    }

    /// Finds the next match. An empty match directly after another match does not count.
    pub(super) fn next_match(&mut self) -> Result<Option<Range<usize>>, Failure> {
        while let Some(matched) = self.leftmost()? {
            self.start = matched.end.max(matched.start + 1);
            if self.previous_end.replace(matched.end) != Some(matched.end) {
                self.slots[..2].copy_from_slice(&[Some(matched.start), Some(matched.end)]);
                return Ok(Some(matched));
            }
        }
        Ok(None)
    }

    fn leftmost(&mut self) -> Result<Option<Range<usize>>, Failure> {
        self.slots.fill(None);
        self.stack.clear();
        self.tried.clear();
        let mut from = self.start;
        while let Some(start) = self.program.next_start(self.text, from) {
            let passed = (start / BLOCK - self.start / BLOCK) * self.program.forks;
            if passed > 0 {
                self.tried.drain(..passed.min(self.tried.len()));
            }
            self.start = start;
            if let Some(end) = self.attempt()? {
                return Ok(Some(start..end));
            }
            from = start + 1;
        }
        Ok(None)
    }

    /// Returns the end of the preferred match at `start`.
    fn attempt(&mut self) -> Result<Option<usize>, Failure> {
        let mut end = self.follow(self.program.start, self.start)?;
        while end.is_none() {
            match self.stack.pop() {
                Some(Retreat::Resume { step, at, earlier }) => {
                    if let Some(earlier) = earlier.checked_sub(1) {
                        let at = self.text[..at].char_indices().next_back().map_or(0, |(at, _)| at);
                        self.stack.push(Retreat::Resume { step, at, earlier });
                    }
                    end = self.follow(step as usize, at)?;
                }
                Some(Retreat::Restore { slot, saved }) => self.slots[slot] = saved,
                None => break,
            }
        }
        Ok(end)
    }

    /// Takes the first way at each fork, until a step fails or the match ends.
    fn follow(&mut self, mut step: usize, mut at: usize) -> Result<Option<usize>, Failure> {
        loop {
            step = match self.program.steps[step] {
                Step::Accept => return Ok(Some(at)),
                Step::Class { class, next } => match self.text[at..].chars().next() {
                    Some(c) if contains(&self.program.classes[class], c) => {
                        at += c.len_utf8();
                        next
                    }
                    _ => return Ok(None),
                },
                Step::Anchor { anchor, next } if self.holds(anchor, at) => next,
                Step::Anchor { .. } => return Ok(None),
                Step::Save { slot, next } => {
                    let saved = self.slots[slot].replace(at);
                    self.stack.push(Retreat::Restore { slot, saved });
                    next
                }
                Step::Fork { number, first, second } => {
                    if !self.mark_tried(number, at)? {
                        return Ok(None);
                    }
                    self.postpone(second as u32, at);
                    first
                }
            };
        }
    }

    /// Notes the step to try at a position if the current way fails.
    fn postpone(&mut self, step: u32, at: usize) {
        if let Some(Retreat::Resume { step: last_step, at: last_at, earlier }) =
            self.stack.last_mut()
            && *last_step == step
            && *earlier < u32::MAX
            && self.text[*last_at..].chars().next().is_some_and(|c| *last_at + c.len_utf8() == at)
        {
            *last_at = at;
            *earlier += 1;
        } else {
            self.stack.push(Retreat::Resume { step, at, earlier: 0 });
        }
    }

    /// Returns whether this is the fork's first try at the position.
    fn mark_tried(&mut self, fork: usize, at: usize) -> Result<bool, Failure> {
        let word = (at / BLOCK - self.start / BLOCK) * self.program.forks + fork;
        if word * size_of::<u64>() + size_of_val(self.stack.as_slice()) > MAX_BYTES {
            let problem =
                format!("matching the pattern exceeds the limit of {MAX_BYTES} bytes of memory");
            return Err(Failure::limit(problem));
        }
        if word >= self.tried.len() {
            self.tried.resize(word + 1, 0);
        }
        let word = &mut self.tried[word];
        let bit = 1 << (at % BLOCK);
        let is_first = *word & bit == 0;
        *word |= bit;
        Ok(is_first)
    }

    fn holds(&self, anchor: Anchor, at: usize) -> bool {
        let (before, after) = self.text.split_at(at);
        let is_word = |c: char| c == '_' || c.is_ascii_alphanumeric();
        match anchor {
            Anchor::TextStart => before.is_empty(),
            Anchor::TextEnd => after.is_empty(),
            Anchor::LineStart => before.is_empty() || before.ends_with('\n'),
            Anchor::LineEnd => after.is_empty() || after.starts_with('\n'),
            Anchor::WordBoundary => before.ends_with(is_word) != after.starts_with(is_word),
            Anchor::NoWordBoundary => before.ends_with(is_word) == after.starts_with(is_word),
        }
    }
}
