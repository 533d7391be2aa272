//! The template with its parameters resolved, and IAM's evaluation of the policies in it.

use serde_json::{Map, Value, json};

/// A stack as CloudFormation would create it. Generated names have their longest possible length.
pub(super) struct Stack {
    pub(super) resources: Map<String, Value>,
}

/// The ARN of a resource, or of the one entry of a list parameter, by its name in the template.
pub(super) fn arn(name: &str) -> String {
    match name {
        "Bucket" => format!("arn:aws:s3:::{name:-<63}"),
        // With the longest RolePath.
        _ if name.ends_with("Role") => {
            let set = if name.starts_with("Protected") { "/protected" } else { "" };
            format!("arn:aws:iam::111122223333:role/{:-<30}{set}/apply/{name:-<64}", "")
        }
        _ => format!("arn:aws:service:ap-southeast-2:111122223333:resource:{name:-<64}"),
    }
}

/// The ARN of an object in the bucket.
pub(super) fn object(key: &str) -> String {
    format!("{}/{key}", arn("Bucket"))
}

/// IAM's wildcards: `*` matches any text, including slashes, and `?` one character.
pub(super) fn matches(pattern: &str, text: &str) -> bool {
    fn bytes(pattern: &[u8], text: &[u8]) -> bool {
        match (pattern.split_first(), text.split_first()) {
            (Some((b'*', rest)), _) => (0..=text.len()).any(|at| bytes(rest, &text[at..])),
            (Some((expected, rest)), Some((actual, tail))) => {
                [b'?', *actual].contains(expected) && bytes(rest, tail)
            }
            (expected, actual) => expected.is_none() && actual.is_none(),
        }
    }
    bytes(pattern.as_bytes(), text.as_bytes())
}

/// A field that IAM accepts as one string or as a list.
pub(super) fn strings(value: &Value) -> Vec<&str> {
    match value {
        Value::Null => Vec::new(),
        Value::Array(items) => items.iter().map(|item| item.as_str().unwrap()).collect(),
        single => vec![single.as_str().unwrap()],
    }
}

struct Resolver<'a> {
    template: &'a Value,
    given: &'a [&'a str],
    /// How many ARNs each list in `given` has.
    entries: usize,
    /// Parameters with their values as an administrator writes them.
    values: &'a [(&'a str, &'a str)],
}

