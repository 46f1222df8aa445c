"""Python can run a signal handler, a destructor or a cancellation between any two steps."""

import asyncio
import gc
import itertools
import os
import signal
import socket
import subprocess
import sys
import textwrap
import threading
import time
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import timedelta
from types import FrameType
from typing import Any
from unittest.mock import patch

from server import URL, new_key, until

from atomicraft import Add, AsyncClient, AtomicError, Client, Description, Hold

MINUTE = timedelta(minutes=1)
HEAD = """
import atexit, gc, os, signal, sys, threading, time
from datetime import timedelta
from atomicraft import *
client, key = Client(timeout=timedelta(minutes=1)), sys.argv[1]
"""


class TimeLimit(Exception):
    pass


class ClientTest(unittest.TestCase):
    def setUp(self) -> None:
        self.client = self.enterContext(Client(URL, timeout=MINUTE))
        self.key = new_key()

    def run_program(self, code: str, first: str = "", **environment: str) -> str:
        """Returns its output, with that on stderr. It must end, and succeed."""
        command = [sys.executable, "-c", first + HEAD + textwrap.dedent(code), self.key]
        run = subprocess.run(
            command,
            env=os.environ | {"ATOMIC_URL": URL} | environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=100,
        )
        self.assertEqual(run.returncode, 0, run.stdout)
        return run.stdout


class EventLoops(ClientTest):
    def test_send_a_write_in_finally_when_all_tasks_are_cancelled(self) -> None:
        client = AsyncClient(URL)

        async def worker(started: asyncio.Event) -> None:
            try:
                while True:
                    await client.add(f"{self.key}/usage")
                    started.set()
            finally:
                await client.add(self.key)

        async def main() -> object:
            task = asyncio.create_task(worker(started := asyncio.Event()))
            await started.wait()
            return task

        for _ in range(10):
            asyncio.run(main())
        asyncio.run(client.close())
        self.assertEqual(self.client.get(self.key), 10)

    def test_share_one_client(self) -> None:
        client = AsyncClient(URL)
        with ThreadPoolExecutor(4) as threads:
            results = threads.map(lambda _: asyncio.run(client.add(self.key)), range(40))
            self.assertEqual(sorted(each.value for each in results), list(range(1, 41)))
        asyncio.run(client.close())

    def test_do_not_cut_a_blocking_listing_short(self) -> None:
        async def first() -> object:
            return next(counters)

        self.client.transaction([Add(f"{self.key}/{at}") for at in range(3)])
        counters = self.client.list(self.key)
        self.assertEqual(len([asyncio.run(first()), *counters]), 3)


