"""The scenario driver of the Python package: main.py blocking|asyncio URL."""

import asyncio
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta

from atomicraft import Add, AsyncClient, AtomicError, Client, Hold

THREADS_MAX = 2_048


def write(line):
    print(json.dumps(line), flush=True)


def time_of(request, field):
    return timedelta(milliseconds=request[field]) if field in request else None


def stream_on_thread(reservation, request):
    with reservation:
        for chunk in request["chunks"]:
            reservation.spend(chunk)
            time.sleep(request["pauseMs"] / 1_000)
        if request.get("hangsUp"):
            raise ConnectionResetError


async def stream_in_task(reservation, request, has_spent):
    async with reservation:
        for chunk in request["chunks"]:
            reservation.spend(chunk)
            await asyncio.sleep(request["pauseMs"] / 1_000)
        has_spent.set()
        if request.get("hangsUp"):
            await asyncio.Event().wait()


class Driver:
    def __init__(self, mode, url):
        self.is_blocking = mode == "blocking"
        self.client = (Client if self.is_blocking else AsyncClient)(url or None)
        self.locks = {}
        self.reservations = {}
        self.tasks = set()
        self.is_closing = False

    async def call(self, method, *args, **options):
        if self.is_blocking:
            return await asyncio.to_thread(method, *args, **options)
        return await method(*args, **options)

    def start(self, work):
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    async def watch(self, number, lock):
        if await self.call(lock.wait_lost) and not self.is_closing:
            write({"lost": number})

    async def reserve(self, request):
        holds = [Hold(request["key"], request["amount"], max=request["max"])]
        options = {"ttl": time_of(request, "ttlMs"), "renew": request.get("renew", False)}
        return await self.call(self.client.reserve, holds, id=request.get("chosenId"), **options)

    async def stream(self, request):
        reservation = await self.reserve(request)
        if self.is_blocking:
            with suppress(ConnectionResetError):
                await asyncio.to_thread(stream_on_thread, reservation, request)
            return
        has_spent = asyncio.Event()
        task = asyncio.create_task(stream_in_task(reservation, request, has_spent))
        if request.get("hangsUp"):
            await has_spent.wait()
            # As AnyIO does, and thus Starlette.
            while task.cancel():
                await asyncio.sleep(0)
        with suppress(asyncio.CancelledError):
            await task

    async def report(self, prefix):
        counters = self.client.list(prefix, with_spent=True)
        if self.is_blocking:
            return await asyncio.to_thread(sum, (counter.spent for counter in counters))
        return sum([counter.spent async for counter in counters])

    async def result_of(self, request):
        client, timeout = self.client, time_of(request, "timeoutMs")
        match request["op"]:
            case "add":
                options = {"request_id": request.get("requestId"), "timeout": timeout}
                options |= {"min": request.get("min"), "max": request.get("max")}
                options |= {"saturate": request.get("saturate", False)}
                options |= {"once": request.get("once"), "once_ttl": time_of(request, "onceTtlMs")}
                result = await self.call(client.add, request["key"], request["delta"], **options)
                if result.duplicate:
                    return {"duplicate": True}
                return {"value": result.value} | ({} if result.applied else {"rejected": True})
            case "get":
                return {"value": await self.call(client.get, request["key"], timeout=timeout)}
            case "transaction":
                adds = [Add(request["key"]), Add(request["key"] + "/twin")]
                result = await self.call(client.transaction, adds, timeout=timeout)
                return {"value": result.results[0].value}
            case "reserve":
                reservation = await self.reserve(request)
                self.reservations[request["id"]] = reservation
                return {} if reservation.applied else {"rejected": True}
            case "spend":
                self.reservations[request["reservation"]].spend(request["amount"])
                return {}
            case "stream":
                await self.stream(request)
                return {}
            case "report":
                return {"value": await self.report(request["key"])}
            case "settle":
                settle = self.reservations[request["reservation"]].settle
                return {} if await self.call(settle, request["amount"]) else {"rejected": True}
            case "release":
                await self.call(self.reservations.pop(request["reservation"]).release)
                return {}
            case "lock":
                options = {"ttl": time_of(request, "ttlMs")} if "ttlMs" in request else {}
                lock = client.lock(request["name"], wait=time_of(request, "waitMs"), **options)
                if not await self.call(lock.acquire):
                    return {"acquired": False}
                self.locks[request["id"]] = lock
                self.start(self.watch(request["id"], lock))
                return {"fence": lock.fence}
            case "unlock":
                was_held = await self.call(self.locks.pop(request["lock"]).release)
                return {} if was_held else {"wasLost": True}

    async def handle(self, request):
        try:
            result = await self.result_of(request)
        except AtomicError as error:
            fields = {"code": error.code, "mayBeApplied": error.may_be_applied}
            result = {"error": {**fields, "message": str(error)}}
        write({"id": request["id"], **result})


async def main(mode, url):
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(THREADS_MAX))
    driver = Driver(mode, url)
    while line := await asyncio.to_thread(sys.stdin.readline):
        driver.start(driver.handle(json.loads(line)))
    driver.is_closing = True
    await driver.call(driver.client.close)
    await asyncio.gather(*driver.tasks)


asyncio.run(main(*sys.argv[1:]))
