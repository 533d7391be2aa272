"""Child processes on a terminal: their prompts, their background processes, and signals.

    children.py PLUMB FOLDER_OF_THE_TEST_PROVIDER
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import termios
import time
from collections.abc import Callable
from pathlib import Path

from screen import Terminal

PLUMB, PROGRAMS = (os.path.abspath(path) for path in sys.argv[1:3])
APPLY = [PLUMB, "apply", "-auto-approve"]
PROVIDER = """
terraform {
  required_providers {
    test = { source = "plumbline/test" }
  }
}
provider "test" { world = "world" }
"""
ASK = "stty -echo </dev/tty; printf 'Code%s ' : >/dev/tty; read code </dev/tty; stty echo </dev/tty; echo $code >code"
ENDLESS = "slow_ms = 600000"
ORPHAN = "(sleep 600 & echo $! >>helpers)"


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def runs(process: int) -> bool:
    state = subprocess.run(["ps", "-o", "stat=", "-p", str(process)], capture_output=True, text=True, check=False)
    return state.stdout.strip()[:1] not in ("", "Z")


def script(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def provisioner(command: str) -> str:
    return f'provisioner "local-exec" {{ command = {json.dumps(command)} }}'


class Scene:
    """A root module with one object of the test provider."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "TERM": "xterm", "CHECKPOINT_DISABLE": "1"}
        overrides = f'dev_overrides {{\n"plumbline/test" = "{folder}/bin"\n}}'
        (folder / ".terraformrc").write_text(f"provider_installation {{\n{overrides}\n}}\n")
        (folder / "world").mkdir()
        self.configure()

    def configure(self, arguments: str = "", helper: str = "") -> None:
        """The provider runs the shell command `helper` whenever it starts."""
        (self.folder / "main.tf").write_text(f'{PROVIDER}resource "test_thing" "a" {{\nname = "a"\n{arguments}\n}}\n')
        wrapper = f'echo $$ >>processes\n{helper}\nexec "{PROGRAMS}/terraform-provider-test"'
        script(self.folder / "bin/terraform-provider-test", wrapper)

    def read(self, name: str) -> str:
        return (self.folder / name).read_text().strip()

    def start(self, command: list[str]) -> Terminal:
        return Terminal(command, self.folder, self.environment)

    def start_without_terminal(self, command: list[str]) -> subprocess.Popen[str]:
        return subprocess.Popen(
            command, cwd=self.folder, env=self.environment, text=True, start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
        )

    def hold_create(self) -> Callable[[], None]:
        (self.folder / "world/held-a").touch()
        return (self.folder / "world/held-a").unlink

    def await_create(self) -> None:
        eventually(lambda: any(self.folder.glob("world/test_thing/*.json")))

    def await_end_of_processes(self) -> None:
        eventually(lambda: not any(runs(int(process)) for process in self.read("processes").split()))

    def await_end_of_last_helper(self) -> None:
        *of_plan, of_apply = map(int, self.read("helpers").split())
        eventually(lambda: not runs(of_apply))
        for helper in filter(runs, of_plan):
            os.kill(helper, signal.SIGTERM)

    def assert_recorded(self, status: str) -> None:
        state, _ = self.start_without_terminal([PLUMB, "state", "pull"]).communicate()
        assert [it["instances"][0].get("status", "ready") for it in json.loads(state)["resources"]] == [status], state
        self.await_end_of_processes()

    def answer(self, terminal: Terminal) -> None:
        terminal.pump(until="Code:")
        terminal.type("123456\n")
        assert terminal.finish() == 0, terminal.screen.text()
        assert self.read("code") == "123456"


def a_provider_asks_on_its_standard_input(scene: Scene) -> None:
    scene.configure(helper=f"mkdir asked 2>/dev/null && {{ {ASK.replace(' </dev/tty', '')}; }}")
    scene.answer(scene.start([PLUMB, "plan"]))


def a_provisioner_asks_above_the_progress(scene: Scene) -> None:
    scene.configure(provisioner(f"until [ -e go ]; do sleep 0.1; done; {ASK}"))
    terminal = scene.start(APPLY)
    terminal.pump(until="Applying [")
    (scene.folder / "go").touch()
    scene.answer(terminal)
    assert "Code:" in terminal.screen.text(), terminal.screen.text()


