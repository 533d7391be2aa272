//! Reads one API call from a CloudTrail record. Parameters may be secret, so only their digests
//! leave this file.

use super::identifier::{Digest, Identifier, Scope};
use super::own_sessions::Session;
use jiff::Timestamp;
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};

/// The most strings of a request, and of a response, that are looked up. `CreateTags` accepts 1 000
/// resources.
const MAX_STRINGS: usize = 2_000;
/// The most top-level strings of a request that are also looked up in pairs.
const MAX_PAIRED_STRINGS: usize = 16;
const MAX_PRINCIPAL_LENGTH: usize = 256;
const MAX_NAME_LENGTH: usize = 100;
/// Older records have no `readOnly` field.
const READING_VERBS: [&str; 6] = ["BatchGet", "Describe", "Get", "Head", "List", "Lookup"];
const IGNORED_SERVICES: [&str; 2] = ["signin", "sts"];
/// Frequent calls that name a managed object without changing it.
const IGNORED_CALLS: [(&str, &[&str]); 12] = [
    ("cloudfront", &["CreateInvalidation"]),
    ("codebuild", &["StartBuild", "StopBuild"]),
    ("cognito-idp", &["AdminInitiateAuth", "InitiateAuth", "RespondToAuthChallenge"]),
    (
        "ec2",
        &[
            "CreateFleet",
            "CreateNetworkInterface",
            "CreateSnapshot",
            "CreateSnapshots",
            "RunInstances",
        ],
    ),
    ("ecr", &["CompleteLayerUpload", "InitiateLayerUpload", "PutImage", "UploadLayerPart"]),
    ("ecs", &["RunTask", "StopTask", "SubmitContainerStateChange", "SubmitTaskStateChange"]),
    ("kms", &["CreateGrant", "Decrypt", "Encrypt", "GenerateDataKey", "RetireGrant"]),
    ("logs", &["CreateLogStream", "PutLogEvents", "StartQuery", "StopQuery"]),
    ("rds", &["CreateDBClusterSnapshot", "CreateDBSnapshot"]),
    ("sqs", &["PurgeQueue"]),
    (
        "ssm",
        &[
            "PutComplianceItems",
            "PutInventory",
            "SendCommand",
            "StartSession",
            "UpdateInstanceAssociationStatus",
            "UpdateInstanceInformation",
        ],
    ),
    ("states", &["SendTaskFailure", "SendTaskSuccess", "StartExecution"]),
];
/// The JSON keys that EC2 wraps its top-level request parameters in.
const WRAPPERS: [&str; 3] = ["instancesSet", "items", "resourcesSet"];

/// How a call refers to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reference {
    /// The call names the object in its response or in a nested parameter, or the object belongs to
    /// another service. The call has probably not changed the object.
    Mention,
    /// The call acts on the object, or on the object's parent.
    Subject,
    /// The call names both the object and its parent, as for an inline policy of a role.
    NamedPart,
}

/// Why a CloudTrail event is not matched against the estates' resources.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skipped {
    Malformed,
    /// The call failed, or changes nothing.
    Ignored,
}

/// A successful AWS API call, reported by CloudTrail, that may have changed something.
#[derive(Clone, Debug)]
pub struct Call {
    /// Identifies the call. It is the same for every delivery of the CloudTrail record.
    pub id: Digest,
    /// The record's ID in CloudTrail.
    pub event: Option<String>,
    pub principal: String,
    /// `SERVICE:OPERATION`.
    pub name: String,
    /// In seconds since the epoch.
    pub(super) time: i64,
    pub session: Option<Session>,
    pub references: BTreeMap<Digest, Reference>,
}

impl Call {
    /// Reads a CloudTrail record, which may be the `detail` of an EventBridge event.
    pub fn parse(event: &Value) -> Result<Call, Skipped> {
        let record = event.get("detail").unwrap_or(event);
        let field = |name: &str| record[name].as_str().ok_or(Skipped::Malformed);
        let source = field("eventSource")?;
        let operation = field("eventName")?;
        let time: Timestamp = field("eventTime")?.parse().map_err(|_| Skipped::Malformed)?;
        let service = match source.split('.').next().unwrap_or(source) {
            "amazonmq" => "mq",
            "monitoring" => "cloudwatch",
            service => service,
        };
        if changes_nothing(record, service, operation) {
            return Err(Skipped::Ignored);
        }
        let identity = &record["userIdentity"];
        let account =
            first_text([&record["recipientAccountId"], &event["account"], &identity["accountId"]]);
        let region = first_text([&record["awsRegion"], &event["region"]]);
        let principal =
            first_text(["arn", "invokedBy", "principalId", "type"].map(|field| &identity[field]));
        let account = account.unwrap_or_default();
        let region = region.unwrap_or_default();
        Ok(Call {
            id: Digest::from_parts(&[&record.to_string()]),
            event: record["eventID"].as_str().map(|id| printable(id, MAX_NAME_LENGTH)),
            principal: printable(principal.unwrap_or("unknown"), MAX_PRINCIPAL_LENGTH),
            name: printable(&format!("{service}:{operation}"), MAX_NAME_LENGTH),
            time: time.as_second(),
            session: Session::from_identity(identity),
            references: references(record, Scope { service, account, region }),
        })
    }
}

