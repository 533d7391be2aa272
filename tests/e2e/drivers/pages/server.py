"""`plumb serve` on a temporary git repository."""

import contextlib
import json
import os
import pathlib
import platform
import subprocess
import sys
import tempfile
import time
import urllib.request
import zipfile

sys.path.append(str(pathlib.Path(__file__).parents[1]))
import plumb_serve

# Longer than anything here takes on a busy machine.
TIMEOUT = 600


class Server:
    """A running server. `api` calls it with the token of the principal `ada`."""

    def __init__(self, root, address):
        self.root = root
        self.address = address

    def api(self, path, body=None):
        token = (self.root / ".plumb/serve/tokens/ada").read_text().strip()
        headers = {"authorization": f"Bearer {token}", "content-type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(urllib.request.Request(self.address + path, data, headers), timeout=TIMEOUT) as response:
            return json.load(response)

    def mirror_test_provider(self, program):
        """Makes plumbline/test 1.0.0 available to runs."""
        architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
        folder = self.root / ".plumb/serve/providers/registry.terraform.io/plumbline/test"
        folder.mkdir(parents=True, exist_ok=True)
        with zipfile.ZipFile(folder / f"terraform-provider-test_1.0.0_linux_{architecture}.zip", "w") as package:
            package.write(program, "terraform-provider-test_v1.0.0")

    def submit(self, estate):
        return self.api("/runs", {"estate": estate, "ref": "main", "apply": True})["run"]

    def wait_for(self, run, status):
        found = until(lambda: (found := self.api(f"/runs/{run}"))["status"] in (status, "failed") and found)
        assert found["status"] == status, found


def until(condition):
    deadline, pause = time.monotonic() + TIMEOUT, 0.1
    while not (result := condition()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(pause)
        pause = min(pause * 1.3, 0.5)
    return result


def write(root, files):
    for name, text in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text.replace("@ROOT@", str(root)))
        path.chmod(0o600)


@contextlib.contextmanager
def serving(plumb, committed, settings):
    """Commits the files `committed`, writes `settings` below .plumb/serve, and serves. @ROOT@ in a file is the repository."""
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder).resolve()
        write(root, committed)
        identity = ["-c", "user.name=Ada", "-c", "user.email=ada@example.com"]
        for arguments in [["init", "-q", "-b", "main"], ["add", "."], [*identity, "commit", "-qm", "Add the estates"]]:
            subprocess.run(["git", *arguments], cwd=root, check=True)
        write(root / ".plumb/serve", {name: text.replace("@ROOT@", str(root)) for name, text in settings.items()})
        with plumb_serve.running(plumb, root, {"PATH": os.environ["PATH"], "HOME": str(root)}) as server:
            yield Server(root, server.address)
