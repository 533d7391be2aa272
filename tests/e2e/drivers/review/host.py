"""One repository with pull requests and reviews, served on loopback through GitHub's or GitLab's REST API."""

import dataclasses
import hashlib
import hmac
import http.server
import io
import json
import re
import tarfile
import threading
import time
import urllib.parse

WEBHOOK_SECRET = "webhook-secret"


@dataclasses.dataclass
class Commit:
    files: dict
    parent: str | None
    author: str


@dataclasses.dataclass
class PullRequest:
    number: int
    author: str
    base: str
    commits: list
    comments: list = dataclasses.field(default_factory=list)
    reviews: list = dataclasses.field(default_factory=list)
    merge_commit: str | None = None
    merged_at: str | None = None
    # The commits that a rebase put before `merge_commit`.
    rebased: list = dataclasses.field(default_factory=list)

    @property
    def head(self):
        return self.commits[-1]


class Host(http.server.ThreadingHTTPServer):
    """What the two hosts have in common. Merges squash, and each event takes a second of the host's own clock."""

    def __init__(self, files):
        super().__init__(("127.0.0.1", 0), Handler)
        self.lock = threading.RLock()
        self.seconds = int(time.time())
        self.commits, self.pulls, self.comments, self.statuses = {}, {}, {}, {}
        self.main = self.commit(files, None, "ada")
        self.failing = None
        self.failure_status = 500
        # False for GitHub's API version 2026-03-10, and for GitLab's fast-forward merge trains.
        self.names_merge_result = True
        self.address = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def now(self):
        with self.lock:
            self.seconds = max(self.seconds, int(time.time())) + 1
            return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.seconds))

    def commit(self, files, parent, author):
        sha = f"{len(self.commits) + 1:040x}"
        self.commits[sha] = Commit((self.commits[parent].files if parent else {}) | files, parent, author)
        return sha

    def history(self, sha):
        return [sha, *self.history(self.commits[sha].parent)] if sha else []

    def changes(self, base, head):
        """The commits that only `head` has, and the files that they change."""
        ahead = [sha for sha in self.history(head) if sha not in self.history(base)]
        before = self.commits[self.commits[ahead[-1]].parent if ahead else head].files
        return ahead, {name: text for name, text in self.commits[head].files.items() if before.get(name) != text}

    def open(self, files, author):
        pull = PullRequest(len(self.pulls) + 1, author, self.main, [self.commit(files, self.main, author)])
        self.pulls[pull.number] = pull
        return pull

    def review(self, pull, login, state="APPROVED"):
        pull.reviews.append({"login": login, "state": state, "commit": pull.head, "at": self.now()})

    def merge(self, pull):
        self.main = self.commit(self.changes(pull.base, pull.head)[1], self.main, pull.author)
        pull.merge_commit, pull.merged_at = self.main, self.now()

    def rebase(self, pull):
        for sha in pull.commits[:-1]:
            self.main = self.commit(self.changes(pull.base, sha)[1], self.main, pull.author)
            pull.rebased.append(self.main)
        self.merge(pull)

    def set_status(self, sha, status):
        self.statuses.setdefault(sha, []).append((status.get("context") or status["name"], status["state"]))
        return {}

    def write_comment(self, comment, body):
        now = self.now()
        comment.update(edited_at=now if "body" in comment else None, body=body.strip(), updated_at=now)
        return comment

    def add_comment(self, number, body):
        comment = {"id": len(self.comments) + 1, "created_at": self.now(), "system": False, "author": {"username": "bot"}}
        self.comments[comment["id"]] = comment
        self.pulls[int(number)].comments.append(self.write_comment(comment, body))
        return comment

    def archive(self, sha):
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w:gz") as tar:
            for name, text in self.commits[sha].files.items():
                entry = tarfile.TarInfo(f"infra-{sha}/{name}")
                entry.size = len(text.encode())
                tar.addfile(entry, io.BytesIO(text.encode()))
        return packed.getvalue()

    def merged_by(self, sha):
        return [pull for pull in self.pulls.values() if sha in [*pull.rebased, pull.merge_commit]]

    def push_payload(self, sha, before=None):
        commit = self.commits[sha]
        author = {"username": commit.author, "email": f"{commit.author}@example.com"}
        listed = {"id": sha, "author": author, "added": [], "removed": [], "modified": list(self.changes(commit.parent, sha)[1])}
        return {"ref": "refs/heads/main", "before": before or commit.parent, "after": sha, "commits": [listed]}


