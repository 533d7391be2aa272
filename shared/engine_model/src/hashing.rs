//! Maps and sets with a fast hash, which a walk computes at every step. Their keys are addresses
//! from the configuration, so the hash need not resist deliberate collisions.

use foldhash::fast::RandomState;

pub type HashMap<K, V> = std::collections::HashMap<K, V, RandomState>;

pub type HashSet<K> = std::collections::HashSet<K, RandomState>;
