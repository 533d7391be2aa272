//! Scales the tests: a quick run for every change, or a long soak run.

use std::time::SystemTime;

/// Returns `soak` if `PLUMB_TEST_SOAK` is set, and `usual` otherwise.
pub(crate) fn or(soak: usize, usual: usize) -> usize {
    match std::env::var_os("PLUMB_TEST_SOAK") {
        Some(_) => soak,
        None => usual,
    }
}

/// A random number generator. Its seed is `PLUMB_TEST_SEED`, or else a new one.
pub(crate) struct Random {
    pub(crate) seed: u64,
    state: u64,
}

impl Random {
    pub(crate) fn new() -> Random {
        let fixed_seed = std::env::var("PLUMB_TEST_SEED").ok().and_then(|seed| seed.parse().ok());
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
        let seed = fixed_seed.unwrap_or_else(|| u64::from(now.subsec_nanos()));
        Random::from_seed(seed)
    }

    pub(crate) fn from_seed(seed: u64) -> Random {
        Random { seed, state: seed }
    }

    /// A number below `limit` (splitmix64).
    pub(crate) fn below(&mut self, limit: u64) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.state;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % limit
    }
}
