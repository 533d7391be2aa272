//! Decides whether an object that was found after an unanswered create is adopted.
//!
//! A name does not prove who created an object. So a found object is adopted only if everything
//! that can be checked fits the call, and is otherwise a candidate in a doubt. A resume, a recovery
//! pass and a takeover all call [`Settling::settle_create`].

mod candidates;
mod comparison;
mod creation_time;
mod finishing;
mod key_match;
mod labels;
mod manual;
mod objection;
mod planned_object;
mod secrets;
mod unreadable;
mod write_only;

pub(super) use candidates::CallTime;
pub(super) use comparison::contradicts;
pub(super) use creation_time::CreationTime;
pub(super) use finishing::{Finishing, Unfinished};
pub(super) use labels::has_other_label;
pub(crate) use manual::complete_adopted;
pub(super) use objection::Objection;
pub(super) use planned_object::PlannedObject;

use super::lookup::{Lookup, MatchedObject};
use super::settling::Settling;
use comparison::{other_code, unconfirmed};
use engine_model::durations::Estimate;
use engine_model::object::Object;
use engine_model::record_format::body::{Candidate, Claim};
use language::diagnostics::Diagnostic;
use std::ops::ControlFlow::{self, Break, Continue};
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
    /// Whether the plan that is being applied has the same create. For a revision, any create of
    /// the instance counts.
    pub(super) is_planned: bool,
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

impl Settling<'_> {
    /// Looks for the object of a create whose request cannot arrive any more, and decides what to
    /// do with it. The caller has checked that the provider does not look in another place.
    pub(super) async fn settle_create(&self, create: &UnansweredCreate<'_>) -> Decision {
        // A revision that this create may have added is in effect until another supersedes it.
        if self.adds_revision() && !create.is_proven() {
            // A deposed object becomes current again, and a new plan may then keep it.
            let restores_object = !create.is_own && create.claim.put_aside.is_some();
            return if create.is_planned && !restores_object {
                Decision::NotMade
            } else {
                Decision::Doubt(Vec::new(), Vec::new())
            };
        }
        let is_sent_again =
            create.is_planned && !create.is_proven() && self.is_repeatable(create.claim);
        match self.find_and_judge(create).await {
            Decision::Doubt(..) if is_sent_again => Decision::NotMade,
            Decision::Finish(_) if is_sent_again && !create.is_own => Decision::NotMade,
            decision => decision,
        }
    }

    /// Looks for an object without a key among the new ones of its type. Breaks with the decision,
    /// unless the type's arguments identify one.
    async fn find_by_listing(
        &self,
        create: &UnansweredCreate<'_>,
    ) -> ControlFlow<Decision, Box<MatchedObject>> {
        let claim = create.claim;
        let Some(planned) = create.planned else {
            return Break(Decision::Doubt(Vec::new(), Vec::new()));
        };
        let existing = claim.intent().existing;
        let mut identities = self.list(&planned.config).await;
        if let Some(existing) = &existing {
            identities.remove_all(existing);
        }
        let new = self.read_new(identities, existing.is_some()).await;
        let is_complete = new.is_complete;
        let possible = self.possible_objects(CallTime::from_claim(claim), planned, new).await;
        if self.context.stop.is_stopping() {
            return Break(Decision::NotNow(Vec::new()));
        }
        if is_complete && possible.is_empty() {
            return Break(create.not_found());
        }
        let identified = Vec::from_iter(possible.iter().filter(|object| object.is_identified));
        if let [only] = identified[..]
            && only.reservation.is_none()
        {
            return Continue(Box::new(self.with_import_id(only.object.clone(), planned).await.0));
        }
        Break(Decision::Doubt(self.candidates(claim, planned, possible).await, Vec::new()))
    }

    async fn find_and_judge(&self, create: &UnansweredCreate<'_>) -> Decision {
        let matched = match self.look_up(create.claim).await {
            Lookup::Found(matched) => matched,
            Lookup::Absent => return create.not_found(),
            Lookup::NoKey => match self.find_by_listing(create).await {
                Continue(matched) => matched,
                Break(decision) => return decision,
            },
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
                let errors = match &objection {
                    Objection::Unchecked(errors) => errors.clone(),
                    _ => Vec::new(),
                };
                let candidate = self.candidate(&matched, create.claim, create.planned, objection);
                Decision::Doubt(vec![candidate], errors)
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
        let secrets = self.lost_secrets(&reread.object.value, planned);
        if !secrets.is_empty() {
            return Err(Objection::LostSecrets(secrets));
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
