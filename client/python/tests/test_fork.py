import asyncio
import multiprocessing
import threading
import unittest
from collections.abc import Callable
from datetime import timedelta

from server import URL, new_key

from atomicraft import AsyncClient, AtomicError, Client, Hold


def in_children(work: Callable[[], None], count: int = 1) -> list[int | None]:
    """Returns the exit codes of forked workers."""
    children = [multiprocessing.get_context("fork").Process(target=work) for _ in range(count)]
    for child in children:
        child.start()
    for child in children:
        child.join(60)
        child.kill()
    return [child.exitcode for child in children]


class ForkedWorkers(unittest.TestCase):
    def setUp(self) -> None:
        self.client = Client(URL)
        self.addCleanup(self.client.close)
        self.key = new_key()

    def add_ten(self) -> None:
        for _ in range(10):
            self.client.add(self.key)

    def test_counts_in_a_session_of_its_own(self) -> None:
        self.add_ten()
        self.assertEqual(in_children(self.add_ten, 3), [0, 0, 0])
        self.add_ten()
        self.assertEqual(self.client.get(self.key), 50)

    def test_counts_while_the_parent_has_calls_in_flight(self) -> None:
        stopped, busy_key, values = threading.Event(), new_key(), []

        def keep_adding() -> None:
            while not stopped.is_set():
                values.append(self.client.add(busy_key).value)

        thread = threading.Thread(target=keep_adding)
        self.add_ten()
        thread.start()
        codes = in_children(self.add_ten, 8)
        stopped.set()
        thread.join()
        self.assertEqual((codes, self.client.get(self.key)), ([0] * 8, 90))
        self.assertEqual(values, list(range(1, self.client.get(busy_key) + 1)))

    def test_does_not_hold_or_release_the_lock_of_its_parent(self) -> None:
        def leave() -> None:
            assert lock.lost and not lock.release()
            self.client.close()

        with self.client.lock(self.key) as lock:
            self.assertEqual(in_children(leave), [0])
            self.assertFalse(self.client.lock(self.key, wait=timedelta(0)).acquire())

    def test_does_not_spend_or_release_the_reservation_of_its_parent(self) -> None:
        def leave() -> None:
            self.assertRaisesRegex(AtomicError, "parent", hold.spend, 1)
            hold.release()

        with self.client.reserve([Hold(self.key, 9, max=9)], ttl=timedelta(hours=1)) as hold:
            hold.spend(2)
            self.assertEqual((in_children(leave), self.client.get(self.key)), ([0], 9))
        self.assertEqual(self.client.get(self.key), 2)

    def test_uses_an_asyncio_client_of_its_parent(self) -> None:
        client = AsyncClient(URL)

        def add() -> None:
            asyncio.run(client.add(self.key))

        add()
        self.assertEqual(in_children(add, 2), [0, 0])
        add()
        asyncio.run(client.close())
        self.assertEqual(self.client.get(self.key), 4)
