"""Keyless applies of hashicorp/google on the long runner. Usage: google_federation.py PLUMB"""

import http.server
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import urllib.parse
from pathlib import Path
from typing import ClassVar

import plumb_serve

# The first provider finds its credentials in the environment.
CONFIGURATION = """
provider "google" {}
provider "google" {
  alias       = "argument"
  credentials = file("google.json")
}
data "google_client_config" "planned" {}
resource "google_pubsub_topic" "environment" {
  name = "environment"
}
resource "google_pubsub_topic" "argument" {
  provider = google.argument
  name     = "argument"
}
"""


class Clouds(http.server.BaseHTTPRequestHandler):
    """Both token services, and Pub/Sub. An AWS key is its role's name, and a Google token is the
    key that was exchanged for it. As a proxy and as a metadata server, it refuses everything."""

    exchanged: ClassVar[list[str]] = []
    creators: ClassVar[dict[str, str]] = {}

    def body(self) -> str:
        return self.rfile.read(int(self.headers.get("content-length", 0))).decode()

    def respond(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_POST(self) -> None:
        form = dict(urllib.parse.parse_qsl(self.body()))
        if self.path == "/token":
            [key] = re.findall(r"Credential=(\w+)/", urllib.parse.unquote(form["subject_token"]))
            self.exchanged.append(key)
            # The provider renews such a short token for each request, as it does hourly otherwise.
            self.respond(200, json.dumps({"access_token": key, "token_type": "Bearer", "expires_in": 1}))
        else:
            self.respond(
                200,
                "<AssumeRoleResponse><AssumeRoleResult><Credentials>"
                f"<AccessKeyId>{form['RoleArn'].split('/')[1]}</AccessKeyId><SecretAccessKey>secret-key</SecretAccessKey>"
                "<SessionToken>session-token</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>"
                "</Credentials></AssumeRoleResult></AssumeRoleResponse>",
            )

    def topic(self) -> str:
        return urllib.parse.urlsplit(self.path).path.partition("/topics/")[2]

    def do_PUT(self) -> None:
        self.body()
        if self.topic():
            self.creators[self.topic()] = self.headers["authorization"]
        self.do_GET()

    def do_GET(self) -> None:
        if self.topic() in self.creators:
            self.respond(200, json.dumps({"name": f"projects/acme/topics/{self.topic()}"}))
        else:
            self.respond(404, "{}")

    def do_CONNECT(self) -> None:
        self.respond(403, "")

    def log_message(self, *_: object) -> None:
        pass


def credential_configuration(clouds: str) -> str:
    source = {name: f"{clouds}/metadata" for name in ("url", "region_url", "imdsv2_session_token_url")}
    return json.dumps({
        "type": "external_account",
        "audience": "//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/aws/providers/aws",
        "subject_token_type": "urn:ietf:params:aws:token-type:aws4_request",
        "token_url": f"{clouds}/token",
        "credential_source": source | {"environment_id": "aws1", "regional_cred_verification_url": clouds},
    })


def check(plumb: str, clone: Path, clouds: str) -> None:
    mirror, cli = os.environ["GOOGLE_PROVIDER_MIRROR"], clone.parent / "cli.tfrc"
    cli.write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{mirror}" }}\n}}\n')
    environment = {
        "PATH": os.environ["PATH"], "HOME": str(clone.parent), "USER": "ada", "HTTPS_PROXY": clouds, "TF_CLI_CONFIG_FILE": str(cli),
        "AWS_ENDPOINT_URL": clouds, "AWS_REGION": "eu-west-1", "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_ACCESS_KEY_ID": "SERVER", "AWS_SECRET_ACCESS_KEY": "secret", "GCE_METADATA_HOST": clouds.removeprefix("http://"),
    }

    def run(*command: str) -> str:
        done = subprocess.run(command, cwd=clone, env=environment, text=True, capture_output=True, timeout=600, check=False)
        assert done.returncode == 0, f"{command}:\n{done.stdout}{done.stderr}"
        return done.stdout

    clone.mkdir()
    (clone / "main.tf").write_text(CONFIGURATION)
    (clone / "google.json").write_text(credential_configuration(clouds))
    run(plumb, "init")
    run("git", "init", "-b", "main")
    run("git", "config", "user.name", "ada")
    run("git", "config", "user.email", "ada@example.com")
    run("git", "add", "main.tf", "google.json", ".terraform.lock.hcl")
    run("git", "commit", "-m", "Add two topics")
    run(plumb, "setup", "-commit")
    settings = clone / ".plumb/serve/deployment.toml"
    estate = f"""[estates.default]
plan.role = "arn:aws:iam::111122223333:role/READER"
apply.role = "arn:aws:iam::111122223333:role/WRITER"
durations.google_pubsub_topic = "2h"
environment.GOOGLE_APPLICATION_CREDENTIALS = "google.json"
environment.GOOGLE_PROJECT = "acme"
environment.GOOGLE_PUBSUB_CUSTOM_ENDPOINT = "{clouds}/v1/"
"""
    text = settings.read_text().replace("author_may_approve = true", "required = false")
    assert "[estates.default]\n" in text, text
    settings.write_text(text.replace("[estates.default]\n", estate))
    with plumb_serve.running(plumb, clone, environment):
        output = run(plumb, "submit", "-apply", "-follow", "main")
    assert "moves to the long runner" in output, output
    assert Clouds.exchanged[0] == "READER", Clouds.exchanged
    assert Clouds.creators == {"environment": "Bearer WRITER", "argument": "Bearer WRITER"}, Clouds.creators
    print("ok: the provider plans with one role, and applies with the other on the long runner")


with tempfile.TemporaryDirectory() as home, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Clouds) as server:
    threading.Thread(target=server.serve_forever, daemon=True).start()
    check(sys.argv[1], Path(home) / "infra", f"http://127.0.0.1:{server.server_port}")
