//! A transaction applies one plan, in one or more attempts.
//!
//! [`Transaction::begin`] takes the lease of `t/<plan id>`, so that a plan is used once, and joins
//! the estate's list of transactions. [`Transaction::claim`] marks the write set's records,
//! [`Transaction::verify`] checks the read set, [`Transaction::execute`] records the decision to
//! apply, and [`Executing::commit`] ends the transaction. If it is dropped at any point, the
//! records show its progress, and [`Transaction::begin`] for the same plan resumes from there.

mod claim_notes;
mod claiming;
mod commands;
pub mod commit_order;
pub mod conflicts;
mod cycles;
mod defining_outputs;
mod destroy_scope;
mod error;
mod estate_recorder;
mod foreign_claims;
mod history;
mod impure_inputs;
mod invocations;
mod lease;
mod members;
mod namesakes;
mod others;
mod output_definitions;
mod overlap;
mod owed_actions;
mod prefixes;
mod progress;
mod reads;
mod references;
mod reservation;
mod result;
mod rivals;
pub mod rollbacks;
mod settling;
mod takeover;
mod turns;
mod uses;
mod verify;
mod volatile_inputs;

pub use claiming::is_only_busy;
pub use commands::CommandsReading;
pub use error::{Holder, TransactionError, if_lookups_keep_failing};
pub use estate_recorder::{EstateRecorder, Spill};
pub use impure_inputs::StoredImpureValues;
pub use invocations::{CutOffInvocation, CutOffInvocations};
pub(crate) use lease::Lease;
pub use members::{Member, members};
pub use others::{Others, TransactionStatus};
pub use progress::{ClaimStatus, MemberProgress, Progress};
pub use result::Committed;
pub use settling::{InFlight, Reservation, Settled, Settlement, Settler};
pub use turns::{CallEffect, HeldTurns, Turns};

use crate::estate::history::Head;
use crate::estate::{Estate, EstateHeader, EstateReading};
use claim_notes::ClaimNotes;
use commit_order::AppliedCommit;
use engine_model::durations::RecordedDurations;
use engine_model::environment::identifiers::{PlanId, Principal, RunId, WriteId};
use engine_model::environment::in_flight::InFlightCalls;
use engine_model::environment::stop::Deadline;
use engine_model::plan::dependents::SelfReferringModules;
use engine_model::record_format::body::fields::{CommitApply, RESULT, StoredResult};
use engine_model::record_format::body::{
    FORMAT, JournalBody, Phase, TransactionBody, WrittenBy, encode,
};
use engine_model::source::DialectChoice;
use engine_model::transaction_config::TransactionConfig;
use engine_model::turns::TurnPolicy;
use estate_recorder::RecorderStart;
use records::Version;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use values::address::ResourceInstance;

/// A request to apply a plan.
#[derive(Clone, Debug)]
pub struct TransactionRequest {
    pub plan: PlanId,
    /// The plan's digest, in hexadecimal.
    pub plan_digest: String,
    /// When the plan expires, in seconds since the epoch.
    pub expires: i64,
    /// The modules whose instances refer to each other. The estate's header lists them before the
    /// first claim is written, so that other transactions can interpret the dependencies in that
    /// claim.
    pub self_referring_modules: SelfReferringModules,
    pub run: RunId,
    /// Who started the run.
    pub principal: Principal,
    /// Who approved the plan.
    pub approved_by: Option<Principal>,
    /// When this invocation must have ended, or `None` if it has no time limit.
    pub deadline: Option<Deadline>,
    /// The timeouts and limits.
    pub terms: TransactionConfig,
    /// The plan's commit, which is listed with the write that joins the estate's list.
    pub commit: Option<AppliedCommit>,
    /// Whether the plan needs the estate's turn, unless a setting says otherwise.
    pub may_edit_unknown_parent: bool,
}

/// A transaction of which this invocation holds the lease.
pub enum Begun {
    /// Nothing was changed yet: claim, verify, decide.
    Undecided(Box<Transaction>),
    /// An earlier invocation decided to apply. The remaining changes are made without checking
    /// again.
    Decided(Box<Resumed>),
}

