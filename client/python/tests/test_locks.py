import asyncio
import unittest
from datetime import timedelta
from unittest.mock import patch

from server import URL, new_key

from atomicraft import AsyncClient, AtomicError, Client

HOUR = timedelta(hours=1)
TTL = timedelta(seconds=3)


class BlockingLocks(unittest.TestCase):
    def setUp(self) -> None:
        self.client = Client(URL)
        self.addCleanup(self.client.close)
        self.name = new_key()

    def test_excludes_others_beyond_its_ttl(self) -> None:
        with self.client.lock(self.name, ttl=TTL) as first:
            self.assertFalse(self.client.lock(self.name, wait=TTL * 1.2).acquire())
        with self.client.lock(self.name, wait=timedelta(0)) as second:
            self.assertGreater(second.fence, first.fence)

    def test_tells_its_holder_that_it_was_broken(self) -> None:
        lock = self.client.lock(self.name, ttl=TTL)
        lock.acquire()
        self.client.unlock(lock.token)
        self.assertTrue(lock.wait_lost(timedelta(minutes=1)))

    def test_reports_a_loss_that_only_the_release_finds(self) -> None:
        lock = self.client.lock(self.name, ttl=HOUR)
        with self.assertRaisesRegex(AtomicError, "may have another holder"), lock:
            self.client.unlock(lock.token)

    def test_is_lost_when_its_client_closes(self) -> None:
        lock = self.client.lock(self.name)
        lock.acquire()
        self.client.close()
        self.assertTrue(lock.lost)
        self.assertFalse(lock.release())


class CancelledLocks(unittest.IsolatedAsyncioTestCase):
    async def test_leaves_nothing_behind(self) -> None:
        name = new_key()

        async def hold() -> None:
            async with client.lock(name, ttl=HOUR):
                await asyncio.Event().wait()

        async with AsyncClient(URL) as client:
            tasks = [asyncio.create_task(hold()) for _ in range(3)]
            while (await client.describe(name)).waiter_count < 2:
                pass
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            self.assertTrue(await client.lock(name, wait=timedelta(minutes=1)).acquire())

    @patch("atomicraft._lock_turn._YIELD_SECONDS", 0.2)
    async def test_does_not_join_a_queue_after_its_cancellation(self) -> None:
        name = new_key()
        async with AsyncClient(URL) as client, client.lock(name):
            tasks = [asyncio.create_task(client.lock(name).acquire()) for _ in range(2)]
            while (await client.describe(name)).waiter_count < 2:
                pass
            cancelled = asyncio.create_task(client.lock(name).acquire())
            await asyncio.sleep(0)
            cancelled.cancel()
            last = client.lock(name)
            tasks.append(asyncio.create_task(last.acquire()))
            while last.token not in (waiters := (await client.describe(name)).waiters):
                pass
            self.assertEqual(waiters[2:], (last.token,))
            for task in tasks:
                task.cancel()

    @patch("atomicraft._lock_turn._WAITS_MAX", 3)
    async def test_refuses_more_waiters_but_not_a_free_lock(self) -> None:
        name = new_key()
        async with AsyncClient(URL) as client, client.lock(name):
            tasks = [asyncio.create_task(client.lock(name).acquire()) for _ in range(3)]
            while (await client.describe(name)).waiter_count < 3:
                pass
            with self.assertRaises(AtomicError) as caught:
                await client.lock(name).acquire()
            self.assertEqual(caught.exception.code, "busy")
            async with client.lock(new_key()):
                for task in tasks:
                    task.cancel()
