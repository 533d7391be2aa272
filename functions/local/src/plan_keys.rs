//! Finds the key that authenticates plans: in AWS KMS, in a shared store, or in a file.

use crate::failure::Failure;
use crate::project::LocatedProject;
use crate::session::Session;
use async_trait::async_trait;
use backends::signing::key_file;
use backends::signing::kms_key::KmsKey;
use backends::signing::plan_key::PlanKey;
use backends::terraform::BackendSettings;
use engine_model::saved_plan::{HmacKey, PlanDigest, PlanSignature, PlanVerifier, SigningError};
use engine_model::verdict::{RejectCode, Stage, Verdict};
use engine_transaction::estate::{Estate, EstateError};
use language::diagnostics::Diagnostic;
use project_settings::StoreTable;
use records::Opening;
use std::path::{Path, PathBuf};
use values::remedy::{PLUMB, Remedy};

const SUMMARY: &str = "Failed to load the plan signing key";

/// The keys that a saved plan is verified with.
pub(crate) struct VerificationKeys {
    keys: Vec<PlanKey>,
    home: KeyHome,
}

/// Where this job looks for the key.
enum KeyHome {
    Kms(String),
    /// A shared store. `denial` is the error if access to its key was denied.
    Store {
        location: String,
        denial: Option<String>,
    },
    File(PathBuf),
}

/// The key to sign a new plan with. It is created on first use.
///
/// # Errors
/// If it cannot be read or created.
pub(crate) async fn for_signing(session: &Session) -> Result<PlanKey, Failure> {
    let project = session.project()?;
    if let Some(name) = &project.project.plans.hmac_key {
        return Ok(kms_key(session, &project, name).await);
    }
    let path = file_path(session).await?;
    if let Some(estate) = shared_estate(session).await? {
        match estate.ensure_plan_key().await {
            Ok(key) => return Ok(PlanKey::File(key)),
            // A job with read-only access can still plan, with a local key.
            Err(EstateError::Store(error)) if error.is_denial() => {
                // Without the flag, `init` does not create an estate that has a shared backend.
                let init = match estate.read_header().await {
                    Ok(None) if session.estate_backend()?.kind != BackendSettings::LOCAL => {
                        Remedy::InitAsNew.to_string()
                    }
                    _ => format!("{PLUMB} init"),
                };
                let detail = format!(
                    "The plan key in {} cannot be read or created: {error}.\n\nThe plan is signed with the key in {} instead. To apply plans in another job, run `{init}` once with credentials that may write the store, or set plans.hmac_key in plumb.toml to a KMS key.",
                    estate.location(),
                    path.display()
                );
                session.reporter.report([Diagnostic::warning(
                    "The plan can be applied only in this directory",
                    detail,
                )]);
            }
            Err(error) => return Err(store_failure(&estate, &error)),
        }
    }
    let key = open_file(session, &path);
    session.directory.ignore_store();
    key.map(PlanKey::File)
}

/// A key that is never stored, for a plan that must not be applied.
pub(crate) fn disposable(session: &Session) -> PlanKey {
    let mut bytes = [0; 32];
    session.random.fill(&mut bytes);
    PlanKey::File(HmacKey::new(bytes))
}

/// The keys to verify a plan with. None is created.
///
/// # Errors
/// If one exists and cannot be read.
pub(crate) async fn for_verifying(session: &Session) -> Result<VerificationKeys, Failure> {
    let project = session.project()?;
    if let Some(name) = &project.project.plans.hmac_key {
        let keys = vec![kms_key(session, &project, name).await];
        return Ok(VerificationKeys { keys, home: KeyHome::Kms(name.clone()) });
    }
    let path = file_path(session).await?;
    let mut keys = Vec::new();
    // Even with a shared store, a local key may have signed older plans or those of a read-only
    // job.
    if path.symlink_metadata().is_ok() {
        keys.push(PlanKey::File(open_file(session, &path)?));
    }
    let Some(estate) = shared_estate(session).await? else {
        return Ok(VerificationKeys { keys, home: KeyHome::File(path) });
    };
    let mut denial = None;
    match estate.plan_key().await {
        Ok(key) => keys.extend(key.map(PlanKey::File)),
        Err(EstateError::Store(error)) if error.is_denial() => denial = Some(error.to_string()),
        Err(error) => return Err(store_failure(&estate, &error)),
    }
    Ok(VerificationKeys { keys, home: KeyHome::Store { location: estate.location(), denial } })
}

