"""Configurations in steps, as transcripts: what is done stands in them, and after each step what Terraform told of it.

A file of `configurations/` is a sequence of

    === NAME           a case; the lines until the first mark say what it is about
    --- FILE           a file, written with the lines that follow, at once or between two steps
    --- FILE deleted
    $ COMMAND          a step; see `Scene.step`
    > ANSWER           what it came to

What stands before the first case is for all of the file's. Files named `opentofu*.txt` are recorded from `tofu`.
`told` makes the answer of what a step printed; `tests/integration/workflow/tests/it/conformance` has the same in Rust.
"""

import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).parent
UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
# A word of a command: what is between single quotes may have spaces; double quotes are themselves.
WORD = re.compile(r"(?:'[^']*'|[^\s'])+")
NAME = re.compile(r"(?<= by )(Plumbline|plumb|OpenTofu)$")
COLOURS = re.compile(r"\x1b\[[0-9;]*m")
OVERRIDES = """provider_installation {
  dev_overrides {
%s
  }
  direct {}
}
"""
# Of providers that are taken from where they were built, which has nothing to do with the case.
ASIDE = "Provider development overrides are in effect"


CHANGES_BEFORE = {"AfterCreate": "create", "AfterUpdate": "update", "AfterDestroy": "delete"}
QUIET = [["workspace", "new"], ["workspace", "select"], ["workspace", "delete"]]


@dataclass
class Suite:
    """A folder of cases, and the providers that they use."""

    folder: Path
    sources: list
    # Where the programs of these are.
    programs: Path
    # What they draw at random.
    ids: re.Pattern
    environment: dict
    # Whether processes that start in the same second draw the same ids.
    seeded_by_clock: bool = False


def with_test_provider(programs):
    return Suite(HERE / "configurations", ["plumbline/test"], programs, UUID, {})


def with_real_providers(programs):
    # The null provider draws 63 bits, from the second in which it started.
    ids = re.compile(UUID.pattern + r"|\b\d{10,19}\b")
    environment = {"PYVIDER_TESTMODE": "1", "PYVIDER_PRIVATE_STATE_SHARED_SECRET": "of the tests of Plumbline, and no secret",
                   "PYVIDER_SECRET_NOTE_INDEX": "notes.json"}
    return Suite(HERE / "providers", ["hashicorp/null", "local/pyvider"], programs, ids, environment, seeded_by_clock=True)


class Case:
    def __init__(self, name):
        self.name = name
        self.about = []
        # Pairs of a kind (file, deleted, step) and what belongs to it.
        self.parts = []

    @property
    def differs(self):
        return any(line.startswith("differs: ") for line in self.about)


def parsed(text):
    """The cases of a file; the first is what all of them have, and is none itself."""
    cases = [Case("")]
    for line in text.splitlines():
        kind, rest = line[:4], line[4:]
        last = cases[-1].parts[-1] if cases[-1].parts else None
        if kind == "=== ":
            cases.append(Case(rest))
        elif kind == "--- " and rest.endswith(" deleted"):
            cases[-1].parts.append(("deleted", rest.removesuffix(" deleted"), None))
        elif kind == "--- ":
            cases[-1].parts.append(("file", rest, []))
        elif line.startswith("$ "):
            cases[-1].parts.append(("step", line[2:], []))
        elif last is None:
            cases[-1].about.append(line)
        elif last[0] == "step" and line.startswith("> "):
            last[2].append(line[2:])
        elif last[0] == "file":
            last[2].append(line)
        elif line:
            raise ValueError(f"{cases[-1].name}: a line that belongs to nothing: {line}")
    return cases


def written(cases):
    lines = []
    for case in cases:
        lines += [f"=== {case.name}"] * bool(case.name) + case.about
        for kind, name, content in case.parts:
            if kind == "step":
                lines += [f"$ {name}", *(f"> {line}" for line in content)]
            else:
                lines += [f"--- {name}" + (" deleted" if kind == "deleted" else ""), *(content or [])]
        if lines and lines[-1]:
            lines.append("")
    return "\n".join(lines)


