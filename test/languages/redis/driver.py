"""Lets a test call redis-py. See driver.ts for the protocol."""

import argparse
import json
import sys
import threading

from redis import Redis
from redis.backoff import NoBackoff
from redis.retry import Retry

output_lock = threading.Lock()


def increment(client, mode, key, count):
    if mode == "single":
        return [client.incr(key) for _ in range(count)]
    pipeline = client.pipeline(transaction=mode == "transaction")
    for _ in range(count):
        pipeline.incr(key)
    return pipeline.execute()


def serve(client, request):
    response = {"id": request["id"]}
    try:
        response["values"] = increment(client, request["mode"], request["key"], request["count"])
    except Exception as error:
        response["error"] = str(error)
    with output_lock:
        print(json.dumps(response), flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, required=True)
    parser.add_argument("--no-resend", action="store_true")
    args = parser.parse_args()
    options = {"retry": Retry(NoBackoff(), 0)} if args.no_resend else {}
    client = Redis("127.0.0.1", args.port, **options)
    for line in sys.stdin:
        threading.Thread(target=serve, args=(client, json.loads(line)), daemon=True).start()


if __name__ == "__main__":
    main()
