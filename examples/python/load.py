"""Adds 1 to a counter from several threads until it receives SIGINT or SIGTERM.

Then it prints one line of JSON: {"calls": 1200, "errors": {"MESSAGE": 3}, "total": 1200}. "total" is
the increase of the counter. The exit status is 1 unless there were no errors and the total equals
the number of calls. Generate the stubs as main.py describes.
"""

import argparse
import json
import os
import signal
import sys
import threading
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import grpc

from atomic.v1.atomic_pb2 import AddRequest, GetRequest
from atomic.v1.atomic_pb2_grpc import AtomicServiceStub
from main import connect

PAUSE_SECONDS = 0.01


def add_until(stopped, counters, name, metadata):
    """Returns the number of calls and the errors."""
    calls, errors = 0, Counter()
    while not stopped.wait(PAUSE_SECONDS):
        calls += 1
        try:
            counters.Add(AddRequest(name=name, request_id=str(uuid.uuid4())), metadata=metadata)
        except grpc.RpcError as error:
            errors[f"{error.code().name}: {error.details()}"] += 1
    return calls, errors


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--address", help="a member or a load balancer; default: $ATOMIC_URL")
    parser.add_argument("--name", default="load/python", help="a counter that nothing else writes")
    parser.add_argument("--callers", type=int, default=8, help="concurrent calls")
    args = parser.parse_args()
    stopped = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopped.set())

    channel, metadata = connect(args.address or os.environ.get("ATOMIC_URL", "127.0.0.1:8300"))
    with channel, ThreadPoolExecutor(args.callers) as pool:
        counters = AtomicServiceStub(channel)
        before = counters.Get(GetRequest(name=args.name), metadata=metadata).value
        work = (add_until, stopped, counters, args.name, metadata)
        callers = [pool.submit(*work) for _ in range(args.callers)]
        results = [caller.result() for caller in callers]
        total = counters.Get(GetRequest(name=args.name), metadata=metadata).value - before

    calls = sum(calls for calls, _ in results)
    errors = sum((errors for _, errors in results), Counter())
    print(json.dumps({"calls": calls, "errors": errors, "total": total}))
    return 1 if errors or total != calls else 0


if __name__ == "__main__":
    sys.exit(main())
