//! Reports whether the functions' uploads work.

use crate::commands::doctor::findings::{Area, Findings};
use run_model::trial::{Probe, Uploads};

const FIX: &str = "Check that the bucket's policy, PermissionsBoundaryArn and the policy of any S3 endpoint in the VPC allow s3:PutObject, s3:GetObject and s3:DeleteObject, and that no proxy changes the requests.";

pub(super) fn check(probes: &[Probe], findings: &mut Findings) {
    if probes.iter().any(|probe| probe.has_records_in_cluster) {
        findings.skip(
            Area::Store,
            "Records in EKS were not checked, because the trial keeps its own in the bucket.",
            "Plan and apply an estate, which names any permission that is missing in EksCluster.",
        );
    }
    let tried: Vec<_> =
        probes.iter().filter_map(|probe| Some((probe.place, probe.uploads.as_ref()?))).collect();
    if tried.is_empty() {
        let message = "Uploads were not checked, because the trial did not reach apply.";
        return findings.skip(Area::Store, message, "See the failure under Trial.");
    }
    let failure = |result: fn(&Uploads) -> &Result<(), String>| {
        tried
            .iter()
            .map(|(location, uploads)| (location, result(uploads).as_ref().err()))
            .find_map(|(location, error)| Some(format!("failed in {location}: {}", error?)))
    };
    match failure(|uploads| &uploads.conditional) {
        Some(failure) => findings.fail(Area::Store, format!("A conditional upload {failure}"), FIX),
        None => findings.pass(Area::Store, "Conditional uploads work, and stale ones are refused."),
    }
    match failure(|uploads| &uploads.streamed) {
        Some(failure) => findings.fail(Area::Store, format!("A streamed upload {failure}"), FIX),
        None if tried.iter().all(|(_, uploads)| uploads.sends_checksums) => {
            findings.pass(Area::Store, "An upload with a checksum was read back unchanged.");
        }
        None => findings.skip(
            Area::Store,
            "Checksums were not checked, because the functions send none to a custom S3 endpoint. An upload without one was read back unchanged.",
            "On AWS, remove AWS_ENDPOINT_URL from the functions.",
        ),
    }
}