/// A transaction that has begun and not decided: nothing is changed yet.
pub struct Transaction {
    estate: Estate,
    plan: PlanId,
    principal: Principal,
    config: TransactionConfig,
    lease: Arc<Lease>,
    turns: Arc<Turns>,
    header: EstateHeader,
    members: Arc<BTreeMap<ResourceInstance, Member>>,
    /// The version at which the plan saw each member's record.
    planned_versions: BTreeMap<ResourceInstance, Version>,
    notes: ClaimNotes,
    waited: Duration,
    started: i64,
    waived: Vec<String>,
    cut_off: CutOffInvocations,
    /// How long the calls of this invocation took.
    observed: RecordedDurations,
}

/// A transaction that an earlier invocation decided to apply, and that can be resumed.
pub struct Resumed {
    transaction: Transaction,
}

/// A transaction that has passed its checks and is making changes.
pub struct Executing {
    transaction: Transaction,
    recorder: Arc<EstateRecorder>,
    reading: EstateReading,
    /// When unanswered calls can no longer take effect, on the clock that includes suspension. It
    /// is set on first use, after the providers have ended.
    quiet: OnceLock<Duration>,
    result: Option<StoredResult>,
    dialect: Option<DialectChoice>,
    /// The end of the history when this invocation decided. `None` if an earlier one did.
    history: Option<Head>,
}

impl Transaction {
    /// Takes the lease and joins the estate's list: two writes. This raises the serial, since
    /// records may be written from now on.
    ///
    /// # Errors
    /// If the plan was already used, is being applied, or the store fails.
    pub async fn begin(
        estate: &Estate,
        request: TransactionRequest,
    ) -> Result<Begun, TransactionError> {
        let lease = Arc::new(Lease::take(estate, &request).await?);
        let plan = request.plan;
        let commit = request.commit;
        let TransactionBody { phase, attempt, run, principal, .. } = lease.body().await;
        // A first attempt always writes the header, which conflicts if it has changed.
        let header =
            if attempt == 1 { estate.known_header().await? } else { estate.read_header().await? };
        let header = estate
            .change_header(header, |header| {
                header.self_referring_modules.include(&request.self_referring_modules);
                if !header.under_way.contains(&plan) {
                    header.serial += 1;
                    header.under_way.push(plan.clone());
                }
                if let Some(AppliedCommit { commit, merged, has_changes, scope, planned_at }) =
                    commit.clone()
                {
                    let apply = CommitApply {
                        plan: plan.clone(),
                        run: run.clone(),
                        principal: principal.clone(),
                        commit,
                        merged,
                        has_changes,
                        scope,
                        planned_at: Some(planned_at),
                        attempt,
                        ended: None,
                    };
                    header.change_applied_commits(|commits| commits.begin(apply));
                }
            })
            .await?;
        let includes_estate = match estate.turn_policy {
            TurnPolicy::ByProviders => request.may_edit_unknown_parent,
            TurnPolicy::Always => true,
            TurnPolicy::Never => false,
        };
        let lineage = header.lineage.0.to_string();
        let turns =
            Turns::new(estate, lineage, lease.clone(), request.terms, includes_estate).await;
        let transaction = Transaction {
            estate: estate.clone(),
            plan,
            principal: request.principal,
            config: request.terms,
            lease,
            turns: Arc::new(turns),
            header,
            members: Arc::default(),
            planned_versions: BTreeMap::new(),
            notes: ClaimNotes::default(),
            waited: Duration::ZERO,
            started: estate.clock.seconds(),
            waived: Vec::new(),
            cut_off: CutOffInvocations::default(),
            observed: RecordedDurations::default(),
        };
        Ok(match phase {
            Phase::Executing => Begun::Decided(Box::new(Resumed { transaction })),
            _ => Begun::Undecided(Box::new(transaction)),
        })
    }

    /// Reads a plan's transaction. Returns `None` if the plan was never used.
    ///
    /// # Errors
    /// If the store fails or the record cannot be read.
    pub async fn find(
        estate: &Estate,
        plan: &PlanId,
    ) -> Result<Option<TransactionBody>, TransactionError> {
        Ok(estate.transaction(plan).await?)
    }

    /// The plan whose transaction this is.
    pub fn plan(&self) -> &PlanId {
        &self.plan
    }

    /// The estate's lineage and serial since this transaction began.
    pub fn header(&self) -> &EstateHeader {
        &self.header
    }

    /// The turns of this invocation.
    pub fn turns(&self) -> &Turns {
        &self.turns
    }

