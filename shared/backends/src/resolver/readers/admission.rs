//! Decides whether a run may use the estate that it has found for a state.

use super::Wanted;
use crate::pointer::Pointer;
use crate::resolver::access::Boundary;
use crate::resolver::entry::Entry;
use crate::resolver::owners::{Failure, Owners, RecordedEstate};
use crate::resolver::unpublished::Unpublished;
use crate::state_comparison::{has_lineage_of, is_superseded};
use crate::state_content::{StateVersion, has_content, parse};
use crate::terraform::BackendSettings;
use engine_model::record_format::key::EstateName;
use project_settings::paths::normalize;
use project_settings::workspace::estate_of;
use providers::RemoteStateError;

impl Owners {
    /// Notes that the reader uses an estate of the project.
    ///
    /// # Errors
    /// If the estate would have to list the reader, and does not, or its excerpt is outdated.
    pub(crate) async fn admit(
        &self,
        name: &EstateName,
        wanted: &Wanted<'_>,
    ) -> Result<(), Failure> {
        let Some(access) = &self.access else {
            wanted.read.add(name);
            return Ok(());
        };
        let is_closed = access.boundary(name) == Boundary::Closed;
        if is_closed {
            access.require_listing(name, &format!("the estate {name} is protected")).await?;
        } else if let Some(failure) = wanted.failure.filter(|failure| access.is_final(failure)) {
            let reason = format!("{failure}. That state belongs to the estate {name}");
            access.require_listing(name, &reason).await?;
        }
        wanted.read.add(name);
        if is_closed {
            let excerpt = access.excerpt(name).await?.unwrap_or_default();
            if !self.is_current(name, &excerpt).await? {
                return Err(outdated(name).into());
            }
        }
        Ok(())
    }

    /// Fails if a state for which no records were found may belong to a protected estate. Without
    /// a pointer, the reader would otherwise get the outputs from before the migration.
    pub(super) async fn refuse_unpublished(&self, wanted: &Wanted<'_>) -> Result<(), Failure> {
        if self.access.is_none() {
            return Ok(());
        }
        let version = wanted.file.and_then(parse::<StateVersion>);
        let matches = |entry: &Entry| {
            entry.directory.is_some()
                && (self.has_recorded(entry, wanted)
                    || version.as_ref().is_some_and(|version| entry.was_migrated_from(version)))
        };
        let mut has_unknown = false;
        for estate in self.unpublished_matches(&matches).await? {
            match estate {
                Unpublished::Matching(Entry { name, .. }) => {
                    self.admit(&name, wanted).await?;
                    return Err(outdated(&name).into());
                }
                Unpublished::Unknown(entry) => has_unknown |= entry.directory.is_some(),
            }
        }
        if has_unknown && wanted.file.is_some_and(|file| Pointer::find(file).is_none()) {
            return Err("this state may have been migrated to a protected estate".into());
        }
        Ok(())
    }

    /// Whether the estate has recorded the state's backend as its own.
    pub(super) fn has_recorded(&self, entry: &Entry, wanted: &Wanted<'_>) -> bool {
        entry.stands_for(wanted.backend, wanted.workspace, &self.known.working_directory)
    }

    /// Removes the matches that a protected reader cannot believe, because only the header of an
    /// unprotected estate claims the state. If nothing else has the state, a listing confirms one.
    pub(super) async fn retain_trusted(
        &self,
        matches: Vec<RecordedEstate>,
        wanted: &Wanted<'_>,
    ) -> Result<Vec<RecordedEstate>, Failure> {
        let Some(access) = &self.access else { return Ok(matches) };
        let (claimed, trusted): (Vec<RecordedEstate>, Vec<RecordedEstate>) =
            matches.into_iter().partition(|records| {
                access.boundary(&records.entry.name) == Boundary::Untrusted
                    && !self.holds_file(records, wanted)
            });
        if !trusted.is_empty() {
            return Ok(trusted);
        }
        let mut believed = Vec::new();
        for claim in claimed {
            let name = &claim.entry.name;
            let reason = format!(
                "the estate {name} claims this state, but it is not protected, and the backend \
                 does not confirm the claim"
            );
            let listing = access.require_listing(name, &reason).await;
            if let Some(file) = wanted.file.filter(|file| has_content(file)) {
                let header = claim.estate.read_header().await?;
                if !header.is_some_and(|header| {
                    has_lineage_of(&header, file) || is_superseded(&header, file)
                }) {
                    // Any estate can write such a claim, so only a listed one may stop the reader.
                    if listing.is_err() {
                        continue;
                    }
                    return Err(format!(
                        "{reason}: the state has another lineage. If the records of {name} \
                         replace it, run `plumb init -keep-records` for that estate"
                    )
                    .into());
                }
                // Copies share their lineage, so it proves nothing about another backend's state.
                if claim.entry.setting("type").is_some() && !self.has_recorded(&claim.entry, wanted)
                {
                    return Err(format!(
                        "{reason}: {name} has another backend, so it may be a copy. If both are \
                         one state, use the same settings here as in its backend block. Otherwise \
                         migrate this state too, or change it with Terraform"
                    )
                    .into());
                }
            }
            listing?;
            believed.push(claim);
        }
        Ok(believed)
    }

    /// Whether the state is a file in the estate's directory, which the commit defines.
    fn holds_file(&self, matched: &RecordedEstate, Wanted { backend, .. }: &Wanted<'_>) -> bool {
        if backend.kind != BackendSettings::LOCAL {
            return false;
        }
        let path = backend.string("path");
        path.zip(matched.entry.directory.as_deref()).is_some_and(|(path, directory)| {
            normalize(&self.known.working_directory.join(path)).parent() == Some(directory)
        })
    }

    /// Adds the remedy to an error that a missing excerpt may have caused.
    pub(crate) fn explain(&self, error: RemoteStateError) -> RemoteStateError {
        let missing = self.unpublished.names();
        match error {
            RemoteStateError::Read { backend, detail } if !missing.is_empty() => {
                let names: Vec<&str> = missing.iter().map(EstateName::as_str).collect();
                let detail = format!(
                    "{detail}\n\nThese protected estates have not published their outputs yet: {}. \
                     If the state belongs to one, list this estate in its `readers` in \
                     deployment.toml. Then run `plumb -estate=NAME submit -apply BRANCH` for each. \
                     If one no longer runs, run `plumb migrate` once for any protected estate.",
                    names.join(", ")
                );
                RemoteStateError::Read { backend, detail }
            }
            error => error,
        }
    }
}

fn outdated(name: &EstateName) -> String {
    format!(
        "the protected estate {name} has not published its current outputs. Its next run or drift \
         check does that, even without changes: run `plumb -estate={} submit -apply BRANCH`",
        estate_of(name.as_str())
    )
}
