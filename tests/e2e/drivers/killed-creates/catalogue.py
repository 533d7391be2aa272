"""The resources that a configuration can have, and the drawing of a configuration with its lookalikes."""

import dataclasses
import json
import random
import string
from collections.abc import Callable
from functools import partial

import makers
from account import Account, RemoteObject
from makers import Order

OUR_TAGS = {"Name": "app", "Team": "ours"}
OUR_PREFIX = "app-gen-"
TAGS = 'tags = { Name = "app", Team = "ours" }'
EVENT_RULE = 'event_pattern = jsonencode({ source = ["app"] })'
ENDPOINT = '"arn:aws:sqs:us-east-1:123456789012:queue-0"'
# The message names the action and the object that it ran for.
ACTION = string.Template("""action "aws_sns_publish" "$name" {
  config {
    topic_arn = "$topic"
    message   = "$name for $${$object}"
  }
}
""")


@dataclasses.dataclass(frozen=True)
class Unit:
    type: str
    kind: str  # of its RemoteObject
    make: Callable[[Order], str | None]
    # Separated by "; ". $NAME refers to the unit of that name, $tags and $description stand for that argument or nothing,
    # and $tcp for a spelling of that protocol. With None, only others own one.
    arguments: str | None
    is_identified: bool = True  # Its arguments identify its object, so a kill must not need a person.
    marker: str = ""  # A part of the object's facts that distinguishes it from the other units of its kind.
    changes: int = 1  # Its create sends at least this many requests that are not reads.
    reference: str = "id"

    def parents(self) -> list[str]:
        names = string.Template(self.arguments or "").get_identifiers()
        return [name for name in names if name in UNITS]

    def describes(self, found: RemoteObject) -> bool:
        return found.kind == self.kind and self.marker in found.facts


def rule_arguments(port: int) -> str:
    return f'security_group_id = $group; ip_protocol = $tcp; from_port = {port}; to_port = {port}; cidr_ipv4 = "10.0.0.0/16"; $description; $tags'