fn changes_nothing(record: &Value, service: &str, operation: &str) -> bool {
    record["readOnly"] == true
        || !record["errorCode"].is_null()
        || record["eventCategory"] == "Data"
        || READING_VERBS.iter().any(|verb| operation.starts_with(verb))
        || IGNORED_SERVICES.contains(&service)
        || IGNORED_CALLS.iter().any(|(of, calls)| *of == service && calls.contains(&operation))
}

fn first_text<'v>(values: impl IntoIterator<Item = &'v Value>) -> Option<&'v str> {
    values.into_iter().filter_map(Value::as_str).find(|text| !text.is_empty())
}

/// AWS writes these names in printable ASCII. Anything else could disguise one.
fn printable(text: &str, max_length: usize) -> String {
    text.chars()
        .take(max_length)
        .map(|character| if character.is_ascii_graphic() { character } else { '?' })
        .collect()
}

fn references(record: &Value, scope: Scope<'_>) -> BTreeMap<Digest, Reference> {
    let resources = record["resources"]
        .as_array()
        .into_iter()
        .flatten()
        .take(MAX_STRINGS)
        .filter_map(|resource| Some((resource["ARN"].as_str()?, Reference::Subject)));
    let mut request = Vec::new();
    let mut response = Vec::new();
    collect_strings(&record["requestParameters"], Reference::Subject, &mut request);
    collect_strings(&record["responseElements"], Reference::Mention, &mut response);
    let mut references: BTreeMap<_, _> =
        pair_digests(&request, scope).map(|digest| (digest, Reference::NamedPart)).collect();
    for (text, position) in resources.chain(request).chain(response) {
        let Some(identifier) = Identifier::parse(text) else { continue };
        let (digests, reference) = digests(identifier, position, scope);
        for digest in digests {
            let recorded_reference = references.entry(digest).or_insert(reference);
            *recorded_reference = reference.max(*recorded_reference);
        }
    }
    references
}

/// The digests that an index may have for an object that two of a request's top-level strings name
/// together.
fn pair_digests(request: &[(&str, Reference)], scope: Scope<'_>) -> impl Iterator<Item = Digest> {
    let names: Vec<_> = request
        .iter()
        .filter(|(_, position)| *position == Reference::Subject)
        .map(|(text, _)| *text)
        .take(MAX_PAIRED_STRINGS)
        .collect();
    let mut digests = Vec::new();
    for (at, first) in names.iter().enumerate() {
        for second in &names[at + 1..] {
            digests.extend(scope.with_wider().map(|scope| scope.pair_digest(first, second)));
        }
    }
    digests.into_iter()
}

/// The digests that an index may have for an identifier at a position of a call.
fn digests(
    identifier: Identifier<'_>,
    position: Reference,
    scope: Scope<'_>,
) -> (Vec<Digest>, Reference) {
    let digests_for_name =
        |scope: Scope<'_>, name: &str| scope.with_wider().map(|scope| scope.digest(name));
    match (identifier, position) {
        (Identifier::Arn(arn), Reference::Subject)
            if [arn.scope.service, "tagging"].contains(&scope.service) =>
        {
            let names = arn.name().into_iter().flat_map(|name| digests_for_name(arn.scope, name));
            (names.chain([arn.digest()]).collect(), Reference::Subject)
        }
        (Identifier::Arn(arn), _) => (vec![arn.digest()], Reference::Mention),
        (Identifier::Id(_), _) => (vec![identifier.digest(scope)], position),
        // A name that is only mentioned is too ambiguous: any tag or description could be "main".
        (Identifier::Name(_), Reference::Mention) => (Vec::new(), position),
        (Identifier::Name(name), _) => (digests_for_name(scope, name).into(), position),
    }
}

/// Collects the strings in a JSON value. Top-level strings are tagged with `position`, and those in
/// nested objects as mere mentions.
fn collect_strings<'v>(
    value: &'v Value,
    position: Reference,
    strings: &mut Vec<(&'v str, Reference)>,
) {
    let mut open = VecDeque::from([(value, position)]);
    while strings.len() < MAX_STRINGS
        && let Some((value, position)) = open.pop_front()
    {
        match value {
            Value::String(text) => strings.push((text, position)),
            Value::Array(items) => open.extend(items.iter().map(|item| (item, position))),
            Value::Object(members) => open.extend(members.iter().map(|(name, member)| {
                let first = member.as_array().and_then(|items| items.first()).unwrap_or(member);
                let is_wrapper = WRAPPERS.contains(&name.as_str()) || name.ends_with("Request");
                let is_nested = first.is_object() && !is_wrapper;
                (member, if is_nested { Reference::Mention } else { position })
            })),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}
