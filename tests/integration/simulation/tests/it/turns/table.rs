//! The table gives one parent the same turn, however a type spells its ID.

use engine_model::turns::{Edit, Turn};
use std::collections::BTreeSet;
use values::Value;
use values::address::ProviderAddress;

/// The turns of deleting an object that is described as `TYPE ATTRIBUTE VALUE`.
fn turns(object: &str) -> BTreeSet<Turn> {
    let [ty, attribute, value] = object.split(' ').collect::<Vec<_>>()[..] else {
        panic!("{object}")
    };
    let provider = &ProviderAddress::implied(ty.split('_').next().unwrap());
    let before = Value::object([(attribute, Value::string(value))]);
    Edit { provider, ty, before: Some(&before), after: None }.turns()
}

#[test]
fn names_arns_and_paths_of_one_parent_share_a_turn() {
    let mut parents = BTreeSet::new();
    let pairs = [
        ("vault_identity_group id a", "vault_identity_group_policies group_id a"),
        ("vault_identity_entity id a", "vault_identity_entity_policies entity_id a"),
        ("aws_lambda_function function_name a", "aws_lambda_permission function_name a:live"),
        (
            "aws_lambda_function function_name b",
            "aws_lambda_permission function_name arn:aws:lambda:eu-west-1:1:function:b:live",
        ),
        ("google_compute_router name a", "google_compute_router_nat router regions/r/routers/a"),
        (
            "azurerm_subnet virtual_network_name Hub",
            "azurerm_subnet_route_table_association subnet_id /x/virtualnetworks/hub/subnets/a",
        ),
    ];
    for (one, other) in pairs {
        assert!(turns(one) == turns(other), "{one}");
        parents.extend(turns(one));
    }
    assert_eq!(parents.len(), pairs.len());
}