impl Resolver<'_> {
    fn reference(&self, name: &str) -> Value {
        if let Some(parameter) = self.template["Parameters"].get(name) {
            let is_given = self.given.contains(&name);
            let value = if !is_given {
                parameter["Default"].clone()
            } else if parameter["Default"] == "disabled" {
                json!("enabled")
            } else {
                json!(arn(name))
            };
            assert!(!value.is_null(), "{name} has no default");
            let is_list = parameter["Type"] == "CommaDelimitedList";
            return match self.values.iter().find(|(key, _)| *key == name) {
                Some((_, text)) if is_list => json!(text.split(',').collect::<Vec<_>>()),
                Some((_, text)) => json!(text),
                None if !is_list => value,
                None if !is_given => json!([value]),
                None => json!(vec![value; self.entries]),
            };
        }
        match name {
            "AWS::NoValue" => Value::Null,
            "AWS::Partition" => json!("aws"),
            "AWS::Region" => json!("ap-southeast-2"),
            "AWS::AccountId" => json!("111122223333"),
            "AWS::StackName" => json!(format!("{:-<64}", "plumbline")),
            "AWS::StackId" => json!(arn("Stack")),
            _ => {
                let (name, attribute) = name.split_once('.').unwrap_or((name, ""));
                assert!(self.exists(&self.template["Resources"][name]), "{name} does not exist");
                json!(if attribute == "Name" { format!("{name:-<80}") } else { arn(name) })
            }
        }
    }

    fn exists(&self, resource: &Value) -> bool {
        resource.is_object() && resource.get("Condition").is_none_or(|name| self.holds(name))
    }

    fn holds(&self, condition: &Value) -> bool {
        self.resolve(&self.template["Conditions"][condition.as_str().unwrap()]) == true
    }

    fn substitute(&self, text: &str, variables: &Value) -> String {
        let Some((before, rest)) = text.split_once("${") else { return text.to_owned() };
        let (name, after) = rest.split_once('}').unwrap();
        let value = variables.get(name).cloned().unwrap_or_else(|| self.reference(name));
        format!("{before}{}{}", value.as_str().unwrap(), self.substitute(after, variables))
    }

    fn function(&self, name: &str, argument: &Value) -> Option<Value> {
        let at = |index: usize| self.resolve(&argument[index]);
        Some(match name {
            "Ref" => self.reference(argument.as_str()?),
            "Condition" if argument.is_string() => json!(self.holds(argument)),
            "Fn::GetAtt" => self.reference(&strings(argument).join(".")),
            "Fn::Sub" if argument.is_array() => {
                json!(self.substitute(argument[0].as_str()?, &at(1)))
            }
            "Fn::Sub" => json!(self.substitute(argument.as_str()?, &Value::Null)),
            "Fn::If" => at(if self.holds(&argument[0]) { 1 } else { 2 }),
            "Fn::Not" => json!(at(0) == false),
            "Fn::And" => json!(at(0) == true && at(1) == true),
            "Fn::Or" => json!((0..argument.as_array()?.len()).any(|index| at(index) == true)),
            "Fn::Equals" => json!(at(0) == at(1)),
            "Fn::Join" => json!(strings(&at(1)).join(argument[0].as_str()?)),
            "Fn::Split" => json!(at(1).as_str()?.split(argument[0].as_str()?).collect::<Vec<_>>()),
            "Fn::Select" => at(1).get(usize::try_from(argument[0].as_u64()?).ok()?)?.clone(),
            _ => return None,
        })
    }

    fn resolve(&self, value: &Value) -> Value {
        match value {
            Value::Array(items) => {
                items.iter().map(|item| self.resolve(item)).filter(|item| !item.is_null()).collect()
            }
            Value::Object(fields) => {
                if fields.len() == 1
                    && let Some((name, argument)) = fields.iter().next()
                    && let Some(result) = self.function(name, argument)
                {
                    return result;
                }
                fields.iter().map(|(name, field)| (name.clone(), self.resolve(field))).collect()
            }
            other => other.clone(),
        }
    }
}

/// Whether the role has the parameter's managed policy, which then allows everything.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum AccountPolicy {
    Absent,
    Administrator,
}

impl Stack {
    /// The stack with these parameters set, and defaults for the others.
    pub(super) fn with(given: &[&str]) -> Stack {
        Stack::resolve(&Resolver { template: &super::template(), given, entries: 1, values: &[] })
    }

    /// The stack with one list parameter set to patterns, with commas between them.
    pub(super) fn with_pattern(parameter: &str, pattern: &'static str) -> Stack {
        Stack::with_values(&[(parameter, pattern)])
    }

    pub(super) fn with_values(values: &[(&str, &str)]) -> Stack {
        Stack::resolve(&Resolver { template: &super::template(), given: &[], entries: 1, values })
    }

    fn resolve(resolver: &Resolver<'_>) -> Stack {
        let created = resolver.template["Resources"]
            .as_object()
            .unwrap()
            .iter()
            .filter(|(_, resource)| resolver.exists(resource));
        let resolved = created.map(|(name, resource)| (name.clone(), resolver.resolve(resource)));
        Stack { resources: resolved.collect() }
    }

    /// The stack with every optional parameter set, except `ProtectedEstates`.
    pub(super) fn full() -> Stack {
        Stack::full_with_lists_of(1)
    }

    pub(super) fn full_with_lists_of(entries: usize) -> Stack {
        Stack::full_except(entries, &[("ProtectedEstates", "")])
    }

    /// The stack with protected estates, and every other option that they allow.
    pub(super) fn protecting(estates: &str, entries: usize) -> Stack {
        Stack::full_except(entries, &[("ProtectedEstates", estates), ("EksCluster", "")])
    }