class Interruptions(ClientTest):
    def interrupt_each_step(self, work: Any) -> list[BaseException]:
        """Raises at the start of each function and after each call of C code, as a signal can."""
        errors: list[BaseException] = []
        # Some steps lie between the creation of a coroutine and its start.
        self.enterContext(warnings.catch_warnings(action="ignore", category=RuntimeWarning))
        self.addCleanup(gc.collect)
        self.addCleanup(errors.clear)
        while True:
            steps = iter(range(len(errors)))

            def profile(frame: FrameType, event: str, _: object, steps: Any = steps) -> None:
                is_ours = "/atomicraft/" in frame.f_code.co_filename
                if is_ours and event in ("call", "c_return") and next(steps, None) is None:
                    raise TimeLimit

            try:
                sys.setprofile(profile)
                work(f"{self.key}/{len(errors)}")
                return errors
            except TimeLimit as error:
                # As an error tracker does, this keeps all frames and their variables alive.
                errors.append(error)
            finally:
                sys.setprofile(None)

    def test_leave_no_lock_behind(self) -> None:
        def work(name: str) -> None:
            with self.client.lock(name, ttl=timedelta(seconds=3)):
                pass

        self.client.add(f"{self.key}-warm")
        errors = self.interrupt_each_step(work)
        self.assertGreater(len(errors), 20)
        until(lambda: not list(self.client.list(f"{self.key}/")))

    def test_do_not_hang_the_client(self) -> None:
        errors = self.interrupt_each_step(self.client.add)
        self.assertGreater(len(errors), 10)
        self.assertEqual(self.client.add(self.key).value, 1)

    def test_do_not_end_a_lock_that_is_entered_in_another_way(self) -> None:
        with ExitStack() as stack:
            lock = self.client.lock(self.key, ttl=timedelta(seconds=3))
            self.assertTrue(hasattr(lock, "__exit__"))
            stack.enter_context(lock)
            time.sleep(1.2)
            self.assertEqual(self.client.describe(self.key).holder_count, 1)

    def test_do_not_end_a_lock_that_is_taken_out_of_its_exit_stack(self) -> None:
        with ExitStack() as stack:
            lock = stack.enter_context(self.client.lock(self.key, ttl=timedelta(seconds=3)))
            stack.pop_all()
        time.sleep(1.2)
        self.assertEqual(self.client.describe(self.key).holder_count, 1)
        with self.assertLogs("atomicraft") as logs:
            del lock
            until(lambda: logs.output)
        self.assertRegex(logs.output[0], f"{self.key}.* lost")

    def test_lose_no_usage_if_they_end_the_reservation_or_the_client(self) -> None:
        """The handler runs at each step of `spend`, as that of SIGTERM can."""

        def spend(key: str, step: int, ends_client: bool) -> bool:
            def profile(*_: object) -> None:
                if next(steps) == step:
                    client.close() if ends_client else hold.release()
                    counted.append(self.client.describe(key))

            steps, counted, used = itertools.count(), list[Description](), 1
            with Client(URL, timeout=MINUTE) as client:
                hold = client.reserve([Hold(key, 9, max=9)], ttl=MINUTE)
                hold.spend(1)
                try:
                    sys.setprofile(profile)
                    hold.spend(1)
                    used = 2
                except AtomicError:
                    pass
                finally:
                    sys.setprofile(None)
            for each in counted:
                self.assertIn(each.value, (used, 2))
            return bool(counted)

        # With this much time, `close` cannot give up because the machine is slow.
        self.enterContext(patch("atomicraft._core._CLOSE_SECONDS", 5))
        for ends_client in (False, True):
            step = 0
            while spend(new_key(), step, ends_client):
                step += 1

    def test_may_call_the_client_from_a_signal_handler(self) -> None:
        def handle(*_: object) -> None:
            values.append(self.client.add(self.key).value)
            if len(values) < 30:
                signal.setitimer(signal.ITIMER_REAL, 0.0003)

        values: list[int] = []
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handle))
        handle()
        while len(values) < 30:
            self.client.get(self.key)
        self.assertEqual(values, list(range(1, 31)))

    def test_hold_up_no_other_thread_while_a_handler_waits_for_it(self) -> None:
        def work() -> None:
            for _ in range(20):
                self.client.add(self.key)

        def handle(*_: object) -> None:
            for each in workers:
                each.result(timeout=60)

        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handle))
        self.addCleanup(signal.setitimer, signal.ITIMER_REAL, 0)
        with ThreadPoolExecutor(8) as threads:
            workers = [threads.submit(work) for _ in range(8)]
            signal.setitimer(signal.ITIMER_REAL, 0.005)
            work()
        self.assertEqual(self.client.get(self.key), 9 * 20)

    def test_may_call_the_client_from_the_garbage_collector(self) -> None:
        client, key, outcomes = self.client, self.key, []

        class Request:
            def __init__(self, hold: Any) -> None:
                self.cycle, self.hold = self, hold

            def __del__(self) -> None:
                self.hold.release()
                try:
                    outcomes.append(client.add(key).applied)
                except AtomicError as error:
                    outcomes.append(error.may_be_applied)

        self.addCleanup(gc.set_threshold, *gc.get_threshold())
        gc.set_threshold(20)
        for _ in range(40):
            Request(client.reserve([Hold(key, 1_000, max=10**9)], ttl=10 * MINUTE))
        until(lambda: gc.collect() >= 0 and len(outcomes) == 40)
        until(lambda: client.get(key) == sum(outcomes))

    def test_do_not_block_the_thread_on_which_grpc_ends_the_waits_for_locks(self) -> None:
        def destructor(frame: FrameType, *_: object) -> None:
            if "/grpc/" in frame.f_code.co_filename:
                sys.setprofile(None)
                try:
                    self.client.lock(self.key, wait=timedelta(seconds=0.5)).acquire()
                except AtomicError as error:
                    codes.append(error.code)

        codes: list[str] = []
        with self.client.lock(self.key):
            self.addCleanup(threading.setprofile, None)
            threading.setprofile(destructor)
            self.assertFalse(self.client.lock(self.key, wait=timedelta(seconds=1)).acquire())
        self.assertEqual(set(codes), {"rejected"})


