//! Decides whether an object that was found after an unanswered create is adopted.
//!
//! A name does not prove who created an object. So a found object is adopted only if everything
//! that can be checked fits the call, and is otherwise a candidate in a doubt. A resume, a recovery
//! pass and a takeover all call [`Settling::settle_create`].

mod candidates;
mod comparison;
mod creation_time;
mod finishing;
mod manual;
mod planned_object;
mod unreadable;
mod write_only;

pub(super) use comparison::contradicts;
pub(super) use creation_time::CreationTime;
pub(super) use finishing::{Finishing, Unfinished};
pub(crate) use manual::complete_adopted;
pub(super) use planned_object::PlannedObject;

use super::lookup::{Lookup, MatchedObject};
use super::settling::Settling;
use comparison::{other_code, unconfirmed};
use engine_model::durations::Estimate;
use engine_model::object::Object;
use engine_model::record_format::body::{Candidate, Claim};
use language::diagnostics::Diagnostic;
use std::fmt;
use std::sync::Arc;
use unreadable::Seeding;

/// The seconds after a call within which its object may be adopted. The longer a name was free, the
/// less it proves.
const ADOPTION_WINDOW: i64 = 60 * 60;

/// A create whose result is unknown.
pub(crate) struct UnansweredCreate<'a> {
    pub(super) claim: &'a Claim,
    pub(super) estimate: Estimate,
    /// `None` if the claim does not have the values, and there is no plan.
    pub(super) planned: Option<&'a PlannedObject>,
    /// Whether the provider is configured by the plan that sent the create.
    pub(super) is_own: bool,
}

impl UnansweredCreate<'_> {
    /// When the create was sent.
    pub(super) fn started(&self) -> Option<i64> {
        self.claim.intent().started.or(self.claim.started)
    }

    /// Whether the object is looked up by a request token, which proves that this create made it.
    fn is_proven(&self) -> bool {
        self.claim.token.is_some()
    }

    /// The outcome if the provider shows no trace of the call. That proves nothing unless it has
    /// looked where the call went.
    fn not_found(&self) -> Decision {
        if self.is_own || self.claim.details().destination.is_some() {
            return Decision::NotMade;
        }
        let reason = "its record does not say where the call went";
        Decision::Doubt(vec![Candidate::unchecked(reason.into())], Vec::new())
    }
}

/// The outcome of an unanswered create.
pub(super) enum Decision {
    NotMade,
    /// The object is as planned.
    Adopt(Box<Object>),
    /// The object is adopted once an update has done what the create had left.
    Finish(Box<Finishing>),
    Doubt(Vec<Candidate>, Vec<Diagnostic>),
    /// The provider could not be reached.
    NotNow(Vec<Diagnostic>),
}

/// Why a found object is not adopted.
#[derive(Debug)]
pub(super) enum Objection {
    Contradicts(Vec<Arc<str>>),
    CreatedAtAnotherTime(CreationTime),
    CreateFailed,
    HasNoKey,
    NeedsReplacement,
    NeedsUpdate,
    NeedsWriteOnly(Vec<String>),
    NoPlannedValues,
    Provisioners,
    RecordedAt(String),
    Slow,
    TooLate,
    Unchecked(Vec<Diagnostic>),
    Unconfirmed(Vec<Arc<str>>),
    UpdateFailed,
}

impl Objection {
    pub(super) fn against(&self, id: Option<String>) -> Candidate {
        Candidate::found(id, self.to_string())
    }
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Objection::Contradicts(names) => {
                write!(f, "it differs from the plan in {}", names.join(", "))
            }
            Objection::CreatedAtAnotherTime(time) => time.fmt(f),
            Objection::CreateFailed => f.write_str(
                "the create reported an error, so somebody else may have taken the name first",
            ),
            Objection::HasNoKey => f.write_str("only its values resemble the plan"),
            Objection::NeedsReplacement => {
                f.write_str("it would have to be replaced to match the plan")
            }
            Objection::NeedsUpdate => {
                f.write_str("the update that finishes its create has not completed")
            }
            Objection::NeedsWriteOnly(names) => {
                write!(f, "only the original plan can check and set {}", names.join(", "))
            }
            Objection::NoPlannedValues => {
                f.write_str("the record does not have the planned values to compare it with")
            }
            Objection::Provisioners => f.write_str("its provisioners have not run"),
            Objection::RecordedAt(address) => write!(f, "{address} already records it"),
            Objection::Unconfirmed(names) => {
                write!(
                    f,
                    "it reports no creation time, and does not show the planned {}",
                    names.join(", ")
                )
            }
            Objection::Slow => f.write_str("its type is slow to create, so it may be incomplete"),
            Objection::TooLate => f.write_str("the create began more than an hour ago"),
            Objection::Unchecked(_) => {
                f.write_str("the provider could not compare it with the plan")
            }
            Objection::UpdateFailed => f.write_str("the update that finishes its create failed"),
        }
    }
}

