//! The resources that a step uses: stores, keys, secrets and provider packages, on AWS or under
//! `plumb serve`.

mod artifact_cache;
mod aws_profiles;
pub mod built_in;
pub mod checkout_folder;
pub mod child_environment;
mod concurrency;
mod estate_access;
pub mod estate_inputs;
mod estate_stores;
pub mod function;
mod google_federation;
pub mod invocation_cache;
pub mod local;
mod mirror_error;
pub mod mirrored_archive;
mod output_access;
pub mod package_parts;
pub mod path_lock;
mod preview_mirror;
pub mod provider_cache;
pub mod provider_mirror;
pub mod provider_sources;
mod real_path;
pub mod stack_region;
pub mod step_disk;
pub mod step_folder;
pub mod tools;
pub mod trial;
