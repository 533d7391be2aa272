"""Makes MiniStack use less CPU time. Its responses and its access decisions stay the same."""

import asyncio
import functools
import gc
import http
import json
import os
import queue
import socket
import socketserver
import types
import urllib.parse

import hypercorn.asyncio
from ministack.core import iam_evaluator, lambda_runtime

# Seconds that a benchmark adds to each request to S3.
STORE_LATENCY = float(os.environ.get("STORE_LATENCY", "0"))


def cache_policies():
    """For each request, MiniStack parses every policy again, and matches the request against each of their patterns."""
    parse, evaluate = iam_evaluator.parse_policy_document, iam_evaluator.evaluate_resource_policy
    parse_text = functools.cache(parse)
    # By the identity of a statement that `load` keeps.
    parsed = {}

    @functools.cache
    def load(text):
        document = json.loads(text)
        parsed.update({id(statement): parse({"Statement": [statement]}) for statement in document["Statement"]})
        return document

    def parse_once(policy):
        if isinstance(policy, str):
            return list(parse_text(policy))
        if isinstance(statements := policy.get("Statement"), list) and all(id(it) in parsed for it in statements):
            return [found for it in statements for found in parsed[id(it)]]
        return parse(policy)

    def evaluate_loaded(policy, context, *arguments, **named):
        is_bucket_policy = isinstance(policy, str) and context.action.startswith("s3:") and '"Statement": [' in policy
        return evaluate(load(policy) if is_bucket_policy else policy, context, *arguments, **named)

    def cached(matches):
        once = functools.cache(matches)
        return lambda text, patterns, negated: once(text, tuple(patterns), tuple(negated))

    iam_evaluator.parse_policy_document = parse_once
    iam_evaluator.evaluate_resource_policy = evaluate_loaded
    iam_evaluator._action_matches = cached(iam_evaluator._action_matches)
    iam_evaluator._resource_matches = cached(iam_evaluator._resource_matches)


def let_warm_functions_sleep():
    """Each warm function has two threads that wake ten times a second, only to see whether it has been stopped."""
    class Invocations(queue.Queue):
        def get(self, block=True, timeout=None):
            return super().get(block, 5 if timeout and self.maxsize == 1 else timeout)

    class RuntimeApi(socketserver.ThreadingTCPServer):
        def serve_forever(self, poll_interval=None):
            super().serve_forever(3600)

        def shutdown(self):
            # This wakes the loop.
            self.socket.shutdown(socket.SHUT_RDWR)
            super().shutdown()

    lambda_runtime.queue = types.SimpleNamespace(**{**vars(queue), "Queue": Invocations})
    lambda_runtime._PROVIDED_POLL = 0.5
    socketserver.ThreadingTCPServer = RuntimeApi


async def read_body(reader, headers):
    if b"chunked" not in headers.get(b"transfer-encoding", b""):
        return await reader.readexactly(int(headers.get(b"content-length", 0)))
    chunks = []
    while size := int((await reader.readline()).partition(b";")[0], 16):
        chunks.append((await reader.readexactly(size + 2))[:-2])
    while (await reader.readline()).strip():
        pass
    return b"".join(chunks)


async def exchange(app, reader, writer):
    """Serves one request, and returns whether the connection stays open."""
    first, *lines = (await reader.readuntil(b"\r\n\r\n"))[:-4].split(b"\r\n")
    method, target, version = first.split(b" ")
    path, _, query = target.partition(b"?")
    listed = [(name.lower(), value.strip()) for name, _, value in (line.partition(b":") for line in lines)]
    headers, sent = dict(listed), []
    if b"expect" in headers:
        writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
    body = await read_body(reader, headers)
    if STORE_LATENCY and b"/s3/aws4_request" in headers.get(b"authorization", b""):
        await asyncio.sleep(STORE_LATENCY)

    async def receive():
        return {"type": "http.request", "body": body}

    async def send(message):
        sent.append(message)

    await app({"type": "http", "scheme": "http", "method": method.decode(), "path": urllib.parse.unquote(path.decode()),
               "raw_path": path, "query_string": query, "headers": listed}, receive, send)
    start, *parts = sent
    status = http.HTTPStatus(start["status"])
    has_body = method != b"HEAD" and status not in (204, 304)
    writer.write(b"".join([f"HTTP/1.1 {status.value} {status.phrase}\r\n".encode(), *(b"%s: %s\r\n" % it for it in start["headers"]),
                           b"\r\n", *(part["body"] for part in parts if has_body)]))
    await writer.drain()
    return version == b"HTTP/1.1" and headers.get(b"connection", b"").lower() != b"close"


async def serve(app, config):
    """HTTP/1.1 without streamed responses. MiniStack's own server takes more time than the service that it calls."""
    async def connected(reader, writer):
        try:
            # A task of its own keeps a request's context variables, such as its caller, from the next one.
            while await asyncio.create_task(exchange(app, reader, writer)):
                pass
        except (asyncio.IncompleteReadError, ConnectionError):
            pass
        finally:
            writer.close()

    received, sent = asyncio.Queue(), asyncio.Queue()
    received.put_nowait({"type": "lifespan.startup"})
    lifespan = asyncio.create_task(app({"type": "lifespan"}, received.get, sent.put))
    await sent.get()
    host, _, port = config.bind[0].rpartition(":")
    async with await asyncio.start_server(connected, host, int(port), limit=1 << 22):
        await lifespan


def install(own_server):
    # Most objects are the emulator's own code and state, which each full collection would visit.
    gc.set_threshold(100_000, 50, 100)
    cache_policies()
    let_warm_functions_sleep()
    if own_server:
        hypercorn.asyncio.serve = serve