impl Settling<'_> {
    /// Looks for the object of a create whose request cannot arrive any more, and decides what to
    /// do with it. The caller has checked that the provider does not look in another place.
    pub(super) async fn settle_create(&self, create: &UnansweredCreate<'_>) -> Decision {
        let matched = match self.look_up(create.claim).await {
            Lookup::Found(matched) => matched,
            Lookup::Absent => return create.not_found(),
            Lookup::NoKey => {
                return Decision::Doubt(self.list_candidates(create).await, Vec::new());
            }
            Lookup::Refused(errors) | Lookup::Inconclusive(errors) => {
                return Decision::Doubt(Vec::new(), errors);
            }
            Lookup::Failed(errors) => return Decision::NotNow(errors),
        };
        if let Some(address) = self.recorded_elsewhere(&matched.object.value) {
            // Omit the ID, so that `plumb adopt` is not suggested.
            return Decision::Doubt(vec![Objection::RecordedAt(address).against(None)], Vec::new());
        }
        let id = matched.shown_id(create.claim);
        match self.judge(create, &matched, id).await {
            Ok(decision) => decision,
            // The create would have overwritten the existing setting. The setting differs, so the
            // request never arrived.
            Err(Objection::Contradicts(_)) if self.is_repeatable(create.claim) => {
                create.not_found()
            }
            // If the lookup now fails too, the provider has died, and the next attempt can decide.
            Err(Objection::Unchecked(errors))
                if self.context.stop.is_stopping()
                    || matches!(self.look_up(create.claim).await, Lookup::Failed(_)) =>
            {
                Decision::NotNow(errors)
            }
            Err(objection) => {
                let candidates = vec![self.candidate(&matched, create.claim, &objection)];
                match objection {
                    Objection::Unchecked(errors) => Decision::Doubt(candidates, errors),
                    _ => Decision::Doubt(candidates, Vec::new()),
                }
            }
        }
    }

    /// Objections that suggest another owner are checked first, because they matter most to the
    /// user.
    async fn judge(
        &self,
        create: &UnansweredCreate<'_>,
        matched: &MatchedObject,
        id: Option<String>,
    ) -> Result<Decision, Objection> {
        let time = CreationTime::from_object(self.schema, &matched.object.value);
        if !create.is_proven() && !time.fits(create.started(), create.estimate.duration) {
            return Err(Objection::CreatedAtAnotherTime(time));
        }
        let planned = create.planned.ok_or(Objection::NoPlannedValues)?;
        if !planned.missing_write_only.is_empty() {
            return Err(Objection::NeedsWriteOnly(planned.missing_write_only.clone()));
        }
        let reread = self
            .read_as_planned(&matched.object, planned, Seeding::Everything)
            .await
            .map_err(Objection::Unchecked)?;
        let config = self.adoption_config(&planned.config);
        let update = self.plan_update(&reread.object, &config).await?;
        let mut differing = self.contradictions(&reread.object.value, planned, &update.planned);
        differing.extend(write_only::contradictions(
            &planned.config,
            &matched.object.value,
            self.schema,
        ));
        differing.extend(other_code(&planned.config, &matched.object.value));
        if !create.is_proven() && !differing.is_empty() {
            return Err(Objection::Contradicts(differing));
        }
        if !update.requires_replace.is_empty() {
            return Err(Objection::NeedsReplacement);
        }
        if create.claim.provisioners.is_some() {
            return Err(Objection::Provisioners);
        }
        if !create.estimate.is_fast() {
            return Err(Objection::Slow);
        }
        let now = self.context.environment.clock.seconds();
        let is_recent = |started: i64| now.saturating_sub(started) <= ADOPTION_WINDOW;
        if !create.is_proven() && !create.started().is_some_and(is_recent) {
            return Err(Objection::TooLate);
        }
        if !create.is_proven() && time == CreationTime::NotReported {
            let unconfirmed = unconfirmed(&reread, &matched.object.value, planned);
            if !unconfirmed.is_empty() {
                return Err(Objection::Unconfirmed(unconfirmed));
            }
        }
        let plan = self.plan_with_unread(&reread, &config).await?.unwrap_or(update);
        Ok(if plan.changes_nothing() {
            Decision::Adopt(Box::new(reread.object))
        } else {
            Decision::Finish(Box::new(Finishing { plan, id }))
        })
    }
}
