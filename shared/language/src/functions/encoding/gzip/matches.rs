//! Finds repeated text with hash chains and lazy matching (RFC 1951, section 4). Every constant
//! here affects the output, which must equal Terraform's.

const WINDOW: usize = 1 << 15;
const MIN_MATCH_LENGTH: usize = 4;
pub(super) const MAX_MATCH_LENGTH: usize = 258;
/// A match of the minimum length is used only within this distance.
const NEAR: usize = 4096;
/// A match this long is used without checking for a longer one at the next position.
const GOOD: usize = 16;
/// A match this long ends the search.
const EXCELLENT: usize = 128;
/// The most positions to try in one hash chain.
const CANDIDATES: usize = 128;
const HASH_BITS: u32 = 17;
const HASH_FACTOR: u32 = 0x1e35_a7bd;

/// A literal byte, or a back-reference to earlier text.
#[derive(Clone, Copy)]
pub(super) enum Token {
    Literal(u8),
    Match { length: usize, distance: usize },
}

impl Token {
    /// The number of input bytes that the token covers.
    pub(super) fn length(&self) -> usize {
        match self {
            Token::Literal(_) => 1,
            Token::Match { length, .. } => *length,
        }
    }
}

/// An iterator over the tokens of a text.
pub(super) struct Tokens<'a> {
    text: &'a [u8],
    position: usize,
    /// All positions before this one have been added to the hash chains.
    chained: usize,
    /// For each hash, the newest position plus one, or 0 if there is none.
    newest: Vec<usize>,
    /// For each position in the window, the previous position with the same hash plus one, or 0.
    older: Vec<usize>,
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        let at = self.position;
        let literal = Token::Literal(*self.text.get(at)?);
        let token = self
            .longest_match(at)
            .filter(|candidate| {
                candidate.length() >= GOOD
                    || self
                        .longest_match(at + 1)
                        .is_none_or(|next| next.length() <= candidate.length())
            })
            .unwrap_or(literal);
        self.position += token.length();
        Some(token)
    }
}

impl Tokens<'_> {
    pub(super) fn new(text: &[u8]) -> Tokens<'_> {
        let newest = vec![0; 1 << HASH_BITS];
        let older = vec![0; WINDOW];
        Tokens { text, position: 0, chained: 0, newest, older }
    }

    /// The longest match at `at`. Of equally long ones, the nearest wins.
    fn longest_match(&mut self, at: usize) -> Option<Token> {
        let hash = self.hash(at)?;
        for position in self.chained..at {
            let hash = self.hash(position)?;
            self.older[position % WINDOW] = std::mem::replace(&mut self.newest[hash], position + 1);
        }
        self.chained = at;
        let lookahead = &self.text[at..self.text.len().min(at + MAX_MATCH_LENGTH)];
        let earlier = |position: &usize| self.older[position % WINDOW].checked_sub(1);
        let chain = std::iter::successors(self.newest[hash].checked_sub(1), earlier);
        let horizon = self.horizon(at);
        let mut best: Option<Token> = None;
        for from in chain.take_while(|from| *from >= horizon).take(CANDIDATES) {
            let length =
                lookahead.iter().zip(&self.text[from..]).take_while(|(a, b)| a == b).count();
            let distance = at - from;
            let worthwhile =
                length > MIN_MATCH_LENGTH || (length == MIN_MATCH_LENGTH && distance <= NEAR);
            if worthwhile && best.is_none_or(|best| length > best.length()) {
                best = Some(Token::Match { length, distance });
                if length >= EXCELLENT {
                    break;
                }
            }
        }
        best
    }

    /// The oldest position that a match may refer to. Terraform buffers two windows of text, and
    /// drops the first as soon as it needs more lookahead. Just after that, it can reach back
    /// slightly less than a full window.
    fn horizon(&self, at: usize) -> usize {
        let last_needed = (at + MIN_MATCH_LENGTH + MAX_MATCH_LENGTH).min(self.text.len()) - 1;
        let dropped = (last_needed / WINDOW).saturating_sub(1) * WINDOW;
        dropped.max(at.saturating_sub(WINDOW))
    }

    /// Hashes the four bytes at `at`. Returns `None` if fewer are left.
    fn hash(&self, at: usize) -> Option<usize> {
        let word = u32::from_be_bytes(*self.text.get(at..)?.first_chunk()?);
        Some((word.wrapping_mul(HASH_FACTOR) >> (u32::BITS - HASH_BITS)) as usize)
    }
}
