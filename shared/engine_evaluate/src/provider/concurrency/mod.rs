//! Decides when a provider call may start: the user's limits, and the adaptive concurrency of
//! refreshes.

mod adaptive;
mod limiter;
mod services;
mod windows;

pub use adaptive::RefreshWindow;
pub(crate) use adaptive::{AdaptiveRefreshes, RefreshSlot};
pub(crate) use limiter::{LimitPermits, Limiter};
pub use services::is_cloud_provider;
