"""The changes that people and controllers make to the objects of kubernetes.tf and vault.tf.

Each takes a number that no earlier change has used, so that it always sets a new value.
"""

import json
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial


@dataclass(frozen=True)
class Change:
    address: str
    name: str
    make: Callable[[int], object]


@dataclass(frozen=True)
class Service:
    name: str
    # Changes that need attention.
    outside: list[Change]
    # Normal operation, which needs none.
    routine: list[Change]
    # Waits until the service's controllers have reacted.
    settle: Callable[[], None]
    # Instances that can be replaced without changing others.
    replaceable: list[str]


def output(*command: str) -> str:
    return subprocess.run(
        command, check=True, stdout=subprocess.PIPE, text=True, timeout=300
    ).stdout


def kubectl(*arguments: str) -> str:
    return output("kubectl", "--namespace=shop", *arguments)


def command(address: str, run: Callable[..., str], line: str) -> Change:
    """A change by a command line, in which # stands for the number."""
    return Change(
        address, line, lambda number: run(*line.replace("#", str(number)).split())
    )


WORKLOADS = {
    "kubernetes_deployment_v1.web": "deployment/web",
    "kubernetes_stateful_set_v1.queue": "statefulset/queue",
    'kubernetes_manifest.workload["api"]': "deployment/api",
    'kubernetes_manifest.workload["store"]': "statefulset/store",
    "kubernetes_manifest.worker": "deployment/worker",
}
WORKLOAD_EDITS = [
    "set image @ app=shop.invalid/other:#",
    "set serviceaccount @ admin-#",
    "set env @ DEBUG=#",
    "set resources @ --limits=cpu=#m",
    'patch @ -p {"spec":{"template":{"spec":{"schedulerName":"other-#"}}}}',
    'patch @ -p {"spec":{"template":{"spec":{"securityContext":{"runAsUser":#}}}}}',
    'patch @ -p {"spec":{"template":{"spec":{"imagePullSecrets":[{"name":"pull-#"}]}}}}',
    'patch @ -p {"spec":{"template":{"spec":{"containers":[{"name":"app","command":["run-#"]}]}}}}',
]
KUBERNETES_EDITS = [
    ("kubernetes_namespace_v1.shop", "label --overwrite namespace/shop team=t#"),
    (
        "kubernetes_service_account_v1.app",
        "annotate --overwrite serviceaccount/app role=admin-#",
    ),
    (
        "kubernetes_config_map_v1.settings[0]",
        'patch configmap/settings-0 -p {"data":{"debug":"#"}}',
    ),
    ("kubernetes_config_map_v1.settings[0]", "delete configmap/settings-0"),
    (
        "kubernetes_secret_v1.login",
        'patch secret/login -p {"stringData":{"password":"p#"}}',
    ),
    (
        "kubernetes_role_v1.reader",
        'patch role/reader --type=json -p [{"op":"add","path":"/rules/0/verbs/-","value":"v#"}]',
    ),
    (
        "kubernetes_service_v1.web",
        'patch service/web -p {"spec":{"ports":[{"port":80,"targetPort":#}]}}',
    ),
    ("kubernetes_service_v1.web", "set selector service/web app=other-#"),
    (
        "kubernetes_deployment_v1.web",
        'patch deployment/web -p {"spec":{"strategy":{"rollingUpdate":{"maxSurge":#}}}}',
    ),
    ("kubernetes_manifest.worker", "label --overwrite deployment/worker team=t#"),
]


def scale(workload: str, _number: int) -> None:
    replicas = int(kubectl("get", workload, "-o=jsonpath={.spec.replicas}"))
    kubectl("scale", workload, f"--replicas={replicas % 3 + 1}")


def await_controllers() -> None:
    for item in json.loads(kubectl("get", *WORKLOADS.values(), "-o=json"))["items"]:
        name, generation = item["metadata"]["name"], item["metadata"]["generation"]
        if item["status"].get("observedGeneration") != generation:
            condition = f"--for=jsonpath={{.status.observedGeneration}}={generation}"
            kubectl("wait", f"{item['kind']}/{name}", condition, "--timeout=200s")


