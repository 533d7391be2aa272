//! Reads the statements of a bucket's policy.

use serde_json::Value;

use super::write_options::Header;

/// A bucket's policy. Only its structure is inspected; its effect on particular identities is not
/// evaluated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BucketPolicy {
    pub(super) document: Value,
}

impl BucketPolicy {
    /// No policy.
    #[must_use]
    pub fn none() -> Self {
        Self::default()
    }

    /// Parses a policy document. Returns `None` if the text is not a JSON object.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let document: Value = serde_json::from_str(text).ok()?;
        document.is_object().then_some(Self { document })
    }

    pub(super) fn statements(&self) -> &[Value] {
        list(&self.document["Statement"])
    }

    /// The headers that its statements require in a write of the object with this ARN. The
    /// statements' principals and other conditions are ignored.
    pub(super) fn required_headers(&self, object: &str) -> Vec<RequiredHeader> {
        let mut required = Vec::new();
        for statement in self.statements() {
            if names(&statement["Action"], "s3:PutObject") && resources_cover(statement, object) {
                required.extend(headers_required_by(statement));
            }
        }
        // Policies often have one statement for a missing header, and one for a wrong value.
        required.sort_by_key(|required| (required.header, required.values.is_empty()));
        required.dedup_by_key(|required| required.header);
        required
    }
}

/// A header that a policy requires.
pub(super) struct RequiredHeader {
    pub(super) header: Header,
    /// The values that it may have, as patterns. Empty if any value will do.
    pub(super) values: Vec<String>,
}

impl RequiredHeader {
    pub(super) fn accepts(&self, value: Option<&str>) -> bool {
        let Some(value) = value else { return false };
        self.values.is_empty() || self.values.iter().any(|pattern| covers(pattern, value))
    }
}

fn headers_required_by(statement: &Value) -> Vec<RequiredHeader> {
    let denies = statement["Effect"] == "Deny";
    let mut required = Vec::new();
    for (operator, keys) in statement["Condition"].as_object().into_iter().flatten() {
        let operator = operator.to_ascii_lowercase();
        for (key, values) in keys.as_object().into_iter().flatten() {
            let is_named =
                |header: &Header| key.eq_ignore_ascii_case(&format!("s3:{}", header.name()));
            let Some(header) = Header::ALL.into_iter().find(is_named) else { continue };
            let values = list(values);
            if operator == "null" {
                let matches_absent = values.iter().any(|value| *value == true || value == "true");
                if matches_absent == denies {
                    required.push(RequiredHeader { header, values: Vec::new() });
                }
            } else if operator.contains("not") == denies {
                let values = values.iter().filter_map(Value::as_str).map(str::to_owned).collect();
                required.push(RequiredHeader { header, values });
            }
        }
    }
    required
}

/// Reads a value as a list. Policies may write a single item without brackets.
pub(super) fn list(value: &Value) -> &[Value] {
    match value {
        Value::Array(several) => several,
        Value::Null => &[],
        single => std::slice::from_ref(single),
    }
}

/// Whether the action patterns cover `action`, which may itself end in a wildcard.
pub(super) fn names(actions: &Value, action: &str) -> bool {
    let action = action.to_ascii_lowercase();
    list(actions)
        .iter()
        .filter_map(Value::as_str)
        .any(|pattern| covers(&pattern.to_ascii_lowercase(), &action))
}

pub(super) fn resources_cover(statement: &Value, resource: &str) -> bool {
    list(&statement["Resource"])
        .iter()
        .filter_map(Value::as_str)
        .any(|pattern| covers(&any_partition(pattern), &any_partition(resource)))
}

/// Normalizes an ARN's partition to `aws`, so that ARNs can be compared by bucket name.
fn any_partition(arn: &str) -> String {
    let mut parts: Vec<&str> = arn.splitn(3, ':').collect();
    if let [first, partition, _] = parts.as_mut_slice()
        && *first == "arn"
    {
        *partition = "aws";
    }
    parts.join(":")
}

/// Whether `pattern` matches everything that `covered` matches. In `pattern`, `*` matches any text
/// and `?` one character. In `covered`, only a trailing `*` is a wildcard.
fn covers(pattern: &str, covered: &str) -> bool {
    let pattern: Vec<char> = pattern.chars().collect();
    let covered: Vec<char> = covered.chars().collect();
    // The usual greedy wildcard match, which only needs to backtrack to the last `*`.
    let mut p = 0;
    let mut c = 0;
    let mut back: Option<(usize, usize)> = None;
    while c < covered.len() {
        let ends_open = c + 1 == covered.len() && covered[c] == '*';
        match pattern.get(p) {
            Some('*') => {
                back = Some((p, c));
                p += 1;
            }
            // `?` matches one character, so it cannot cover a trailing `*`.
            Some('?') if !ends_open => (p, c) = (p + 1, c + 1),
            Some(letter) if *letter == covered[c] && !ends_open => (p, c) = (p + 1, c + 1),
            _ => match back {
                Some((star, at)) => {
                    back = Some((star, at + 1));
                    p = star + 1;
                    c = at + 1;
                }
                None => return false,
            },
        }
    }
    pattern[p..].iter().all(|letter| *letter == '*')
}
