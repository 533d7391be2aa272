"""Counts what a stack with 10 and with 100 estates requests, and writes the tables of docs/reference/cost.md.

    costs.py FOLDER_WITH_PROGRAMS        started by scripts/count-costs
"""

import collections
import os
import pathlib
import re

import isolation
from cloud import client, until
from prices import PRICES, price, table, write_tables
from scene import Scene, main

SIZES = (10, 100)
ESTATES = [f"e{number:03}" for number in range(max(SIZES))]
CHANGED = ESTATES[0]
CONFIGURATION = 'resource "terraform_data" "it" {\n  count = 200\n  input = count.index < 20 ? %d : 0\n}\n'
# Workers are warmed only for an estate that locks a provider. Without a checksum, this one needs no package.
LOCK = 'provider "registry.terraform.io/hashicorp/time" {\n  version = "0.13.1"\n}\n'
# Seconds for one invocation. Warming a warm worker and the other functions take SECONDS_TO_START, and SECONDS_PER_REQUEST for each request to AWS.
SECONDS = {"Preview": 15, "Plan": 15, "Validate": 10, "Apply": 60}
SECONDS_TO_START, SECONDS_PER_REQUEST = 0.1, 0.025
FIXED = 3.72
CHECKS_A_MONTH = 30 * 24 * 12
# For each estate.
A_MONTH = {"Push, applied": 20, "Push to a pull request": 50, "Drift check": 30}
COLUMNS = {"s3:Get": "S3 reads", "s3:Put": "S3 writes and lists", "s3:List": "S3 writes and lists",
           "kms:": "KMS and secrets", "secretsmanager:": "KMS and secrets"}
# The emulator authorizes S3's use of the key for each object. With a bucket key, AWS bills about one such request for each invocation.
UNCOUNTED = ("response", "kms:Decrypt", "kms:GenerateDataKey")


class Counted(Scene):
    """All estates follow one branch and have the combined status, as `plumb setup` writes it."""

    size = 1

    def branch(self, _estate):
        return "main"

    def deployment(self):
        self.estates = dict.fromkeys(ESTATES[:self.size], "") | {CHANGED: 'schedule = "cron(0 6 * * ? *)"\n'}
        return super().deployment().replace('token = "token"\n', 'token = "token"\ncombined_status = true\n')

    def grow(self, size):
        """Adds estates, whose first runs find nothing to do. It adds a few at a time, because each run starts several processes."""
        while self.size < size:
            self.size = min(self.size + 4, size)
            self.cloud.s3.put_object(Bucket=self.cloud.bucket, Key=isolation.SETTINGS, Body=self.deployment().encode())
            self.cloud.invoke("Report", {"reconcile": {"id": f"{self.size:032x}"}, "machine": self.cloud.machine})
            self.cloud.wait_until_idle()
        for name in ESTATES[1:size]:
            states = [self.cloud.body(key) for key in self.cloud.keys(f"runs/{name}/") if key.endswith("/state")]
            assert states and all(state["status"] == "nothing_to_do" for state in states), (name, states)

    def change(self, branch):
        return self.github.commit({f"{CHANGED}/main.tf": CONFIGURATION % len(self.github.commits)}, branch)

    def tick(self, time):
        self.cloud.invoke("Api", {"source": "aws.scheduler", "schedules": "estates", "time": time})

    def preview(self):
        self.github.branches["change"] = self.github.branches["main"]
        assert self.pull_request(self.change("change"), base="main", number=len(self.github.commits))[0] == 202

    def merge(self):
        before, number = self.github.branches["main"], len(self.github.commits)
        sha = self.change("main")
        self.github.merged[sha] = (number, "main")
        [run] = self.push(CHANGED, sha, before=before)[1]["runs"]
        until("the wait for an approval", lambda: self.cloud.has_asked(run), pause=1)
        state = self.until_state(run, "waiting_for_approval")
        assert self.decide(CHANGED, run, state["plan"]["plan_digest"])[0] == 202
        self.until_state(run, "applied")

    def until_state(self, run, status):
        """Reads the bucket, because a request to the API would be counted."""
        def reached():
            state = self.cloud.body(f"runs/{CHANGED}/{run}/state")
            return state if state and state["status"] == status else None

        return until(status, reached, pause=0.5)

    def count(self, cause):
        """What the stack does, from `cause` until no execution is left."""
        cloud, log = self.cloud, pathlib.Path(os.environ["TIMELINE"])
        cloud.wait_until_idle()
        earlier = {execution["name"] for execution in cloud.executions()}
        log.write_text("")
        cause()
        cloud.wait_until_idle()
        counts = collections.Counter()
        for name in {execution["name"] for execution in cloud.executions()} - earlier:
            # Step Functions also charges for the start and the end, and for each execution of a map.
            counts["Executions"] += 1
            counts["Transitions"] += sum("stateEnteredEventDetails" in event for event in cloud.history(name)) + 2 + 4 * len(cloud.maps(name))
        for line in log.read_text().splitlines():
            _, caller, action, resource = line.split(" ", 3)
            function = re.search(r"-(\w+)Role-", caller)
            if not function or function[1] not in self.gigabytes or "~probe/" in resource or action in UNCOUNTED:
                continue
            if action == "invocation":
                counts["Invocations"] += 1
                seconds = SECONDS.get(function[1], SECONDS_TO_START)
            elif action == "lambda:InvokeFunction":
                # The worker's own line counts the invocation, as if it were a step.
                worker = re.search(r"-(\w+)Function", resource)[1]
                counts["GB-seconds"] += (SECONDS_TO_START - SECONDS[worker]) * self.gigabytes[worker]
                seconds = SECONDS_PER_REQUEST
            else:
                counts.update(column for prefix, column in COLUMNS.items() if action.startswith(prefix))
                seconds = 0 if function[1] in SECONDS else SECONDS_PER_REQUEST
            counts["GB-seconds"] += seconds * self.gigabytes[function[1]]
        return counts


