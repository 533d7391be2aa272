//! Which turns a provider call needs.
//!
//! Some resource types read their parent, change it and write it back. A provider guards that only
//! inside its own process, so the applies of an estate take turns for such calls. If those types
//! are not known for a provider, whole applies take turns.

use crate::durations::has_remote_effects;
use crate::environment::clock::moment;
use crate::plan::Plan;
use crate::plan::changes::Action;
use crate::provider_facts::ProviderFacts;
use crate::record_format::body::TurnBody;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::fmt;
use values::Value;
use values::address::{ProviderAddress, ResourceInstance};

/// The subject of a turn. A call takes its turns in the order of this type.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Turn {
    /// The whole estate. A transaction that [needs it](TurnPolicy) holds it until it ends.
    Estate,
    /// One parent, by a digest of its type and ID. An invocation holds it during a call.
    Parent([u8; 32]),
    /// The update that finishes a dead transaction's create, by a digest of the instance's address.
    /// A takeover holds it during that call.
    Finishing([u8; 32]),
}

impl Turn {
    pub fn finishing(address: &ResourceInstance) -> Turn {
        Turn::Finishing(Sha256::digest(format!("finishing {address}")).into())
    }

    /// The last segment of the turn's key. Keys appear in logs and an ID may be sensitive, so the
    /// estate's lineage salts its digest.
    pub fn name(&self, lineage: &str) -> String {
        match self {
            Turn::Estate => "estate".to_owned(),
            Turn::Parent(digest) | Turn::Finishing(digest) => {
                hex::encode(Sha256::new().chain_update(digest).chain_update(lineage).finalize())
            }
        }
    }
}

/// Which applies of an estate take its turn, and so run one at a time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TurnPolicy {
    /// Those that [may edit an unknown parent](may_edit_unknown_parent).
    #[default]
    ByProviders,
    Always,
    Never,
}

impl TurnPolicy {
    /// The policy for a value of `take_turns`.
    pub fn from_setting(take_turns: Option<bool>) -> TurnPolicy {
        match take_turns {
            None => TurnPolicy::ByProviders,
            Some(true) => TurnPolicy::Always,
            Some(false) => TurnPolicy::Never,
        }
    }
}

/// Whether a plan changes a remote object through a provider whose parents are not all known.
pub fn may_edit_unknown_parent(plan: &Plan) -> bool {
    let changes = plan
        .effective_changes()
        .filter(|change| !matches!(change.action, Action::NoOp | Action::Read | Action::Forget));
    let invoked = plan.changes.actions.all.iter().map(|invocation| &invocation.provider.provider);
    changes.map(|change| &change.provider.provider).chain(invoked).any(|provider| {
        has_remote_effects(provider) && !ProviderFacts::for_provider(provider).lists_all_parents
    })
}

/// Whether calls for a resource type may need the turn of a parent.
pub fn edits_a_parent(provider: &ProviderAddress, ty: &str) -> bool {
    !ProviderFacts::for_provider(provider).parents.named_by(ty).is_empty()
}

/// One provider call, as far as its turns depend on it.
pub struct Edit<'a> {
    pub provider: &'a ProviderAddress,
    pub ty: &'a str,
    /// The object before the call. `None` for a create.
    pub before: Option<&'a Value>,
    /// Its new values. `None` for a delete.
    pub after: Option<&'a Value>,
}

impl Edit<'_> {
    /// The turns of the parents that the call edits, except those whose IDs are unknown.
    pub fn turns(&self) -> BTreeSet<Turn> {
        let mut turns = BTreeSet::new();
        for row in ProviderFacts::for_provider(self.provider).parents.named_by(self.ty) {
            // No other call can edit a parent before it exists.
            let after = if row.is_parent { None } else { self.after };
            let ids = self.before.into_iter().chain(after).flat_map(|object| row.ids(object));
            let digest = |id| Sha256::digest(format!("{} {id}", row.parent));
            turns.extend(ids.map(|id| Turn::Parent(digest(id).into())));
        }
        turns
    }
}

/// A turn that another invocation has. It displays as the reason for a wait.
#[derive(Clone, PartialEq, Eq)]
pub struct TakenTurn {
    pub turn: Turn,
    pub holder: TurnBody,
    /// When it becomes free, in seconds since the epoch. `None` while its holder is at work.
    pub free_from: Option<i64>,
}

impl fmt::Display for TakenTurn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TurnBody { run, principal, plan, .. } = &self.holder;
        write!(f, "run {run} by {principal} (plan {plan}) ")?;
        match (self.free_from, self.turn) {
            (Some(time), _) => write!(f, "may have a call in flight until {}", moment(time)),
            (None, Turn::Estate) => f.write_str("is applying, and these applies take turns"),
            (None, Turn::Parent(_)) => f.write_str("is changing the same remote object"),
            (None, Turn::Finishing(_)) => f.write_str("is finishing its create"),
        }
    }
}
