"""Runs shell text, with or without a terminal, as a user to whom file permissions apply."""

import contextlib
import os
import pty
import select
import signal
import subprocess
import time
from collections.abc import Mapping
from dataclasses import dataclass

TIME_LIMIT = 30 * float(os.environ.get("PLUMB_TEST_TIME_FACTOR", "1"))
QUESTION = b"Enter a value:"
# Root could otherwise write into read-only folders.
WITHOUT_OVERRIDE = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"]


@dataclass
class Result:
    # None if the command exceeded the time limit.
    code: int | None
    output: str


def run(script: str, environment: Mapping[str, str], has_terminal: bool = False) -> Result:
    """On a terminal, every question is answered with "yes"."""
    ours, theirs = pty.openpty() if has_terminal else os.pipe()
    session = ["setsid", "--ctty"] if has_terminal else ["setsid"]
    user = WITHOUT_OVERRIDE if os.geteuid() == 0 else []
    with subprocess.Popen(
        [*session, *user, "bash", "-c", script],
        env=environment,
        stdin=theirs if has_terminal else subprocess.DEVNULL,
        stdout=theirs,
        stderr=theirs,
    ) as process:
        os.close(theirs)
        output, answered, deadline = b"", 0, time.monotonic() + TIME_LIMIT
        try:
            while select.select([ours], [], [], max(0, deadline - time.monotonic()))[0]:
                if not (chunk := read(ours)):
                    return Result(process.wait(), output.decode(errors="replace"))
                output += chunk
                if has_terminal and output.count(QUESTION) > answered:
                    answered += 1
                    os.write(ours, b"yes\n")
            return Result(None, output.decode(errors="replace"))
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
            os.close(ours)


def read(descriptor: int) -> bytes:
    """Returns nothing if a terminal is closed, or if a pipe that does not block is empty."""
    with contextlib.suppress(OSError):
        return os.read(descriptor, 1 << 20)
    return b""
