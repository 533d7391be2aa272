"""An AWS endpoint that takes time to respond and can throttle. It replays moto's responses, so that moto's speed is not measured."""

import contextlib
import dataclasses
import http.client
import http.server
import threading
import time
import urllib.parse
from collections.abc import Iterator


@dataclasses.dataclass(frozen=True)
class Conditions:
    # Seconds for each response.
    latency: float = 0
    # The requests a second that each service accepts, which is also its largest burst.
    rate: int | None = None


@dataclasses.dataclass
class Traffic:
    requests: int = 0
    most_at_once: int = 0
    throttled: int = 0


@dataclasses.dataclass(frozen=True)
class Request:
    """The parts of a request that decide its response."""

    method: str
    url: str
    service: str
    # The operation, in JSON protocols.
    target: str
    body: bytes


@dataclasses.dataclass(frozen=True)
class Response:
    status: int
    headers: list[tuple[str, str]]
    body: bytes


def throttling_error(request: Request) -> Response:
    """The error in the form of the service's protocol, which makes the SDK back off and retry."""
    if request.target:
        status, text = 400, '{"__type": "ThrottlingException", "message": "Rate exceeded"}'
    elif request.service == "s3":
        status, text = 503, "<Error><Code>SlowDown</Code></Error>"
    elif request.service == "ec2":
        status, text = 503, "<Response><Errors><Error><Code>RequestLimitExceeded</Code></Error></Errors></Response>"
    else:
        status, text = 400, "<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>"
    return Response(status, [("Content-Length", str(len(text)))], b"" if request.method == "HEAD" else text.encode())


class SlowCloud:
    """Passes requests to moto until `replay` is called. From then on each response is fetched once, unless the request names the object
    that is `changing`."""

    def __init__(self, moto: str, changing: bytes | None = None) -> None:
        self.changing = changing
        self.moto = urllib.parse.urlsplit(moto).netloc
        self.conditions: Conditions | None = None
        self.responses: dict[Request, Response] = {}
        self.lock = threading.Lock()
        self.traffic = Traffic()
        self.open_requests = 0
        # For each service, the time at which it can take a whole burst again.
        self.recovered: dict[str, float] = {}

    def replay(self, conditions: Conditions) -> Traffic:
        """Returns the counts of the requests from now until the next call."""
        with self.lock:
            self.conditions, self.traffic, self.recovered = conditions, Traffic(), {}
            return self.traffic

    def respond(self, request: Request, headers: dict[str, str]) -> Response:
        if self.conditions is None:
            return self.ask_moto(request, headers)
        with self.lock:
            is_accepted = self.conditions.rate is None or self.accepts(request.service, self.conditions.rate)
            self.open_requests += 1
            self.traffic.requests += 1
            self.traffic.throttled += not is_accepted
            self.traffic.most_at_once = max(self.traffic.most_at_once, self.open_requests)
        if is_accepted and (request not in self.responses or (self.changing and self.changing in request.body)):
            self.responses[request] = self.ask_moto(request, headers)
        time.sleep(self.conditions.latency)
        with self.lock:
            self.open_requests -= 1
        return self.responses[request] if is_accepted else throttling_error(request)

    def accepts(self, service: str, rate: int) -> bool:
        now = time.monotonic()
        recovered = max(now, self.recovered.get(service, now)) + 1 / rate
        if recovered - now > 1:
            return False
        self.recovered[service] = recovered
        return True

    def ask_moto(self, request: Request, headers: dict[str, str]) -> Response:
        with contextlib.closing(http.client.HTTPConnection(self.moto)) as connection:
            connection.request(request.method, request.url, request.body, headers)
            response = connection.getresponse()
            body = response.read()
        kept = [(name, value) for name, value in response.getheaders() if name.lower() not in HEADERS_OF_A_CONNECTION]
        return Response(response.status, [*kept, ("Content-Length", str(len(body)))], body)


HEADERS_OF_A_CONNECTION = ("connection", "content-length", "expect", "transfer-encoding")


@contextlib.contextmanager
def served(cloud: SlowCloud) -> Iterator[str]:
    """Yields the address, which works as an endpoint and as an HTTP proxy."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        # Otherwise the body of a response would wait 40 ms for the acknowledgement of its headers.
        disable_nagle_algorithm = True

        def respond(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            # The signature's scope is KEY/DATE/REGION/SERVICE/aws4_request.
            service = self.headers.get("authorization", "").partition("/aws4_request")[0].rpartition("/")[2]
            request = Request(self.command, self.path, service, self.headers.get("x-amz-target", ""), body)
            headers = {name: value for name, value in self.headers.items() if name.lower() not in HEADERS_OF_A_CONNECTION}
            response = cloud.respond(request, headers)
            self.send_response_only(response.status)
            for header in response.headers:
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(response.body)

        do_DELETE = do_GET = do_HEAD = do_POST = do_PUT = respond

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 1024

    with Server(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
