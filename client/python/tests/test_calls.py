import asyncio
import gc
import pickle
import socket
import unittest
from datetime import timedelta
from typing import Any

from server import URL, new_key

from atomicraft import Add, AddResult, AsyncClient, AtomicError, Client, Get, Hold, LookupResult
from atomicraft._call import Call

MINUTE = timedelta(minutes=1)


class BlockingCalls(unittest.TestCase):
    def setUp(self) -> None:
        self.client = Client(URL)
        self.addCleanup(self.client.close)
        self.key = new_key()

    def test_changes_a_counter(self) -> None:
        client, key = self.client, self.key
        self.assertEqual(client.add(key, 2), AddResult(True, 2, True, None, None))
        self.assertFalse(client.add(key, max=2))
        self.assertEqual(client.add(key, 9, max=5, saturate=True).added, 3)
        self.assertEqual(client.exchange(key, 7), 5)
        self.assertFalse(client.create(key, 1))
        self.assertFalse(client.compare_exchange(key, expected_value=0, new_value=1))
        self.assertTrue(client.compare_exchange(key, expected_value=7, new_value=0))
        self.assertEqual(client.expire(key, MINUTE).ttl, MINUTE)
        client.set(key, 4)
        self.assertEqual(client.lookup(key), LookupResult(4, True, None))
        self.assertEqual([(each.name, each.value) for each in client.list(key)], [(key, 4)])
        self.assertEqual(client.describe(key).kind, "counter")
        self.assertFalse(client.delete(key, expected_value=0))
        self.assertEqual(client.delete(key).old_value, 4)

    def test_throttles(self) -> None:
        self.assertTrue(self.client.throttle(self.key, count=1, period=60 * MINUTE))
        denied = self.client.throttle(self.key, count=1, period=60 * MINUTE)
        self.assertFalse(denied)
        self.assertTrue(denied.retry_after)

    def test_counts_a_request_id_once(self) -> None:
        values = [self.client.add(self.key, request_id=self.key).value for _ in range(2)]
        self.assertEqual(values, [1, 1])
        with self.assertRaises(AtomicError) as caught:
            self.client.add(self.key, 2, request_id=self.key)
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).code, "requestIdReused")

    def test_applies_a_transaction_entirely_or_not_at_all(self) -> None:
        result = self.client.transaction([Add(self.key), Add(new_key(), max=0)])
        self.assertEqual((result.applied, result.failed_index), (False, 1))
        result = self.client.transaction([Add(self.key), Get(self.key)])
        self.assertEqual(result.results[1], LookupResult(1, True, None))
        result = self.client.transaction([Get(self.key)])
        self.assertEqual((result.applied, result.results), (True, (LookupResult(1, True, None),)))

    def test_returns_a_reservation_unless_it_is_settled(self) -> None:
        holds = [Hold(self.key, 8, max=10)]
        with self.client.reserve(holds, ttl=MINUTE) as first:
            self.assertTrue(first.extend(MINUTE))
            self.assertEqual(self.client.reserve(holds, ttl=MINUTE).failed_index, 0)
        with self.client.reserve(holds, ttl=MINUTE) as second:
            self.assertTrue(second.settle(3))
        self.assertEqual(self.client.get(self.key), 3)

    def test_rejects_calls_once_closed(self) -> None:
        self.client.add(self.key)
        self.client.close()
        with self.assertRaisesRegex(AtomicError, "closed"):
            self.client.get(self.key)

    def test_names_an_invalid_argument(self) -> None:
        invalid: list[Any] = [None, "1", 1.5, 2**63]
        for value in invalid:
            self.assertRaisesRegex(AtomicError, "^delta", self.client.add, self.key, value)
            self.assertRaisesRegex(AtomicError, "^value", self.client.set, self.key, value)
            with self.assertRaisesRegex(AtomicError, "^cost"):
                self.client.throttle(self.key, count=1, period=MINUTE, cost=value)
        self.assertFalse(self.client.lookup(self.key).exists)

    def test_knows_that_a_write_without_a_connection_had_no_effect(self) -> None:
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            with Client(f"atomicraft://127.0.0.1:{unused.getsockname()[1]}") as client:
                for request_id in (None, "id"):
                    with self.assertRaises(AtomicError) as caught:
                        client.add("k", request_id=request_id, timeout=timedelta(seconds=0.2))
                    error = caught.exception
                    self.assertEqual((error.code, error.may_be_applied), ("timeout", False))

    def test_does_not_show_the_password_of_an_invalid_url(self) -> None:
        for rest in ("u:secret", "u:secret@h", "u:secret/@h:1", "u:secret%@h:1", "h:1?secret=1"):
            with self.assertRaises(AtomicError) as caught:
                Client(f"atomicraft://{rest}")
            self.assertNotIn("secret", repr(caught.exception))


class ConcurrentCalls(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.client = AsyncClient(URL)
        self.addAsyncCleanup(self.client.close)
        self.key = new_key()

    async def test_applies_more_adds_than_one_batch_holds_in_order(self) -> None:
        results = await asyncio.gather(*(self.client.add(self.key) for _ in range(300)))
        self.assertEqual([each.value for each in results], list(range(1, 301)))

    async def test_leaves_no_cycles_for_each_reservation_or_lock(self) -> None:
        async def work(at: int) -> None:
            async with self.client.lock(f"{self.key}/{at}"):
                held = await self.client.reserve([Hold(self.key, 1, max=999)], ttl=MINUTE)
                await held.settle(1)

        gc.collect()
        gc.disable()
        self.addCleanup(gc.enable)
        await asyncio.gather(*map(work, range(200)))
        gc.set_debug(gc.DEBUG_SAVEALL)
        self.addCleanup(gc.garbage.clear)
        self.addCleanup(gc.set_debug, 0)
        gc.collect()
        self.assertEqual([each for each in gc.garbage if isinstance(each, Call)], [])

    async def test_fails_an_invalid_call_alone(self) -> None:
        add, key = self.client.add, self.key
        seconds: Any = 60
        invalid = [add("x" * 200_000), add("\ud800"), add(key, 2**63), add(key, min=1, max=0)]
        invalid += [add(key, ttl=seconds), add(key, request_id="")]
        results = await asyncio.gather(add(key), *invalid, add(key), return_exceptions=True)
        codes = [getattr(each, "code", None) for each in results]
        self.assertEqual(codes, [None, *["invalidArgument"] * len(invalid), None])
        self.assertEqual(await self.client.get(key), 2)
