"""Runs the plans of ../cells.ts. Usage: driver.py asyncio|threads

Apart from `draw`, it uses only what the package of 0.8.0 has.
"""

import asyncio
import functools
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
from typing import Any

import redis
import redis.asyncio

import atomicraft
from atomicraft import Add, AsyncClient, Client, Hold

KEY_STRIDE = 7919
LISTED_MAX = 1_000
NO_LIMIT = 1_000_000_000
SECOND = timedelta(seconds=1)
MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
SPENDS = 10

#: Runs a feature at the key with this index. The result is true if the response was right.
Call = Callable[[int], object]
AsyncCall = Callable[[int], Awaitable[object]]
#: The words of a command, in the JSON of ../valkey-steps.ts.
Command = list[dict[str, Any]]


@dataclass
class Slot:
    """The state of one plan's run."""

    url: str
    feature: str
    callers: int
    keys: int
    first_key: int
    steps: list[list[Command]]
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

    def sources(self, index: int) -> list[atomicraft.Source]:
        following = f"key:{(index + 1) % self.keys}"
        return [atomicraft.Source(f"key:{index}", max=1), atomicraft.Source(following)]

    def words(self, command: Command, index: int, call_id: str) -> list[str]:
        words = []
        for word in command:
            text = word["text"]
            if "offset" in word:
                text += str((index + word["offset"]) % self.keys)
            elif "hasId" in word:
                text += call_id
            words.append(text)
        return words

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
        "once": lambda at: client.add(f"key:{at}", once=next(slot.request_ids), once_ttl=HOUR),
        "draw": lambda at: client.draw(slot.sources(at), 1),
        "transaction": lambda at: client.transaction(slot.adds(at, 3)),
        "large-transaction": lambda at: client.transaction(slot.adds(at, 128)),
        "get": lambda at: client.get(f"key:{at}"),
        "throttle": lambda at: client.throttle(f"rate:{at}", count=1_000_000, period=SECOND),
    }


def blocking_call(client: Client, slot: Slot) -> Call:
    def reserve(at: int) -> bool:
        with client.reserve([Hold(f"key:{at}", amount=2, max=NO_LIMIT)], ttl=MINUTE) as held:
            return held.settle(1)

    def spend(at: int) -> bool:
        with client.reserve([Hold(f"key:{at}", amount=SPENDS, max=NO_LIMIT)], ttl=MINUTE) as held:
            for _ in range(SPENDS):
                held.spend(1)
            return held.applied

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
    return {**plain_calls(client, slot), **others, "spend": spend}[slot.feature]


def async_call(client: AsyncClient, slot: Slot) -> AsyncCall:
    async def reserve(at: int) -> bool:
        holds = [Hold(f"key:{at}", amount=2, max=NO_LIMIT)]
        async with await client.reserve(holds, ttl=MINUTE) as held:
            return await held.settle(1)

    async def spend(at: int) -> bool:
        holds = [Hold(f"key:{at}", amount=SPENDS, max=NO_LIMIT)]
        async with await client.reserve(holds, ttl=MINUTE) as held:
            for _ in range(SPENDS):
                held.spend(1)
            return held.applied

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
    return {**plain_calls(client, slot), **others, "spend": spend}[slot.feature]


def blocking_valkey_call(client: redis.Redis, slot: Slot) -> Call:
    def send(step: list[Command], at: int, call_id: str) -> bool:
        if len(step) == 1:
            return bool(client.execute_command(*slot.words(step[0], at, call_id)))
        pipeline = client.pipeline(transaction=False)
        for command in step:
            pipeline.execute_command(*slot.words(command, at, call_id))
        return all(pipeline.execute())

    def call(at: int) -> bool:
        call_id = next(slot.request_ids)
        return all(send(step, at, call_id) for step in slot.steps)

    return call


def async_valkey_call(client: redis.asyncio.Redis, slot: Slot) -> AsyncCall:
    async def send(step: list[Command], at: int, call_id: str) -> bool:
        if len(step) == 1:
            return bool(await client.execute_command(*slot.words(step[0], at, call_id)))
        pipeline = client.pipeline(transaction=False)
        for command in step:
            pipeline.execute_command(*slot.words(command, at, call_id))
        return all(await pipeline.execute())

    async def call(at: int) -> bool:
        call_id = next(slot.request_ids)
        return all([await send(step, at, call_id) for step in slot.steps])

    return call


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


def slots() -> Iterator[Slot]:
    for plan in map(json.loads, sys.stdin):
        fields = (plan[name] for name in ("url", "feature", "callers", "keys", "firstKey", "steps"))
        yield Slot(*fields, plan["durationMs"] / 1_000)


def respond(report: dict[str, float]) -> None:
    print(json.dumps(report), flush=True)


async def serve_asyncio() -> None:
    ours, valkey = functools.cache(AsyncClient), functools.cache(redis.asyncio.Redis.from_url)
    plans = slots()
    # The loop keeps running between plans, as an application's does.
    while slot := await asyncio.to_thread(next, plans, None):
        if slot.steps:
            respond(await run_tasks(slot, async_valkey_call(valkey(slot.url), slot)))
        else:
            respond(await run_tasks(slot, async_call(ours(slot.url), slot)))


def serve_threads() -> None:
    ours, valkey = functools.cache(Client), functools.cache(redis.Redis.from_url)
    for slot in slots():
        if slot.steps:
            respond(run_threads(slot, blocking_valkey_call(valkey(slot.url), slot)))
        else:
            respond(run_threads(slot, blocking_call(ours(slot.url), slot)))


if __name__ == "__main__":
    if sys.argv[1] == "asyncio":
        asyncio.run(serve_asyncio())
    else:
        serve_threads()