def a_policy_asks(scene: Scene) -> None:
    script(scene.folder / "policy", ASK)
    (scene.folder / "plumb.toml").write_text('[estates.app]\ndirectory = "."\npolicy.command = ["./policy"]\n')
    scene.answer(scene.start([PLUMB, "plan"]))
    terminal = scene.start([PLUMB, "plan"])
    terminal.pump(until="Code:")
    terminal.process.terminate()
    assert terminal.finish() == 1 and terminal.ever("Operation interrupted"), terminal.screen.text()


def the_environment_arrives_unchanged(scene: Scene) -> None:
    scene.environment["my-name"] = "a=b"
    scene.configure('provisioner "local-exec" {\ninterpreter = ["env"]\ncommand = "LAST=1"\nenvironment = { TERM = "own" }\n}')
    terminal = scene.start(APPLY)
    assert terminal.finish() == 0
    text = terminal.screen.text()
    assert "): my-name=a=b" in text and "): TERM=own" in text and "PLUMB_GATE" not in text, text


def a_tunnel_that_holds_the_providers_pipes_lives_on(scene: Scene) -> None:
    scene.configure(helper="sleep 600 & echo $! >>tunnels")
    assert scene.start([PLUMB, "plan"]).finish() == 0
    apply = scene.start_without_terminal(APPLY)
    output = apply.communicate(timeout=120)
    assert apply.returncode == 0, output
    for tunnel in map(int, scene.read("tunnels").split()):
        assert runs(tunnel)
        os.kill(tunnel, signal.SIGTERM)


def ctrl_c_lets_a_create_finish(scene: Scene) -> None:
    release, terminal = scene.hold_create(), scene.start(APPLY)
    scene.await_create()
    terminal.type("\x03")
    terminal.pump(until="Interrupt received.")
    release()
    terminal.finish()
    scene.assert_recorded("ready")


def interrupt_twice(terminal: Terminal) -> None:
    for confirmation in ["Interrupt received.", "Two interrupts received."]:
        terminal.type("\x03")
        terminal.pump(until=confirmation)


def a_second_ctrl_c_cancels_a_create(scene: Scene) -> None:
    scene.configure(ENDLESS)
    terminal = scene.start(APPLY)
    scene.await_create()
    interrupt_twice(terminal)
    assert terminal.finish() == 1
    scene.assert_recorded("tainted")


def a_second_ctrl_c_ends_a_prompt_and_restores_the_echo(scene: Scene) -> None:
    scene.configure(provisioner(f"sleep 600 & echo $! >>processes; (sleep 600 & echo $! >>processes); {ASK}"))
    terminal = scene.start(APPLY)
    terminal.pump(until="Code:")
    interrupt_twice(terminal)
    terminal.pump()
    assert termios.tcgetattr(terminal.master)[3] & termios.ECHO
    assert terminal.finish() == 1
    scene.assert_recorded("tainted")


def a_hangup_cancels_and_records_a_create(scene: Scene) -> None:
    scene.configure(ENDLESS, helper=ORPHAN)
    terminal = scene.start(APPLY)
    scene.await_create()
    os.close(terminal.master)
    # A shell passes the signal on to its jobs.
    os.killpg(terminal.process.pid, signal.SIGHUP)
    assert terminal.process.wait(120) == 1
    scene.await_end_of_last_helper()
    scene.assert_recorded("tainted")


def an_ignored_hangup_changes_nothing(scene: Scene) -> None:
    scene.environment["TF_LOG"] = "trace"
    scene.configure(provisioner("true"))
    release, terminal = scene.hold_create(), scene.start(["sh", "-c", 'trap "" HUP; exec "$@"', "sh", *APPLY])
    terminal.pump(until="Creating...")
    os.close(terminal.master)
    os.killpg(terminal.process.pid, signal.SIGHUP)
    release()
    assert terminal.process.wait(120) == 0
    scene.assert_recorded("ready")