def document(text):
    """A document; fractions, and zeros with a sign, stay as they are written, in texts that `compact` knows."""
    whole = lambda number: f"\0{number}" if number == "-0" else int(number)
    return json.loads(text, parse_float=lambda number: f"\0{number}", parse_int=whole)


def compact(value):
    text = json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    return re.sub(r'"\\u0000([^"]*)"', r"\1", text)


class Names:
    """What is random, by numbers in the order in which it appears."""

    def __init__(self, directory, random):
        self.random = random
        self.directory = str(directory)
        self.ids = {}

    def plain(self, text):
        text = text.replace(self.directory, "DIRECTORY")
        return self.random.sub(lambda found: f"id-{self.ids.setdefault(found[0], len(self.ids) + 1)}", text)


def said(stream):
    """Summaries of the errors and warnings in a stream of messages, and what was done to objects; each once."""
    summaries, done = [], []
    # Terraform reports the end of a change after the actions that follow it, and as failed if one of them fails.
    # `plumb` reports it when the object is recorded, so it is moved there.
    followed = set()
    for line in stream.splitlines():
        try:
            message = json.loads(line)
        except ValueError:
            continue
        kind = message.get("type")
        if kind == "diagnostic":
            summary = message["diagnostic"]["summary"]
            if summary != ASIDE:
                summaries.append(f"{message['diagnostic']['severity']}: {usual(summary)}")
        elif kind in ("apply_complete", "apply_errored", "provision_complete", "provision_errored"):
            hook = message["hook"]
            what = hook.get("action") or hook.get("provisioner")
            if (what, hook["resource"]["addr"]) in followed:
                continue
            done.append(f"{kind.replace('_', ' ').removeprefix('apply ')}: {what} {hook['resource']['addr']}")
        elif kind in ("action_complete", "action_errored", "action_progress"):
            hook = message["hook"]
            trigger = hook.get("lifecycle")
            words = [trigger["trigger_event"], trigger["resource"]["addr"]] if trigger else []
            if words and words[0] in CHANGES_BEFORE:
                followed.add((CHANGES_BEFORE[words[0]], words[1]))
                done.append(f"complete: {CHANGES_BEFORE[words[0]]} {words[1]}")
            words += [hook["message"]] if "message" in hook else []
            done.append(" ".join([f"{kind.replace('_', ' ')}:", hook["action"]["addr"], *words]))
    return sorted(set(summaries)), list(dict.fromkeys(done))


def usual(summary):
    """A summary without what differs from program to program, or run to run: members of a cycle have no order."""
    summary = NAME.sub("Terraform", summary)
    if not summary.startswith("Cycle: "):
        return summary
    return "Cycle: " + ", ".join(sorted(summary.removeprefix("Cycle: ").split(", ")))


def present(**fields):
    return {name: value for name, value in fields.items() if value not in (None, False, {}, [])}


def changed(kind, change):
    detail = change["change"]
    before, after = detail.get("before"), detail.get("after")
    hidden = detail.get("before_sensitive"), detail.get("after_sensitive")
    told = present(
        previous=change.get("previous_address"),
        reason=change.get("action_reason"),
        unknown=detail.get("after_unknown"),
        replaces=sorted(detail.get("replace_paths") or [], key=compact),
        importing=detail.get("importing"),
    )
    if before == after:
        told.update(both=without_nulls(after))
    else:
        told.update({"before": without_nulls(before), "after": without_nulls(after)})
    told.update(present(both_sensitive=hidden[0]) if hidden[0] == hidden[1] else
                present(before_sensitive=hidden[0], after_sensitive=hidden[1]))
    told = {name: value for name, value in told.items() if name not in ("before", "after") or value is not None}
    name = change["address"] + (" deposed" if "deposed" in change else "")
    return f"{kind}{','.join(detail['actions'])} {name} {compact(told)}"


def invoked(action):
    trigger = action.get("lifecycle_action_trigger") or action["invoke_action_trigger"]
    return f"invoke {action['address']} {compact(trigger)} {compact(without_nulls(action.get('config_values')))}"


def without_nulls(values):
    """Attributes that are null are left out, since every object has the same ones."""
    if not isinstance(values, dict):
        return values
    return {name: value for name, value in values.items() if value is not None}


