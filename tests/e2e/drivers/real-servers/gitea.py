"""A private repository at the Gitea of scripts/stand-ins, and the accounts that use it."""

import base64
import json
import os
import urllib.error
import urllib.request
from collections.abc import Iterable
from typing import Any

OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
# Longer than any step takes on a busy machine.
TIMEOUT = 600


def request(method: str, url: str, authorization: str, body: object = None) -> Any:
    """Sends JSON and returns JSON. The error of a failed request includes the response."""
    headers = {"authorization": authorization, "content-type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    try:
        with OPENER.open(urllib.request.Request(url, data, headers, method=method), timeout=TIMEOUT) as response:
            return json.loads(response.read() or "null")
    except urllib.error.HTTPError as error:
        error.add_note(f"{method} {url}: {error.read().decode()}")
        raise


class Repository:
    def __init__(self, members: Iterable[str]) -> None:
        self.host = os.environ["GITEA_ENDPOINT"].removeprefix("http://")
        self.api = f"http://{self.host}/api/v1"
        self.owner, self.password = os.environ["STAND_INS_ACCESS_KEY"], os.environ["STAND_INS_SECRET_KEY"]
        self.name = f"{self.host}/{self.owner}/infra"
        self.send(self.owner, "POST", "/user/repos", {"name": "infra", "private": True, "default_branch": "main"})
        for login in members:
            account = {"username": login, "email": f"{login}@example.com", "password": self.password}
            self.send(self.owner, "POST", "/admin/users", account | {"must_change_password": False})
            self.call(self.owner, "PUT", f"/collaborators/{login}", {"permission": "write"})

    def send(self, login: str, method: str, path: str, body: object = None) -> Any:
        basic = base64.b64encode(f"{login}:{self.password}".encode()).decode()
        return request(method, self.api + path, f"Basic {basic}", body)

    def call(self, login: str, method: str, path: str, body: object = None) -> Any:
        return self.send(login, method, f"/repos/{self.owner}/infra{path}", body)

    def get(self, path: str) -> Any:
        return self.call(self.owner, "GET", path)

    def clone_url(self, login: str) -> str:
        return f"http://{login}:{self.password}@{self.name}.git"

    def token(self, login: str) -> str:
        scopes = ["write:repository", "write:issue", "read:user"]
        return self.send(login, "POST", f"/users/{login}/tokens", {"name": "plumbline", "scopes": scopes})["sha1"]

    def add_webhook(self, url: str, secret: str) -> None:
        config = {"url": url, "content_type": "json", "secret": secret}
        events = ["push", "delete", "pull_request", "issue_comment"]
        self.call(self.owner, "POST", "/hooks", {"type": "gitea", "active": True, "events": events, "config": config})

    def try_to_merge(self, login: str, number: int) -> bool:
        """Gitea refuses a merge with 405 until it has checked for conflicts in the background."""
        try:
            self.call(login, "POST", f"/pulls/{number}/merge", {"Do": "merge"})
        except urllib.error.HTTPError as error:
            if error.code != 405:
                raise
            return False
        return True
