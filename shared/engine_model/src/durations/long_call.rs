//! A call, a group of calls or a plan that does not fit into an invocation, as messages name it.

use super::call::PlannedCall;
use super::call_kind::CallKind;
use super::estimate::{Estimate, SLOW, Source};
use super::{Bond, GroupEstimate, format};
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;
use values::address::ResourceInstance;

/// A provider call that an invocation is too short for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LongCall {
    /// The address of the resource instance or action. Empty, like `ty`, if the time went into no
    /// particular one.
    pub address: String,
    /// The resource type or action type, which is the key of its setting.
    pub ty: String,
    /// How long the call may take.
    pub needs: Duration,
    subject: Subject,
    /// Set if `needs` is the time of several calls, of which this is the slowest.
    among: Option<Among>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Subject {
    Call(CallKind, Source),
    /// The read of a data source, which has no estimate.
    Read,
    /// The work that each invocation does before its changes.
    Preparation,
    /// A command around the apply, which may take as long as its time limit.
    Command,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Among {
    /// Why the calls must run in one invocation. `None` if they are the whole plan.
    bond: Option<Bond>,
    own_duration: Duration,
    /// Whether a user's limit has lengthened the estimate.
    is_limited: bool,
}

impl LongCall {
    pub fn new(call: &PlannedCall, estimate: Estimate) -> LongCall {
        LongCall {
            address: call.address.clone(),
            ty: call.ty.to_string(),
            needs: estimate.duration,
            subject: Subject::Call(call.kind, estimate.source),
            among: None,
        }
    }

    /// A read that did not succeed.
    pub(super) fn for_read(address: &ResourceInstance) -> LongCall {
        let ty = address.resource.ty.to_string();
        let address = address.to_string();
        LongCall { address, ty, needs: SLOW, subject: Subject::Read, among: None }
    }

    /// Stands for the changes that could not start, if none of them can be named.
    pub(super) fn for_preparation() -> LongCall {
        LongCall {
            address: String::new(),
            ty: String::new(),
            needs: SLOW,
            subject: Subject::Preparation,
            among: None,
        }
    }

    /// A command around the apply.
    pub fn for_command(address: String, time_out: Duration) -> LongCall {
        let subject = Subject::Command;
        LongCall { address, ty: String::new(), needs: time_out, subject, among: None }
    }

    pub fn is_command(&self) -> bool {
        self.subject == Subject::Command
    }

    /// Whether `[durations]` can set its estimate.
    pub fn has_estimate(&self) -> bool {
        matches!(self.subject, Subject::Call(..))
    }

    /// Makes this describe a group of calls that must run in one invocation, of which this call is
    /// the slowest.
    pub fn with_group(self, group: &GroupEstimate) -> LongCall {
        self.among(Some(group.bond.clone()), group.duration(Duration::ZERO), group.is_limited)
    }

    /// Makes this describe a whole plan that takes `duration`, of which this call is the slowest.
    pub fn with_plan(self, duration: Duration, is_limited: bool) -> LongCall {
        self.among(None, duration, is_limited)
    }

    fn among(self, bond: Option<Bond>, needs: Duration, is_limited: bool) -> LongCall {
        LongCall {
            needs,
            among: Some(Among { bond, own_duration: self.needs, is_limited }),
            ..self
        }
    }

    /// Writes the time of the calls that this one stands for, if any. Returns its own duration.
    fn write_total(&self, f: &mut fmt::Formatter<'_>) -> Result<Duration, fmt::Error> {
        let Some(Among { bond, own_duration, is_limited }) = &self.among else {
            return Ok(self.needs);
        };
        let total = format(self.needs);
        match bond {
            Some(bond) => write!(f, "{bond} cannot be split, and may take {total}")?,
            None => write!(f, "the plan as a whole may take {total}")?,
        }
        if *is_limited {
            f.write_str(" under the [[limits]] in plumb.toml")?;
        }
        f.write_str("; among these calls, ")?;
        Ok(*own_duration)
    }

    /// Longest first, without repetitions.
    pub fn sorted(mut calls: Vec<LongCall>) -> Vec<LongCall> {
        calls.sort_by(|a, b| b.needs.cmp(&a.needs).then_with(|| a.address.cmp(&b.address)));
        calls.dedup();
        calls
    }
}

impl fmt::Display for LongCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, source) = match self.subject {
            Subject::Call(kind, source) => (kind, source),
            Subject::Read => {
                let address = &self.address;
                return write!(
                    f,
                    "{address} failed or did not finish, in invocations that made no progress"
                );
            }
            Subject::Command => {
                let own_duration = format(self.write_total(f)?);
                let address = &self.address;
                return write!(f, "the command {address} may take {own_duration} (its time_out)");
            }
            Subject::Preparation => {
                return f.write_str("the remaining changes, none of which finished in the last invocations (slow provider blocks, ephemeral resources or the wait for an interrupted call can cause this)");
            }
        };
        let by_argument: String;
        let source = match source {
            Source::Setting => "set in [durations]",
            Source::PrefixSetting => "set by a prefix in [durations]",
            Source::Recorded => "twice as long as earlier calls took",
            Source::Interrupted => "an earlier call was interrupted at a deadline",
            Source::Sleep => "its configured sleep",
            Source::Provisioner => "it runs a provisioner whose duration is not recorded yet",
            Source::ConfiguredTimeout => "its timeouts block",
            Source::Wait => "with these arguments, it waits until the operation has finished",
            Source::WaitArgument(name) => {
                by_argument = format!("the waits that its {name} argument allows");
                by_argument.as_str()
            }
            Source::Table => "the built-in estimate for this type",
            Source::TagUpdate => {
                "the built-in estimate for an update of tags or other quick attributes"
            }
            Source::ConditionalRow => "the built-in estimate for such an object in this plan",
            Source::DeclaredTimeout => "the provider's default timeout",
            Source::Unknown => "no duration is known for this type yet",
        };
        let call_duration = self.write_total(f)?;
        let address = &self.address;
        let verb = kind.as_str();
        let call_duration = format(call_duration);
        write!(f, "{address} may take {call_duration} to {verb} ({source})")
    }
}

/// Says which lines to add to the settings `file`, if the calls are long only because no duration
/// is known for their types. Otherwise the lines would not help, or would override a real estimate.
pub fn advice_for_unknown_types(calls: &[LongCall], file: &str) -> Option<String> {
    let is_unknown = |call: &LongCall| matches!(call.subject, Subject::Call(_, Source::Unknown));
    if calls.is_empty() || !calls.iter().all(is_unknown) {
        return None;
    }
    let types: BTreeSet<&str> = calls.iter().map(|call| call.ty.as_str()).collect();
    let mut advice = format!(
        "A type without a known duration counts as an hour. If you know that all its calls and provisioners take a minute at most, add its line under [durations] in {file}:"
    );
    advice.extend(types.iter().map(|ty| format!("\n  {ty} = \"1m\"")));
    Some(advice)
}
