"""Counts a page view, applies a rate limit and sends a batch, with stock gRPC.

pip install -r requirements.txt
python -m grpc_tools.protoc -I ../../proto --python_out=. --grpc_python_out=. atomic/v1/atomic.proto
python main.py 127.0.0.1:8300
ATOMIC_URL=atomicraft://shop:PASSWORD@HOST:PORT python main.py
"""

import base64
import os
import sys
import uuid
from datetime import timedelta
from pathlib import Path
from urllib.parse import parse_qs, unquote_to_bytes, urlsplit

import grpc

from atomic.v1.atomic_pb2 import AddRequest, BatchRequest, Operation
from atomic.v1.atomic_pb2_grpc import AtomicServiceStub

SERVICE_CONFIG = Path(__file__).parent / "../../proto/service-config.json"

# The codes with which gRPC and proxies report a lost server.
INTERRUPTIONS = ("UNAVAILABLE", "UNKNOWN", "CANCELLED", "INTERNAL")


class RepeatInterrupted(grpc.UnaryUnaryClientInterceptor):
    """Repeats a call whose server died between the response's headers and its status.

    gRPC does not retry such a call. The repeat has the same request, and thus the same request ID.
    """

    def intercept_unary_unary(self, continuation, client_call_details, request):
        # Three attempts of at most 30 s end before the servers forget the request ID.
        for _ in range(3):
            call = continuation(client_call_details, request)
            if call.code().name not in INTERRUPTIONS or not call.initial_metadata():
                break
        return call


def connect(target):
    """Returns a channel, and the metadata that every call must carry.

    The target is HOST:PORT, atomicraft://USER:PASSWORD@HOST:PORT, or, with TLS,
    atomicrafts://USER:PASSWORD@HOST:PORT?ca=FILE.
    """
    url = urlsplit(target if "://" in target else f"atomicraft://{target}")
    if url.scheme not in ("atomicraft", "atomicrafts") or "@" in url.path + url.query + url.fragment:
        sys.exit("the URL is not valid; use atomicraft://USER:PASSWORD@HOST:PORT, percent-encoded")
    login, _, address = url.netloc.rpartition("@")
    encoded = base64.b64encode(unquote_to_bytes(login)).decode()
    metadata = [("authorization", f"Basic {encoded}")] if login else []
    options = [
        ("grpc.service_config", SERVICE_CONFIG.read_text()),
        # Detect a server that stops responding. grpc.keepalive_timeout_ms has no effect on that.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.http2.ping_timeout_ms", 5_000),
    ]
    if url.scheme == "atomicraft":
        channel = grpc.insecure_channel(address, options)
    else:
        ca = parse_qs(url.query).get("ca")
        tls = grpc.ssl_channel_credentials(Path(ca[0]).read_bytes() if ca else None)
        channel = grpc.secure_channel(address, tls, options)
    return grpc.intercept_channel(channel, RepeatInterrupted()), metadata


def main(target):
    channel, metadata = connect(target)
    with channel:
        counters = AtomicServiceStub(channel)

        # The request ID makes retries safe. Use a new one for each write.
        request = AddRequest(name="page-views", request_id=str(uuid.uuid4()))
        print("page views:", counters.Add(request, metadata=metadata).value)

        # At most two logins in ten minutes.
        for _ in range(3):
            request = AddRequest(
                name="logins/monty", max=2, ttl=timedelta(minutes=10), request_id=str(uuid.uuid4())
            )
            print("login allowed:", counters.Add(request, metadata=metadata).applied)

        # One call for up to 128 independent operations, with one request ID for all of them.
        buttons = ["like", "share", "like"]
        operations = [Operation(add=AddRequest(name=f"clicks/monty/{each}")) for each in buttons]
        request = BatchRequest(operations=operations, request_id=str(uuid.uuid4()))
        for button, result in zip(buttons, counters.Batch(request, metadata=metadata).results):
            # An operation can fail although the call has succeeded.
            if result.HasField("failure"):
                print(button, "failed:", result.failure.message)
            else:
                print(button, "clicks:", result.add.value)


if __name__ == "__main__":
    target = sys.argv[1] if len(sys.argv) == 2 else os.environ.get("ATOMIC_URL")
    if not target:
        sys.exit("usage: python main.py HOST:PORT, or set ATOMIC_URL")
    main(target)
