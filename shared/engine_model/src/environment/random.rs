//! The injected source of randomness.

pub use language::functions::Random;
