//! The error for a bucket whose region is not set.

use super::commands::Commands;
use super::settings::S3Settings;
use crate::StoreError;
use crate::contract::Remedy;
use crate::service_refusal::{RefusalCause, ServiceRefusal};

/// The error for a connection that has no region to sign requests for.
pub(crate) fn no_region(settings: &S3Settings) -> StoreError {
    StoreError::Refused(Box::new(ServiceRefusal {
        location: settings.location(),
        operation: "Connecting".to_owned(),
        cause: RefusalCause::NoRegion,
        remedy: no_region_remedy(&Commands::for_settings(settings)),
        said: None,
        source: None,
    }))
}

pub(super) fn no_region_remedy(commands: &Commands) -> Remedy {
    Remedy::command(
        "Set the bucket's region in the store's configuration, or set AWS_REGION. This command shows the region.",
        format!("{} --region us-east-1", commands.s3api("get-bucket-location", "")),
    )
}
