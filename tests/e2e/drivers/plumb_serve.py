"""The way for a suite to start `plumb serve`."""

import contextlib
import dataclasses
import pathlib
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping

# Longer than a start takes on a busy machine.
START_SECONDS = 600


@dataclasses.dataclass
class Running:
    address: str
    process: subprocess.Popen[bytes]
    log: pathlib.Path


@contextlib.contextmanager
def running(plumb: str | pathlib.Path, root: pathlib.Path, environment: Mapping[str, str], *flags: str) -> Iterator[Running]:
    """Serves the repository `root` on a free loopback port. Kills the server after the block, and prints its log if the block fails."""
    command = [plumb, "serve", "-listen=127.0.0.1:0", *flags]
    with (
        tempfile.NamedTemporaryFile(prefix="plumb-serve-") as output,
        subprocess.Popen(command, cwd=root, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process,
    ):
        log, deadline = pathlib.Path(output.name), time.monotonic() + START_SECONDS
        try:
            while not (listening := re.search(r"Listening on (\S+)\n", log.read_text())):
                assert process.poll() is None, "plumb serve has exited"
                assert time.monotonic() < deadline, "plumb serve did not start in time"
                time.sleep(0.05)
            yield Running(listening[1], process, log)
        except BaseException:
            print(log.read_text(), flush=True)
            raise
        finally:
            process.kill()
