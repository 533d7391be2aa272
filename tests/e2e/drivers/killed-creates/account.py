"""One account on moto, and the objects that boto3 finds in it."""

import contextlib
import dataclasses
import json
import threading
from collections.abc import Iterable, Iterator
from typing import Any

import boto3
from estate import KEYS, MOTO

ACCOUNT_HEADER = "x-moto-account-id"
# AWS makes these together with a VPC. No configuration of the search manages one.
MAIN_TABLE = "main route table"
SIDE_EFFECTS = {MAIN_TABLE, "default group", "default acl"}
# The attribute that only the create of such an object returns.
SECRETS = {"access key": "secret", "login profile": "password", "mfa device": "base_32_string_seed"}
# A create of these kinds adds the latest revision of something, so a kill may leave one to spare.
REVISIONS = {"secret version", "task definition"}
SESSION_LOCK = threading.Lock()  # A boto3 session is not thread-safe.


@dataclasses.dataclass(frozen=True)
class RemoteObject:
    """Its kind and ID identify it. Its facts omit the rules, routes and members that are objects of their own."""

    kind: str
    id: str
    facts: str = dataclasses.field(compare=False)
    import_id: str = dataclasses.field(compare=False)

    def __str__(self) -> str:
        return f"{self.kind} {self.id}"


def remote(kind: str, identifier: str, facts: dict, omit: Iterable[str] = (), import_id: str = "") -> RemoteObject:
    kept = {name: value for name, value in facts.items() if name not in omit}
    return RemoteObject(kind, identifier, json.dumps(kept, sort_keys=True, default=str), import_id or identifier)


class Account:
    def __init__(self, number: int) -> None:
        self.id = str(100_000_000_000 + number % 800_000_000_000)
        self.clients: dict[str, Any] = {}

    def client(self, service: str) -> Any:
        with SESSION_LOCK:
            if service not in self.clients:
                client = boto3.client(service, endpoint_url=MOTO, region_name="us-east-1", **KEYS)
                client.meta.events.register("before-sign", self.add_header)
                self.clients[service] = client
            return self.clients[service]

    def add_header(self, request: Any, **_: object) -> None:
        request.headers[ACCOUNT_HEADER] = self.id

    def objects(self) -> set[RemoteObject]:
        """Lists the services that the seed has used. Every type has lookalikes, so those include the configuration's."""
        return {found for service in list(self.clients) for found in LISTINGS[service](self.client(service))}

    def delete_credential(self, found: RemoteObject) -> None:
        iam = self.client("iam")
        if found.kind == "access key":
            iam.delete_access_key(UserName=json.loads(found.facts)["UserName"], AccessKeyId=found.id)
        elif found.kind == "login profile":
            iam.delete_login_profile(UserName=found.id)
        else:
            iam.delete_virtual_mfa_device(SerialNumber=found.id)


def list_route_tables(ec2: Any) -> Iterator[RemoteObject]:
    for table in ec2.describe_route_tables()["RouteTables"]:
        table_id = table["RouteTableId"]
        routes = [route for route in table["Routes"] if route.get("GatewayId") != "local"]
        associations = [association for association in table["Associations"] if not association["Main"]]
        if len(associations) < len(table["Associations"]):
            yield remote(MAIN_TABLE, table_id, {"additions": routes + associations + table.get("Tags", [])})
            continue
        yield remote("route table", table_id, {"Tags": [], **table}, omit=["Routes", "Associations"])
        for route in routes:
            yield remote("route", f"{table_id}_{route['DestinationCidrBlock']}", route)
        for association in associations:
            import_id = f"{association['SubnetId']}/{table_id}"
            yield remote("association", association["RouteTableAssociationId"], association, import_id=import_id)


def list_security_groups(ec2: Any) -> Iterator[RemoteObject]:
    groups = set()
    for group in ec2.describe_security_groups()["SecurityGroups"]:
        is_default = group["GroupName"] == "default"
        if not is_default:
            groups.add(group["GroupId"])
        yield remote("default group" if is_default else "security group", group["GroupId"], group, ["IpPermissions", "IpPermissionsEgress"])
    for rule in ec2.describe_security_group_rules()["SecurityGroupRules"]:
        if rule["GroupId"] not in groups:
            continue
        if rule["IpProtocol"] == "-1" and rule["IsEgress"]:
            yield remote("default egress", rule["SecurityGroupRuleId"], rule)
            continue
        # The rule on port 22 is an aws_security_group_rule, which has its own import syntax.
        import_id = f"{rule['GroupId']}_ingress_tcp_22_22_{rule['CidrIpv4']}" if rule.get("FromPort") == 22 else ""
        yield remote("group rule", rule["SecurityGroupRuleId"], rule, import_id=import_id)