UNITS = {
    # Types without a key
    "vpc": Unit("aws_vpc", "vpc", makers.vpc, 'cidr_block = "10.0.0.0/16"; enable_dns_hostnames = true; $tags', False, changes=2),
    "table": Unit("aws_route_table", "route table", makers.table, f"vpc_id = $vpc; {TAGS}", False, marker='"ours"'),
    "bare_table": Unit("aws_route_table", "route table", makers.table, "vpc_id = $vpc", False, marker='"Tags": []'),
    "gateway": Unit("aws_internet_gateway", "gateway", makers.gateway, "vpc_id = $vpc; $tags", False, changes=2),
    "address": Unit("aws_eip", "address", makers.address, 'domain = "vpc"; $tags', False),
    "acl": Unit("aws_network_acl", "acl", makers.acl, "vpc_id = $vpc; $tags", False),
    "kms_key": Unit("aws_kms_key", "kms key", makers.kms_key, 'description = "data"; $tags', False, marker='"data"'),
    "bare_key": Unit("aws_kms_key", "kms key", makers.bare_key, "", False, marker='"Description": ""'),
    "prefixed_group": Unit("aws_security_group", "security group", partial(makers.security_group, is_generated=True),
                           f'name_prefix = "{OUR_PREFIX}"; vpc_id = $vpc; $tags', False, marker=OUR_PREFIX, changes=2),
    "prefixed_role": Unit("aws_iam_role", "role", partial(makers.role, is_generated=True),
                          f'name_prefix = "{OUR_PREFIX}"; assume_role_policy = $trust; $tags', False, marker=OUR_PREFIX),
    # Types with a secret that only their create returns
    "access_key": Unit("aws_iam_access_key", "access key", makers.access_key, "user = $user", False),
    "login_profile": Unit("aws_iam_user_login_profile", "login profile", makers.login_profile, "user = $user", False),
    "mfa_device": Unit("aws_iam_virtual_mfa_device", "mfa device", makers.mfa_device, 'virtual_mfa_device_name = "app"', False),
    # Named types
    "group": Unit("aws_security_group", "security group", makers.security_group, 'name = "app-named"; vpc_id = $vpc; $tags',
                  marker="app-named", changes=2),
    "role": Unit("aws_iam_role", "role", makers.role, 'name = "app-named"; assume_role_policy = $trust; $tags', marker="app-named"),
    "user": Unit("aws_iam_user", "user", makers.user, 'name = "app"; $tags'),
    "iam_group": Unit("aws_iam_group", "iam group", makers.iam_group, 'name = "app"'),
    "policy": Unit("aws_iam_policy", "policy", makers.policy, 'name = "app"; policy = $document', reference="arn"),
    "topic": Unit("aws_sns_topic", "topic", makers.topic, 'name = "app"; $tags', reference="arn"),
    "target_group": Unit("aws_lb_target_group", "target group", makers.target_group,
                         'name = "app"; vpc_id = $vpc; protocol = "HTTP"; port = 80; target_type = "ip"', reference="arn"),
    # The provider waits too long for these.
    "function": Unit("aws_lambda_function", "function", makers.function, None),
    "zone": Unit("aws_route53_zone", "zone", makers.zone, None),
    "balancer": Unit("aws_lb", "balancer", makers.balancer, None),
    # These are needed only as parents.
    "api": Unit("aws_apigatewayv2_api", "api", makers.api, None),
    "bus": Unit("aws_cloudwatch_event_bus", "bus", makers.bus, None),
    "queue": Unit("aws_sqs_queue", "queue", makers.queue, None),
    "vpn_gateway": Unit("aws_vpn_gateway", "vpn gateway", makers.vpn_gateway, None),
    "secret": Unit("aws_secretsmanager_secret", "secret", makers.secret, None),
    # Types whose create adds a revision
    "secret_version": Unit("aws_secretsmanager_secret_version", "secret version", makers.secret_version,
                           'secret_id = $secret; secret_string = "ours"'),
    "task_definition": Unit("aws_ecs_task_definition", "task definition", makers.task_definition,
                            'family = "app"; container_definitions = jsonencode([{ name = "app", image = "app", memory = 128 }])', reference="arn"),
    # Types that their other arguments identify
    "api_route": Unit("aws_apigatewayv2_route", "api route", makers.api_route, 'api_id = $api; route_key = "GET /v0"'),
    # moto shares the tags of rules that have the same name on different buses.
    "default_rule": Unit("aws_cloudwatch_event_rule", "default rule", makers.event_rule, f'name = "app"; {EVENT_RULE}; $tags'),
    "bus_rule": Unit("aws_cloudwatch_event_rule", "bus rule", makers.event_rule, f'name = "app-0"; {EVENT_RULE}; event_bus_name = $bus'),
    "bus_permission": Unit("aws_cloudwatch_event_permission", "bus permission", makers.bus_permission,
                           'principal = "111111111111"; statement_id = "app"'),
    "cidr_block": Unit("aws_vpc_ipv4_cidr_block_association", "cidr block", makers.cidr_block, 'vpc_id = $vpc; cidr_block = "10.10.0.0/16"'),
    "vpn_attachment": Unit("aws_vpn_gateway_attachment", "vpn attachment", makers.vpn_attachment, "vpc_id = $vpc; vpn_gateway_id = $vpn_gateway"),
    "mapping": Unit("aws_lambda_event_source_mapping", "mapping", makers.mapping, "event_source_arn = $queue; function_name = $function"),
    "any_ingress": Unit("aws_vpc_security_group_ingress_rule", "group rule", partial(makers.group_rule, port=80),
                        'security_group_id = $group; ip_protocol = "all"; from_port = -1; to_port = -1; cidr_ipv4 = "10.9.0.0/16"',
                        marker="10.9.0.0"),
    "subnet": Unit("aws_subnet", "subnet", makers.subnet,
                   'vpc_id = $vpc; cidr_block = "10.0.1.0/24"; availability_zone = "us-east-1a"; map_public_ip_on_launch = true; $tags',
                   changes=2),
    "route": Unit("aws_route", "route", makers.route, 'route_table_id = $bare_table; destination_cidr_block = "0.0.0.0/0"; gateway_id = $gateway'),
    "association": Unit("aws_route_table_association", "association", makers.association, "subnet_id = $subnet; route_table_id = $table"),
    "group_rule": Unit("aws_security_group_rule", "group rule", partial(makers.group_rule, port=22),
                       'security_group_id = $group; type = "ingress"; protocol = "tcp"; from_port = 22; to_port = 22; '
                       'cidr_blocks = ["10.0.0.0/16"]', marker='"FromPort": 22'),
    "ingress": Unit("aws_vpc_security_group_ingress_rule", "group rule", partial(makers.group_rule, port=443), rule_arguments(443),
                    marker='"FromPort": 443'),
    "egress": Unit("aws_vpc_security_group_egress_rule", "group rule", partial(makers.group_rule, port=5432, is_egress=True),
                   rule_arguments(5432), marker='"FromPort": 5432'),
    "acl_rule": Unit("aws_network_acl_rule", "acl rule", makers.acl_rule,
                     'network_acl_id = $acl; rule_number = 100; protocol = "tcp"; rule_action = "allow"; cidr_block = "10.0.0.0/16"; '
                     "from_port = 443; to_port = 443"),
    "role_attachment": Unit("aws_iam_role_policy_attachment", "role attachment", makers.attachment, "role = $role; policy_arn = $policy"),
    "user_attachment": Unit("aws_iam_user_policy_attachment", "user attachment", makers.attachment, "user = $user; policy_arn = $policy"),
    "group_attachment": Unit("aws_iam_group_policy_attachment", "group attachment", makers.attachment,
                             "group = $iam_group; policy_arn = $policy"),
    "role_policy": Unit("aws_iam_role_policy", "role policy", makers.role_policy, 'role = $role; name = "logs-0"; policy = $document'),
    "membership": Unit("aws_iam_user_group_membership", "membership", makers.membership, "user = $user; groups = [$iam_group]"),
    "subscription": Unit("aws_sns_topic_subscription", "subscription", makers.subscription,
                         f'topic_arn = $topic; protocol = "sqs"; endpoint = {ENDPOINT}'),
    "permission": Unit("aws_lambda_permission", "permission", makers.permission,
                       'function_name = $function; statement_id = "events-0"; action = "lambda:InvokeFunction"; '
                       'principal = "events.amazonaws.com"'),
    "record": Unit("aws_route53_record", "record", makers.record,
                   'zone_id = $zone; name = "www0.example.test"; type = "A"; ttl = 60; records = ["192.0.2.1"]'),
    "listener": Unit("aws_lb_listener", "listener", makers.listener,
                     'load_balancer_arn = $balancer; protocol = "HTTP"; port = 80; default_action {; type = "fixed-response"; '
                     'fixed_response {; content_type = "text/plain"; status_code = "404"; }; }'),
    "target": Unit("aws_lb_target_group_attachment", "target", makers.target, 'target_group_arn = $target_group; target_id = "10.0.1.10"; port = 80'),
}
# Named types appear only as parents, because tests/e2e/long-calls covers them.
NAMED = {"group", "role", "user", "iam_group", "policy", "topic", "target_group"}
DRAWN = [name for name, unit in UNITS.items() if unit.arguments is not None and name not in NAMED]


