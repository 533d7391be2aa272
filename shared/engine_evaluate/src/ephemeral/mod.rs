//! Ephemeral resources in plans and applies. They are opened before their first use, closed after
//! their last, and never stored.

mod closing;
mod opening;

pub use closing::{close, close_all, close_left};
pub use opening::open;