def list_ec2(ec2: Any) -> Iterator[RemoteObject]:
    for vpc in ec2.describe_vpcs()["Vpcs"]:
        yield remote("vpc", vpc["VpcId"], vpc, omit=["CidrBlockAssociationSet"])
        for block in vpc["CidrBlockAssociationSet"]:
            if block["CidrBlock"] != vpc["CidrBlock"] and block["CidrBlockState"]["State"] == "associated":
                yield remote("cidr block", block["AssociationId"], block)
    for subnet in ec2.describe_subnets()["Subnets"]:
        yield remote("subnet", subnet["SubnetId"], subnet, omit=["AvailableIpAddressCount"])
    for gateway in ec2.describe_internet_gateways()["InternetGateways"]:
        yield remote("gateway", gateway["InternetGatewayId"], gateway)
    for gateway in ec2.describe_vpn_gateways()["VpnGateways"]:
        for attachment in gateway.get("VpcAttachments", []):
            if attachment["State"] == "attached":
                yield remote("vpn attachment", f"{gateway['VpnGatewayId']}/{attachment['VpcId']}", attachment)
    for address in ec2.describe_addresses()["Addresses"]:
        yield remote("address", address["AllocationId"], address)
    for acl in ec2.describe_network_acls()["NetworkAcls"]:
        acl_id = acl["NetworkAclId"]
        yield remote("default acl" if acl["IsDefault"] else "acl", acl_id, acl, omit=["Entries", "Associations"])
        for entry in acl["Entries"]:
            if not acl["IsDefault"] and entry["RuleNumber"] < 32767:
                yield remote("acl rule", f"{acl_id}:{entry['RuleNumber']}:tcp:{str(entry['Egress']).lower()}", entry)
    yield from list_route_tables(ec2)
    yield from list_security_groups(ec2)


def list_iam(iam: Any) -> Iterator[RemoteObject]:
    for policy in iam.list_policies(Scope="Local")["Policies"]:
        yield remote("policy", policy["Arn"], policy, omit=["AttachmentCount"])
    for role in iam.list_roles()["Roles"]:
        name = role["RoleName"]
        yield remote("role", name, {**role, "Tags": iam.list_role_tags(RoleName=name)["Tags"]})
        for policy in iam.list_attached_role_policies(RoleName=name)["AttachedPolicies"]:
            yield remote("role attachment", f"{name}/{policy['PolicyArn']}", policy)
        for policy_name in iam.list_role_policies(RoleName=name)["PolicyNames"]:
            yield remote("role policy", f"{name}:{policy_name}", {})
    for group in iam.list_groups()["Groups"]:
        name = group["GroupName"]
        yield remote("iam group", name, group)
        for policy in iam.list_attached_group_policies(GroupName=name)["AttachedPolicies"]:
            yield remote("group attachment", f"{name}/{policy['PolicyArn']}", policy)
    for user in iam.list_users()["Users"]:
        name = user["UserName"]
        yield remote("user", name, user)
        for policy in iam.list_attached_user_policies(UserName=name)["AttachedPolicies"]:
            yield remote("user attachment", f"{name}/{policy['PolicyArn']}", policy)
        for group in iam.list_groups_for_user(UserName=name)["Groups"]:
            yield remote("membership", f"{name}/{group['GroupName']}", {})
        for key in iam.list_access_keys(UserName=name)["AccessKeyMetadata"]:
            yield remote("access key", key["AccessKeyId"], key)
        with contextlib.suppress(iam.exceptions.NoSuchEntityException):
            yield remote("login profile", name, iam.get_login_profile(UserName=name)["LoginProfile"])
    for device in iam.list_virtual_mfa_devices()["VirtualMFADevices"]:
        yield remote("mfa device", device["SerialNumber"], {})


def list_events(events: Any) -> Iterator[RemoteObject]:
    for bus in events.list_event_buses()["EventBuses"]:
        name = bus["Name"]
        for rule in events.list_rules(EventBusName=name)["Rules"]:
            yield remote("default rule" if name == "default" else "bus rule", f"{name}/{rule['Name']}", rule)
        for statement in json.loads(events.describe_event_bus(Name=name).get("Policy", "{}")).get("Statement", []):
            yield remote("bus permission", f"{name}/{statement['Sid']}", statement)