KUBERNETES = Service(
    name="kubernetes",
    outside=[
        *(
            command(at, kubectl, edit.replace("@", it))
            for at, it in WORKLOADS.items()
            for edit in WORKLOAD_EDITS
        ),
        *(command(at, kubectl, edit) for at, edit in KUBERNETES_EDITS),
    ],
    routine=[
        *(
            command(at, kubectl, f"rollout restart {it}")
            for at, it in WORKLOADS.items()
        ),
        *(
            Change(at, f"scale {it}", partial(scale, it))
            for at, it in WORKLOADS.items()
        ),
        command(
            "kubernetes_manifest.worker",
            kubectl,
            'patch deployment/worker -p {"spec":{"minReadySeconds":#}}',
        ),
    ],
    settle=await_controllers,
    replaceable=[at for at in WORKLOADS if "manifest" in at],
)

vault = partial(output, "vault")


def attach(path: str, field: str, value: str) -> None:
    values = json.loads(vault("read", "-format=json", path))["data"][field] or []
    vault("write", path, f"{field}={','.join([*values, value])}")


def attach_policy(path: str, number: int) -> None:
    attach(path, "policies", f"admin-{number}")


def add_member(number: int) -> None:
    entity = vault("write", "-field=id", "identity/entity", f"name=guest-{number}")
    attach("identity/group/name/staff", "member_entity_ids", entity.strip())


VAULT_EDITS = [
    ("vault_mount.secrets", "secrets tune -max-lease-ttl=#h shop"),
    ("vault_mount.secrets", "secrets tune -description=d# shop"),
    ("vault_mount.secrets", "secrets tune -audit-non-hmac-request-keys=k# shop"),
    ("vault_mount.transit", "secrets tune -default-lease-ttl=#s transit"),
    ("vault_mount.transit", "secrets tune -audit-non-hmac-response-keys=k# transit"),
    ("vault_kv_secret.login", "write shop/login password=p#"),
    ("vault_kv_secret.login", "delete shop/login"),
    (
        "vault_transit_secret_backend_key.orders",
        "write transit/keys/orders/config auto_rotate_period=#h",
    ),
    (
        "vault_policy.team[0]",
        'write sys/policy/team-0 policy={"path":{"p#":{"capabilities":["sudo"]}}}',
    ),
    ("vault_policy.team[0]", "policy delete team-0"),
    ("vault_auth_backend.approle", "auth tune -max-lease-ttl=#h approle"),
    ("vault_auth_backend.approle", "auth tune -description=d# approle"),
    (
        "vault_approle_auth_backend_role.app",
        "write auth/approle/role/app token_policies=admin-#",
    ),
    ("vault_approle_auth_backend_role.app", "write auth/approle/role/app token_ttl=#"),
    (
        "vault_approle_auth_backend_role.app",
        "write auth/approle/role/app secret_id_num_uses=#",
    ),
    (
        "vault_approle_auth_backend_role.app",
        "write auth/approle/role/app/role-id role_id=r#",
    ),
    ("vault_identity_group.staff", "write identity/group/name/staff metadata=team=t#"),
    (
        "vault_identity_entity.person[0]",
        "write identity/entity/name/person-0 disabled=true",
    ),
]

VAULT = Service(
    name="vault",
    outside=[
        *(command(at, vault, edit) for at, edit in VAULT_EDITS),
        Change(
            "vault_identity_group.staff",
            "attach a policy",
            partial(attach_policy, "identity/group/name/staff"),
        ),
        Change("vault_identity_group.staff", "add a member", add_member),
        Change(
            "vault_identity_entity.person[0]",
            "attach a policy",
            partial(attach_policy, "identity/entity/name/person-0"),
        ),
    ],
    routine=[
        command(
            "vault_transit_secret_backend_key.orders",
            vault,
            "write -f transit/keys/orders/rotate",
        ),
        command(
            "vault_approle_auth_backend_role.app",
            vault,
            "write -f auth/approle/role/app/secret-id",
        ),
    ],
    settle=lambda: None,
    replaceable=["vault_approle_auth_backend_role.app"],
)
