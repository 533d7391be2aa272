//! Protected estates, according to IAM's rules. The expected access comes from a stack without the
//! option and from the owner of each key, and not from the patterns that the generator uses.

use super::stack::{AccountPolicy, Stack, arn, object};
use super::{functions, template, workers};
use engine_model::record_format::key::{EstateName, encode};
use run_model::protection::ProtectedEstates;
use run_store::keys::TABLE;
use serde_json::json;

const POLICIES: [AccountPolicy; 2] = [AccountPolicy::Absent, AccountPolicy::Administrator];
const GET: &str = "s3:GetObject";
const PUT: &str = "s3:PutObject";
const PARAMETER: &str = "vault,*-prod,live-*,core_db,%42illing,a-*-z,seventh,eighth";
/// The keys that the table does not build.
const OTHER_KEYS: [&str; 9] = [
    "records/{estate}/estate",
    "records/{estate}/r/i/vault.to-prod",
    "records/{estate}..blue/r/o/name",
    "records/~owners/index-1",
    "artifacts/{estate}/clean",
    "artifacts/{estate}..blue/clean",
    "artifacts/{estate}/j/{run}/1",
    "providers/registry.terraform.io/hashicorp/vault/package.zip",
    "runs/~origins/{estate}/state",
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Owner {
    StandardSet,
    ProtectedSet,
    /// Only trusted steps write the key, and both sets may use it.
    Deployment,
    /// Protected estates write the key for both sets.
    Publisher,
}

fn fill(format: &str, estate: &str) -> String {
    let Some((before, rest)) = format.split_once('{') else { return format.to_owned() };
    let (name, after) = rest.split_once('}').unwrap();
    let value = if ["estate", "reader"].contains(&name) { estate } else { "0f0f" };
    format!("{before}{value}{}", fill(after, estate))
}

/// An example of every key of the table, for each set that can own it.
fn examples(standard: &str, protected: &str) -> Vec<(String, Owner)> {
    let built = TABLE.iter().flat_map(|row| {
        let store = row.pattern.split('/').next().unwrap();
        row.formats.iter().map(move |format| format!("{store}/{format}"))
    });
    let mut examples = Vec::new();
    for mut format in built.chain(OTHER_KEYS.map(str::to_owned)) {
        if format.ends_with('/') {
            format.push('x');
        }
        let key = fill(&format, standard);
        let other = fill(&format, protected);
        let is_below = |prefix: &str| key.starts_with(prefix);
        let owner = if is_below("records/~shared/") {
            Owner::Publisher
        } else if is_below("artifacts/") && key.matches('/').count() == 1 {
            examples.push((format!("{key}/{:d<64}", "~protected"), Owner::ProtectedSet));
            examples.push((format!("{key}/{:d<64}", ""), Owner::StandardSet));
            continue;
        } else if key != other {
            examples.push((other, Owner::ProtectedSet));
            Owner::StandardSet
        } else if is_below("providers/~schemas/~protected/") {
            Owner::ProtectedSet
        } else if ["providers/~schemas/", "records/~owners/", "runs/~inventory/"]
            .into_iter()
            .any(is_below)
        {
            Owner::StandardSet
        } else {
            Owner::Deployment
        };
        examples.push((key, owner));
    }
    for row in TABLE.iter().filter(|row| row.formats.is_empty()) {
        let is_covered = examples.iter().any(|(key, _)| super::stack::matches(row.pattern, key));
        assert!(is_covered, "add an example of {} to OTHER_KEYS", row.pattern);
    }
    examples
}

#[test]
fn each_role_reaches_only_the_keys_of_its_set() {
    let plain = Stack::protecting("", 1);
    let stack = Stack::protecting(PARAMETER, 1);
    let examples = examples("vault-staging", "vault");
    for name in functions().chain(["Run"]) {
        let is_worker = workers().any(|worker| worker == name);
        let before = plain.permissions(name, AccountPolicy::Absent);
        let own_permissions = POLICIES.map(|account| stack.permissions(name, account));
        let twin = |account| stack.permissions(&format!("Protected{name}"), account);
        let twins = is_worker.then(|| POLICIES.map(twin));
        for (key, owner) in &examples {
            for action in [GET, PUT, "s3:DeleteObject"] {
                let resource = object(key);
                let had = before.allow(action, &resource);
                let (standard, protected) = match owner {
                    _ if !is_worker => (had, false),
                    Owner::ProtectedSet => (false, had),
                    // A protected estate may use the outputs in these records.
                    Owner::StandardSet if key.starts_with("records/vault-staging") => (had, had),
                    // These are among the packages. Protected workers use another folder.
                    Owner::StandardSet if key.starts_with("providers/~schemas/") => (had, had),
                    Owner::StandardSet => (had, false),
                    Owner::Deployment => (had && action == GET, had && action == GET),
                    Owner::Publisher => (action == GET, had || (name, action) == ("Plan", PUT)),
                };
                for role in &own_permissions {
                    assert_eq!(role.allow(action, &resource), standard, "{name} {action} {key}");
                }
                for role in twins.iter().flatten() {
                    let allowed = role.allow(action, &resource);
                    assert_eq!(allowed, protected, "Protected{name} {action} {key}");
                }
            }
        }
    }
}

#[test]
fn iam_and_the_trusted_steps_select_the_same_estates() {
    let stack = Stack::protecting(PARAMETER, 1);
    let selected = ProtectedEstates::parse(PARAMETER);
    let [standard, twin] =
        ["Plan", "ProtectedPlan"].map(|role| stack.permissions(role, AccountPolicy::Administrator));
    let keys = [
        "runs/{estate}/{run}/state",
        "runs/~origins/{estate}/{run}",
        "runs/~inventory/names/{estate}.json",
        "artifacts/{estate}/plans/{id}",
    ];
    for (names, is_protected) in [
        ("vault app-prod eu/App-prod live-eu core_db Billing a-b-z eighth", true),
        ("vault2 vault.eu app-prod2 app-preprod olive-eu core-db billing a-z ~1 ~trial", false),
    ] {
        for name in names.split(' ') {
            assert_eq!(selected.contains(&EstateName::new(name).unwrap()), is_protected, "{name}");
            for key in keys.map(|key| object(&fill(key, &encode(name)))) {
                let allowed = (standard.allow(GET, &key), twin.allow(GET, &key));
                assert_eq!(allowed, (!is_protected, is_protected), "{key}");
            }
            let workspace = format!("{name}..blue");
            assert_eq!(selected.contains(&EstateName::new(&workspace).unwrap()), is_protected);
            let header = object(&format!("records/{}/estate", encode(&workspace)));
            assert_eq!(standard.allow(GET, &header), !is_protected, "{workspace}");
        }
    }
}

#[test]
fn the_cli_finds_the_protected_estates_in_the_bucket_policy() {
    for parameter in ["", "core_db", PARAMETER] {
        let stack = Stack::protecting(parameter, 1);
        let policy = &stack.resources["BucketPolicy"]["Properties"]["PolicyDocument"];
        assert_eq!(
            ProtectedEstates::from_bucket_policy(policy),
            ProtectedEstates::parse(parameter)
        );
    }
}

/// The workers of one set that are allowed a request.
fn allowed_workers(
    stack: &Stack,
    set: &str,
    account: AccountPolicy,
    action: &str,
    resource: &str,
) -> String {
    let able = workers()
        .filter(|worker| stack.allows(&format!("{set}{worker}"), account, action, resource));
    able.collect::<Vec<_>>().join(" ")
}

#[test]
fn protected_keys_secrets_and_roles_are_divided_like_the_others_and_denied_to_them() {
    let plain = Stack::full();
    let stack = Stack::protecting(PARAMETER, 1);
    for (names, actions) in [
        ("PlanKey", "kms:GenerateMac kms:VerifyMac"),
        (
            "PlanRoleArns ApplyRoleArns SharedRoleArns",
            "sts:AssumeRole iam:UpdateAssumeRolePolicy iam:PassRole",
        ),
        ("PlanPolicyArn ApplyPolicyArn", "iam:CreatePolicyVersion iam:SetDefaultPolicyVersion"),
        (
            "EstateSecretArns ApplySecretArns",
            "secretsmanager:GetSecretValue secretsmanager:PutSecretValue ssm:GetParameter ssm:PutParameter",
        ),
    ] {
        for name in names.split(' ') {
            let original = arn(name);
            let twin = arn(&format!("Protected{name}"));
            for (action, account) in
                actions.split(' ').flat_map(|action| POLICIES.map(|account| (action, account)))
            {
                let allowed =
                    |stack, set, resource| allowed_workers(stack, set, account, action, resource);
                let expected = allowed(&plain, "", &original);
                let case = (name, action, account);
                assert_eq!(allowed(&stack, "", &original), expected, "{case:?}");
                assert_eq!(allowed(&stack, "Protected", &twin), expected, "{case:?}");
                assert_eq!(allowed(&stack, "", &twin), "", "{case:?}");
                // Only the account's policy can give a protected worker a standard role or secret.
                let is_open = account == AccountPolicy::Administrator && name != "PlanKey";
                let expected = if is_open { expected } else { String::new() };
                assert_eq!(allowed(&stack, "Protected", &original), expected, "{case:?}");
            }
        }
    }
    for list in ["WebhookSecretArns", "TokenSecretArns", "LoginSecretArns"] {
        let account = AccountPolicy::Administrator;
        let action = "secretsmanager:GetSecretValue";
        assert_eq!(allowed_workers(&stack, "Protected", account, action, &arn(list)), "");
    }
    assert!(stack.allows(
        "Report",
        AccountPolicy::Absent,
        "kms:VerifyMac",
        &arn("ProtectedPlanKey")
    ));
}

#[test]
fn neither_a_wildcard_nor_a_parent_path_reaches_a_protected_arn() {
    let role = |account: &str| format!("arn:aws:iam::{account}:role/plumbline-apply");
    for (secret, by_path) in [
        ("arn:aws:ssm:*:*:parameter/production/token", ""),
        ("arn:aws:secretsmanager:*:*:secret:production/*", "Preview Plan Validate Apply"),
    ] {
        let stack = Stack::with_values(&[
            ("ProtectedEstates", "production"),
            ("ApplyRoleArns", &role("*")),
            ("ProtectedApplyRoleArns", &role("777788889999")),
            ("ProtectedEstateSecretArns", secret),
        ]);
        let users = |set, id| {
            allowed_workers(&stack, set, AccountPolicy::Absent, "sts:AssumeRole", &role(id))
        };
        assert_eq!([users("", "444455556666"), users("", "777788889999")], ["Apply", ""]);
        assert_eq!(users("Protected", "777788889999"), "Apply");
        let account = AccountPolicy::Administrator;
        let root = "arn:aws:ssm:r:111122223333:parameter/";
        assert_eq!(allowed_workers(&stack, "", account, "ssm:GetParametersByPath", root), by_path);
    }
}

#[test]
fn standard_workers_cannot_read_the_logs_and_builds_of_protected_ones() {
    let stack = Stack::protecting(PARAMETER, 1);
    let prefix = |service: &str| format!("arn:aws:{service}:ap-southeast-2:111122223333");
    for name in workers() {
        let group = format!("{}:log-group:{}", prefix("logs"), arn(&format!("Protected{name}Log")));
        let project = &stack.resources[&format!("Protected{name}LongRunner")]["Properties"]["Name"];
        let project = format!("{}:project/{}", prefix("codebuild"), project.as_str().unwrap());
        for (action, resource) in [
            ("logs:PutLogEvents", format!("{group}:log-stream:x")),
            ("logs:FilterLogEvents", group),
            ("codebuild:BatchGetBuilds", project),
        ] {
            let allowed =
                |set| allowed_workers(&stack, set, AccountPolicy::Administrator, action, &resource);
            assert!(
                allowed("").is_empty() && allowed("Protected").contains(name),
                "{action} {name}"
            );
        }
    }
}

#[test]
fn a_protected_worker_has_the_code_of_its_twin_and_resources_of_its_own() {
    let stack = Stack::protecting(PARAMETER, 1);
    for (name, function) in stack.resources_by_type("AWS::Serverless::Function") {
        let variables = &function["Environment"]["Variables"];
        assert_eq!(variables["PLUMB_PROTECTED_ESTATES"], PARAMETER, "{name}");
        let Some(twin) = name.strip_prefix("Protected") else { continue };
        assert_eq!(function["CodeUri"], stack.resources[twin]["Properties"]["CodeUri"]);
        let build = &stack.resources[&name.replace("Function", "LongRunner")];
        let text = json!([function, build]).to_string();
        for other in stack.resources.keys().filter(|name| text.contains(&arn(name))) {
            let is_common = ["Bucket", "HttpApi"].contains(&other.as_str());
            assert!(is_common || other.starts_with("Protected"), "{name} uses {other}");
        }
        // A trust policy may admit every role below the path of the standard workers.
        let path = &stack.resources[&name.replace("Function", "Role")]["Properties"]["Path"];
        assert!(path.as_str().unwrap().starts_with(&(arn("RolePath") + "protected/")));
    }
}

#[test]
fn a_stack_without_the_option_has_no_part_of_it() {
    for (name, mut resource) in Stack::full().resources {
        resource["Properties"]["DefinitionSubstitutions"].take();
        let text = format!("{name}{resource}");
        assert!(!text.contains("rotected") && !text.contains("~shared"), "{name}");
    }
}

#[test]
fn the_option_is_refused_with_records_in_eks() {
    let is_empty = |name: &str| json!({"Fn::Equals": [{"Ref": name}, ""]});
    let rule = template()["Rules"]["ProtectedEstatesNeedTheBucket"].take();
    assert_eq!(rule["RuleCondition"], json!({"Fn::Not": [is_empty("ProtectedEstates")]}));
    assert_eq!(rule["Assertions"][0]["Assert"], is_empty("EksCluster"));
}
