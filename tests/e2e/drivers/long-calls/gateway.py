"""A loopback proxy in front of moto that can withhold or lose the responses to changes."""

import collections
import http.client
import http.server
import re
import threading
import time
import urllib.parse

READS = ("Describe", "List", "Get", "GET", "HEAD")
HOP_BY_HOP = {"connection", "content-length", "transfer-encoding", "expect"}
CALL_ID = "Amz-Sdk-Invocation-Id"


class Gateway:
    def __init__(self, moto_port):
        self.moto_port = moto_port
        self.changed = threading.Condition()
        self.changes = collections.Counter()  # successful requests that are not reads, by action
        self.loses_response = None  # called after each change, one at a time
        self.lost_calls = set()
        self.forwarding = 0  # requests that moto has not answered
        self.released = threading.Event()
        self.released.set()
        server = Server(("127.0.0.1", 0), Handler)
        server.gateway = self
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.url = f"http://127.0.0.1:{server.server_address[1]}"

    def withhold(self):
        """From now on, changes reach moto but get no response."""
        self.released = threading.Event()

    def release(self):
        self.released.set()

    def wait_for_changes(self, count, process):
        deadline = time.monotonic() + 300
        with self.changed:
            while self.changes.total() < count:
                assert process.poll() is None, process.communicate()[0]
                assert time.monotonic() < deadline, f"expected {count} changes, got {dict(self.changes)}"
                self.changed.wait(0.2)

    def wait_until_idle(self):
        with self.changed:
            assert self.changed.wait_for(lambda: self.forwarding == 0, 120)

    def ask_moto(self, method, path, headers, body):
        with self.changed:
            self.forwarding += 1
        connection = http.client.HTTPConnection("127.0.0.1", self.moto_port, timeout=120)
        try:
            connection.request(method, path, body, {k: v for k, v in headers.items() if k.lower() != "expect"})
            response = connection.getresponse()
            return response, response.read()
        finally:
            connection.close()
            with self.changed:
                self.forwarding -= 1
                self.changed.notify_all()

    def forward(self, method, path, headers, body):
        # With the call's ID, moto would repeat the lost response. AWS carries out the retry.
        call = headers[CALL_ID]
        if call in self.lost_calls:
            del headers[CALL_ID]
        response, content = self.ask_moto(method, path, headers, body)
        name = action(method, path, headers, body)
        if not name.startswith(READS) and response.status < 300:
            released = self.released
            with self.changed:
                self.changes[name] += 1
                self.changed.notify_all()
                if self.loses_response and self.loses_response():
                    self.lost_calls.add(call)
                    raise ConnectionAbortedError
            released.wait()
        return response, content


def action(method, path, headers, body):
    if target := headers.get("X-Amz-Target"):
        return target.rpartition(".")[2]
    if found := re.search(rb"(?:^|&)Action=(\w+)", body):
        return found[1].decode()
    url = urllib.parse.urlsplit(path)
    return f"{method} {url.path}?{url.query}"


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        response, content = self.server.gateway.forward(self.command, self.path, self.headers, body)
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() not in HOP_BY_HOP:
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = relay

    def handle(self):
        try:
            super().handle()
        except ConnectionError:
            pass  # The test has killed the client, or loses this response.

    def log_message(self, *_):
        pass