    /// Adds waived findings to the journal.
    pub fn waive(&mut self, waived: impl IntoIterator<Item = String>) {
        self.waived.extend(waived);
    }

    fn written_by_of(&self, body: &TransactionBody) -> WrittenBy {
        WrittenBy {
            transaction: Some(self.plan.clone()),
            run: body.run.clone(),
            principal: self.principal.clone(),
        }
    }

    /// Records the decision to apply. All checks have passed, and none is repeated. `reading` holds
    /// the records that the checks used, which were read after claiming.
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn execute(
        self,
        reading: EstateReading,
        spill: Option<Arc<dyn Spill>>,
    ) -> Result<Executing, TransactionError> {
        let by = self.written_by_of(&self.lease.body().await);
        Box::pin(self.move_actions(&reading)).await?;
        let history = Box::pin(self.estate.record_start(Some(&reading), &by)).await?;
        self.lease.change(|body| body.phase = Phase::Executing).await?;
        Ok(Executing { history: Some(history), ..self.executing(reading, spill).await })
    }

    async fn executing(self, reading: EstateReading, spill: Option<Arc<dyn Spill>>) -> Executing {
        let body = self.lease.body().await;
        let recorder = Arc::new(EstateRecorder::new(RecorderStart {
            estate: self.estate.clone(),
            reading: &reading,
            serial: self.header.serial,
            written_by: self.written_by_of(&body),
            spill,
            plan: self.plan.clone(),
            attempt: body.attempt,
            members: self.members.clone(),
            lease: self.lease.clone(),
        }));
        Executing {
            dialect: None,
            transaction: self,
            recorder,
            reading,
            quiet: OnceLock::new(),
            result: None,
            history: None,
        }
    }

    /// Rejects the plan permanently and removes the claims.
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn reject(mut self) -> Result<(), TransactionError> {
        let body = self.lease.release(|body| body.phase = Phase::Rejected).await?;
        self.strip(body.attempt).await;
        self.withdraw().await
    }

    /// Postpones the plan and removes the claims. It may be tried again.
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn put_off(mut self) -> Result<(), TransactionError> {
        let body = self.lease.release(|body| body.phase = Phase::Waiting).await?;
        self.strip(body.attempt).await;
        self.withdraw().await
    }

    /// Leaves the estate's list without having applied anything.
    async fn withdraw(&mut self) -> Result<(), TransactionError> {
        let plan = self.plan.clone();
        let forget_commit = |header: &mut EstateHeader| {
            header.change_applied_commits(|commits| commits.forget(&plan));
        };
        self.leave(&[], forget_commit).await
    }

    /// Removes this transaction and the `finished` ones from the estate's list of transactions
    /// under way. The same write makes `change`.
    async fn leave(
        &mut self,
        finished: &[PlanId],
        change: impl Fn(&mut EstateHeader) + Send + Sync,
    ) -> Result<(), TransactionError> {
        let leave = |header: &mut EstateHeader| {
            if header.under_way.contains(&self.plan) {
                header.add_durations(&self.observed);
                change(header);
                header.end_transactions(|other| *other == self.plan || finished.contains(other));
            }
        };
        self.header = self.estate.change_header(Some(self.header.clone()), leave).await?;
        self.turns.end().await;
        Ok(())
    }
}

impl Resumed {
    /// Resumes the transaction. Reads all records, whose claims show what is done.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn go_on(
        mut self,
        members: BTreeMap<ResourceInstance, Member>,
        spill: Option<Arc<dyn Spill>>,
    ) -> Result<Executing, TransactionError> {
        self.transaction.members = Arc::new(members);
        // If another apply has taken the estate's turn since the last attempt, each call waits.
        self.transaction.turns.try_take_estate().await?;
        let reading = self.transaction.estate.read().await?;
        let executing = self.transaction.executing(reading, spill).await;
        // If this process was suspended after taking the lease, another run may have taken the
        // transaction over and removed claims. This process would then record its moves and imports
        // over that run's results. A takeover marks the transaction as ended before it removes a
        // claim, so in that case this write fails.
        if executing.progress().members.len() < executing.transaction.members.len() {
            executing.transaction.lease.change(|_| {}).await?;
        }
        Ok(executing)
    }

    /// The estate's record as it was when this invocation began.
    pub fn header(&self) -> &EstateHeader {
        &self.transaction.header
    }

    /// Which invocation of the transaction this is, from 2.
    pub async fn attempt(&self) -> u32 {
        self.transaction.lease.body().await.attempt
    }
}

