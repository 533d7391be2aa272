"""Reads states from servers that have the certificate that `openssl req -x509` makes.

    check.py PLUMB
"""

import base64
import gzip
import json
import os
import ssl
import subprocess
import sys
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

PLUMB = os.path.abspath(sys.argv[1])
STATE = b'{"version":4,"serial":1,"lineage":"l","resources":[],"outputs":{"name":{"value":"shop","type":"string"}}}'
SECRET = {
    "apiVersion": "v1",
    "kind": "Secret",
    "metadata": {"name": "tfstate-default-app"},
    "data": {"tfstate": base64.b64encode(gzip.compress(STATE)).decode()},
}
BODIES = {
    "/states/app": STATE,
    "/api/v1/namespaces/default/secrets/tfstate-default-app": json.dumps(SECRET).encode(),
}
NO_OBJECT = b"<Error><Code>NoSuchKey</Code></Error>"
NO_SECRET = b'{"kind":"Status","reason":"NotFound","code":404,"details":{"kind":"secrets","name":"tfstate-default-app-part-1"}}'
CONFIGURATION = """
data "terraform_remote_state" "app" {
  backend = "%s"
  config  = %s
}
output "name" { value = data.terraform_remote_state.app.outputs.name }
"""
READ = '"shop"'
# This host exists only as a name in requests to the test's proxy.
PROXIED = "http://states.test"


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        body = BODIES.get(self.path.removeprefix(PROXIED).split("?")[0])
        status = 200 if body else 404
        login = "Basic " + base64.b64encode(b"ada:p@ss").decode()
        if self.path.startswith(PROXIED) and self.headers["Proxy-Authorization"] != login:
            status = 407
        body = body or (NO_SECRET if self.path.startswith("/api/") else NO_OBJECT)
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def certificate(name: str) -> tuple[str, str]:
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -addext subjectAltName=DNS:localhost"
    subprocess.run(f"{command} -subj /CN={name} -out {name}.pem -keyout {name}.key".split(), check=True, capture_output=True)
    return Path(f"{name}.pem").read_text(), Path(f"{name}.key").read_text()


def serve(clients: ssl.VerifyMode | None) -> int:
    """Starts a server, without TLS if `clients` is None, and returns its port."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    if clients is not None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain("server.pem", "server.key")
        context.load_verify_locations("client.pem")
        context.verify_mode = clients
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port


def expect(text: str, backend: str, settings: dict[str, object], **variables: str) -> None:
    Path("main.tf").write_text(CONFIGURATION % (backend, json.dumps(settings)))
    environment = {"HOME": os.getcwd(), "AWS_EC2_METADATA_DISABLED": "true"} | variables
    ran = subprocess.run([PLUMB, "plan", "-no-color"], env=environment, capture_output=True, text=True, check=False)
    said = " ".join((ran.stdout + ran.stderr).split())
    assert text in said and (ran.returncode == 0) == (text == READ), (text, list(settings), list(variables), said)


def main() -> None:
    (server, server_key), (client, client_key) = certificate("server"), certificate("client")
    url, mutual = (f"https://localhost:{serve(mode)}" for mode in [ssl.CERT_NONE, ssl.CERT_REQUIRED])
    proxy = f"http://ada:p%40ss@127.0.0.1:{serve(None)}"

    http = {"address": f"{url}/states/app"}
    other_name = {"address": http["address"].replace("localhost", "127.0.0.1")}
    expect("UnknownIssuer", "http", http)
    expect(READ, "http", http, SSL_CERT_FILE="server.pem")
    expect("not valid for name", "http", other_name, SSL_CERT_FILE="server.pem")
    expect(READ, "http", other_name | {"skip_cert_verification": True})
    expect("UnknownIssuer", "http", http | {"client_ca_certificate_pem": client}, SSL_CERT_FILE="server.pem")
    expect("not to its path", "http", http | {"client_ca_certificate_pem": "server.pem"})
    expect(READ, "http", {"address": f"{PROXIED}/states/app", "username": "a", "password": "b"}, HTTP_PROXY=proxy)

    http = {"address": f"{mutual}/states/app"}
    tls = {"client_ca_certificate_pem": server, "client_certificate_pem": client, "client_private_key_pem": client_key}
    expect(READ, "http", http | tls)
    expect(READ, "http", http, **{f"TF_HTTP_{name.upper()}": value for name, value in tls.items()})
    expect("also needs", "http", http | {"client_certificate_pem": client})
    expect("must be the unencrypted key", "http", http | tls | {"client_private_key_pem": server_key})

    s3 = {"bucket": "states", "key": "app", "region": "us-east-1", "use_path_style": True, "access_key": "a", "secret_key": "b"}
    expect("UnknownIssuer", "s3", s3, AWS_ENDPOINT_URL=url)
    expect(READ, "s3", s3, AWS_ENDPOINT_URL=url, AWS_CA_BUNDLE="server.pem")
    expect(READ, "s3", s3, AWS_ENDPOINT_URL=url, SSL_CERT_FILE="server.pem")
    expect(READ, "s3", s3, AWS_ENDPOINT_URL=PROXIED, HTTP_PROXY=proxy)

    for text, authority in [(READ, "server.pem"), ("UnknownIssuer", "client.pem")]:
        address = mutual.replace("localhost", "127.0.0.1")
        cluster = {"server": address, "tls-server-name": "localhost", "certificate-authority": authority}
        kubeconfig = {
            "current-context": "a",
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
            "clusters": [{"name": "a", "cluster": cluster}],
            "users": [{"name": "a", "user": {"client-certificate": "client.pem", "client-key": "client.key"}}],
        }
        Path("kubeconfig").write_text(json.dumps(kubeconfig))
        expect(text, "kubernetes", {"secret_suffix": "app", "config_path": "kubeconfig"})
    print("  certificates: as expected")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        os.chdir(temporary)
        main()
