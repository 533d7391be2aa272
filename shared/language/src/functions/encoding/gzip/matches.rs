//! Repetitions in a text: hash chains with lazy matching (RFC 1951, section 4). Every constant here decides which bytes come out.

const WINDOW: usize = 1 << 15;
const SHORTEST: usize = 4;
pub(super) const LONGEST: usize = 258;
/// The shortest matches are taken only from this near.
const NEAR: usize = 4096;
/// A match this long is taken without looking at the next position.
const GOOD: usize = 16;
/// A match this long ends the search.
const EXCELLENT: usize = 128;
/// Positions of one hash that are looked at.
const CANDIDATES: usize = 128;
const HASH_BITS: u32 = 17;
const HASH_FACTOR: u32 = 0x1e35_a7bd;

/// A piece of a text.
#[derive(Clone, Copy)]
pub(super) enum Token {
    Literal(u8),
    Match { length: usize, distance: usize },
}

impl Token {
    /// Bytes of the text that it stands for.
    pub(super) fn length(&self) -> usize {
        match self {
            Token::Literal(_) => 1,
            Token::Match { length, .. } => *length,
        }
    }
}

/// The tokens of a text.
pub(super) struct Tokens<'a> {
    text: &'a [u8],
    position: usize,
    /// Positions before this one are in the chains.
    chained: usize,
    /// By hash, the newest position plus one; 0 for none.
    newest: Vec<usize>,
    /// By position within the window, the one before it with its hash, likewise.
    older: Vec<usize>,
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        let at = self.position;
        let literal = Token::Literal(*self.text.get(at)?);
        let found = self.longest_match(at).filter(|here| {
            here.length() >= GOOD
                || self.longest_match(at + 1).is_none_or(|next| next.length() <= here.length())
        });
        let token = found.unwrap_or(literal);
        self.position += token.length();
        Some(token)
    }
}

impl Tokens<'_> {
    pub(super) fn of(text: &[u8]) -> Tokens<'_> {
        let (newest, older) = (vec![0; 1 << HASH_BITS], vec![0; WINDOW]);
        Tokens { text, position: 0, chained: 0, newest, older }
    }

    /// The nearest of the longest.
    fn longest_match(&mut self, at: usize) -> Option<Token> {
        let hash = self.hash(at)?;
        for position in self.chained..at {
            let hash = self.hash(position)?;
            self.older[position % WINDOW] = std::mem::replace(&mut self.newest[hash], position + 1);
        }
        self.chained = at;
        let wanted = &self.text[at..self.text.len().min(at + LONGEST)];
        let earlier = |position: &usize| self.older[position % WINDOW].checked_sub(1);
        let chain = std::iter::successors(self.newest[hash].checked_sub(1), earlier);
        let horizon = self.horizon(at);
        let mut best: Option<Token> = None;
        for from in chain.take_while(|from| *from >= horizon).take(CANDIDATES) {
            let length = wanted.iter().zip(&self.text[from..]).take_while(|(a, b)| a == b).count();
            let distance = at - from;
            let worthwhile = length > SHORTEST || (length == SHORTEST && distance <= NEAR);
            if worthwhile && best.is_none_or(|best| length > best.length()) {
                best = Some(Token::Match { length, distance });
                if length >= EXCELLENT {
                    break;
                }
            }
        }
        best
    }

    /// The oldest position that a match may come from. Terraform holds two windows of text, and drops the first as soon as it
    /// needs more to look ahead: a little before that is out of reach.
    fn horizon(&self, at: usize) -> usize {
        let last_needed = (at + SHORTEST + LONGEST).min(self.text.len()) - 1;
        let dropped = (last_needed / WINDOW).saturating_sub(1) * WINDOW;
        dropped.max(at.saturating_sub(WINDOW))
    }

    /// `None` where too little is left for a match.
    fn hash(&self, at: usize) -> Option<usize> {
        let word = u32::from_be_bytes(*self.text.get(at..)?.first_chunk()?);
        Some((word.wrapping_mul(HASH_FACTOR) >> (u32::BITS - HASH_BITS)) as usize)
    }
}
