"""The scenario driver of the Python package: main.py blocking|asyncio URL."""

import asyncio
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

from atomicraft import Add, AsyncClient, AtomicError, Client, Hold

THREADS_MAX = 2_048


def write(line):
    print(json.dumps(line), flush=True)


def time_of(request, field):
    return timedelta(milliseconds=request[field]) if field in request else None


class Driver:
    def __init__(self, mode, url):
        self.is_blocking = mode == "blocking"
        self.client = Client(url) if self.is_blocking else AsyncClient(url)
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
        return await self.call(self.client.reserve, holds, ttl=time_of(request, "ttlMs"))

    async def result_of(self, request):
        client, timeout = self.client, time_of(request, "timeoutMs")
        match request["op"]:
            case "add":
                options = {"request_id": request.get("requestId"), "timeout": timeout}
                options |= {"min": request.get("min"), "max": request.get("max")}
                result = await self.call(client.add, request["key"], request.get("delta", 1), **options)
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