class Processes(ClientTest):
    def test_end_although_destructors_and_exit_handlers_call_the_client(self) -> None:
        output = self.run_program("""
            atexit.register(client.add, key)
            class Store:
                def __del__(self, client=client, key=key, AtomicError=AtomicError):
                    try: client.add(key + "/late")
                    except AtomicError: pass
                    client.close()
            def rows():
                with client.lock(key + "/lock"):
                    yield 1
            store, reader = Store(), rows()
            next(reader)
            wait = client.lock(key + "/lock").acquire
            threading.Thread(target=wait, daemon=True).start()
            hold = client.reserve([Hold(key, 100, max=100)], ttl=timedelta(hours=1))
            hold.spend(10)
        """)
        self.assertEqual((output, self.client.get(self.key)), ("", 11))

    def test_end_with_a_call_in_flight(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.run_program(f"""
                client = Client("127.0.0.1:{silent.getsockname()[1]}")
                try: client.add(key, timeout=timedelta(seconds=0.2))
                except AtomicError: pass
            """)

    def test_count_after_a_fork_during_the_first_call(self) -> None:
        self.run_program("""
            threading.Thread(target=client.add, args=[key]).start()
            children = []
            for _ in range(8):
                if (pid := os.fork()) == 0:
                    signal.alarm(90)
                    client.add(key)
                    os._exit(0)
                children.append(pid)
                time.sleep(0.001)
            assert [os.waitpid(pid, 0)[1] for pid in children] == [0] * 8
        """)
        self.assertEqual(self.client.get(self.key), 9)

    def test_ignore_a_web_proxy(self) -> None:
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            proxy = f"http://127.0.0.1:{unused.getsockname()[1]}"
            self.run_program("client.add(key)", grpc_proxy=proxy, no_proxy="", no_grpc_proxy="")

    def test_keep_their_locks_under_gevent_with_a_fixed_number_of_threads(self) -> None:
        patch = "from gevent import monkey; monkey.patch_all()"
        code = """
            import gevent
            def take_turn():
                with client.lock(key + "/lock"):
                    value = client.get(key)
                    time.sleep(0.001)
                    client.set(key, value + 1)
            with client.lock(key + "/lock", ttl=timedelta(seconds=3)):
                before = len(os.listdir("/proc/self/task"))
                turns = [gevent.spawn(take_turn) for _ in range(60)]
                time.sleep(3)
                assert len(os.listdir("/proc/self/task")) < before + 50
            gevent.joinall(turns, raise_error=True)
            client.close()
        """
        self.assertEqual((self.run_program(code, patch), self.client.get(self.key)), ("", 60))

    def test_get_a_clear_error_under_eventlet(self) -> None:
        code = "try: client.add(key)\nexcept AtomicError as error: print(error)"
        self.assertIn(
            "use gevent", self.run_program(code, "import eventlet as e; e.monkey_patch()")
        )


class DroppedClients(ClientTest):
    def test_free_their_threads_and_descriptors(self) -> None:
        def usage() -> int:
            return len(os.listdir("/proc/self/task")) + len(os.listdir("/proc/self/fd"))

        self.client.add(self.key)
        before = usage()
        for _ in range(15):
            with self.assertWarns(ResourceWarning):
                Client(URL).add(self.key)
        until(lambda: usage() < before + 15)

    def test_keep_renewing_a_lock(self) -> None:
        with self.assertWarns(ResourceWarning):
            Client(URL).lock(self.key, ttl=timedelta(seconds=2)).acquire()
            gc.collect()
        time.sleep(2.2)
        with self.assertLogs("atomicraft") as logs:
            self.assertTrue(self.client.unlock(self.client.describe(self.key).holders[0].id))
            until(lambda: logs.output)
        self.assertRegex(logs.output[0], f"{self.key}.* lost")