    fn full_except(entries: usize, values: &[(&str, &str)]) -> Stack {
        let template = super::template();
        let parameters: Vec<_> = template["Parameters"]
            .as_object()
            .unwrap()
            .iter()
            .filter(|(_, parameter)| {
                parameter["Default"] == "" || parameter["Default"] == "disabled"
            })
            .map(|(name, _)| name.as_str())
            .collect();
        Stack::resolve(&Resolver { template: &template, given: &parameters, entries, values })
    }

    /// The names and properties of the resources of a type.
    pub(super) fn resources_by_type(&self, kind: &str) -> Vec<(&str, &Value)> {
        self.resources
            .iter()
            .filter(|(_, resource)| resource["Type"] == kind)
            .map(|(name, resource)| (name.as_str(), &resource["Properties"]))
            .collect()
    }

    fn attached(&self, kind: &str, role: &str) -> Vec<&Value> {
        let role = arn(&format!("{role}Role"));
        self.resources_by_type(kind)
            .into_iter()
            .map(|(_, policy)| policy)
            .filter(|policy| strings(&policy["Roles"]).contains(&&*role))
            .collect()
    }

    /// The documents of a role's inline policies.
    pub(super) fn inline_policies(&self, role: &str) -> Vec<&Value> {
        let inline_policies =
            self.resources[&format!("{role}Role")]["Properties"]["Policies"].as_array();
        inline_policies
            .unwrap()
            .iter()
            .chain(self.attached("AWS::IAM::Policy", role))
            .map(|policy| &policy["PolicyDocument"])
            .collect()
    }

    /// Whether a role's request is allowed by its policies and the bucket's. Requests use TLS and
    /// conditional writes.
    pub(super) fn allows(
        &self,
        role: &str,
        account: AccountPolicy,
        action: &str,
        resource: &str,
    ) -> bool {
        self.permissions(role, account).allow(action, resource)
    }

    pub(super) fn permissions(&self, role: &str, account: AccountPolicy) -> Permissions<'_> {
        let mut documents = self.inline_policies(role);
        let managed = self.attached("AWS::IAM::ManagedPolicy", role);
        documents.extend(managed.iter().map(|policy| &policy["PolicyDocument"]));
        let bucket = &self.resources["BucketPolicy"]["Properties"]["PolicyDocument"];
        let principal = arn(&format!("{role}Role"));
        let properties = &self.resources[&format!("{role}Role")]["Properties"];
        Permissions {
            own: statements_for(&principal, &documents),
            of_bucket: statements_for(&principal, &[bucket]),
            is_administrator: account == AccountPolicy::Administrator
                && !properties["ManagedPolicyArns"].is_null(),
        }
    }
}

/// The statements that apply to one role.
pub(super) struct Permissions<'a> {
    own: Vec<&'a Value>,
    of_bucket: Vec<&'a Value>,
    is_administrator: bool,
}

impl Permissions<'_> {
    pub(super) fn allow(&self, action: &str, resource: &str) -> bool {
        let mut statements: Vec<_> = self.own.iter().collect();
        if resource.starts_with(&arn("Bucket")) {
            statements.extend(&self.of_bucket);
        }
        statements.retain(|statement| {
            covers(statement, "Action", action) && covers(statement, "Resource", resource)
        });
        let effects: Vec<_> =
            statements.into_iter().map(|statement| &statement["Effect"]).collect();
        (self.is_administrator || !effects.is_empty())
            && effects.iter().all(|effect| *effect == "Allow")
    }
}

fn statements_for<'a>(principal: &str, documents: &[&'a Value]) -> Vec<&'a Value> {
    let statements = documents.iter().flat_map(|policy| policy["Statement"].as_array().unwrap());
    let applies = |statement: &&Value| {
        let condition = &statement["Condition"];
        condition.is_null()
            || strings(&condition["ArnEquals"]["aws:PrincipalArn"]).contains(&principal)
    };
    statements.filter(applies).collect()
}

/// Evaluates `Action` and `NotAction`, or `Resource` and `NotResource`.
fn covers(statement: &Value, field: &str, text: &str) -> bool {
    let matches_any =
        |patterns: &Value| strings(patterns).iter().any(|pattern| matches(pattern, text));
    match statement.get(field) {
        Some(patterns) => matches_any(patterns),
        None => !matches_any(&statement[format!("Not{field}")]),
    }
}
