//! Sets of estates, as one bit for each.

use serde::{Deserialize, Serialize};

/// An estate's position in the board's list.
pub(super) type EstateIndex = usize;

const WORD_BITS: usize = u64::BITS as usize;

/// The last word is never zero, so equal sets have equal words. The text is hexadecimal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct EstateSet(Vec<u64>);

impl EstateSet {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains(&self, estate: EstateIndex) -> bool {
        self.word(estate / WORD_BITS) & (1 << (estate % WORD_BITS)) != 0
    }

    pub(super) fn insert(&mut self, estate: EstateIndex) {
        self.grow(estate / WORD_BITS + 1);
        self.0[estate / WORD_BITS] |= 1 << (estate % WORD_BITS);
    }

    pub(super) fn remove(&mut self, estate: EstateIndex) {
        if self.contains(estate) {
            self.0[estate / WORD_BITS] &= !(1 << (estate % WORD_BITS));
            self.shrink();
        }
    }

    /// Removes an estate, and gives its position to the `last` one.
    pub(super) fn swap_remove(&mut self, estate: EstateIndex, last: EstateIndex) {
        self.remove(estate);
        if self.contains(last) {
            self.remove(last);
            self.insert(estate);
        }
    }

    pub(super) fn add_all(&mut self, other: &EstateSet) {
        self.grow(other.0.len());
        for (word, added) in self.0.iter_mut().zip(&other.0) {
            *word |= added;
        }
    }

    pub(super) fn without(mut self, other: &EstateSet) -> EstateSet {
        for (word, removed) in self.0.iter_mut().zip(&other.0) {
            *word &= !removed;
        }
        self.shrink();
        self
    }

    pub(super) fn within(mut self, other: &EstateSet) -> EstateSet {
        for (position, word) in self.0.iter_mut().enumerate() {
            *word &= other.word(position);
        }
        self.shrink();
        self
    }

    pub(super) fn intersects(&self, other: &EstateSet) -> bool {
        self.0.iter().zip(&other.0).any(|(own, other)| own & other != 0)
    }

    pub(super) fn is_subset(&self, other: &EstateSet) -> bool {
        self.0.iter().enumerate().all(|(position, word)| word & !other.word(position) == 0)
    }

    pub(super) fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = EstateIndex> {
        self.0.iter().enumerate().flat_map(|(position, word)| {
            let mut rest = *word;
            std::iter::from_fn(move || {
                let bit = rest.trailing_zeros() as usize;
                rest &= rest.checked_sub(1)?;
                Some(position * WORD_BITS + bit)
            })
        })
    }

    fn word(&self, position: usize) -> u64 {
        self.0.get(position).copied().unwrap_or(0)
    }

    fn grow(&mut self, words: usize) {
        self.0.resize(words.max(self.0.len()), 0);
    }

    fn shrink(&mut self) {
        while self.0.last() == Some(&0) {
            self.0.pop();
        }
    }
}

impl FromIterator<EstateIndex> for EstateSet {
    fn from_iter<I: IntoIterator<Item = EstateIndex>>(estates: I) -> EstateSet {
        let mut set = EstateSet::default();
        for estate in estates {
            set.insert(estate);
        }
        set
    }
}

impl From<EstateSet> for String {
    fn from(set: EstateSet) -> String {
        let mut bytes: Vec<u8> = set.0.iter().flat_map(|word| word.to_le_bytes()).collect();
        while bytes.last() == Some(&0) {
            bytes.pop();
        }
        hex::encode(bytes)
    }
}

impl TryFrom<String> for EstateSet {
    type Error = hex::FromHexError;

    fn try_from(text: String) -> Result<EstateSet, hex::FromHexError> {
        let mut set = EstateSet::default();
        for bytes in hex::decode(text)?.chunks(size_of::<u64>()) {
            set.0.push(bytes.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)));
        }
        set.shrink();
        Ok(set)
    }
}