def sigterm_to_a_group_without_a_terminal_spares_the_provider(scene: Scene) -> None:
    scene.configure(ENDLESS)
    apply = scene.start_without_terminal(APPLY)
    scene.await_create()
    os.killpg(apply.pid, signal.SIGTERM)
    apply.communicate(timeout=120)
    scene.assert_recorded("tainted")


def sigterm_to_a_wrappers_background_group_spares_the_provider(scene: Scene) -> None:
    scene.configure(ENDLESS)
    in_background = "import subprocess, sys; subprocess.run(sys.argv[1:], process_group=0)"
    wrapper = ["sh", "-c", 'echo $$ >group; trap : TERM; "$@"; exit', "sh"]
    terminal = scene.start([sys.executable, "-c", in_background, *wrapper, *APPLY])
    scene.await_create()
    os.killpg(int(scene.read("group")), signal.SIGTERM)
    terminal.finish()
    scene.assert_recorded("tainted")


def sigterm_to_the_terminals_group_leaves_the_create_in_doubt(scene: Scene) -> None:
    scene.configure(ENDLESS)
    terminal = scene.start(APPLY)
    scene.await_create()
    os.killpg(terminal.process.pid, signal.SIGTERM)
    assert terminal.finish() == 1
    plan, _ = scene.start_without_terminal([PLUMB, "plan"]).communicate()
    assert "A create is in doubt" in plan, plan
    scene.await_end_of_processes()


def a_killed_apply_leaves_no_provider_or_helper(scene: Scene) -> None:
    scene.configure(ENDLESS, helper=ORPHAN)
    terminal = scene.start(APPLY)
    scene.await_create()
    terminal.process.kill()
    terminal.finish()
    scene.await_end_of_processes()
    scene.await_end_of_last_helper()


def a_killed_apply_without_a_terminal_leaves_no_helper(scene: Scene) -> None:
    scene.configure(ENDLESS, helper=ORPHAN)
    apply = scene.start_without_terminal(APPLY)
    scene.await_create()
    apply.kill()
    apply.communicate(timeout=120)
    scene.await_end_of_last_helper()


def the_log_has_a_level_for_the_core_and_one_for_providers(scene: Scene) -> None:
    scene.configure(helper="echo from-the-provider >&2")
    for variables, expected in [
        ("TF_LOG_PROVIDER=debug", {"provider"}),
        ("TF_LOG_CORE=trace", {"core"}),
        ("TF_LOG=trace TF_LOG_PROVIDER=off", {"core"}),
        ("TF_LOG=off TF_LOG_CORE=trace", set()),
        ("TF_LOG=json", {"core", "provider"}),
    ]:
        _, log = scene.start_without_terminal(["env", *variables.split(), PLUMB, "validate", "-json"]).communicate()
        sources = {"provider" if "from-the-provider" in line or " provider: " in line else "core" for line in log.splitlines()}
        assert sources == expected, (variables, log)
    entries = [json.loads(line) for line in log.splitlines()]
    assert all(entry["@timestamp"] for entry in entries)
    assert ("debug", "from-the-provider") in [(entry["@level"], entry["@message"]) for entry in entries]


CHECKS = [
    a_provider_asks_on_its_standard_input,
    a_provisioner_asks_above_the_progress,
    a_policy_asks,
    the_environment_arrives_unchanged,
    a_tunnel_that_holds_the_providers_pipes_lives_on,
    ctrl_c_lets_a_create_finish,
    a_second_ctrl_c_cancels_a_create,
    a_second_ctrl_c_ends_a_prompt_and_restores_the_echo,
    a_hangup_cancels_and_records_a_create,
    an_ignored_hangup_changes_nothing,
    sigterm_to_a_group_without_a_terminal_spares_the_provider,
    sigterm_to_a_wrappers_background_group_spares_the_provider,
    sigterm_to_the_terminals_group_leaves_the_create_in_doubt,
    a_killed_apply_leaves_no_provider_or_helper,
    a_killed_apply_without_a_terminal_leaves_no_helper,
    the_log_has_a_level_for_the_core_and_one_for_providers,
]

if __name__ == "__main__":
    # The tests themselves may run under nohup.
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    for check in CHECKS:
        with tempfile.TemporaryDirectory() as temporary:
            check(Scene(Path(temporary)))
        print(f"  {check.__name__}: as expected")
