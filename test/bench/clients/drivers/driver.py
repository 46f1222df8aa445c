"""Runs the plans of ../cells.ts. Usage: driver.py asyncio|threads|redis-py URL

It uses only what the package of 0.8.0 has.
"""

import asyncio
import itertools
import json
import sys
import threading
import time
import uuid
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import timedelta

import redis

from atomicraft import Add, AsyncClient, Client, Hold

KEY_STRIDE = 7919
LISTED_MAX = 1_000
NO_LIMIT = 1_000_000_000
SECOND = timedelta(seconds=1)
MINUTE = timedelta(minutes=1)
STALL_CHECK_SECONDS = 0.01

#: Runs a feature at the key with this index. The result is true if the response was right.
Call = Callable[[int], object]
AsyncCall = Callable[[int], Awaitable[object]]


@dataclass
class Slot:
    """The state of one plan's run."""

    feature: str
    callers: int
    keys: int
    first_key: int
    duration_seconds: float
    last_fence: int = 0

    def __post_init__(self) -> None:
        self.calls = [0] * self.callers
        self.request_ids = map(f"{uuid.uuid4().hex}{{}}".format, itertools.count())

    def start(self) -> None:
        self.started = time.perf_counter()
        self.cpu_started = time.process_time()

    def indexes(self, caller: int) -> Iterator[int]:
        """Yields the key of each of a caller's calls, and counts the calls."""
        end = self.started + self.duration_seconds
        for at in itertools.count(self.first_key + caller, self.callers):
            yield at * KEY_STRIDE % self.keys
            self.calls[caller] += 1
            if time.perf_counter() >= end:
                return

    def adds(self, index: int, length: int) -> list[Add]:
        return [Add(f"key:{at % self.keys}") for at in range(index, index + length)]

    def has_risen(self, fence: int) -> bool:
        last, self.last_fence = self.last_fence, fence
        return last < fence

    def report(self) -> dict[str, float]:
        return {
            "calls": sum(self.calls),
            "seconds": time.perf_counter() - self.started,
            "cpuSeconds": time.process_time() - self.cpu_started,
        }


def plain_calls(client: Client | AsyncClient, slot: Slot) -> dict[str, Callable[[int], object]]:
    """The features that are one method, which is a coroutine for AsyncClient."""
    return {
        "add": lambda at: client.add(f"key:{at}"),
        "request-id": lambda at: client.add(f"key:{at}", request_id=next(slot.request_ids)),
        "transaction": lambda at: client.transaction(slot.adds(at, 3)),
        "large-transaction": lambda at: client.transaction(slot.adds(at, 128)),
        "get": lambda at: client.get(f"key:{at}"),
        "throttle": lambda at: client.throttle(f"rate:{at}", count=1_000_000, period=SECOND),
    }


def blocking_call(client: Client, slot: Slot) -> Call:
    def reserve(at: int) -> bool:
        with client.reserve([Hold(f"key:{at}", amount=2, max=NO_LIMIT)], ttl=MINUTE) as held:
            return held.settle(1)

    def lock(at: int) -> bool:
        with client.lock(f"lock:{at}") as held:
            return held.fence > 0

    def contend(_: int) -> bool:
        with client.lock("contended") as held:
            return slot.has_risen(held.fence)

    def list_keys(_: int) -> bool:
        listed = sum(1 for _ in itertools.islice(client.list("key:"), LISTED_MAX))
        return listed >= min(slot.keys, LISTED_MAX)

    others = {"reserve": reserve, "lock": lock, "contended-lock": contend, "list": list_keys}
    return {**plain_calls(client, slot), **others}[slot.feature]


def async_call(client: AsyncClient, slot: Slot) -> AsyncCall:
    async def reserve(at: int) -> bool:
        holds = [Hold(f"key:{at}", amount=2, max=NO_LIMIT)]
        async with await client.reserve(holds, ttl=MINUTE) as held:
            return await held.settle(1)

    async def lock(at: int) -> bool:
        async with client.lock(f"lock:{at}") as held:
            return held.fence > 0

    async def contend(_: int) -> bool:
        async with client.lock("contended") as held:
            return slot.has_risen(held.fence)

    async def list_keys(_: int) -> bool:
        listed = 0
        async for _counter in client.list("key:"):
            listed += 1
            if listed == LISTED_MAX:
                break
        return listed >= min(slot.keys, LISTED_MAX)

    others = {"reserve": reserve, "lock": lock, "contended-lock": contend, "list": list_keys}
    return {**plain_calls(client, slot), **others}[slot.feature]


def run_threads(slot: Slot, call: Call) -> dict[str, float]:
    # Starting the threads is not timed.
    ready = threading.Barrier(slot.callers, action=slot.start)

    def run_caller(caller: int) -> None:
        ready.wait()
        for index in slot.indexes(caller):
            if not call(index):
                raise RuntimeError(f"{slot.feature}: wrong result")

    with ThreadPoolExecutor(slot.callers) as threads:
        list(threads.map(run_caller, range(slot.callers)))
        return slot.report()


async def run_tasks(slot: Slot, call: AsyncCall) -> dict[str, float]:
    async def run_caller(caller: int) -> None:
        for index in slot.indexes(caller):
            if not await call(index):
                raise RuntimeError(f"{slot.feature}: wrong result")

    slot.start()
    await asyncio.gather(*map(run_caller, range(slot.callers)))
    return slot.report()


def run_valkey(client: redis.Redis, slot: Slot) -> dict[str, float]:
    def write(key: str, timeout_ms: int) -> bool:
        pipeline = client.pipeline(transaction=False).incr(key).waitaof(1, 1, timeout_ms)
        return min(pipeline.execute()[1]) >= 1

    def end_stalls() -> None:
        """See ../../peers/stall.go."""
        calls = 0
        while not ended.wait(STALL_CHECK_SECONDS):
            if calls == (calls := sum(slot.calls)):
                write("stall-guard", 1)

    names = [f"key:{at}" for at in range(slot.keys)]
    client.mset(dict.fromkeys(names, 1))
    if slot.feature == "get":
        return run_threads(slot, lambda at: client.get(f"key:{at}") == b"1")
    ended = threading.Event()
    with ThreadPoolExecutor(1) as guard:
        guard.submit(end_stalls)
        try:
            report = run_threads(slot, lambda at: write(f"key:{at}", 0))
        finally:
            ended.set()
    counted = sum(map(int, client.mget(names))) - slot.keys
    if counted != report["calls"]:
        raise RuntimeError(f"Valkey counted {counted} of {report['calls']} adds")
    return report


def slots() -> Iterator[Slot]:
    for plan in map(json.loads, sys.stdin):
        fields = (plan[name] for name in ("feature", "callers", "keys", "firstKey"))
        yield Slot(*fields, plan["durationMs"] / 1_000)


def respond(report: dict[str, float]) -> None:
    print(json.dumps(report), flush=True)


async def serve_asyncio(url: str) -> None:
    async with AsyncClient(url) as client:
        plans = slots()
        # The loop keeps running between plans, as an application's does.
        while slot := await asyncio.to_thread(next, plans, None):
            respond(await run_tasks(slot, async_call(client, slot)))


def main(kind: str, url: str) -> None:
    if kind == "asyncio":
        asyncio.run(serve_asyncio(url))
    elif kind == "threads":
        with Client(url) as client:
            for slot in slots():
                respond(run_threads(slot, blocking_call(client, slot)))
    else:
        with redis.Redis.from_url(url) as valkey:
            for slot in slots():
                respond(run_valkey(valkey, slot))


if __name__ == "__main__":
    main(*sys.argv[1:])
