//! Holds a plan that destroys an object which another estate manages, warns if a plan imports one,
//! and shows objects that move between estates.
//!
//! The other estates' lists of resources (catalogs) are untrusted, so they can only add a reason to
//! ask a person.

use crate::order::settings::has_records;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use futures::future::join_all;
use run_model::deployment::{self, Deployment};
use run_model::hold::HoldReason;
use run_model::reference::EstateReference;
use run_model::source::Commit;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::catalog::{ObjectIdentity, PlannedImport, PlannedImports, Removal, Transfers};
use run_store::summary::ReadBudget;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{ResourceInstance, ResourceMode};
use views::product::COMMAND;
use views::run_report::{Message, StepReport};
use views::short_hash;

/// The most objects that one message lists.
const LISTED: usize = 20;
/// The most estates without a catalog whose records one comparison looks for.
const MAX_LISTINGS: usize = 100;

/// How another estate is involved in a change, the most dangerous first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Overlap {
    DestroysRecorded,
    DestroysImported,
    ImportsDestroyed,
    ImportsRecorded,
    MovesIn,
    MovesOut,
}

impl Overlap {
    fn title(self) -> &'static str {
        match self {
            Overlap::DestroysRecorded => {
                "Warning: This plan destroys objects that another estate records"
            }
            Overlap::DestroysImported => {
                "Warning: This plan destroys objects that another estate imports"
            }
            Overlap::ImportsDestroyed => {
                "Warning: This plan imports objects that another estate destroys"
            }
            Overlap::ImportsRecorded => {
                "Warning: This plan imports objects that another estate records"
            }
            Overlap::MovesIn => "This commit moves objects here from another estate",
            Overlap::MovesOut => "This commit moves objects to another estate",
        }
    }

    /// Describes in a few words how the estate `other` is involved with an object. If `other`
    /// imports the object in a plan of a different commit, `plan` is a phrase that names that plan.
    fn describe(self, other: &str, plan: Option<String>) -> String {
        match self {
            Overlap::DestroysRecorded | Overlap::ImportsRecorded => {
                format!("also recorded by {other}")
            }
            Overlap::DestroysImported => {
                format!("{} imports it into {other}", plan.as_deref().unwrap_or("this commit"))
            }
            Overlap::ImportsDestroyed => format!("this commit destroys it in {other}"),
            Overlap::MovesIn => format!("moves from {other}"),
            Overlap::MovesOut => format!("moves to {other}"),
        }
    }

    fn advice(self) -> &'static str {
        match self {
            Overlap::DestroysRecorded | Overlap::DestroysImported => {
                "To keep an object for the other estate, replace its resource block here with a `removed` block that sets \
                 `destroy = false`."
            }
            Overlap::ImportsDestroyed => {
                "To move an object instead, give it a `removed` block that sets `destroy = false` in the other estate."
            }
            Overlap::ImportsRecorded => {
                "Two estates that manage one object undo each other's changes, and either can destroy it. Unless this change \
                 already does so, give it a `removed` block that sets `destroy = false` in the other estate."
            }
            Overlap::MovesIn | Overlap::MovesOut => {
                "The objects are kept. The move is complete when both estates have applied this commit."
            }
        }
    }
}

/// A planned change that imports, destroys or forgets an object with a globally unique name, by
/// which other estates can recognize it.
struct Transfer<'p> {
    change: &'p ResourceInstanceChange,
    object: ObjectIdentity,
    /// Whether the change destroys or forgets the object. `None` if it imports the object.
    removal: Option<Removal>,
}

