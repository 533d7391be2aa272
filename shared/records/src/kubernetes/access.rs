//! Queries the Kubernetes authorizer about this identity's permissions.

use std::time::Duration;

use k8s_openapi::api::authorization::v1::{
    ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec,
};
use kube::Api;
use kube::api::PostParams;

use super::Cluster;
use super::response::{Failure, answer};

/// A permission to check. An empty namespace means the whole cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct AccessRequest<'a> {
    pub(super) verb: &'a str,
    pub(super) group: &'a str,
    pub(super) resource: &'a str,
    pub(super) name: &'a str,
    pub(super) namespace: &'a str,
}

/// The authorizer's decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Review {
    pub(super) allowed: bool,
    pub(super) reason: String,
}

/// Checks a permission with a SelfSubjectAccessReview, which every authenticated identity may
/// create.
pub(super) async fn review(
    cluster: &Cluster,
    request: AccessRequest<'_>,
    time_out: Duration,
) -> Result<Review, Failure> {
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let review = SelfSubjectAccessReview {
        spec: SelfSubjectAccessReviewSpec {
            resource_attributes: Some(ResourceAttributes {
                verb: text(request.verb),
                group: text(request.group),
                resource: text(request.resource),
                name: text(request.name),
                namespace: text(request.namespace),
                ..Default::default()
            }),
            ..Default::default()
        },
        ..Default::default()
    };
    let api = Api::all(cluster.client.clone());
    let answered: SelfSubjectAccessReview =
        answer(time_out, api.create(&PostParams::default(), &review)).await?;
    let status = answered.status.unwrap_or_default();
    let reason = status.reason.or(status.evaluation_error).unwrap_or_default();
    Ok(Review { allowed: status.allowed && status.denied != Some(true), reason })
}
