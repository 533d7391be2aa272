"""A working directory whose provider reaches one account, through a gateway that can kill the apply."""

import collections
import contextlib
import dataclasses
import os
import pathlib
import shlex
import signal
import subprocess
import threading
import time
import types
import urllib.parse
from collections.abc import Callable
from email.message import Message
from http.client import HTTPResponse

from account import ACCOUNT_HEADER
from estate import Estate
from gateway import CALL_ID, READS, Gateway, action

PROVIDER = """
terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 6.0" }
  }
}
provider "aws" {
  region = "us-east-1"
}
"""
COMMAND_SECONDS = 1200


def process_tree(pid: int) -> list[int]:
    pids = [pid]
    with contextlib.suppress(OSError):
        for path in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
            with contextlib.suppress(OSError):
                for child in path.read_text().split():
                    pids += process_tree(int(child))
    return pids


def kill_tree(pid: int) -> None:
    """Kills a command and its providers, as the end of a Lambda invocation does."""
    for member in process_tree(pid):
        with contextlib.suppress(ProcessLookupError):
            os.kill(member, signal.SIGKILL)


def cpu_ticks(pid: int) -> int:
    ticks = 0
    for member in process_tree(pid):
        with contextlib.suppress(OSError):
            fields = pathlib.Path(f"/proc/{member}/stat").read_text().rpartition(")")[2].split()
            ticks += sum(int(field) for field in fields[11:15])
    return ticks


@dataclasses.dataclass
class Kill:
    changes_left: int
    is_after: bool  # The request reaches moto, and its response is lost.
    while_held: Callable[[], None]
    pid: int = 0
    request: str | None = None  # The action at which it struck.


class KillingGateway(Gateway):
    """Forwards one request at a time, so that nothing reaches moto while the apply is held or after its death."""

    def __init__(self, account_id: str) -> None:
        super().__init__(int(os.environ["MOTO_PORT"]))
        self.account_id = account_id
        self.lock = threading.Lock()
        self.kill: Kill | None = None
        self.requests: list[str] = []  # The changes and retries that moto has got since the last command.
        self.published: collections.Counter[str] = collections.Counter()  # The messages of actions that moto has accepted.

    def ask_moto(self, method: str, path: str, headers: dict[str, str], body: bytes) -> tuple[HTTPResponse, bytes]:
        response, content = super().ask_moto(method, path, headers, body)
        name = action(method, path, headers, body)
        attempt = headers.get("Amz-Sdk-Request", "")
        if name == "Publish" and response.status == 200 and attempt.startswith("attempt=1;"):
            self.published.update(urllib.parse.parse_qs(body.decode())["Message"])
        if not name.startswith(READS) or not attempt.startswith("attempt=1;"):
            self.requests.append(f"# {name}: {response.status} (call {headers.get(CALL_ID)}, {attempt})\n")
        return response, content

    def forward(self, method: str, path: str, headers: Message, body: bytes) -> tuple[HTTPResponse, bytes]:
        name = action(method, path, headers, body)
        if name == "ListMFADeviceTags":  # moto lacks it.
            return types.SimpleNamespace(status=200, getheaders=list), f"<{name}Response><{name}Result/></{name}Response>".encode()
        request = (method, path, {**headers, ACCOUNT_HEADER: self.account_id}, body)
        kill = self.kill
        with self.lock:
            if kill and kill.request:
                raise ConnectionAbortedError
            if kill and not name.startswith(READS):
                kill.changes_left -= 1
            if not kill or kill.changes_left > 0:
                return self.ask_moto(*request)
            kill.request = name
            try:
                if kill.is_after:
                    self.ask_moto(*request)
                kill.while_held()
            finally:
                kill_tree(kill.pid)
            raise ConnectionAbortedError


class Workspace(Estate):
    def __init__(self, plumb: str, folder: pathlib.Path, account_id: str, turns: threading.Semaphore) -> None:
        self.plumb = plumb
        self.folder = folder
        self.gateway = KillingGateway(account_id)
        self.turns = turns
        self.transcript: list[str] = []

    def configure(self, resources: str) -> None:
        (self.folder / "main.tf").write_text(PROVIDER + resources)
        (self.folder / "plumb.toml").write_text('[transactions]\nmargin = "1s"\n')
        self.transcript.append(resources)
        self.must("init")

    def run(self, *arguments: str, kill: Kill | None = None) -> tuple[int, str]:
        """Runs a command. It gives its turn to another seed when it ends or starts to wait."""
        with self.turns:
            began = time.monotonic()
            self.gateway.kill = kill
            process = self.start(*arguments)
            if kill:
                kill.pid = process.pid
            output = wait_while_busy(process)
        try:
            if output is None:
                output, _ = process.communicate(timeout=COMMAND_SECONDS)
        except subprocess.TimeoutExpired:
            kill_tree(process.pid)
            raise
        requests, self.gateway.requests = "".join(self.gateway.requests), []
        self.transcript.append(f"$ plumb {shlex.join(arguments)}\n{requests}{output}[exit {process.returncode}, {time.monotonic() - began:.0f} s]\n")
        return process.returncode, output


def wait_while_busy(process: subprocess.Popen) -> str | None:
    """Returns the output of a command that ends before it has been almost idle for a second."""
    ticks = 0
    deadline = time.monotonic() + COMMAND_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.communicate(timeout=1)[0]
        earlier, ticks = ticks, cpu_ticks(process.pid)
        if ticks - earlier < 8:
            break
    return None
