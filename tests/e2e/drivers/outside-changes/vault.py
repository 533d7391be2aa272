"""A real Vault. Its API has mostly the same field names as its provider."""

import os
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

import shapes
from edits import Edit
from service import JsonApi, Remote, Service

LOCATIONS = {
    "vault_approle_auth_backend_role": "{id}",
    "vault_auth_backend": "sys/auth/{path}/tune",
    "vault_identity_entity": "identity/entity/id/{id}",
    "vault_identity_group": "identity/group/id/{id}",
    "vault_mount": "sys/mounts/{path}/tune",
    "vault_token_auth_backend_role": "{id}",
}
# These identify an object, or hold IDs that differ between the twins.
IDENTIFIERS = ("id", "name", "role_name", "role_id", "path", "aliases", "group_ids", "direct_group_ids")
MEMBERS = "member_entity_ids"


class Vault(Service):
    name = "vault"
    copies = 4
    has_facts = True
    replaceable = ("vault_token_auth_backend_role",)

    def __init__(self) -> None:
        self.provider = Path(os.environ["VAULT_PROVIDER"])
        self.environment = {}
        self.api = JsonApi(f"{os.environ['VAULT_ADDR']}/v1/", {"X-Vault-Token": os.environ["VAULT_TOKEN"]})

    def scope(self, name: str) -> AbstractContextManager[object]:
        return nullcontext()

    def locate(self, type_: str, values: dict, directory: Path) -> str | None:
        return LOCATIONS[type_].format_map(values) if type_ in LOCATIONS else None

    def shape(self, block: dict, live: dict) -> shapes.Shape:
        return shapes.from_value(live).with_fields(shapes.from_block(block).fields).without(*IDENTIFIERS)

    def read(self, remote: Remote) -> dict:
        """Returns members by name, and lists in order, so that an edit means the same for both twins."""
        live = self.api.request("GET", remote.location)["data"]
        if live.get(MEMBERS):
            live[MEMBERS] = [self.entity_name(member) for member in live[MEMBERS]]
        live.pop("last_update_time", None)
        live.pop("modify_index", None)
        return {name: sorted(value, key=str) if isinstance(value, list) else value for name, value in live.items()}

    def edit(self, remote: Remote, edit: Edit) -> None:
        live = self.read(remote)
        edited = edit.applied_to(live)
        field = edit.path[0]
        # Vault keeps a field that a request omits, so a removal sends the empty value of its type.
        value = edited[field] if field in edited else type(live[field])()
        if field == MEMBERS:
            value = [self.entity_id(name or "unnamed") for name in value]
        self.api.request("POST", remote.location, {field: value})

    def entity_name(self, entity: str) -> str:
        return self.api.request("GET", f"identity/entity/id/{entity}")["data"]["name"]

    def entity_id(self, name: str) -> str:
        """Creates the entity if it does not exist."""
        found = self.api.request("POST", "identity/lookup/entity", {"name": name})
        entity = found or self.api.request("POST", "identity/entity", {"name": name})
        return entity["data"]["id"]
