"""Makes other people's objects with boto3. Each function returns what a child object refers to, if anything does."""

import dataclasses
import io
import json
import zipfile
import zlib

from account import Account

TRUST = json.dumps({
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}],
})
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "logs:PutLogEvents", "Resource": "*"}]})


@dataclasses.dataclass(frozen=True)
class Order:
    """Describes the object to make."""

    account: Account
    owner: str
    tags: dict[str, str]
    prefix: str
    parents: dict[str, str] = dataclasses.field(default_factory=dict)
    # With 0, the object has the configuration's arguments. Another number gives it a different port, range or name.
    variant: int = 0

    def name(self) -> str:
        return f"{self.owner}-{self.variant}"

    def generated_name(self) -> str:
        return f"{self.prefix}2024010203040506070000000{self.variant}"

    def tag_list(self) -> list[dict[str, str]]:
        return [{"Key": key, "Value": value} for key, value in self.tags.items()]

    def ec2_tags(self, resource_type: str) -> dict:
        return {"TagSpecifications": [{"ResourceType": resource_type, "Tags": self.tag_list()}]} if self.tags else {}


def vpc(order: Order) -> str:
    return order.account.client("ec2").create_vpc(CidrBlock="10.0.0.0/16", **order.ec2_tags("vpc"))["Vpc"]["VpcId"]


def subnet(order: Order, first_range: int = 1, zone: str = "us-east-1a") -> str:
    block = f"10.0.{first_range + order.variant}.0/24"
    ec2 = order.account.client("ec2")
    return ec2.create_subnet(VpcId=order.parents["vpc"], CidrBlock=block, AvailabilityZone=zone, **order.ec2_tags("subnet"))["Subnet"]["SubnetId"]


def table(order: Order) -> str:
    ec2 = order.account.client("ec2")
    return ec2.create_route_table(VpcId=order.parents["vpc"], **order.ec2_tags("route-table"))["RouteTable"]["RouteTableId"]


def gateway(order: Order) -> str:
    ec2 = order.account.client("ec2")
    gateway_id = ec2.create_internet_gateway(**order.ec2_tags("internet-gateway"))["InternetGateway"]["InternetGatewayId"]
    if order.variant == 0:  # A VPC has only one.
        ec2.attach_internet_gateway(InternetGatewayId=gateway_id, VpcId=order.parents["vpc"])
    return gateway_id


def address(order: Order) -> None:
    order.account.client("ec2").allocate_address(Domain="vpc", **order.ec2_tags("elastic-ip"))


def route(order: Order) -> None:
    parents = order.parents
    destination = f"198.51.{100 + order.variant}.0/24" if order.variant else "0.0.0.0/0"
    table_id = parents.get("table") or parents["bare_table"]
    order.account.client("ec2").create_route(RouteTableId=table_id, DestinationCidrBlock=destination, GatewayId=parents["gateway"])


def association(order: Order) -> None:
    if order.variant == 0:  # A subnet has only one.
        order.account.client("ec2").associate_route_table(RouteTableId=order.parents["table"], SubnetId=order.parents["subnet"])


def security_group(order: Order, is_generated: bool = False) -> str:
    name = order.generated_name() if is_generated else order.name()
    arguments = {"GroupName": name, "Description": "Managed by Terraform", "VpcId": order.parents["vpc"]}
    return order.account.client("ec2").create_security_group(**arguments, **order.ec2_tags("security-group"))["GroupId"]


def group_rule(order: Order, port: int, is_egress: bool = False) -> None:
    ec2 = order.account.client("ec2")
    authorize = ec2.authorize_security_group_egress if is_egress else ec2.authorize_security_group_ingress
    permission = {"IpProtocol": "tcp", "FromPort": port, "ToPort": port, "IpRanges": [{"CidrIp": f"10.{order.variant}.0.0/16"}]}
    authorize(GroupId=order.parents["group"], IpPermissions=[permission])


def acl(order: Order) -> str:
    ec2 = order.account.client("ec2")
    return ec2.create_network_acl(VpcId=order.parents["vpc"], **order.ec2_tags("network-acl"))["NetworkAcl"]["NetworkAclId"]


