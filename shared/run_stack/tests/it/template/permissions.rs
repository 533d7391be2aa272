//! Who may do what, according to IAM's rules, and that docs/internals/security.md says the same.

use super::stack::{AccountPolicy, Stack, arn, matches, object, strings};
use super::{functions, workers};
use run_store::keys;
use std::collections::BTreeSet;

const SECURITY: &str = include_str!("../../../../../docs/internals/security.md");
const POLICIES: [AccountPolicy; 2] = [AccountPolicy::Absent, AccountPolicy::Administrator];

/// The functions that are allowed a request.
fn allowed_functions(
    stack: &Stack,
    account: AccountPolicy,
    action: &str,
    resource: &str,
) -> String {
    let able = functions().filter(|name| stack.allows(name, account, action, resource));
    able.collect::<Vec<_>>().join(" ").to_lowercase()
}

/// The rows of the table that starts with this header. Each cell is reduced to its code spans.
fn table(header: &str) -> Vec<Vec<String>> {
    let lines = SECURITY.lines().skip_while(|line| !line.starts_with(header)).skip(2);
    let code = |cell: &str| cell.split('`').skip(1).step_by(2).collect::<Vec<_>>().join(" ");
    let rows: Vec<_> = lines
        .take_while(|line| line.starts_with('|'))
        .map(|row| row.split('|').skip(1).map(code).collect())
        .collect();
    assert!(!rows.is_empty(), "security.md has no table {header}");
    rows
}

fn example(key: &str, estate: &str) -> String {
    let key = key.replace("ESTATE", estate).replace("DIGEST", &"d".repeat(64)).replace('…', "x");
    object(&key.replace("RUN", &"1".repeat(32)).replace("PLAN", &"2".repeat(32)))
}

#[test]
fn the_documented_access_to_the_bucket_holds_for_any_account_policy_and_estate_name() {
    let stack = Stack::full();
    for row in table("| Key | Contents | Read by | Written by |") {
        for estate in ["network", "bundles", "notes", "state", "recent", "plans"] {
            for key in row[0].split(' ') {
                let resource = example(key, estate);
                let is_record = key.starts_with("records/");
                for account in POLICIES {
                    let allowed = |action| allowed_functions(&stack, account, action, &resource);
                    assert_eq!(
                        allowed("s3:GetObject"),
                        row[2],
                        "read {key}, {estate}, {account:?}"
                    );
                    assert_eq!(
                        allowed("s3:PutObject"),
                        row[3],
                        "write {key}, {estate}, {account:?}"
                    );
                    assert_eq!(allowed("s3:DeleteObject"), if is_record { "apply" } else { "" });
                }
            }
        }
    }
}

#[test]
fn every_grant_in_the_bucket_is_documented() {
    let stack = Stack::full();
    let rows = table("| Key | Contents | Read by | Written by |");
    let documented: Vec<_> =
        rows.iter().flat_map(|row| row[0].split(' ')).map(|key| example(key, "network")).collect();
    for policy in functions().flat_map(|role| stack.inline_policies(role)) {
        let patterns = policy["Statement"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|statement| strings(&statement["Resource"]));
        for pattern in patterns.filter(|pattern| pattern.starts_with(&object(""))) {
            assert!(documented.iter().any(|key| matches(pattern, key)), "{pattern}");
        }
    }
}

#[test]
fn the_documented_access_to_keys_secrets_and_roles_holds() {
    let stack = Stack::full();
    for row in table("| Action | On | Allowed to | Denied to") {
        for action in row[0].split(' ') {
            let resource = arn(&row[1]);
            assert_eq!(
                allowed_functions(&stack, AccountPolicy::Absent, action, &resource),
                row[2],
                "{row:?}"
            );
            let is_denied =
                |role: &&str| !stack.allows(role, AccountPolicy::Administrator, action, &resource);
            let denied: Vec<_> = workers().filter(is_denied).collect();
            assert_eq!(denied.join(" ").to_lowercase(), row[3], "{row:?}");
        }
    }
}