def checks(results):
    lines = []
    for check in results or []:
        for instance in check.get("instances", [check]):
            problems = [problem.get("message") for problem in instance.get("problems", [])]
            address = instance["address"].get("to_display", check["address"]["to_display"])
            told = f" {compact(problems)}" if problems else ""
            lines.append(f"check {check['address']['kind']} {address} {instance['status']}{told}")
    return sorted(lines)


def planned(plan):
    lines = []
    for name, usual in (("applyable", True), ("complete", True), ("errored", False)):
        # OpenTofu's plans have only the last of these.
        if plan.get(name, usual) != usual:
            lines.append(f"{name} {compact(plan.get(name))}")
    by_address = lambda change: (change["address"], "deposed" in change)
    for change in sorted(plan.get("resource_changes", []), key=by_address):
        # Only OpenTofu lists ephemeral resources.
        if change["mode"] == "ephemeral":
            continue
        # Nothing becomes of a deposed object that is gone.
        if "deposed" not in change or change["change"]["actions"] != ["no-op"]:
            lines.append(changed("", change))
    for change in sorted(plan.get("resource_drift", []), key=by_address):
        lines.append(changed("drift ", change))
    for name, change in sorted(plan.get("output_changes", {}).items()):
        told = present(unknown=change.get("after_unknown"))
        told.update(present(before_sensitive=change["before_sensitive"], after_sensitive=change["after_sensitive"]))
        if change.get("before") == change.get("after"):
            told.update(both=change.get("after"))
        else:
            told.update(before=change.get("before"), after=change.get("after"))
        lines.append(f"output {','.join(change['actions'])} {name} {compact(told)}")
    return lines + sorted(map(invoked, plan.get("action_invocations", []))) + checks(plan.get("checks"))


def recorded(state):
    lines = []
    values = state.get("values") or {}

    def module(within):
        for resource in within.get("resources", []):
            told = without_nulls(resource["values"])
            dependencies = resource.get("depends_on", [])
            extra = present(sensitive=resource["sensitive_values"], after=sorted(dependencies))
            flags = [name for name in ("tainted",) if resource.get(name)]
            flags += ["deposed"] if "deposed_key" in resource else []
            name = " ".join([resource["address"], *flags])
            lines.append(f"state {name} {compact(told)}{' ' + compact(extra) if extra else ''}")
        for child in within.get("child_modules", []):
            module(child)

    module(values.get("root_module", {}))
    lines.sort(key=lambda line: line.split(" ")[1])
    for name, output in sorted(values.get("outputs", {}).items()):
        hidden = " sensitive" if output["sensitive"] else ""
        lines.append(f"state output {name}{hidden} {compact(output.get('value'))}")
    return lines + checks(state.get("checks"))


