"""Measures the time from a push to its plan with hashicorp/aws, in a sandbox that has no provider yet and in a warm one."""

import dataclasses
import hashlib
import itertools
import pathlib
import shutil
import statistics
import sys
import tempfile
import time
import zipfile

from .configurations import AWS, AWS_VERSION
from .deployment import TIMEOUT_SECONDS, Deployment, Server
from .processes import Setup, moto, output
from .table import print_header, print_row

WORKLOADS = ("cold-function",)
PROVIDER = "registry.terraform.io/hashicorp/aws"
MIRRORS = pathlib.Path(__file__).resolve().parents[2] / ".cache/benchmark/mirrors"
# Later commits change only the comment, so their runs end with the plan.
CONFIGURATION = AWS + 'resource "aws_sns_topic" "one" { name = "one" }\n# Commit %d\n'


@dataclasses.dataclass(frozen=True)
class Phases:
    """In seconds."""

    total: float
    fetch: float
    install: float
    plan: float
    cpu: float


def packed(package: pathlib.Path) -> tuple[pathlib.Path, pathlib.Path]:
    """A mirror, and the compressed archive of the provider's folder in it. Builds of one version differ, so each has its own mirror."""
    (program,) = package.glob("terraform-provider-*")
    with program.open("rb") as content:
        mirror = MIRRORS / hashlib.file_digest(content, "sha256").hexdigest()
    archive = mirror / PROVIDER / f"terraform-provider-aws_{AWS_VERSION}_{package.name}.zip"
    if not archive.exists():
        print(f"Packing {archive} (once)", file=sys.stderr)
        archive.parent.mkdir(parents=True, exist_ok=True)
        with zipfile.ZipFile(archive.with_suffix(".partial"), "w", zipfile.ZIP_DEFLATED) as entries:
            for file in package.iterdir():
                entries.write(file, file.name)
        archive.with_suffix(".partial").rename(archive)
    return mirror, archive


def mirror_provider(setup: Setup, directory: pathlib.Path) -> tuple[pathlib.Path, str]:
    """Packs the provider, and returns its mirror and a lock file that has the archive's checksum, as a registry's does."""
    directory.mkdir()
    (directory / "main.tf").write_text(CONFIGURATION % 0)
    output([setup.plumb, "init", "-input=false"], directory, setup.environment)
    (package,) = (directory / ".terraform/providers" / PROVIDER / AWS_VERSION).iterdir()
    mirror, archive = packed(package)
    with zipfile.ZipFile(archive) as entries, archive.open("rb") as content:
        unpacked_size = sum(entry.file_size for entry in entries.infolist())
        checksum = hashlib.file_digest(content, "sha256").hexdigest()
    print(f"\nThe provider's archive has {archive.stat().st_size / 1e6:.0f} MB, and {unpacked_size / 1e6:.0f} MB when unpacked.")
    return mirror, (directory / ".terraform.lock.hcl").read_text().replace("hashes = [", f'hashes = [\n    "zh:{checksum}",')


def store_schema(setup: Setup, initialized: pathlib.Path, deployment: Deployment) -> None:
    """Does what the apply function does once. Under `plumb serve` it does not, because the plan has left the schema in memory."""
    cache = initialized / "cache"
    output([setup.plumb, "validate"], initialized, {**setup.environment, "PLUMB_CACHE_DIR": str(cache)})
    (schema,) = cache.rglob("schema-*")
    stored = deployment.folder / "providers/~schemas"
    stored.mkdir(parents=True)
    shutil.copy(schema, stored)


def push_to_plan(deployment: Deployment, server: Server, files: dict[str, str]) -> Phases:
    push, cpu = deployment.commit(files), server.cpu_when_idle().total
    pushed = time.monotonic()
    server.deliver(push)
    fetched = installed = server.wait_for(": plan\n")[0]
    # A package gets this name when it has been verified.
    package = f"scratch/providers/packages/{PROVIDER}/{AWS_VERSION}/*"
    while not any(deployment.folder.glob(package)) and server.lines.empty() and installed - fetched < TIMEOUT_SECONDS:
        time.sleep(0.01)
        installed = time.monotonic()
    planned = server.wait_for(": ended: planned")[0]
    return Phases(planned - pushed, fetched - pushed, installed - fetched, planned - installed, server.cpu_when_idle().total - cpu)


def report(setup: Setup, _chosen: list[str]) -> None:
    with tempfile.TemporaryDirectory() as temporary, moto(setup.moto) as endpoint:
        root = pathlib.Path(temporary)
        mirror, lock_file = mirror_provider(setup, root / "init")
        source = f'[[provider_sources]]\ninclude = ["{PROVIDER}"]\nmirror = "{mirror.as_uri()}"\n'
        deployment = Deployment(setup.plumb, root / "repository", {**setup.environment, "AWS_ENDPOINT_URL": endpoint}, ["app"], source)
        commits = ({"app/main.tf": CONFIGURATION % number, "app/.terraform.lock.hcl": lock_file} for number in itertools.count())
        store_schema(setup, root / "init", deployment)
        # The first run mirrors the provider and creates the topic.
        with deployment.served() as server:
            server.deliver(deployment.commit(next(commits)))
            server.wait_for(": ended: applied")
            server.cpu_when_idle()
        samples: dict[str, list[Phases]] = {"Empty sandbox": [], "Warm sandbox": []}
        for _ in range(setup.runs):
            shutil.rmtree(deployment.folder / "scratch")
            with deployment.served() as server:
                for phases in samples.values():
                    phases.append(push_to_plan(deployment, server, next(commits)))
    print_header("Push to plan", "Elapsed", "Fetch", "Download, unpack and hash", "Start, plan and report", "CPU")
    for title, phases in samples.items():
        medians = map(statistics.median, zip(*map(dataclasses.astuple, phases), strict=True))
        print_row(title, *(f"{seconds:.2f} s" for seconds in medians))
