//! Reads and writes an estate's records: transactions, leases, claims, takeover, history and state
//! edits. It calls no provider.
//!
//! An *estate* is the state of one root module, stored as one *record* for each resource instance.
//! An apply is a *transaction*, which may take several *invocations* (processes or Lambda calls).
//! It first *claims* the records that it will change. A provider call is *in flight* until its
//! result is recorded. To *settle* such a call after a crash is to find out its outcome; a create
//! whose outcome stays unknown is *in doubt*. A *stray* is a result that had to be stored next to
//! its record, because another run had changed that.

#![warn(clippy::let_underscore_must_use, clippy::unused_result_ok)]

pub mod editing;
pub mod estate;
pub mod recorder;
pub mod transaction;

/// How many records a command writes or deletes at once.
const WRITES_AT_ONCE: usize = 64;