class Owner:
    """Someone else in the account, who makes each unit at most once, under parents of their own."""

    def __init__(self, order: Order) -> None:
        self.order = order
        self.made: dict[str, str] = {}

    def make(self, name: str) -> str:
        if name not in self.made:
            parents = {parent: self.make(parent) for parent in UNITS[name].parents()}
            self.made[name] = UNITS[name].make(dataclasses.replace(self.order, parents=parents)) or ""
        return self.made[name]


class Configuration:
    """Five to nine resources, or `only` one. A parent is either one of them or a platform team's object, which drawing makes in the account."""

    def __init__(self, account: Account, chance: random.Random, only: str | None) -> None:
        self.chance = chance
        self.only = only
        self.platform = Owner(Order(account, "platform", {"Team": "platform"}, "platform-"))
        self.announcer = Owner(Order(account, "announcements", {"Team": "platform"}, "announcements-"))
        self.older = Owner(Order(account, "older", chance.choice([OUR_TAGS, {}, {"Name": "app", "Team": "older"}]), OUR_PREFIX))
        other_prefix = chance.choice(["billing-", f"{OUR_PREFIX}worker-"])
        self.other = Owner(Order(account, "billing", {"Name": "billing", "Team": "billing"}, other_prefix))
        self.blocks: dict[str, str] = {}
        self.actions: dict[str, list[str]] = {}  # The names of the actions that follow a create, by its address.
        size = chance.randint(5, 6)
        for name in [only] if only else chance.sample(DRAWN, len(DRAWN)):
            if len(self.blocks) < size and name not in self.blocks and name not in self.platform.made:
                self.declare(name)
        self.units = {f"{UNITS[name].type}.{name}": UNITS[name] for name in self.blocks}

    def declare(self, name: str) -> None:
        unit = UNITS[name]
        values = {parent: self.refer_to(parent) for parent in unit.parents()}
        tags = TAGS if self.chance.random() < 0.7 else ""
        values["tcp"] = json.dumps(self.chance.choice(["tcp", "TCP", "6"]))
        values["description"] = self.chance.choice(['description = "app"', ""])
        body = string.Template(unit.arguments).substitute(values, tags=tags, trust=json.dumps(makers.TRUST), document=json.dumps(makers.POLICY))
        lifecycle = ["ignore_changes = all"] if name != "subscription" and self.chance.random() < 0.15 else []
        address = f"{unit.type}.{name}"
        actions = [f"{name}_{number}" for number in range(self.chance.choice([0, 1, 1, 2]))]
        if actions:
            self.actions[address] = actions
            listed = ", ".join(f"action.aws_sns_publish.{action}" for action in actions)
            lifecycle += ["action_trigger {", "events = [after_create]", f"actions = [{listed}]", "}"]
        if lifecycle:
            body += "; ".join(["", "lifecycle {", *lifecycle, "}"])
        lines = "".join(f"  {line}\n" for line in body.split("; ") if line)
        self.blocks[name] = f'resource "{unit.type}" "{name}" {{\n{lines}}}\n'
        for action in actions:
            self.blocks[name] += ACTION.substitute(name=action, topic=self.announcer.make("topic"), object=f"{address}.{unit.reference}")

    def refer_to(self, name: str) -> str:
        unit = UNITS[name]
        if name not in self.blocks and name not in self.platform.made:
            has_our_parent = any(parent in self.blocks for parent in unit.parents())
            if unit.arguments is not None and not self.only and (has_our_parent or self.chance.random() < 0.5):
                self.declare(name)
        if name in self.blocks:
            return f"{unit.type}.{name}.{unit.reference}"
        return json.dumps(self.platform.make(name))

    def text(self) -> str:
        return "".join(self.blocks.values())

    def move_subscription(self) -> None:
        """Gives the subscription another endpoint, which is unknown while planning."""
        source = f'resource "terraform_data" "endpoint" {{ input = {ENDPOINT.replace("queue-0", "queue-9")} }}\n'
        self.blocks["subscription"] = source + self.blocks["subscription"].replace(ENDPOINT, "terraform_data.endpoint.output")

    def make_older_lookalikes(self) -> None:
        self.make_lookalikes(self.older, variant=1)

    def make_simultaneous_lookalikes(self) -> None:
        self.make_lookalikes(self.other, variant=2)

    def make_lookalikes(self, owner: Owner, variant: int) -> None:
        """Makes each resource under the owner's parents, and a neighbour of it if its parents are the platform's."""
        for name in self.blocks:
            owner.make(name)
            unit = UNITS[name]
            if unit.parents() and all(parent in self.platform.made for parent in unit.parents()):
                parents = {parent: self.platform.made[parent] for parent in unit.parents()}
                unit.make(dataclasses.replace(owner.order, parents=parents, variant=variant))