impl<'p> Transfer<'p> {
    fn from_change(plan: &Plan, change: &'p ResourceInstanceChange) -> Option<Transfer<'p>> {
        let address = &change.address;
        let resource = &change.address.resource;
        let removal = match change.action {
            _ if resource.mode != ResourceMode::Managed => return None,
            Action::Delete | Action::DeleteThenCreate | Action::CreateThenDelete => {
                Some(Removal::Destroy)
            }
            Action::Forget => Some(Removal::Forget),
            Action::Create if change.forgets_replaced() => Some(Removal::Forget),
            _ if plan.imports.contains_key(address) => None,
            _ => return None,
        };
        let identity = plan
            .refreshed
            .get(address)
            .and_then(|instance| match &change.deposed {
                Some(key) => instance.deposed.get(key),
                None => instance.current.as_ref(),
            })
            .and_then(|object| object.identity.as_ref());
        let object = ObjectIdentity::from_object(&resource.ty, &change.before, identity)?;
        Some(Transfer { change, object, removal })
    }
}

/// Another estate, and the address of a resource instance in it. The address is untrusted text.
type Other = (EstateReference, String);

/// The objects that a plan imports or removes and that other estates also record, import or remove.
#[derive(Default)]
pub(super) struct Ownership<'p> {
    /// The plan's changes that involve another estate, by kind of conflict. Each comes with a
    /// phrase such as "also recorded by estate X".
    overlaps: BTreeMap<Overlap, Vec<(&'p ResourceInstanceChange, String)>>,
    has_unnamed_estate: bool,
    needs_person: bool,
    /// The estates that may record an object which the plan destroys, but have no catalog to show
    /// that. `None` stands for one that the plan may not name.
    unknown_estates: Vec<Option<EstateReference>>,
    /// Why some estates were not compared.
    problem: Option<String>,
}

impl<'p> Ownership<'p> {
    /// Compares a plan with the other estates. This costs no request unless the plan imports,
    /// destroys or forgets an object that can be identified.
    ///
    /// # Errors
    /// On a transient failure.
    pub(super) async fn check(step: &Step<'_>, plan: &'p Plan) -> Result<Ownership<'p>, StepError> {
        let transfers: Vec<_> = plan
            .changes
            .resources
            .iter()
            .filter_map(|change| Transfer::from_change(plan, change))
            .collect();
        let mut ownership = Ownership::default();
        if !transfers.is_empty()
            && let Err(error) = ownership.compare(step, &transfers).await
        {
            if error.is_retryable() {
                return Err(error);
            }
            ownership.problem = Some(error.to_string());
        }
        let destroys = transfers.iter().any(|transfer| transfer.removal == Some(Removal::Destroy));
        ownership.needs_person |= destroys && ownership.problem.is_some();
        ownership.needs_person |= !ownership.unknown_estates.is_empty();
        Ok(ownership)
    }

    /// Why the plan needs a person, if it does.
    pub(super) fn hold(&self) -> Option<HoldReason> {
        self.needs_person.then_some(HoldReason::DestroysShared)
    }