/// The parameters that list secrets, and the roles that run providers and may still use them.
const SECRET_LISTS: [(&str, &str); 4] = [
    ("WebhookSecretArns", ""),
    ("TokenSecretArns", ""),
    ("LoginSecretArns", ""),
    ("ApplySecretArns", "apply"),
];
/// Every action of Secrets Manager on a secret, except the three that describe it.
const SECRET_ACTIONS: &str = "CancelRotateSecret CreateSecret DeleteResourcePolicy DeleteSecret \
    GetSecretValue PutResourcePolicy PutSecretValue RemoveRegionsFromReplication \
    ReplicateSecretToRegions RestoreSecret RotateSecret StopReplicationToReplica TagResource \
    UntagResource UpdateSecret UpdateSecretVersionStage ValidateResourcePolicy";
const PARAMETER_ACTIONS: &str = "AddTagsToResource DeleteParameter DeleteParameters \
    DeleteResourcePolicy GetParameter GetParameterHistory GetParameters GetParametersByPath \
    LabelParameterVersion PutParameter PutResourcePolicy RemoveTagsFromResource \
    UnlabelParameterVersion";

/// The roles that run providers and are allowed a request if their policies allow everything.
fn administrators(stack: &Stack, action: &str, resource: &str) -> String {
    let may = |role: &&str| stack.allows(role, AccountPolicy::Administrator, action, resource);
    workers().filter(may).collect::<Vec<_>>().join(" ").to_lowercase()
}

#[test]
fn roles_that_run_providers_can_only_describe_the_secrets_of_others() {
    for (list, users) in SECRET_LISTS {
        for stack in [Stack::full(), Stack::with_pattern(list, "*")] {
            let allowed =
                |action| administrators(&stack, &format!("secretsmanager:{action}"), &arn(list));
            for action in SECRET_ACTIONS.split(' ') {
                assert_eq!(allowed(action), users, "{action} on {list}");
            }
            for action in ["DescribeSecret", "GetResourcePolicy", "ListSecretVersionIds"] {
                assert_eq!(allowed(action), "preview plan validate apply", "{action} on {list}");
            }
        }
    }
    let stack = Stack::full();
    let parameter = arn("ApplySecretArns");
    for action in PARAMETER_ACTIONS.split(' ') {
        assert_eq!(administrators(&stack, &format!("ssm:{action}"), &parameter), "apply");
    }
}

/// IAM checks `GetParametersByPath` against the requested path, and not against the parameters that
/// it returns.
#[test]
fn a_parameter_for_apply_cannot_be_read_through_a_parent_path() {
    const ALL: &str = "preview plan validate apply";
    let by_path = |list, account: &str, path: &str| {
        let path = format!("arn:aws:ssm:ap-southeast-2:{account}:parameter{path}");
        administrators(
            &Stack::with_pattern("ApplySecretArns", list),
            "ssm:GetParametersByPath",
            &path,
        )
    };
    for list in [
        "arn:aws:ssm:ap-southeast-2:111122223333:parameter/apply/network/token",
        "arn:aws:secretsmanager:*:*:secret:a,arn:aws:ssm:*:*:parameter/apply/network/*",
        "arn:aws:*:*:*:*/network/token,arn:aws:secretsmanager:*:*:secret:a",
    ] {
        for path in ["/", "/apply", "/apply/", "/apply/network"] {
            assert_eq!(by_path(list, "111122223333", path), "apply", "{path} with {list}");
        }
        assert_eq!(by_path(list, "", "/aws/service/global-infrastructure"), ALL, "{list}");
    }
    let secrets = "arn:aws:secretsmanager:*:*:secret:a,arn:aws:secretsmanager:*:*:secret:apply/*";
    assert_eq!(by_path(secrets, "111122223333", "/"), ALL);
}

/// Released stacks may have a bare `*` in these lists.
#[test]
fn a_star_in_a_list_of_secrets_denies_nothing_but_secrets() {
    for rule in super::template()["Rules"].as_object().unwrap().values() {
        let is_new = rule["RuleCondition"].to_string().contains("ProtectedEstates");
        assert!(is_new, "a rule may refuse a released stack");
    }
    for (list, _) in SECRET_LISTS {
        let stack = Stack::with_pattern(list, "*");
        for (action, resource) in [
            ("s3:GetObject", object("settings/deployment.toml")),
            ("kms:Decrypt", arn("DataKey")),
            ("ec2:DescribeVpcs", arn("Other")),
            ("ssm:GetDocument", arn("Other")),
        ] {
            let able = administrators(&stack, action, &resource);
            assert_eq!(able, "preview plan validate apply", "{action} with {list}");
        }
    }
}