impl Executing {
    /// The recorder that writes the results.
    pub fn recorder(&self) -> Arc<EstateRecorder> {
        self.recorder.clone()
    }

    /// Refuses plans and other edits until `command` has [ended](Estate::end_edits).
    pub(crate) async fn begin_edit(&self, command: &str) -> Result<(), TransactionError> {
        let entry = self.history.as_ref().map_or(0, Head::number);
        Ok(self.transaction.estate.begin_edit(command, entry).await?)
    }

    /// The turns of this invocation.
    pub fn turns(&self) -> Arc<Turns> {
        self.transaction.turns.clone()
    }

    /// The records as they were when this invocation began to change them.
    pub fn reading(&self) -> &EstateReading {
        &self.reading
    }

    /// The recorded progress of each instance in the write set.
    pub fn progress(&self) -> Progress {
        self.recorder.progress()
    }

    /// For each earlier attempt, the time until which its requests may still reach a provider, in
    /// seconds since the epoch. Its calls in flight must not be settled before then.
    pub async fn settle_not_before(&self) -> BTreeMap<u32, i64> {
        self.transaction.lease.body().await.quiet_from
    }

    /// Gives up the calls in flight, whose providers have ended, so that this invocation can settle
    /// them as a later one would. Returns [`Executing::settle_not_before`] with this attempt added.
    pub async fn abandon_calls(&self) -> BTreeMap<u32, i64> {
        self.recorder.abandon_calls();
        let transaction = &self.transaction;
        let body = self.transaction.lease.body().await;
        let mut quiet_from = body.quiet_from;
        // Round up to a whole second.
        let quiet = transaction.estate.clock.seconds() + transaction.config.margin + 1;
        quiet_from.insert(body.attempt, quiet);
        quiet_from
    }

    /// Sets the durations that are added to the estate's history when this invocation pauses or
    /// commits.
    pub fn record_durations(&mut self, observed: RecordedDurations) {
        self.transaction.observed = observed;
    }

    /// Sets the dialect that the commit stores.
    pub fn record_dialect(&mut self, dialect: DialectChoice) {
        self.dialect = Some(dialect);
    }

    /// The instances whose creates are in doubt, or will be if the transaction commits now.
    pub fn in_doubt(&self) -> Vec<ResourceInstance> {
        self.recorder.in_doubt()
    }

    /// How many times the heartbeat has renewed the lease.
    pub fn renewals(&self) -> u64 {
        self.transaction.lease.renewals()
    }

    /// Leaves the remaining work to the next invocation and releases the lease: two writes, and one
    /// more for new durations. Returns the number of consecutive invocations without progress.
    /// Other transactions wait longer by `reserved` before they take over.
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn pause(self, reserved: Duration) -> Result<u32, TransactionError> {
        self.write_journal().await?;
        let Transaction { estate, header, observed, .. } = &self.transaction;
        // The next invocation must already know which calls were too slow for this one.
        estate.change_header(Some(header.clone()), |header| header.add_durations(observed)).await?;
        let progress = self.recorder.has_finished_anything();
        // A wait for another apply does not show that the invocation is too short.
        let wasted = u32::from(!self.transaction.turns.has_waited());
        let body = self
            .transaction
            .lease
            .release(|body| {
                body.lease_until = body.lease_until.saturating_add_unsigned(reserved.as_secs());
                body.progressless_attempts =
                    if progress { 0 } else { body.progressless_attempts.saturating_add(wasted) };
            })
            .await?;
        Ok(body.progressless_attempts)
    }

    /// How many consecutive invocations before this one made no progress.
    pub async fn attempts_without_progress(&self) -> u32 {
        self.transaction.lease.body().await.progressless_attempts
    }

    /// Settles the calls of dead transactions on records that no plan has touched since. Makes
    /// requests only if other transactions are on the estate's list.
    pub async fn settle_others(&self, settler: &dyn Settler) {
        self.transaction.settle_others(settler).await;
    }

