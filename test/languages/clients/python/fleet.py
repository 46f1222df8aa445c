"""Runs many Python clients; ../fleet.ts describes the protocol."""

import asyncio
import random
import sys

import atomicraft


async def keep_adding(number: int) -> None:
    await asyncio.sleep(random.uniform(0, 5))
    client = atomicraft.AsyncClient()
    while True:
        try:
            await client.add("fleet", 1)
            print(number, flush=True)
        except atomicraft.AtomicError as error:
            print(number, error, flush=True)
        await asyncio.sleep(random.uniform(1.5, 2.5))


async def main() -> None:
    print("started", flush=True)
    await asyncio.gather(*map(keep_adding, range(int(sys.argv[1]))))


asyncio.run(main())
