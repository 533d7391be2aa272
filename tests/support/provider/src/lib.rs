//! A test provider that keeps its remote objects in a folder, called its "world".
//!
//! Each object is a file, `TYPE/ID.json`, in the folder that the provider is configured with. A
//! test simulates drift by editing it. `calls.log` in the folder lists every call, as one JSON
//! object per line. Attributes of `test_thing` make its calls slow, fail, or fail halfway.
//!
//! Environment variables change its behaviour:
//!
//! - `TEST_PROVIDER_KILL_PARENT_AFTER`: kills the parent process once this many calls have ended.
//! - `TEST_PROVIDER_REQUEST_TOKENS`: supports request tokens.
//! - `TEST_PROVIDER_NAME_IDENTITY`: identifies a `test_thing` by its name.
//! - `TEST_PROVIDER_ENGINE_VERSION`: gives a `test_thing` the argument `engine_version`, which
//!   services are known to set.
//! - `TEST_PROVIDER_KNOWN_THING`: also offers `test_thing` as `vault_thing`.
//! - `TEST_PROVIDER_IMPORTS_NOTHING`: returns no object and no error for the import of a missing
//!   object.
//! - `TEST_PROVIDER_GENERATES_CONFIGURATION`: generates the configuration of a `test_thing`.
//! - `TEST_PROVIDER_ALL_CAPABILITIES`: plans deletes, and accepts objects that are moved from other
//!   types.
//! - `TEST_PROVIDER_GROUPS`: offers `test_group`, which has conditional reads, and `test_member`.
//! - `TEST_PROVIDER_COMPUTED`: offers `test_computed`, which needs protocol 6.11.
//! - `TEST_PROVIDER_LOCAL_UPDATES`: updates a `test_group` only in the state.
//! - `TEST_PROVIDER_LATE_ZONE`: leaves the `zone` that it chooses empty in the result of a create.
//! - `TEST_PROVIDER_READ_MS`: makes every read of a resource take this long.

mod action;
mod cloud;
mod computed;
mod encoding;
mod ephemeral;
mod failure;
mod functions;
mod group;
mod list;
mod nested;
mod offer;
mod parent_killer;
mod request_tokens;
mod schemas;
mod server;
mod stop;
mod thing;
mod unruly;
mod world;

pub use cloud::RECEIVED;
pub use server::serve;
pub use world::{CALLS, Hold, LoggedCall, World};