    /// The unanswered updates and deletes, which may still take effect. The commit waits until they
    /// no longer can, but the caller may wait first. Call this after the providers have ended.
    pub fn unanswered(&self) -> Option<InFlightCalls> {
        let addresses = self.recorder.unanswered_changes();
        if addresses.is_empty() {
            return None;
        }
        let clock = &self.transaction.estate.clock;
        let margin = Duration::from_secs(self.transaction.config.margin.max(0).unsigned_abs());
        let quiet = *self.quiet.get_or_init(|| clock.elapsed() + margin);
        let remaining = quiet.saturating_sub(clock.elapsed());
        Some(InFlightCalls::new(addresses, clock.now(), remaining))
    }

    /// The unanswered creates that another apply could look up. A commit would turn them into
    /// doubts.
    pub fn creates_to_look_up(&self) -> Vec<ResourceInstance> {
        self.recorder.creates_to_look_up()
    }

    /// The interrupted actions of dead transactions that this one finds, up to its commit.
    pub fn cut_off_invocations(&self) -> CutOffInvocations {
        self.transaction.cut_off_invocations()
    }

    /// Ends the transaction, and cleans up expired records. It first waits out any calls that
    /// [`Executing::unanswered`] names. Costs four writes, plus one for each unanswered call and
    /// each move that an earlier transaction left half done.
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn commit(mut self) -> Result<EstateHeader, TransactionError> {
        let estate = self.transaction.estate.clone();
        self.recorder.settle_moves(&self.reading).await;
        if let Some(unanswered) = self.unanswered() {
            unanswered.outlast_without_hooks(&*estate.clock).await;
        }
        self.recorder.end_unanswered_claims().await?;
        let finished = self.transaction.finished_others().await;
        let (outputs, history, ()) = futures::join!(
            Box::pin(self.write_journal()),
            Box::pin(self.record_history(&finished)),
            Box::pin(estate.sweep_transactions()),
        );
        let outputs = outputs?;
        // Write `Done` before leaving the list, so that a reader in between sees that the claims
        // have ended.
        let end = |body: &mut TransactionBody| {
            body.phase = Phase::Done;
            // The run may have to report the result again, however long the apply took.
            body.expires = body.expires.max(estate.clock.seconds() + result::KEPT_FOR);
            RESULT.write(&mut body.unknown, self.result.as_ref());
            impure_inputs::forget(body);
        };
        self.transaction.lease.release(end).await?;
        let record_facts = |header: &mut EstateHeader| {
            if let Some(dialect) = self.dialect {
                header.choose_dialect(dialect);
            }
            if let Some(history) = &history {
                history.record_in(header);
            }
        };
        self.transaction.leave(&finished, record_facts).await?;
        let expiry = self.transaction.config.plan_expiry;
        let header = &self.transaction.header;
        let written = self.recorder.written();
        // Clean up tombstones only if the history was written. Otherwise a deleted instance would
        // have neither a tombstone nor a history entry, and its record would seem to have been
        // lost.
        if history.is_some() {
            estate.sweep(&self.reading, header, &written, expiry).await;
        }
        estate.renew_snapshots(&self.reading, written.len() + outputs, history.as_ref()).await;
        Ok(self.transaction.header)
    }

    /// Writes this attempt's journal. Returns how many outputs the attempt wrote.
    async fn write_journal(&self) -> Result<usize, TransactionError> {
        let transaction = &self.transaction;
        let estate = &transaction.estate;
        let body = transaction.lease.body().await;
        let (entries, outputs) = self.recorder.journal();
        let outputs_written = outputs.len();
        let journal = JournalBody {
            format: FORMAT,
            write_id: WriteId::new(&*estate.random),
            run: body.run.clone(),
            attempt: body.attempt,
            plan: body.plan.clone(),
            principal: transaction.principal.clone(),
            approved_by: body.approved_by.clone(),
            waived: transaction.waived.clone(),
            started: transaction.started,
            ended: estate.clock.seconds(),
            entries,
            outputs,
            unknown: JournalBody::added_fields(
                self.result.as_ref().map(|result| result.succeeded),
                estate.commit.as_ref().and_then(|find| find()),
            ),
        };
        let key = estate.keys.journal(&body.run, body.attempt)?;
        // If the journal exists, this same attempt wrote it earlier.
        estate.put_journal(&key, encode(&key, &journal)?).await?;
        Ok(outputs_written)
    }
}