#[test]
fn secrets_and_roles_are_granted_only_through_the_documented_parameters() {
    let stack = Stack::full();
    let rows = table("| Action | On | Allowed to | Denied to");
    let documented: BTreeSet<_> = rows.iter().map(|row| arn(&row[1])).collect();
    for policy in functions().flat_map(|role| stack.inline_policies(role)) {
        for statement in policy["Statement"].as_array().unwrap() {
            let services = ["secretsmanager:", "ssm:", "sts:", "sns:"];
            if services.iter().any(|service| statement["Action"].to_string().contains(service)) {
                let resources = strings(&statement["Resource"]);
                assert!(
                    resources.iter().all(|resource| documented.contains(*resource)),
                    "{statement}"
                );
            }
        }
    }
}

/// The rules of that page, so that a change to both the template and the table cannot break
/// them.
#[test]
fn no_function_can_get_its_own_plan_applied() {
    let stack = Stack::full();
    let allowed = |action, resource: &str| {
        allowed_functions(&stack, AccountPolicy::Administrator, action, resource)
    };
    let writers = |key| allowed("s3:PutObject", &example(key, "network"));
    assert_eq!(allowed("kms:GenerateMac", &arn("PlanKey")), "plan");
    assert_eq!(writers("artifacts/ESTATE/plans/PLAN"), "plan");
    assert_eq!(writers("artifacts/bundles/DIGEST"), "fetch");
    assert_eq!(writers("records/ESTATE/r/i/a"), "apply");
    assert_eq!(writers("runs/ESTATE/RUN/approval"), "api report");
    assert_eq!(writers("runs/~origins/ESTATE/RUN"), "api fetch report");
    assert_eq!(writers("runs/~ledger/records/ESTATE.json"), "api fetch report");
    assert_eq!(writers("runs/~ledger/branches/logs/ID.json"), "api fetch report");
    assert_eq!(writers("runs/~ledger/edits/ID.json"), "report");
    assert_eq!(writers("settings/deployment.toml"), "");
    for row in table("| Key | Contents | Read by | Written by |") {
        assert_eq!(row[3].contains("preview"), row[0] == "artifacts/~previews/DIGEST", "{row:?}");
    }
}

/// The patterns of other rows, such as `runs/*/state`, also reach into the board's folder.
#[test]
fn only_the_trusted_functions_can_read_or_write_a_key_of_the_board() {
    let stack = Stack::protecting("network", 1);
    let keys = [
        keys::board(),
        keys::board_marker(),
        keys::posted_news_of(&1, &"2-0f"),
        keys::board_turn(&1, "0f", &0),
    ];
    for key in keys {
        let resource = object(&format!("runs/{}", key.unwrap()));
        for account in POLICIES {
            for action in ["s3:GetObject", "s3:PutObject"] {
                let allowed = allowed_functions(&stack, account, action, &resource);
                assert_eq!(allowed, "api fetch report", "{action} on {resource}, {account:?}");
                for role in workers().map(|worker| format!("Protected{worker}")) {
                    assert!(!stack.allows(&role, account, action, &resource), "{role}, {resource}");
                }
            }
        }
    }
}

#[test]
fn roles_that_run_providers_cannot_reach_the_stack_even_as_administrators() {
    assert_out_of_reach(&Stack::full(), "");
    let stack = Stack::protecting("network", 1);
    assert_out_of_reach(&stack, "");
    assert_out_of_reach(&stack, "Protected");
}