def measure(scene, size):
    scene.grow(size)
    day = f"2026-01-{SIZES.index(size) + 1:02}"
    # The first check and the first pull request fill caches.
    scene.count(lambda: scene.tick(f"{day}T01:00:00Z"))
    scene.count(scene.preview)
    counts = {"Push to a pull request": scene.count(scene.preview)}
    with isolation.settings(scene.cloud, lambda text: text.replace("combined_status = true\n", "")):
        counts["The same, with a status for each estate"] = scene.count(scene.preview)
    counts["Push, applied"] = scene.count(scene.merge)
    after_push = scene.count(lambda: scene.tick(f"{day}T02:00:00Z"))
    quiet = scene.count(lambda: scene.tick(f"{day}T03:00:00Z"))
    counts["Push, applied"] += after_push - quiet
    counts["Drift check"] = scene.count(lambda: scene.tick(f"{day}T06:00:00Z")) - quiet
    return {"Branch check": quiet, **counts}


def tables(measured):
    events = [[event, size, *(round(measured[size][event][name]) for name in PRICES), f"${price(measured[size][event]):.5f}"]
              for event in measured[SIZES[0]] for size in SIZES]
    months = []
    for size, counts in measured.items():
        checks = CHECKS_A_MONTH * price(counts["Branch check"])
        runs = [size * times * price(counts[event]) for event, times in A_MONTH.items()]
        months.append([size, *(f"${it:.2f}" for it in (FIXED, checks)), f"**${FIXED + checks:.2f}**", *(f"${it:.2f}" for it in runs),
                       f"**${FIXED + checks + sum(runs):.2f}**"])
    return {"events": table(["Event", "Estates", *PRICES, "Cost"], events),
            "month": table(["Estates", "Fixed", "Branch checks", "Idle", "Pushes", "Pull requests", "Drift checks", "Total"], months)}


def run(programs, folder):
    scene = Counted(programs, folder, {})
    cloud, functions = scene.cloud, client("lambda")
    scene.gigabytes = {name.removesuffix("Function"): functions.get_function_configuration(FunctionName=function)["MemorySize"] / 1024
                       for name, function in cloud.resources.items() if name.endswith("Function")}
    cloud.configure("Apply", timeout=900)
    for schedule in ("DriftSchedule", "EstateSchedules"):
        client("scheduler").delete_schedule(Name=cloud.resources[schedule])
    scene.github.commit({"plumb.toml": "".join(f'[estates.{name}]\ndirectory = "{name}"\n' for name in ESTATES),
                         **{f"{name}/main.tf": "" for name in ESTATES}, f"{CHANGED}/.terraform.lock.hcl": LOCK})
    scene.count(scene.merge)
    measured = {size: measure(scene, size) for size in SIZES}
    assert not scene.github.mistakes, scene.github.mistakes
    write_tables(tables(measured))


if __name__ == "__main__":
    main(run)