class GitHub(Host):
    name = "github.com/acme/infra"
    prefix = "/repos/acme/infra"

    def routes(self, query, body):
        return {
            r"GET /tarball/(\w+)": self.archive,
            r"GET /git/ref/heads/main": lambda: {"object": {"type": "commit", "sha": self.main}},
            r"GET /compare/(\w+)\.\.\.(\w+)": self.compare,
            r"POST /statuses/(\w+)": lambda sha: self.set_status(sha, body),
            r"GET /commits/(\w+)/pulls": lambda sha: [self.pull(pull.number) for pull in self.merged_by(sha)],
            r"GET /pulls/(\d+)": self.pull,
            r"GET /pulls/(\d+)/commits": lambda number: [self.listed_commit(sha) for sha in self.pulls[int(number)].commits],
            r"GET /pulls/(\d+)/reviews": self.reviews,
            r"GET /issues/(\d+)/comments": lambda number: self.pulls[int(number)].comments,
            r"POST /issues/(\d+)/comments": lambda number: self.add_comment(number, body["body"]),
            r"PATCH /issues/comments/(\d+)": lambda comment: self.write_comment(self.comments[int(comment)], body["body"]),
        }

    def compare(self, base, head):
        ahead, files = self.changes(base, head)
        commits = [self.listed_commit(sha) | {"sha": sha} for sha in reversed(ahead)]
        return {"ahead_by": len(ahead), "commits": commits, "files": [{"filename": name} for name in files]}

    def pull(self, number):
        pull, repository = self.pulls[int(number)], self.repository()
        return {
            "number": pull.number,
            "user": {"login": pull.author},
            "head": {"ref": "feature", "sha": pull.head, "repo": repository},
            "base": {"ref": "main", "sha": pull.base, "repo": repository},
            "commits": len(pull.commits),
            "merged_at": pull.merged_at,
        } | ({"merge_commit_sha": pull.merge_commit} if self.names_merge_result else {})

    def listed_commit(self, sha):
        login = self.commits[sha].author
        signature = {"email": f"{login}@example.com"}
        return {"author": {"login": login}, "committer": None, "commit": {"author": signature, "committer": signature}}

    def reviews(self, number):
        return [
            {
                "user": {"login": review["login"]},
                "state": review["state"],
                "commit_id": review["commit"],
                "submitted_at": review["at"],
                "html_url": self.review_url(number, index),
            }
            for index, review in enumerate(self.pulls[int(number)].reviews)
        ]

    def review_url(self, number, index):
        return f"https://{self.name}/pull/{number}#pullrequestreview-{index}"

    def repository(self):
        return {"full_name": "acme/infra", "html_url": f"https://{self.name}"}

    def delivery(self, event, payload):
        body = json.dumps(payload | {"repository": self.repository()}).encode()
        signature = hmac.new(WEBHOOK_SECRET.encode(), body, hashlib.sha256).hexdigest()
        return "/webhooks/github", {"x-github-event": event, "x-hub-signature-256": f"sha256={signature}"}, body

    def pull_event(self, pull):
        action = {"action": "synchronize", "before": pull.commits[-2]} if pull.commits[1:] else {"action": "opened"}
        return self.delivery("pull_request", action | {"number": pull.number, "pull_request": self.pull(pull.number)})

    def comment_event(self, pull, login, text):
        issue = {"number": pull.number, "state": "closed" if pull.merged_at else "open", "pull_request": {}}
        comment = self.add_comment(pull.number, text) | {"user": {"login": login, "type": "User"}}
        return self.delivery("issue_comment", {"action": "created", "issue": issue, "comment": comment})

    def push_event(self, sha, pusher, before=None):
        return self.delivery("push", self.push_payload(sha, before) | {"sender": {"login": pusher}})


