"""The test provider's groups and members, which are files. Plumbline has no facts about them."""

import json
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

import shapes
from differential import settings
from edits import Edit
from service import Remote, Service

# The only computed attribute that test.tf sets.
CONFIGURED = ("tier",)


class Groups(Service):
    name = "test"
    copies = 10
    has_facts = False
    replaceable = ("test_group",)

    def __init__(self) -> None:
        self.provider = settings.test_provider()
        self.environment = {"TEST_PROVIDER_GROUPS": "1"}

    def scope(self, name: str) -> AbstractContextManager[object]:
        return nullcontext()

    def locate(self, type_: str, values: dict, directory: Path) -> str:
        return str(directory / "objects" / type_ / f"{values['id']}.json")

    def shape(self, block: dict, live: dict) -> shapes.Shape:
        return shapes.from_block(block).without("id", "name", "group_id", "etag", "member_count")

    def read(self, remote: Remote) -> dict:
        return json.loads(Path(remote.location).read_text())

    def edit(self, remote: Remote, edit: Edit) -> None:
        Path(remote.location).write_text(json.dumps(edit.applied_to(self.read(remote))))

    def is_own_change(self, edit: Edit) -> bool:
        return edit.computed and edit.path != CONFIGURED
