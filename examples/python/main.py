"""Counts a page view and applies a rate limit, with stock gRPC.

pip install -r requirements.txt
python -m grpc_tools.protoc -I ../../proto --python_out=. --grpc_python_out=. atomic/v1/atomic.proto
python main.py 127.0.0.1:8300
"""

import sys
import uuid
from datetime import timedelta
from pathlib import Path

import grpc

from atomic.v1.atomic_pb2 import AddRequest
from atomic.v1.atomic_pb2_grpc import AtomicServiceStub

SERVICE_CONFIG = Path(__file__).parent / "../../proto/service-config.json"


def open_channel(address):
    options = [
        ("grpc.service_config", SERVICE_CONFIG.read_text()),
        # Detect a server that stops responding. grpc.keepalive_timeout_ms has no effect on that.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.http2.ping_timeout_ms", 5_000),
    ]
    return grpc.insecure_channel(address, options)


def main(address):
    with open_channel(address) as channel:
        counters = AtomicServiceStub(channel)

        # The request ID makes the retries of the service config safe. Use a new one for each write.
        views = counters.Add(AddRequest(name="page-views", request_id=str(uuid.uuid4())))
        print("page views:", views.value)

        # At most two logins in ten minutes.
        for _ in range(3):
            request = AddRequest(
                name="logins/monty", max=2, ttl=timedelta(minutes=10), request_id=str(uuid.uuid4())
            )
            print("login allowed:", counters.Add(request).applied)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: python main.py HOST:PORT")
    main(sys.argv[1])