class GitLab(Host):
    name = "gitlab.com/acme/infra"
    prefix = "/projects/acme%2Finfra"

    def routes(self, query, body):
        return {
            r"GET /repository/archive.tar.gz": lambda: self.archive(query["sha"]),
            r"GET /graphql": lambda: self.note(re.search(r"Note/(\d+)", query["query"])[1]),
            r"GET /repository/branches/main": lambda: {"commit": {"id": self.main}},
            r"GET /repository/compare": lambda: self.compare(query["from"], query["to"]),
            r"POST /statuses/(\w+)": lambda sha: self.set_status(sha, body),
            r"GET /repository/commits/(\w+)/merge_requests": lambda sha: [self.pull(pull.number) for pull in self.merged_by(sha)],
            r"GET /merge_requests/(\d+)": self.pull,
            r"GET /merge_requests/(\d+)/commits": self.listed_commits,
            r"GET /merge_requests/(\d+)/approvals": self.approvals,
            r"GET /merge_requests/(\d+)/notes": self.notes,
            r"POST /merge_requests/(\d+)/notes": lambda number: self.add_comment(number, body["body"]),
            r"PUT /merge_requests/\d+/notes/(\d+)": lambda note: self.write_comment(self.comments[int(note)], body["body"]),
        }

    def compare(self, base, head):
        ahead, files = self.changes(base, head)
        diffs = [{"old_path": name, "new_path": name} for name in files]
        commits = [{"id": sha, "author_email": f"{self.commits[sha].author}@example.com"} for sha in reversed(ahead)]
        return {"commits": commits, "diffs": diffs, "compare_timeout": False}

    def pull(self, number):
        pull = self.pulls[int(number)]
        return {
            "iid": pull.number,
            "state": "merged" if pull.merged_at else "opened",
            "author": {"username": pull.author},
            "target_branch": "main",
            "source_project_id": 1,
            "target_project_id": 1,
            "sha": pull.head,
            "merged_at": pull.merged_at,
            "merge_commit_sha": None,
            "squash_commit_sha": pull.merge_commit if self.names_merge_result else None,
            "web_url": f"https://{self.name}/-/merge_requests/{number}",
        }

    def listed_commits(self, number):
        addresses = [f"{self.commits[sha].author}@example.com" for sha in self.pulls[int(number)].commits]
        return [{"author_email": address, "committer_email": address} for address in addresses]

    def note(self, number):
        note = self.comments[int(number)]
        times = {"createdAt": note["created_at"], "updatedAt": note["updated_at"]}
        edit = {"lastEditedAt": note["edited_at"] or note["updated_at"], "lastEditedBy": note["edited_at"] and {"id": "1"}}
        return {"data": {"note": {"body": note["body"]} | times | edit}}

    def approvals(self, number):
        reviews = self.pulls[int(number)].reviews
        return {"approved_by": [{"user": {"username": review["login"]}} for review in reviews if review["state"] == "APPROVED"]}

    def notes(self, number):
        """Newest first. An approval's note stays when the approval is reset."""
        pull = self.pulls[int(number)]
        approvals = [
            {
                "id": 1000 + index,
                "body": "requested changes" if review["state"] == "CHANGES_REQUESTED" else "approved this merge request",
                "author": {"username": review["login"]},
                "system": True,
                "created_at": review["at"],
                "updated_at": review["at"],
            }
            for index, review in enumerate(pull.reviews)
        ]
        return sorted(pull.comments + approvals, key=lambda note: note["created_at"], reverse=True)

    def review_url(self, number, index):
        return f"https://{self.name}/-/merge_requests/{number}#note_{1000 + index}"

    def delivery(self, event, payload):
        project = {"path_with_namespace": "acme/infra", "web_url": f"https://{self.name}"}
        headers = {"x-gitlab-event": event, "x-gitlab-token": WEBHOOK_SECRET}
        return "/webhooks/gitlab", headers, json.dumps(payload | {"project": project}).encode()

    def pull_event(self, pull):
        action = {"action": "update", "oldrev": pull.commits[-2]} if pull.commits[1:] else {"action": "open"}
        ends = {"source_project_id": 1, "target_project_id": 1, "target_branch": "main", "last_commit": {"id": pull.head}}
        payload = {"user": {"username": pull.author}, "object_attributes": action | ends | {"iid": pull.number}}
        return self.delivery("Merge Request Hook", payload)

    def push_event(self, sha, pusher, before=None):
        return self.delivery("Push Hook", self.push_payload(sha, before) | {"user_username": pusher, "total_commits_count": 1})


class Handler(http.server.BaseHTTPRequestHandler):
    def route(self):
        host, url = self.server, urllib.parse.urlsplit(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        body = json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "{}")
        request = f"{self.command} {url.path.removeprefix(host.prefix)}"
        if url.path.startswith(GitHub.prefix) and "x-github-api-version" not in self.headers:
            return self.respond(400, {"message": "Plumbline must name its API version"})
        if host.failing and re.search(host.failing, request):
            return self.respond(host.failure_status, {"message": http.HTTPStatus(host.failure_status).phrase})
        with host.lock:
            for pattern, handler in host.routes(query, body).items():
                if match := re.fullmatch(pattern, request):
                    result = handler(*match.groups())
                    if isinstance(result, list):
                        size, page = int(query.get("per_page", 20)), int(query.get("page", 1))
                        result = result[(page - 1) * size : page * size]
                    return self.respond(200, result)
        return self.respond(404, {"message": "Not Found"})

    do_GET = do_POST = do_PATCH = do_PUT = route

    def respond(self, status, body):
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        self.send_header("content-length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_):
        pass
