"""What a story needs from the service behind a provider."""

import json
import ssl
import urllib.error
import urllib.request
from abc import ABC, abstractmethod
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from edits import Edit
from shapes import Shape


class Rejected(Exception):
    """The server did not accept a request."""


@dataclass(frozen=True)
class Remote:
    """A remote object, with its resource type and its URL path or file."""

    type: str
    location: str


class Service(ABC):
    # The name of the provider, the part and the configuration file.
    name: str
    provider: Path
    environment: dict[str, str]
    # How often the configuration has each object.
    copies: int
    # Whether Plumbline knows which values the service sets.
    has_facts: bool
    # The types that a story may give to -replace.
    replaceable: tuple[str, ...]

    @abstractmethod
    def scope(self, name: str) -> AbstractContextManager[object]:
        """Prepares and cleans up the place of one twin's objects."""

    @abstractmethod
    def locate(self, type_: str, values: dict, directory: Path) -> str | None:
        """The location of a recorded instance, or None if it is only a part of another object."""

    @abstractmethod
    def shape(self, block: dict, live: dict) -> Shape:
        """The fields that can be edited, given the provider's schema and the object."""

    @abstractmethod
    def read(self, remote: Remote) -> dict: ...

    @abstractmethod
    def edit(self, remote: Remote, edit: Edit) -> None: ...

    def is_own_change(self, edit: Edit) -> bool:
        """Whether the edit counts as the service's work, which must raise no alarm. Real servers do their own."""
        return False


@dataclass(frozen=True)
class JsonApi:
    url: str
    headers: dict[str, str]
    tls: ssl.SSLContext | None = None

    def __post_init__(self) -> None:
        assert "://127.0.0.1:" in self.url, f"{self.url} is not a server of scripts/stand-ins"

    def request(self, method: str, path: str, body: object = None) -> dict:
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        data = None if body is None else json.dumps(body).encode()
        headers = {**self.headers, "Content-Type": content_type}
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls)
        )
        try:
            with opener.open(
                urllib.request.Request(self.url + path, data, headers, method=method), timeout=300
            ) as response:
                return json.loads(response.read() or "{}")
        except urllib.error.HTTPError as error:
            raise Rejected(f"{method} {path}: {error.read().decode()}") from error