fn assert_out_of_reach(stack: &Stack, set: &str) {
    let mut requests = Vec::new();
    let mut add = |actions: &[&'static str], resource: String| {
        requests.extend(actions.iter().map(|action| (*action, resource.clone())));
    };
    for (name, _) in stack.resources_by_type("AWS::Serverless::Function") {
        let actions =
            ["lambda:InvokeFunction", "lambda:UpdateFunctionCode", "lambda:AddPermission"];
        add(&actions, arn(name));
        add(&actions, format!("{}:$LATEST", arn(name)));
    }
    for (name, _) in stack.resources_by_type("AWS::IAM::Role") {
        add(
            &["iam:PutRolePolicy", "iam:DetachRolePolicy", "iam:PassRole", "sts:AssumeRole"],
            arn(name),
        );
    }
    let prefix = |service: &str| format!("arn:aws:{service}:ap-southeast-2:111122223333");
    for (_, project) in stack.resources_by_type("AWS::CodeBuild::Project") {
        let project = format!("{}:project/{}", prefix("codebuild"), strings(&project["Name"])[0]);
        let actions = ["codebuild:StartBuild", "codebuild:StartSandbox", "codebuild:UpdateProject"];
        add(&actions, project);
    }
    let policies = stack.resources_by_type("AWS::IAM::ManagedPolicy").into_iter();
    for (name, policy) in policies.filter(|(_, policy)| !policy["Roles"].is_null()) {
        let path = policy["Path"].as_str().unwrap_or_else(|| panic!("{name} has no path"));
        add(&["iam:CreatePolicyVersion"], format!("arn:aws:iam::111122223333:policy{path}name"));
    }
    let states = prefix("states");
    let machine = format!("{:-<80}", "Run");
    let actions = ["states:UpdateStateMachine", "states:StartExecution"];
    add(&actions, format!("{states}:stateMachine:{machine}"));
    let actions = ["states:GetExecutionHistory", "states:StopExecution", "states:RedriveExecution"];
    add(&actions, format!("{states}:execution:{machine}:run"));
    for (key, _) in stack.resources_by_type("AWS::KMS::Key") {
        add(&["kms:PutKeyPolicy", "kms:CreateGrant", "kms:ScheduleKeyDeletion"], arn(key));
    }
    add(&["cloudformation:UpdateStack", "cloudformation:CreateChangeSet"], arn("Stack"));
    for api in ["HttpApi", "PagesApi"] {
        let route = format!("arn:aws:apigateway:ap-southeast-2::/apis/{}/routes/r", arn(api));
        add(&["apigateway:PATCH"], route);
    }
    let actions =
        ["events:DisableRule", "events:PutRule", "events:PutTargets", "events:RemoveTargets"];
    add(&actions, arn("DriftEventRule"));
    add(&["sqs:SetQueueAttributes", "sqs:PurgeQueue", "sqs:DeleteQueue"], arn("DriftEventQueue"));
    let mapping = format!("{}:event-source-mapping:{}", prefix("lambda"), arn("DriftEventMapping"));
    add(&["lambda:UpdateEventSourceMapping", "lambda:DeleteEventSourceMapping"], mapping);
    let actions = ["s3:PutBucketPolicy", "s3:DeleteBucketPolicy", "s3:PutLifecycleConfiguration"];
    add(&actions, arn("Bucket"));
    add(&["s3:GetObjectVersion", "s3:DeleteObjectVersion"], object("records/network/estate"));
    add(&["s3:GetObject", "s3:PutObject"], object("a/new/prefix"));
    // These keys match the policies' wildcard patterns for run states and plans.
    for key in
        ["runs/~origins/network/state", "runs/network/recent/state", "artifacts/~commits/x/plans/y"]
    {
        add(&["s3:PutObject"], object(key));
    }
    for worker in workers() {
        let role = &format!("{set}{worker}");
        for (action, resource) in &requests {
            let allowed = stack.allows(role, AccountPolicy::Administrator, action, resource);
            assert!(!allowed, "{role} may {action} on {resource}");
        }
        // The rest of the account is for its policy to decide.
        for action in ["s3:PutObject", "lambda:UpdateFunctionCode", "kms:CreateGrant"] {
            assert!(stack.allows(role, AccountPolicy::Administrator, action, &arn("Other")));
        }
        let own_arn = arn(&format!("{role}Function"));
        assert!(stack.allows(role, AccountPolicy::Absent, "lambda:GetFunction", &own_arn));
        assert!(stack.allows(role, AccountPolicy::Absent, "kms:Decrypt", &arn("DataKey")));
        assert!(stack.allows(role, AccountPolicy::Absent, "s3:ListBucket", &arn("Bucket")));
    }
}

#[test]
fn policies_are_valid_if_every_list_is_empty() {
    let stack = Stack::with(&[]);
    let managed = stack.resources_by_type("AWS::IAM::ManagedPolicy").into_iter();
    let inline = functions().flat_map(|role| stack.inline_policies(role));
    for policy in inline.chain(managed.map(|(_, policy)| &policy["PolicyDocument"])) {
        for statement in policy["Statement"].as_array().unwrap() {
            let resources = strings(&statement["Resource"]);
            assert!(!resources.is_empty() && !resources.contains(&""), "{statement}");
        }
    }
}
