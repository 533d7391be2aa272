//! The options for a company with several accounts, and the template for its member accounts.

use super::stack::{Stack, arn, strings};
use super::{LAMBDA_VPC_ACTIONS, functions, read_template, template};
use serde_json::{Value, json};

fn own_tags() -> Value {
    json!({"aws:TagKeys": ["plumbline:estate", "plumbline:run"]})
}

#[test]
fn a_configuration_can_give_a_session_no_other_tags() {
    let stack = Stack::full();
    assert_eq!(json!(stack.resources).to_string().matches("sts:TagSession").count(), 1);
    let statement =
        &stack.resources["SessionTagsPolicy"]["Properties"]["PolicyDocument"]["Statement"][0];
    assert_eq!(statement["Condition"], json!({"ForAllValues:StringEquals": own_tags()}));
}

#[test]
fn every_role_has_the_boundary_and_the_path_but_never_a_name() {
    let full = Stack::full();
    let plain = Stack::with(&[]);
    for (name, role) in full.resources_by_type("AWS::IAM::Role") {
        assert_eq!(role["PermissionsBoundary"], arn("PermissionsBoundaryArn"), "{name}");
        let folder = match name {
            "PreviewRole" | "PlanRole" | "ValidateRole" => "plan/",
            "ApplyRole" => "apply/",
            _ => "",
        };
        assert_eq!(role["Path"], arn("RolePath") + folder, "{name}");
        assert!(role.get("RoleName").is_none(), "{name} needs CAPABILITY_NAMED_IAM");
        // By default a role has no path and no permissions boundary, because either would change
        // the role of an existing stack.
        let role = &plain.resources[name]["Properties"];
        assert!(role["Path"].is_null() && role["PermissionsBoundary"].is_null(), "{name}");
    }
}

#[test]
fn only_fetch_and_report_join_the_network_of_the_repositories() {
    let stack = Stack::with(&["RepositorySubnetIds", "RepositorySecurityGroupIds"]);
    for name in functions() {
        let joins =
            !stack.resources[&format!("{name}Function")]["Properties"]["VpcConfig"].is_null();
        let may_join =
            json!(stack.inline_policies(name)).to_string().contains("ec2:CreateNetworkInterface");
        let expected = ["Fetch", "Report"].contains(&name);
        assert_eq!(joins, expected, "{name}");
        assert_eq!(may_join, expected, "{name}");
    }
}

/// Lambda sets `lambda:SourceFunctionArn` on the requests of a function's code, and not on its own.
/// An explicit denial would also keep estates from managing subnets and network interfaces.
#[test]
fn the_code_of_a_function_is_granted_nothing_in_ec2() {
    let stack = Stack::full();
    let managed = stack.resources_by_type("AWS::IAM::ManagedPolicy").into_iter();
    let policies = functions()
        .flat_map(|role| stack.inline_policies(role))
        .chain(managed.map(|(_, policy)| &policy["PolicyDocument"]));
    for statement in policies.flat_map(|policy| policy["Statement"].as_array().unwrap()) {
        let actions = strings(&statement["Action"]);
        let expected = match actions.as_slice() {
            _ if !actions.iter().any(|action| action.starts_with("ec2:")) => continue,
            ["ec2:CreateNetworkInterfacePermission"] => {
                json!({"StringEquals": {"ec2:AuthorizedService": "codebuild.amazonaws.com"}})
            }
            other_actions => {
                let build_actions =
                    ["ec2:DescribeDhcpOptions", "ec2:DescribeSecurityGroups", "ec2:DescribeVpcs"];
                assert!(
                    other_actions == LAMBDA_VPC_ACTIONS || other_actions == build_actions,
                    "{statement}"
                );
                json!({"Null": {"lambda:SourceFunctionArn": "true"}})
            }
        };
        assert_eq!(statement["Condition"], expected, "{statement}");
    }
}

#[test]
fn each_role_of_a_member_account_trusts_only_its_own_steps() {
    let member = read_template("templates/member-account.yaml");
    for (role, principals) in [("PlanRole", "PlanPrincipals"), ("ApplyRole", "ApplyPrincipal")] {
        assert!(template()["Outputs"][principals].is_object());
        let trust = &member["Resources"][role]["Properties"]["AssumeRolePolicyDocument"];
        let [statement] = trust["Statement"].as_array().unwrap().as_slice() else {
            panic!("{trust}")
        };
        let principal = json!({"aws:PrincipalArn": {"Ref": principals}});
        let expected = json!({"ArnLike": principal, "ForAllValues:StringEquals": own_tags()});
        assert_eq!(statement["Condition"], expected);
    }
}

#[test]
fn a_member_account_forwards_the_events_that_the_stack_handles() {
    let mut handled =
        template()["Resources"]["DriftEventRule"]["Properties"]["EventPattern"].take();
    handled["detail"].as_object_mut().unwrap().remove("userIdentity");
    let member = read_template("templates/member-account.yaml");
    assert_eq!(member["Resources"]["ForwardingRule"]["Properties"]["EventPattern"], handled);
}