    async fn compare(
        &mut self,
        step: &Step<'_>,
        own_transfers: &[Transfer<'p>],
    ) -> Result<(), StepError> {
        let estate = &step.run.estate;
        let origin = step.origin()?;
        let deployment = step.environment.deployment().await?;
        // The plans of one commit are compared to detect objects that move between estates. Leave
        // out a run with plan options, such as a destroy, because its changes are not the ones that
        // the commit describes.
        let commit = if origin.options.is_empty() { origin.commit.as_ref() } else { None };
        let commit_transfers = commit.map(|commit| Transfers::for_commit(&step.states, commit));
        let (imports, removals) = split(own_transfers);
        let planned = planned_imports(step, &deployment, commit, &imports, &removals).await?;
        let importers = match &commit_transfers {
            Some(transfers) => exchange(transfers, estate, imports, removals).await?,
            None => BTreeMap::new(),
        };
        let owners = self.owners(step, &deployment, own_transfers).await?;
        let mut removals = BTreeMap::new();
        let mut nameable = BTreeMap::new();
        for Transfer { change, object, removal } in own_transfers {
            let mut overlaps = Vec::new();
            for owner in owners.get(object).into_iter().flatten() {
                if let (None, Some(transfers)) = (removal, &commit_transfers)
                    && !removals.contains_key(&owner.0)
                {
                    removals.insert(&owner.0, transfers.removals(&owner.0).await?);
                }
                let overlap =
                    match (removal, removals.get(&owner.0).and_then(|removed| removed.get(object)))
                    {
                        (Some(Removal::Forget), _) => continue,
                        (Some(Removal::Destroy), _) => Overlap::DestroysRecorded,
                        (None, None) => Overlap::ImportsRecorded,
                        (None, Some(Removal::Destroy)) => Overlap::ImportsDestroyed,
                        (None, Some(Removal::Forget)) => Overlap::MovesIn,
                    };
                overlaps.push((overlap, owner, None));
            }
            for importer in importers.get(object).into_iter().flatten() {
                match removal {
                    Some(Removal::Forget) => overlaps.push((Overlap::MovesOut, importer, None)),
                    // Skip an importing estate that is already in `overlaps`. It has applied its
                    // import, so it was reported above as managing the object.
                    Some(Removal::Destroy)
                        if overlaps.iter().all(|(_, other, _)| other.0 != importer.0) =>
                    {
                        overlaps.push((Overlap::DestroysImported, importer, None));
                    }
                    Some(Removal::Destroy) | None => {}
                }
            }
            for (importer, plan) in planned.get(object).into_iter().flatten() {
                if *removal == Some(Removal::Destroy)
                    && overlaps.iter().all(|(_, other, _)| other.0 != importer.0)
                {
                    overlaps.push((Overlap::DestroysImported, importer, Some(plan)));
                }
            }
            self.needs_person |= *removal == Some(Removal::Destroy) && !overlaps.is_empty();
            for (overlap, (other, address), plan) in overlaps {
                let is_named =
                    *nameable.entry(other).or_insert_with(|| may_name(&deployment, estate, other));
                self.has_unnamed_estate |= !is_named;
                let name = match address.parse::<ResourceInstance>() {
                    _ if !is_named => "another estate".to_owned(),
                    Ok(address) => format!("estate {} as {address}", other.0),
                    Err(_) => format!("estate {}", other.0),
                };
                let plan = plan.map(|plan| {
                    if is_named { describe_plan(plan) } else { "a recent plan".to_owned() }
                });
                let description = overlap.describe(&name, plan);
                self.overlaps.entry(overlap).or_default().push((*change, description));
            }
        }
        Ok(())
    }

    /// For each object that the plan imports or destroys, finds the resource instances in other
    /// estates that manage the same object.
    async fn owners(
        &mut self,
        step: &Step<'_>,
        deployment: &Deployment,
        own_transfers: &[Transfer<'_>],
    ) -> Result<BTreeMap<ObjectIdentity, Vec<Other>>, StepError> {
        let objects: BTreeSet<&ObjectIdentity> = own_transfers
            .iter()
            .filter(|transfer| transfer.removal != Some(Removal::Forget))
            .map(|transfer| &transfer.object)
            .collect();
        let others: Vec<EstateReference> = deployment
            .estates
            .keys()
            .filter_map(|name| name.clone().try_into().ok())
            .filter(|estate| *estate != step.run.estate)
            .collect();
        let mut owners = BTreeMap::<_, Vec<_>>::new();
        if objects.is_empty() || others.is_empty() {
            return Ok(owners);
        }
        let budget = ReadBudget::for_request(&*step.environment.clock);
        let ownership = step.states.owners(&others, &objects, &budget).await?;
        let left_out = ownership.coverage.loading + ownership.coverage.skipped;
        self.problem =
            (left_out > 0).then(|| format!("the limit on requests left out {left_out} of them"));
        if own_transfers.iter().any(|transfer| transfer.removal == Some(Removal::Destroy)) {
            self.unknown_estates = unknown_estates(step, deployment, ownership.unpublished).await;
        }
        for (estate, names) in ownership.resources {
            if let Some(object) = names.object {
                owners.entry(object).or_default().push((estate, names.address));
            }
        }
        Ok(owners)
    }

    /// Appends the warnings about other estates to a plan's text and to its report. Each affected
    /// change also gets the warning at the start of its `reason`, because pages and comments show
    /// dangerous changes with their reasons first.
    pub(super) fn add_to(self, text: &mut String, part: &mut StepReport) {
        let mut messages = Vec::new();
        let mut reasons = BTreeMap::new();
        for (overlap, changes) in &self.overlaps {
            let mut message = format!("{}\n\n", overlap.title());
            for (position, (change, description)) in changes.iter().enumerate() {
                let deposed = change.deposed.as_ref().map(ToString::to_string);
                reasons.entry((change.address.to_string(), deposed)).or_insert(description);
                if position < LISTED {
                    message.push_str(&format!("  {}: {description}\n", change.address));
                }
            }
            if changes.len() > LISTED {
                message.push_str(&format!("  and {} more\n", changes.len() - LISTED));
            }
            messages.push(format!("{message}\n{}\n", overlap.advice()));
        }
        let search = format!("`{COMMAND} search` with the object's ARN or ID");
        if self.has_unnamed_estate
            && let Some(last) = messages.last_mut()
        {
            last.push_str(&format!(
                "\nAn estate is named only if every reader of this plan may read it. To find it, run {search}.\n"
            ));
        }
        messages.extend(self.problem.as_ref().map(|problem| {
            format!(
                "Warning: This plan was not compared with all other estates\n\nAnother estate may record an object that this plan \
                 imports or destroys: {problem}. To find out, run {search}.\n"
            )
        }));
        if !self.unknown_estates.is_empty() {
            messages.push(unknown_estates_warning(&self.unknown_estates));
        }
        for change in part.plan.iter_mut().flat_map(|plan| &mut plan.changes) {
            if let Some(first) = reasons.get(&(change.address.clone(), change.deposed.clone())) {
                let others =
                    change.reason.as_ref().map(|reason| format!("; {reason}")).unwrap_or_default();
                change.reason = Some(format!("{first}{others}"));
            }
        }
        for message in messages {
            text.push_str(&format!("\n{message}"));
            part.messages.push(Message { error: false, text: message });
        }
    }
}

/// Those of the estates without a catalog that may have records.
async fn unknown_estates(
    step: &Step<'_>,
    deployment: &Deployment,
    unpublished: Vec<EstateReference>,
) -> Vec<Option<EstateReference>> {
    let mut lookups = Vec::new();
    for (index, estate) in unpublished.into_iter().enumerate() {
        lookups.push(async move {
            let is_unknown = index >= MAX_LISTINGS
                || has_records(step.environment, deployment, &estate).await.unwrap_or_else(|error| {
                    tracing::warn!(%error, estate = %estate.0, "cannot list the estate's records");
                    true
                });
            is_unknown.then(|| may_name(deployment, &step.run.estate, &estate).then_some(estate))
        });
    }
    join_all(lookups).await.into_iter().flatten().collect()
}

fn unknown_estates_warning(estates: &[Option<EstateReference>]) -> String {
    let mut message = "Warning: This plan destroys objects that another estate may record\n\n\
                       No run has listed the objects of these estates:\n"
        .to_owned();
    let named: Vec<_> = estates.iter().flatten().take(LISTED).collect();
    for estate in &named {
        message.push_str(&format!("  {}\n", estate.0));
    }
    if estates.len() > named.len() {
        message.push_str(&format!("  {} not named here\n", estates.len() - named.len()));
    }
    message
        + &format!(
            "\nSuch plans need an approval until each of them has had a run, such as \
             `{COMMAND} -estate=NAME submit -drift` or an upload, or is removed from deployment.toml.\n"
        )
}

/// The addresses of the objects that a plan imports.
type Imports = BTreeMap<ObjectIdentity, String>;
type Removals = BTreeMap<ObjectIdentity, Removal>;

fn split(own_transfers: &[Transfer<'_>]) -> (Imports, Removals) {
    let mut imports = BTreeMap::new();
    let mut removals = BTreeMap::new();
    for Transfer { change, object, removal } in own_transfers {
        match removal {
            Some(removal) => removals.extend([(object.clone(), *removal)]),
            None => imports.extend([(object.clone(), change.address.to_string())]),
        }
    }
    (imports, removals)
}

/// Stores which objects this plan imports, so that other estates' plans of any commit are held if
/// they destroy them. Returns the objects that other estates have recently planned to import.
async fn planned_imports(
    step: &Step<'_>,
    deployment: &Deployment,
    commit: Option<&Commit>,
    imports: &Imports,
    removals: &Removals,
) -> Result<BTreeMap<ObjectIdentity, Vec<(Other, PlannedImport)>>, StepError> {
    let estate = &step.run.estate;
    // If this plan destroys or forgets an object, delete the note that this estate plans to import
    // it. A plan-only run deletes no notes, because its pull request may never be merged.
    let is_deployed = !step.state.kind().is_preview();
    let removes = |object: &ObjectIdentity| is_deployed && removals.contains_key(object);
    let recent = PlannedImports::exchange(&step.states, estate, commit, imports, removes).await?;
    let mut planned = BTreeMap::<_, Vec<_>>::new();
    for (other, object, import) in recent.all() {
        if other != *estate && deployment.estates.contains_key(other.0.as_str()) {
            planned.entry(object).or_default().push(((other, import.address.clone()), import));
        }
    }
    Ok(planned)
}

fn describe_plan(import: &PlannedImport) -> String {
    match import.pull_request {
        Some(number) => format!("a plan of pull request {number}"),
        None => format!("a plan of commit {}", short_hash(&import.sha)),
    }
}

/// Stores this plan's imports and removals under its commit, for the other estates' plans of the
/// same commit to read. Returns the imports that those plans have stored, by object.
async fn exchange(
    transfers: &Transfers<'_>,
    estate: &EstateReference,
    imports: Imports,
    removals: Removals,
) -> Result<BTreeMap<ObjectIdentity, Vec<Other>>, StepError> {
    transfers.record(estate, imports, removals).await?;
    let mut importers = BTreeMap::<_, Vec<_>>::new();
    for (other, objects) in
        transfers.imports().await?.into_iter().filter(|import| import.0 != *estate)
    {
        for (object, address) in objects {
            importers.entry(object).or_default().push((other.clone(), address));
        }
    }
    Ok(importers)
}

/// Whether the plans of `own_estate` may mention the estate `other`: everyone who can read those
/// plans must be allowed to read `other` too. That includes the readers of the repository of
/// `own_estate`, who see the plans in comments.
fn may_name(
    deployment: &Deployment,
    own_estate: &EstateReference,
    other: &EstateReference,
) -> bool {
    let repository = |estate: &EstateReference| {
        deployment.estates.get(estate.0.as_str()).and_then(|table| table.repository.as_ref())
    };
    let read = deployment::Action::Read;
    let mut readers =
        deployment.principals.values().filter(|principal| principal.may(read, &own_estate.0));
    repository(own_estate).is_none_or(|own_repository| repository(other) == Some(own_repository))
        && readers.all(|reader| reader.may(read, &other.0))
}
