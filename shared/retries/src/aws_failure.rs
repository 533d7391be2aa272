//! The log line for a request to AWS that has failed.

/// A request to AWS that has failed. It has no room for the service's message, which may quote the
/// request.
#[derive(Debug)]
pub struct AwsFailure<'a> {
    /// The IAM action, such as `s3:PutObject`.
    pub action: &'a str,
    /// The ARN or name that the request was for.
    pub resource: Option<&'a str>,
    /// The service's error code, such as `AccessDenied`.
    pub code: Option<&'a str>,
    /// The ID that CloudTrail and AWS support know the request by.
    pub request_id: Option<&'a str>,
}

impl AwsFailure<'_> {
    /// This is no warning, because some callers expect a denial. The others log its effect.
    pub fn log(&self) {
        tracing::info!(
            action = self.action,
            resource = self.resource,
            aws_code = self.code,
            aws_request_id = self.request_id,
            "a request to AWS failed"
        );
    }
}