def acl_rule(order: Order) -> None:
    order.account.client("ec2").create_network_acl_entry(
        NetworkAclId=order.parents["acl"], RuleNumber=100 + order.variant, Protocol="6", RuleAction="allow", Egress=False,
        CidrBlock="10.0.0.0/16", PortRange={"From": 443, "To": 443},
    )


def role(order: Order, is_generated: bool = False) -> str:
    name = order.generated_name() if is_generated else order.name()
    order.account.client("iam").create_role(RoleName=name, AssumeRolePolicyDocument=TRUST, Tags=order.tag_list())
    return name


def user(order: Order) -> str:
    return order.account.client("iam").create_user(UserName=order.name())["User"]["UserName"]


def iam_group(order: Order) -> str:
    return order.account.client("iam").create_group(GroupName=order.name())["Group"]["GroupName"]


def policy(order: Order, suffix: str = "") -> str:
    return order.account.client("iam").create_policy(PolicyName=order.name() + suffix, PolicyDocument=POLICY)["Policy"]["Arn"]


def attachment(order: Order) -> None:
    iam, parents = order.account.client("iam"), order.parents
    arn = policy(order, "-for-" + "-".join(parents)) if order.variant else parents["policy"]
    if "role" in parents:
        iam.attach_role_policy(RoleName=parents["role"], PolicyArn=arn)
    elif "user" in parents:
        iam.attach_user_policy(UserName=parents["user"], PolicyArn=arn)
    else:
        iam.attach_group_policy(GroupName=parents["iam_group"], PolicyArn=arn)


def role_policy(order: Order) -> None:
    order.account.client("iam").put_role_policy(RoleName=order.parents["role"], PolicyName=f"logs-{order.variant}", PolicyDocument=POLICY)


def membership(order: Order) -> None:
    group = iam_group(order) if order.variant else order.parents["iam_group"]
    order.account.client("iam").add_user_to_group(UserName=order.parents["user"], GroupName=group)


def access_key(order: Order) -> None:
    # A simultaneous key of the same user would be an identical twin, and a user has at most two.
    if order.variant < 2:
        order.account.client("iam").create_access_key(UserName=order.parents["user"])


def kms_key(order: Order) -> None:
    tags = [{"TagKey": key, "TagValue": value} for key, value in order.tags.items()]
    order.account.client("kms").create_key(Description="data", KeyUsage="ENCRYPT_DECRYPT", Tags=tags)


def bare_key(order: Order) -> None:
    """Only its description tells it from ours, whose description the provider plans as unknown."""
    order.account.client("kms").create_key(Description=order.name(), KeyUsage="ENCRYPT_DECRYPT")


def topic(order: Order) -> str:
    return order.account.client("sns").create_topic(Name=order.name())["TopicArn"]


def subscription(order: Order) -> None:
    queue = f"arn:aws:sqs:us-east-1:123456789012:queue-{order.variant}"
    order.account.client("sns").subscribe(TopicArn=order.parents["topic"], Protocol="sqs", Endpoint=queue)


def function(order: Order) -> str:
    code = io.BytesIO()
    with zipfile.ZipFile(code, "w") as archive:
        archive.writestr("index.py", "def handler(event, context): pass\n")
    created = order.account.client("iam").create_role(RoleName=f"{order.name()}-function", AssumeRolePolicyDocument=TRUST)
    order.account.client("lambda").create_function(
        FunctionName=order.name(), Runtime="python3.12", Role=created["Role"]["Arn"], Handler="index.handler", Code={"ZipFile": code.getvalue()},
    )
    return order.name()


def permission(order: Order) -> None:
    order.account.client("lambda").add_permission(
        FunctionName=order.parents["function"], StatementId=f"events-{order.variant}", Action="lambda:InvokeFunction",
        Principal="events.amazonaws.com",
    )


def zone(order: Order) -> str:
    created = order.account.client("route53").create_hosted_zone(Name="example.test", CallerReference=order.name())
    return created["HostedZone"]["Id"].rpartition("/")[2]


def record(order: Order) -> None:
    record_set = {"Name": f"www{order.variant}.example.test", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.1"}]}
    changes = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record_set}]}
    order.account.client("route53").change_resource_record_sets(HostedZoneId=order.parents["zone"], ChangeBatch=changes)


