"""The part of GitHub's REST API that functions use, on loopback, as GitHub documents it: what GitHub refuses is refused here."""

import base64
import hashlib
import http.server
import io
import json
import re
import tarfile
import threading
import time
import urllib.parse

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

TOKEN = "ghp_canaryTokenOfTheHost00000000000000"
APP, INSTALLATION = 1234, 56
INSTALLATION_TOKEN = "ghs_canaryTokenOfTheApp000000000000000"
STATES = {"error", "failure", "pending", "success"}
LONGEST_DESCRIPTION = 140
LONGEST_COMMENT = 65_536
HASH = re.compile("[0-9a-f]{40}")


def blob_id(text):
    content = text.encode()
    return hashlib.sha1(b"blob %d\0%s" % (len(content), content), usedforsecurity=False).hexdigest()


class GitHub:
    """One repository, `acme/infra`, with commits that tests add; and an address that is told of runs."""

    def __init__(self):
        self.commits = {}
        self.parents = {}
        self.branches = {}
        self.statuses = []
        self.comments = {}
        self.told = []
        # Paths that archives omit, as if they were marked export-ignore.
        self.export_ignored = set()
        # The commit of each archive that was downloaded.
        self.downloads = []
        # The number of attempts to set a status that still hit a secondary rate limit, by context.
        self.limited = {}
        # The number and the target branch of the pull request that each merge commit belongs to.
        self.merged = {}
        # The last commit of each open pull request, by number.
        self.heads = {}
        # The reviews of each pull request, by number.
        self.reviews = {}
        self.app_key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
        # What was asked that GitHub would have refused.
        self.mistakes = []
        self.lock = threading.Lock()
        handler = type("Handler", (Handler,), {"github": self})
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
        self.port = self.server.server_port
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def app_pem(self):
        """The file that GitHub gives to the owner of an app."""
        return self.app_key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL,
                                          serialization.NoEncryption()).decode()

    def commit(self, files, branch="main"):
        """A new commit of these files on top of a branch, whose files it keeps; its hash."""
        with self.lock:
            sha = f"{len(self.commits) + 1:040x}"
            self.parents[sha] = self.branches.get(branch)
            self.commits[sha] = {**self.commits.get(self.parents[sha], {}), **files}
            self.branches[branch] = sha
            return sha

    def pull(self, number):
        """A pull request by ada, with one commit."""
        merge = next((sha for sha, (merged, _) in self.merged.items() if merged == number), None)
        end = {"sha": merge or self.heads[number], "repo": {"full_name": "acme/infra"}}
        merged_at = merge and "2026-01-01T00:00:00Z"
        pull = {"user": {"login": "ada"}, "head": end, "base": end, "commits": 1, "merged_at": merged_at, "merge_commit_sha": merge}
        if merge and number in self.reviews:
            pull |= {"head": {**end, "sha": self.heads[number]}, "merged_at": self.reviews[number][-1]["submitted_at"]}
        return pull

    def approve(self, number, login):
        """Approves a pull request's last commit, a little later than everything so far."""
        submitted = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 2))
        self.reviews[number] = [{"user": {"login": login}, "state": "APPROVED", "commit_id": self.heads[number], "submitted_at": submitted,
                                 "html_url": f"https://github.com/acme/infra/pull/{number}#pullrequestreview-1"}]

    def history(self, sha):
        return [sha, *self.history(self.parents[sha])] if sha else []

    def compare(self, base, head):
        """What `head` has brought since the last commit that it shares with `base`."""
        known = self.history(base)
        ahead = [sha for sha in self.history(head) if sha not in known]
        shared = self.commits.get(self.parents[ahead[-1]] if ahead else head, {})
        files = [{"filename": name} for name, text in self.commits[head].items() if shared.get(name) != text]
        behind = set(known) - set(self.history(head))
        return {"ahead_by": len(ahead), "behind_by": len(behind), "commits": [{"sha": sha} for sha in reversed(ahead)], "files": files}

    def tree(self, sha):
        """The recursive tree of a commit. Directories are left out."""
        entries = [{"path": name, "mode": "100644", "type": "blob", "sha": blob_id(text)} for name, text in self.commits[sha].items()]
        return {"sha": sha, "tree": entries, "truncated": False}

    def blob(self, sha):
        texts = (text for files in list(self.commits.values()) for text in files.values() if blob_id(text) == sha)
        return next(({"sha": sha, "encoding": "base64", "content": base64.encodebytes(text.encode()).decode()} for text in texts), None)

    def statuses_of(self, sha):
        """The states that a commit went through, with their descriptions, by context."""
        found = {}
        for commit, body in list(self.statuses):
            if commit == sha:
                found.setdefault(body["context"], []).append((body["state"], body["description"]))
        return found

    def archive(self, files):
        """As GitHub packs it: one folder around everything."""
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w:gz") as tar:
            for name, text in files.items():
                if name in self.export_ignored:
                    continue
                entry = tarfile.TarInfo(f"acme-infra-1a2b3c4/{name}")
                entry.size = len(text.encode())
                tar.addfile(entry, io.BytesIO(text.encode()))
        return packed.getvalue()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, status, body=b"", headers=None):
        if not isinstance(body, bytes):
            body = json.dumps(body).encode()
        self.send_response(status)
        for name, value in (headers or {"content-type": "application/json; charset=utf-8"}).items():
            self.send_header(name, value)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def refuse(self, status, message):
        self.github.mistakes.append(f"{self.command} {self.path}: {status} {message}")
        self.answer(status, {"message": message})

    def authorized(self):
        if "user-agent" not in self.headers:
            return self.refuse(403, "Request forbidden by administrative rules.")
        if self.headers.get("authorization") not in (f"Bearer {TOKEN}", f"Bearer {INSTALLATION_TOKEN}"):
            return self.refuse(401, "Bad credentials")
        return True

    def is_app(self):
        token = self.headers.get("authorization", "").removeprefix("Bearer ")
        try:
            header, claims, signature = [base64.urlsafe_b64decode(part + "==") for part in token.split(".")]
            self.github.app_key.public_key().verify(signature, token.rpartition(".")[0].encode(), padding.PKCS1v15(), hashes.SHA256())
        except (ValueError, InvalidSignature):
            return self.refuse(401, "A JSON web token could not be decoded")
        header, claims, now = json.loads(header), json.loads(claims), time.time()
        if header["alg"] != "RS256" or claims["iss"] != APP or not claims["iat"] <= now < claims["exp"] <= now + 600:
            return self.refuse(401, "Bad credentials")
        return True

    def body(self):
        return self.rfile.read(int(self.headers.get("content-length", 0)))

    def do_GET(self):
        path, _, query = self.path.partition("?")
        if archive := re.fullmatch("/codeload/acme/infra/legacy.tar.gz/([^/]+)", path):
            # Another host than the API's: the token is none of its business.
            if "authorization" in self.headers:
                return self.refuse(400, "a token was sent to the host of archives")
            self.github.downloads.append(archive[1])
            packed = self.github.archive(self.github.commits[archive[1]])
            return self.answer(200, packed, {"content-type": "application/x-gzip"})
        if path == "/repos/acme/infra/installation":
            return self.is_app() and self.answer(200, {"id": INSTALLATION})
        if not self.authorized():
            return
        if tarball := re.fullmatch("/repos/acme/infra/tarball/([^/]+)", path):
            reference = urllib.parse.unquote(tarball[1])
            sha = self.github.branches.get(reference, reference)
            if sha not in self.github.commits:
                return self.answer(404, {"message": "Not Found"})
            location = f"http://localhost:{self.github.port}/codeload/acme/infra/legacy.tar.gz/{sha}"
            return self.answer(302, headers={"location": location})
        if tree := re.fullmatch("/repos/acme/infra/git/trees/([0-9a-f]{40})", path):
            if query != "recursive=1":
                return self.refuse(400, "only recursive trees are served")
            return self.answer(200, self.github.tree(tree[1])) if tree[1] in self.github.commits else self.answer(404, {"message": "Not Found"})
        if commit := re.fullmatch("/repos/acme/infra/git/commits/([0-9a-f]{40})", path):
            known = commit[1] in self.github.commits
            return self.answer(200, {"sha": commit[1], "message": "Change the estate"}) if known else self.answer(404, {"message": "Not Found"})
        if blob := re.fullmatch("/repos/acme/infra/git/blobs/([0-9a-f]{40})", path):
            found = self.github.blob(blob[1])
            return self.answer(200, found) if found else self.refuse(404, "Not Found")
        if file := re.fullmatch("/repos/acme/infra/contents/(.+)", path):
            text = self.github.commits.get(query.removeprefix("ref="), {}).get(urllib.parse.unquote(file[1]))
            return self.answer(404, {"message": "Not Found"}) if text is None else self.answer(200, self.github.blob(blob_id(text)))
        if ref := re.fullmatch("/repos/acme/infra/git/ref/(heads|tags)/(.+)", path):
            sha = ref[1] == "heads" and self.github.branches.get(urllib.parse.unquote(ref[2]))
            return self.answer(200, {"object": {"type": "commit", "sha": sha}}) if sha else self.answer(404, {"message": "Not Found"})
        if ends := re.fullmatch(r"/repos/acme/infra/compare/(\w+)\.\.\.(\w+)", path):
            known = all(sha in self.github.commits for sha in ends.groups())
            return self.answer(200, self.github.compare(*ends.groups())) if known else self.answer(404, {"message": "Not Found"})
        if commit := re.fullmatch("/repos/acme/infra/commits/([0-9a-f]{40})/pulls", path):
            if commit[1] not in self.github.merged:
                return self.answer(200, [])
            number, branch = self.github.merged[commit[1]]
            return self.answer(200, [{"number": number, "merged_at": "2026-01-01T00:00:00Z", "base": {"ref": branch}}])
        if pull := re.fullmatch(r"/repos/acme/infra/pulls/(\d+)(/commits|/reviews)?", path):
            commit = {"sha": self.github.heads.get(int(pull[1]), ""), "author": {"login": "ada"}, "commit": {}}
            lists = {"/commits": [commit], "/reviews": self.github.reviews.get(int(pull[1]), [])}
            return self.answer(200, lists[pull[2]] if pull[2] else self.github.pull(int(pull[1])))
        if issue := re.fullmatch(r"/repos/acme/infra/issues/(\d+)/comments", path):
            asked = {key: int(values[0]) for key, values in urllib.parse.parse_qs(query).items()}
            size, page = min(asked.get("per_page", 30), 100), asked.get("page", 1)
            found = [{"id": number, "body": body, "updated_at": "2026-01-01T00:00:00Z"}
                     for number, (of, body) in self.github.comments.items() if of == issue[1]]
            return self.answer(200, found[(page - 1) * size:page * size])
        self.refuse(404, "Not Found")

    def do_POST(self):
        body = self.body()
        if self.path == "/told":
            self.github.told.append((dict(self.headers), body))
            return self.answer(200, {})
        if self.path == f"/app/installations/{INSTALLATION}/access_tokens":
            if json.loads(body) != {"repositories": ["infra"]}:
                return self.refuse(422, "There is at least one repository that does not exist")
            return self.is_app() and self.answer(201, {"token": INSTALLATION_TOKEN})
        if not self.authorized():
            return
        body = json.loads(body)
        if status := re.fullmatch("/repos/acme/infra/statuses/([^/]+)", self.path):
            if not HASH.fullmatch(status[1]) or status[1] not in self.github.commits:
                return self.refuse(422, "No commit found for SHA")
            if body.get("state") not in STATES or len(body.get("description", "")) > LONGEST_DESCRIPTION:
                return self.refuse(422, "Validation Failed")
            if self.github.limited.get(body["context"]):
                self.github.limited[body["context"]] -= 1
                headers = {"content-type": "application/json; charset=utf-8", "retry-after": "5"}
                return self.answer(403, {"message": "You have exceeded a secondary rate limit."}, headers)
            self.github.statuses.append((status[1], body))
            return self.answer(201, {"id": len(self.github.statuses), **body})
        if issue := re.fullmatch(r"/repos/acme/infra/issues/(\d+)/comments", self.path):
            if not body.get("body") or len(body["body"]) > LONGEST_COMMENT:
                return self.refuse(422, "Validation Failed")
            with self.github.lock:
                number = len(self.github.comments) + 1
                self.github.comments[number] = (issue[1], body["body"])
            return self.answer(201, {"id": number, "body": body["body"]})
        self.refuse(404, "Not Found")

    def do_PATCH(self):
        body = json.loads(self.body())
        if not self.authorized():
            return
        comment = re.fullmatch(r"/repos/acme/infra/issues/comments/(\d+)", self.path)
        if comment is None or int(comment[1]) not in self.github.comments:
            return self.refuse(404, "Not Found")
        issue, _ = self.github.comments[int(comment[1])]
        self.github.comments[int(comment[1])] = (issue, body["body"])
        self.answer(200, {"id": int(comment[1]), **body})

    def log_message(self, *_):
        pass
