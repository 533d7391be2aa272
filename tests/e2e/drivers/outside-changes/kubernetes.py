"""A real Kubernetes API server with its controllers.

The typed resources rename the API's fields, so edits come from the server's OpenAPI schema.
The provider derives the type of a kubernetes_manifest from the same definitions.
"""

import json
import os
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import shapes
from edits import Edit
from service import JsonApi, Rejected, Remote, Service

KINDS = {
    "kubernetes_config_map_v1": ("v1", "ConfigMap"),
    "kubernetes_deployment_v1": ("apps/v1", "Deployment"),
    "kubernetes_job_v1": ("batch/v1", "Job"),
    "kubernetes_network_policy_v1": ("networking.k8s.io/v1", "NetworkPolicy"),
    "kubernetes_role_v1": ("rbac.authorization.k8s.io/v1", "Role"),
    "kubernetes_service_v1": ("v1", "Service"),
}
METADATA = shapes.Shape("object", fields={"labels": shapes.STRING_MAP, "annotations": shapes.STRING_MAP})


def api_path(version: str) -> str:
    return "/api/v1" if version == "v1" else f"/apis/{version}"


class Kubernetes(Service):
    name = "kubernetes"
    copies = 3
    has_facts = True
    replaceable = ("kubernetes_job_v1", "kubernetes_network_policy_v1")

    def __init__(self) -> None:
        kubeconfig = Path(os.environ["KUBERNETES_KUBECONFIG"])
        self.provider = Path(os.environ["KUBERNETES_PROVIDER"])
        self.environment = {"KUBE_CONFIG_PATH": str(kubeconfig)}
        tls = ssl.create_default_context(cafile=kubeconfig.with_name("authority.crt"))
        tls.load_cert_chain(kubeconfig.with_name("admin.crt"), kubeconfig.with_name("admin.key"))
        self.api = JsonApi(json.loads(kubeconfig.read_text())["clusters"][0]["cluster"]["server"], {}, tls)
        self.shapes = {kind: self.load_shape(version, kind) for version, kind in KINDS.values()}

    def load_shape(self, version: str, kind: str) -> shapes.Shape:
        definitions = self.api.request("GET", f"/openapi/v3{api_path(version)}")["components"]["schemas"]
        [schema] = [definitions[name] for name in definitions if name.endswith(f".v1.{kind}")]
        shape = shapes.from_openapi(schema, definitions)
        return shape.without("apiVersion", "kind", "status").with_fields({"metadata": METADATA})

    @contextmanager
    def scope(self, name: str) -> Iterator[None]:
        self.api.request("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
        ended = threading.Event()
        node = threading.Thread(target=self.finish_jobs, args=(name, ended))
        node.start()
        try:
            yield
        finally:
            ended.set()
            node.join()
            self.api.request("DELETE", f"/api/v1/namespaces/{name}")

    def finish_jobs(self, namespace: str, ended: threading.Event) -> None:
        """The cluster has no nodes, so this reports the success of each Job's pods."""
        pods = f"/api/v1/namespaces/{namespace}/pods"
        while not ended.wait(2):
            pending = self.api.request("GET", f"{pods}?labelSelector=job-name&fieldSelector=status.phase=Pending")
            for pod in pending["items"]:
                # The pod may have been deleted since the listing.
                with suppress(Rejected):
                    self.api.request(
                        "PATCH", f"{pods}/{pod['metadata']['name']}/status", {"status": {"phase": "Succeeded"}}
                    )

    def locate(self, type_: str, values: dict, directory: Path) -> str:
        if type_ == "kubernetes_manifest":
            manifest = values["manifest"]
            version, kind, metadata = manifest["apiVersion"], manifest["kind"], manifest["metadata"]
        else:
            version, kind = KINDS[type_]
            [metadata] = values["metadata"]
        plural = f"{kind[:-1]}ies" if kind.endswith("y") else f"{kind}s"
        return f"{api_path(version)}/namespaces/{metadata['namespace']}/{plural.lower()}/{metadata['name']}"

    def shape(self, block: dict, live: dict) -> shapes.Shape:
        shape = self.shapes[live["kind"]]
        # A manifest's labels and annotations are its default computed_fields, which no check watches.
        return shape.without("metadata") if "computed_fields" in block["attributes"] else shape

    def read(self, remote: Remote) -> dict:
        """Omits what the server and its controllers write after an edit."""
        live = self.api.request("GET", remote.location)
        live.pop("status", None)
        live["metadata"] = {name: live["metadata"].get(name, {}) for name in METADATA.fields}
        live["metadata"]["annotations"].pop("deployment.kubernetes.io/revision", None)
        return live

    def edit(self, remote: Remote, edit: Edit) -> None:
        live = self.read(remote)
        self.api.request("PATCH", f"{remote.location}?fieldManager=person", merge_patch(live, edit.applied_to(live)))


def merge_patch(old: object, new: object) -> object:
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    return {name: merge_patch(old.get(name), new.get(name)) for name in old | new if old.get(name) != new.get(name)}