def list_apis(apis: Any) -> Iterator[RemoteObject]:
    for api in apis.get_apis()["Items"]:
        for route in apis.get_routes(ApiId=api["ApiId"])["Items"]:
            yield remote("api route", route["RouteId"], route, import_id=f"{api['ApiId']}/{route['RouteId']}")


def list_secrets(secrets: Any) -> Iterator[RemoteObject]:
    for secret in secrets.list_secrets()["SecretList"]:
        arn = secret["ARN"]
        for version in secrets.list_secret_version_ids(SecretId=arn, IncludeDeprecated=True)["Versions"]:
            value = secrets.get_secret_value(SecretId=arn, VersionId=version["VersionId"])["SecretString"]
            yield remote("secret version", f"{arn}|{version['VersionId']}", {"value": value})


def list_ecs(ecs: Any) -> Iterator[RemoteObject]:
    for arn in ecs.list_task_definitions()["taskDefinitionArns"]:
        yield remote("task definition", arn, {})


def list_sqs(sqs: Any) -> Iterator[RemoteObject]:
    for url in sqs.list_queues().get("QueueUrls", []):
        yield remote("queue", url, {})


def list_kms(kms: Any) -> Iterator[RemoteObject]:
    for key in kms.list_keys()["Keys"]:
        facts = kms.describe_key(KeyId=key["KeyId"])["KeyMetadata"]
        if facts["KeyState"] != "PendingDeletion":
            yield remote("kms key", key["KeyId"], {"Description": "", **facts, "Tags": kms.list_resource_tags(KeyId=key["KeyId"])["Tags"]})


def list_sns(sns: Any) -> Iterator[RemoteObject]:
    for topic in sns.list_topics()["Topics"]:
        yield remote("topic", topic["TopicArn"], topic)
    for subscription in sns.list_subscriptions()["Subscriptions"]:
        yield remote("subscription", subscription["SubscriptionArn"], subscription)


def list_lambda(functions: Any) -> Iterator[RemoteObject]:
    for mapping in functions.list_event_source_mappings()["EventSourceMappings"]:
        yield remote("mapping", mapping["UUID"], mapping)
    for function in functions.list_functions()["Functions"]:
        name = function["FunctionName"]
        yield remote("function", name, {})
        try:
            policy = json.loads(functions.get_policy(FunctionName=name)["Policy"])
        except functions.exceptions.ResourceNotFoundException:
            continue
        # moto accepts a statement ID twice, and AWS does not.
        for statement in policy["Statement"]:
            yield remote("permission", f"{name}/{statement['Sid']}", statement)


def list_route53(route53: Any) -> Iterator[RemoteObject]:
    for zone in route53.list_hosted_zones()["HostedZones"]:
        zone_id = zone["Id"].rpartition("/")[2]
        yield remote("zone", zone_id, zone, omit=["ResourceRecordSetCount"])
        for record in route53.list_resource_record_sets(HostedZoneId=zone_id)["ResourceRecordSets"]:
            if record["Type"] == "A":
                yield remote("record", f"{zone_id}_{record['Name'].rstrip('.')}_A", record)


def list_elbv2(elbv2: Any) -> Iterator[RemoteObject]:
    for balancer in elbv2.describe_load_balancers()["LoadBalancers"]:
        yield remote("balancer", balancer["LoadBalancerArn"], {})
        for listener in elbv2.describe_listeners(LoadBalancerArn=balancer["LoadBalancerArn"])["Listeners"]:
            yield remote("listener", listener["ListenerArn"], listener)
    for group in elbv2.describe_target_groups()["TargetGroups"]:
        arn = group["TargetGroupArn"]
        yield remote("target group", arn, group, omit=["LoadBalancerArns"])
        for health in elbv2.describe_target_health(TargetGroupArn=arn)["TargetHealthDescriptions"]:
            target = health["Target"]
            yield remote("target", f"{arn},{target['Id']},{target['Port']}", target)


LISTINGS = {
    "apigatewayv2": list_apis,
    "ec2": list_ec2,
    "ecs": list_ecs,
    "elbv2": list_elbv2,
    "events": list_events,
    "iam": list_iam,
    "kms": list_kms,
    "lambda": list_lambda,
    "route53": list_route53,
    "secretsmanager": list_secrets,
    "sns": list_sns,
    "sqs": list_sqs,
}
