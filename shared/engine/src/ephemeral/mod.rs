//! Ephemeral resources in plans and applies. They are opened before their first use, closed after
//! their last, and never stored.

mod closing;
mod opening;
pub(crate) mod renewal;

pub(crate) use closing::{close, close_after_use, close_all, close_left};
pub(crate) use opening::open;