def balancer(order: Order) -> str:
    in_own_vpc = dataclasses.replace(order, parents={"vpc": vpc(order)})
    subnets = [subnet(in_own_vpc, 10, "us-east-1a"), subnet(in_own_vpc, 20, "us-east-1b")]
    return order.account.client("elbv2").create_load_balancer(Name=order.name(), Subnets=subnets)["LoadBalancers"][0]["LoadBalancerArn"]


def listener(order: Order) -> None:
    response = {"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "404", "ContentType": "text/plain"}}
    elbv2 = order.account.client("elbv2")
    elbv2.create_listener(LoadBalancerArn=order.parents["balancer"], Protocol="HTTP", Port=80 + order.variant, DefaultActions=[response])


def target_group(order: Order) -> str:
    elbv2 = order.account.client("elbv2")
    created = elbv2.create_target_group(Name=order.name(), Protocol="HTTP", Port=80, VpcId=order.parents["vpc"], TargetType="ip")
    return created["TargetGroups"][0]["TargetGroupArn"]


def target(order: Order) -> None:
    targets = [{"Id": f"10.0.1.{10 + order.variant}", "Port": 80}]
    order.account.client("elbv2").register_targets(TargetGroupArn=order.parents["target_group"], Targets=targets)


def cidr_block(order: Order) -> None:
    order.account.client("ec2").associate_vpc_cidr_block(VpcId=order.parents["vpc"], CidrBlock=f"10.{10 + order.variant}.0.0/16")


def vpn_gateway(order: Order) -> str:
    return order.account.client("ec2").create_vpn_gateway(Type="ipsec.1")["VpnGateway"]["VpnGatewayId"]


def vpn_attachment(order: Order) -> None:
    if order.variant == 0:  # A VPC has only one.
        order.account.client("ec2").attach_vpn_gateway(VpnGatewayId=order.parents["vpn_gateway"], VpcId=order.parents["vpc"])


def login_profile(order: Order) -> None:
    if order.variant == 0:  # A user has only one.
        order.account.client("iam").create_login_profile(UserName=order.parents["user"], Password=order.generated_name())


def mfa_device(order: Order) -> None:
    order.account.client("iam").create_virtual_mfa_device(VirtualMFADeviceName=order.name())


def bus(order: Order) -> str:
    name = f"default-{order.name()}"
    order.account.client("events").create_event_bus(Name=name)
    return name


def event_rule(order: Order) -> None:
    name = f"app-{order.variant}" if order.parents else order.name()
    order.account.client("events").put_rule(Name=name, EventBusName=order.parents.get("bus", "default"), EventPattern='{"source":["app"]}')


def bus_permission(order: Order) -> None:
    # moto keeps only one statement for each principal.
    principal = f"{zlib.crc32(order.name().encode()):012}"
    order.account.client("events").put_permission(Action="events:PutEvents", Principal=principal, StatementId=order.name())


def queue(order: Order) -> str:
    order.account.client("sqs").create_queue(QueueName=order.name())
    return f"arn:aws:sqs:us-east-1:{order.account.id}:{order.name()}"


def mapping(order: Order) -> None:
    name = function(order) if order.variant else order.parents["function"]
    order.account.client("lambda").create_event_source_mapping(EventSourceArn=order.parents["queue"], FunctionName=name)


def api(order: Order) -> str:
    return order.account.client("apigatewayv2").create_api(Name=order.name(), ProtocolType="HTTP")["ApiId"]


def api_route(order: Order) -> None:
    order.account.client("apigatewayv2").create_route(ApiId=order.parents["api"], RouteKey=f"GET /v{order.variant}")


def secret(order: Order) -> str:
    return order.account.client("secretsmanager").create_secret(Name=order.name())["ARN"]


def secret_version(order: Order) -> None:
    order.account.client("secretsmanager").put_secret_value(SecretId=order.parents["secret"], SecretString=order.name())


def task_definition(order: Order) -> None:
    containers = [{"name": "app", "image": order.name(), "memory": 128}]
    order.account.client("ecs").register_task_definition(family=order.name(), containerDefinitions=containers)