/// Creates the key in a shared store before the first plan, whose job may have read-only access.
///
/// # Errors
/// If the store fails. Denied access is not an error.
pub(crate) async fn prepare(session: &Session) -> Result<(), Failure> {
    let project = session.project()?;
    if project.project.plans.hmac_key.is_some() {
        return Ok(());
    }
    let Some(estate) = shared_estate(session).await? else { return Ok(()) };
    // Creating the estate has checked that the store may hold a secret.
    let create = async {
        if estate.read_header().await?.is_some() {
            estate.ensure_plan_key().await?;
        }
        Ok(())
    };
    match create.await {
        Err(EstateError::Store(error)) if error.is_denial() => Ok(()),
        created => created.map_err(|error| store_failure(&estate, &error)),
    }
}

async fn kms_key(session: &Session, project: &LocatedProject, name: &str) -> PlanKey {
    let profile = match &project.project.store {
        StoreTable::S3(table) => table.profile.as_deref(),
        _ => None,
    };
    PlanKey::Kms(KmsKey::of(&session.store_environment().aws(profile).await, name))
}

/// The estate, if its records are in a bucket or a cluster.
async fn shared_estate(session: &Session) -> Result<Option<Estate>, Failure> {
    let location = session.locate(&session.workspace).await?.location;
    if location.directory().is_some() {
        return Ok(None);
    }
    Ok(session.open(&location, Opening::Create).await?.map(|(estate, _)| estate))
}

fn store_failure(estate: &Estate, error: &EstateError) -> Failure {
    let detail = format!(
        "{}\n\nPlans are authenticated with the record `key` of the estate {} in {}. To use a KMS key instead, set plans.hmac_key in plumb.toml.",
        backends::error::sentence(&error.to_string()),
        estate.name(),
        estate.location()
    );
    Failure::error(SUMMARY, detail)
}

async fn file_path(session: &Session) -> Result<PathBuf, Failure> {
    let store = session.locate(&session.workspace).await?.location.directory();
    Ok(store.unwrap_or_else(|| session.directory.store()).join("key"))
}

fn open_file(session: &Session, path: &Path) -> Result<HmacKey, Failure> {
    key_file::open(path, &*session.random)
        .map_err(|error| Failure::error(SUMMARY, format!("{error}.")))
}

#[async_trait]
impl PlanVerifier for VerificationKeys {
    async fn verify(
        &self,
        digest: &PlanDigest,
        signature: &PlanSignature,
    ) -> Result<bool, SigningError> {
        for key in &self.keys {
            if key.verify(digest, signature).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn missing_key(&self, signature: &PlanSignature) -> Option<Verdict> {
        let is_signer = |key: &PlanKey| match key {
            PlanKey::File(key) => key.fingerprint() == signature.key,
            PlanKey::Kms(_) => false,
        };
        // The key's name comes from an unverified plan, so show it only if it is short and plain.
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b":/_-".contains(&byte);
        let signing_key = &signature.key;
        if self.keys.iter().any(is_signer)
            || signing_key.len() > 200
            || !signing_key.bytes().all(plain)
        {
            return None;
        }
        let by_kms =
            signing_key.len() != 16 || !signing_key.bytes().all(|byte| byte.is_ascii_hexdigit());
        let (problem, remedy) = match (&self.home, by_kms) {
            (KeyHome::Kms(name), true) if name == signing_key => return None,
            (KeyHome::Kms(name), _) => (
                format!("that key does not match plans.hmac_key, which is {name} here"),
                "set the same plans.hmac_key in the job that plans and in the job that applies, then make a new plan".to_owned(),
            ),
            (_, true) => (
                "plans.hmac_key is not set here".to_owned(),
                "set plans.hmac_key in plumb.toml to the KMS key that your plans are signed with".to_owned(),
            ),
            (KeyHome::Store { location, denial: Some(denial) }, false) => (
                format!("the plan key in {location} cannot be read: {denial}"),
                "allow this job to read the estate's record `key`, or set plans.hmac_key in plumb.toml to a KMS key and make a new plan".to_owned(),
            ),
            (KeyHome::Store { location, denial: None }, false) => (
                format!("that is not the plan key of this estate in {location}"),
                format!("apply the plan in the directory where it was made, which has that key in .plumb/key. For new plans, run `{PLUMB} init` once with credentials that may write the store, or set plans.hmac_key in plumb.toml to a KMS key"),
            ),
            (KeyHome::File(path), false) => (
                format!("the key file {} does not hold that key", path.display()),
                "apply the plan in the directory where it was made, or plan again if it was made before the state was migrated. To plan in one job and apply in another, keep the records in a shared store ([store.s3] or [store.kubernetes] in plumb.toml), which then holds the key too, or set plans.hmac_key to a KMS key".to_owned(),
            ),
        };
        let message = format!("the plan was signed with the key {signing_key}, but {problem}");
        Some(Verdict::reject(Stage::Authenticity, RejectCode::Unauthentic, message).remedy(remedy))
    }
}