class Scene:
    def __init__(self, program, suite):
        base = "/dev/shm" if os.path.isdir("/dev/shm") else None
        self.directory = Path(tempfile.mkdtemp(dir=base)).resolve()
        self.program = program
        self.seeded_by_clock = suite.seeded_by_clock
        self.names = Names(self.directory, suite.ids)
        overrides = (f'    "{source}" = {json.dumps(str(suite.programs))}' for source in suite.sources)
        (self.directory / "cli.tfrc").write_text(OVERRIDES % "\n".join(overrides))
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.directory),
            "TF_CLI_CONFIG_FILE": str(self.directory / "cli.tfrc"),
            "CHECKPOINT_DISABLE": "1",
            "PLUMB__TRANSACTIONS__MARGIN": "0s",
            "PLUMB__TRANSACTIONS__SKEW": "0s",
            **suite.environment,
        }

    def run(self, *arguments, environment={}):
        if self.seeded_by_clock and arguments[0] in ("plan", "apply"):
            time.sleep(1 - time.time() % 1)
        ran = subprocess.run(
            [self.program, *arguments], cwd=self.directory, env=self.environment | environment,
            stdin=subprocess.DEVNULL, capture_output=True,
        )
        return ran.returncode, ran.stdout.decode(), COLOURS.sub("", ran.stderr.decode())

    def things(self):
        for path in sorted((self.directory / "world").glob("*/*.json")):
            yield path, json.loads(path.read_text())

    def step(self, command):
        """What a step came to, as lines.

        NAME=VALUE ... in front   for the environment
        plan, apply, destroy      with a saved plan, and what is recorded after it; -in-order tells the order of what is done
        drift NAME JSON           changes attributes of objects of the test provider that are named so; null: they are gone
        read FILE                 what a file has, but for comments
        anything else             as it is: what it prints
        """
        words = [word.replace("'", "") for word in WORD.findall(command)]
        environment = {}
        while re.match(r"\w+=", words[0]):
            name, value = words.pop(0).split("=", 1)
            environment[name] = value
        verb, *arguments = words
        if verb == "drift":
            for path, thing in self.things():
                if thing.get("name") == arguments[0] or path.parent.name == arguments[0]:
                    changes = json.loads(arguments[1])
                    path.unlink() if changes is None else path.write_text(json.dumps(thing | changes))
            return []
        if verb == "read":
            text = (self.directory / arguments[0]).read_text()
            lines = [line for line in text.splitlines() if line and not line.startswith("#")]
        elif verb in ("plan", "apply", "destroy"):
            lines = self.planned(verb, arguments, environment)
        else:
            code, out, err = self.run(*words, environment=environment)
            errors = re.findall(r"^(?:│ )?(Error|Warning): (.*)", err + ("" if code == 0 else out), re.M)
            errors = sorted({f"{severity.lower()}: {usual(summary)}" for severity, summary in errors})
            lines = [f"exit {code}"]
            # Words that every program has its own of.
            if words[:2] in QUIET:
                return lines
            lines += [line for line in errors if ASIDE not in line]
            quiet = code != 0 or verb in ("taint", "untaint", "import")
            lines += [] if quiet else [line for line in out.splitlines() if line]
        return [self.names.plain(line) for line in lines]

    def planned(self, verb, arguments, environment):
        ordered = "-in-order" in arguments
        arguments = [one for one in arguments if one != "-in-order"] + ["-destroy"] * (verb == "destroy")
        run = lambda *words: self.run(*words, environment=environment)
        code, out, _ = run("plan", "-json", "-input=false", "-detailed-exitcode", "-out=saved", *arguments)
        lines = [f"exit {code}", *said(out)[0]]
        if code == 1:
            return lines
        lines += planned(document(run("show", "-json", "saved")[1]))
        if verb == "plan":
            return lines
        code, out, _ = run("apply", "-json", "-input=false", "saved")
        summaries, done = said(out)
        lines += [f"exit {code}", *summaries, *(done if ordered else sorted(done))]
        return lines + recorded(document(run("show", "-json")[1]))


def answers(common, case, program, suite):
    """The answers of a case's steps, in order."""
    scene = Scene(program, suite)
    found = []
    try:
        for kind, name, content in common.parts + case.parts:
            path = scene.directory / name
            if kind == "file":
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text("".join(f"{line}\n" for line in content))
                if "source" in path.read_text():
                    scene.run("get")
            elif kind == "deleted":
                path.unlink()
            else:
                found.append(scene.step(name))
        return found
    finally:
        shutil.rmtree(scene.directory, ignore_errors=True)


def asked(case):
    return [content for kind, _, content in case.parts if kind == "step"]


def run(program, suite, write, names=()):
    """Cases, those that agree, and what differs in the others."""
    count = agreeing = 0
    differing = []
    for path in sorted(suite.folder.glob("*.txt")):
        common, *cases = parsed(path.read_text())
        wanted = [case for case in cases if not names or path.stem in names or case.name in names]
        reference = "tofu" if program == "terraform" and path.stem.startswith("opentofu") else program
        with ThreadPoolExecutor(os.cpu_count()) as threads:
            found = list(threads.map(lambda case: answers(common, case, reference, suite), wanted))
        for case, found in zip(wanted, found):
            count += 1
            agreeing += asked(case) == found
            if asked(case) != found:
                differing.append((f"{path.stem}/{case.name}", asked(case), found))
            if write:
                for lines, answer in zip(asked(case), found):
                    lines[:] = answer
        if write and wanted:
            path.write_text(written([common, *cases]))
    return count, agreeing, differing
