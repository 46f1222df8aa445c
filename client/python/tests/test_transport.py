import asyncio
import http.server
import socket
import sys
import threading
import time
from datetime import timedelta
from typing import Any
from unittest.mock import patch

from relay import MINUTE, MOMENT, Failed, Forward, RelayTest, pass_on, refuse
from server import until

from atomicraft import Add, AsyncClient, AtomicError, Client, Get, Hold
from atomicraft._link import Link


class Messages(RelayTest):
    def test_carry_calls_of_every_kind_without_request_ids(self) -> None:
        async def mix(client: AsyncClient, key: str) -> None:
            await asyncio.gather(client.add(key), client.transaction([Add(key), Add(key)]))
            await client.add(key, request_id=key[-60:])
            async with client.lock(f"{key}/lock"):
                await (await client.reserve([Hold(key, 9, max=99)], ttl=MINUTE)).settle(6)

        async def main() -> None:
            async with AsyncClient(self.relay.address, timeout=MINUTE) as client:
                await asyncio.gather(*(mix(client, f"{self.key}/{at}") for at in range(200)))

        asyncio.run(main())
        self.assertEqual([each.value for each in self.observer.list(self.key)], [10] * 200)
        self.assertLess(len(self.relay.seen), 6 * 200 / 2)
        calls = [call for _, each in self.relay.seen for call in getattr(each, "calls", ())]
        self.assertFalse([c for c in calls if c.transaction.request_id or c.reserve.request_id])

    def test_carry_a_burst_of_reservations_and_then_their_settlements_together(self) -> None:
        async def meter(client: AsyncClient) -> None:
            await (await client.reserve([Hold(self.key, 2, max=999)], ttl=MINUTE)).settle(1)

        async def main() -> None:
            async with AsyncClient(self.relay.address, timeout=MINUTE) as client:
                await meter(client)
                self.relay.seen.clear()
                await asyncio.gather(*(meter(client) for _ in range(100)))

        # A slow machine must not take the interpreter from the callers, or end the wait for them.
        self.addCleanup(sys.setswitchinterval, sys.getswitchinterval())
        sys.setswitchinterval(60)
        limits: Any = {"_LINGER_SECONDS_PER_CALLER": 60, "_LINGER_SECONDS_MAX": 60}
        with patch.multiple("atomicraft._scheduler", **limits):
            asyncio.run(main())
        for kind in ("reserve", "settle"):
            self.assertEqual([len(each.calls) for each in self.relay.requests(kind)], [100])

    def test_stay_within_the_limits_of_the_server(self) -> None:
        async def main(key: str) -> None:
            async with AsyncClient(self.relay.address, timeout=MINUTE) as client:
                await asyncio.gather(*(client.transaction([Add(key)] * 128) for _ in range(20)))

        for key in (self.key, self.key.ljust(512, "x")):
            asyncio.run(main(key))
            self.assertEqual(self.observer.get(key), 20 * 128)

    def test_do_not_carry_a_call_that_is_cancelled_in_the_queue(self) -> None:
        is_cancelled = threading.Event()
        self.relay.on_next("RegisterSession", lambda _, send: is_cancelled.wait(60) and send())

        async def main() -> int:
            async with AsyncClient(self.relay.address, timeout=MINUTE) as client:
                calls = [asyncio.create_task(client.add(self.key, each)) for each in (1, 10, 100)]
                await asyncio.sleep(0)
                calls[1].cancel()
                await asyncio.sleep(0)
                is_cancelled.set()
                return (await calls[2]).value

        self.assertEqual(asyncio.run(main()), 101)

    def test_carry_a_transaction_of_gets_as_a_read(self) -> None:
        self.client.transaction([Get("a"), Get("b")])
        self.assertEqual(self.relay.requests("transaction")[0].calls[0].sequence, 0)


class Resends(RelayTest):
    def test_keep_their_numbers(self) -> None:
        self.relay.lose_reply("transaction")
        self.client.transaction([Add(self.key), Add(self.key)])
        self.assertEqual(self.client.add(self.key).value, 3)
        self.assertEqual(
            {each.calls[0].sequence for each in self.relay.requests("transaction")}, {1}
        )

    def test_continue_in_a_new_session_unless_a_write_is_in_doubt(self) -> None:
        self.client.add(self.key)
        self.relay.evict(self.relay.requests("write")[0])
        self.assertEqual(self.client.add(self.key).value, 2)
        self.relay.lose_reply("write", self.relay.evict)
        with self.assertRaises(AtomicError) as caught:
            self.client.add(self.key)
        self.assertEqual(caught.exception.code, "sessionExpired")
        self.assertTrue(caught.exception.may_be_applied)
        self.assertEqual(self.client.add(self.key).value, 4)

    def test_do_not_pass_an_expired_grant_for_a_new_one(self) -> None:
        other = self.observer.lock(self.key)
        self.relay.lose_reply("lock", lambda _: other.acquire())
        self.assertFalse(self.client.lock(self.key, ttl=MOMENT, wait=timedelta(0)).acquire())
        until(lambda: other.fence)
        self.assertTrue(other.release())

    def test_do_not_restart_the_ttl_of_a_reservation(self) -> None:
        self.relay.lose_reply("reserve", lambda _: time.sleep(1))
        hold = self.client.reserve([Hold(self.key, 1, max=1)], ttl=timedelta(seconds=1))
        self.assertEqual((hold.applied, hold.lost), (True, True))

    def test_wait_for_a_full_disk_unless_the_write_has_a_request_id(self) -> None:
        def full(_request: Any, _forward: Forward) -> None:
            raise Failed("ENOSPC", status=8)

        self.relay.on_next("write", full)
        self.assertEqual(self.client.add(self.key).value, 1)
        self.relay.on_next("write", full)
        with self.assertRaises(AtomicError) as caught:
            self.client.add(self.key, request_id="id")
        self.assertEqual(caught.exception.code, "busy")

    def test_pause_while_the_disk_is_full(self) -> None:
        def full(kinds: set[str], _request: Any, forward: Forward) -> Any:
            if "write" in kinds:
                raise Failed("ENOSPC", status=8)
            return forward()

        self.client.add(self.key)
        self.relay.intercept = full
        self.assertRaises(AtomicError, self.client.add, self.key, timeout=timedelta(seconds=1))
        self.assertLess(len(self.relay.requests("write")), 20)

    def test_end_when_the_client_closes_during_their_pause(self) -> None:
        async def main(kind: str, failure: Failed) -> None:
            def fail(kinds: set[str], _request: Any, forward: Forward) -> Any:
                if kind in kinds:
                    raise failure
                return forward()

            self.relay.intercept = fail
            async with AsyncClient(self.relay.address, timeout=MINUTE) as client:
                work: Any = client.lock("k").acquire() if kind == "lock" else client.describe("k")
                task = asyncio.create_task(work)
                await asyncio.to_thread(until, lambda: len(self.relay.requests(kind)) > 1)
                await asyncio.sleep(0.1)
            with self.assertRaisesRegex(AtomicError, "closed"):
                await asyncio.wait_for(task, 10)

        with patch("atomicraft._transport._BACKOFF_SECONDS_FIRST", 1):
            asyncio.run(main("Describe", Failed("EBUSY", status=8)))
        asyncio.run(main("lock", Failed("RANGE_EXHAUSTED", status=9)))

    def test_wait_for_a_lock_while_its_range_is_exhausted(self) -> None:
        def exhausted(_request: Any, _forward: Forward) -> None:
            raise Failed("RANGE_EXHAUSTED", status=9)

        self.relay.on_next("lock", exhausted)
        with self.client.lock(self.key):
            self.assertEqual(len(self.relay.requests("lock")), 2)

    def test_let_no_release_overtake_an_abandoned_call(self) -> None:
        async def abandon(kind: str, client: AsyncClient) -> None:
            self.relay.on_next(kind, lambda _, send: self.relay.stopped.wait(0.3) or send())
            holds = [Hold(self.key, 1, max=1)]
            work: Any = client.lock(self.key, ttl=10 * MINUTE).acquire
            if kind == "reserve":
                work = lambda: client.reserve(holds, ttl=10 * MINUTE)  # noqa: E731
            task = asyncio.create_task(work())
            await asyncio.to_thread(until, lambda: self.relay.requests(kind))
            task.cancel()
            release = "unlock" if kind == "lock" else "settle"
            await asyncio.to_thread(until, lambda: self.relay.requests(release))

        client = AsyncClient(self.relay.address)
        for kind in ("lock", "reserve"):
            asyncio.run(abandon(kind, client))
            time.sleep(0.3)
            until(lambda: not list(self.observer.reservations(key=self.key)))
        asyncio.run(client.close())


class Connections(RelayTest):
    def test_outlast_a_slow_start(self) -> None:
        def slow(kinds: set[str], _request: Any, forward: Forward) -> Any:
            return ("batch" in kinds and self.relay.stopped.wait(2.5)) or forward()

        self.relay.intercept = slow
        self.assertEqual(self.client.add(self.key).value, 1)

    def test_are_kept_for_longer_at_a_member_that_was_slow(self) -> None:
        delays = iter((1, 2.2))
        self.relay.intercept = lambda _kinds, _request, forward: (
            self.relay.stopped.wait(next(delays, 0)) or forward()
        )
        self.client.get(self.key)
        self.assertEqual(len(self.relay.seen), 2)

    def test_wait_once_in_the_queue_of_each_address(self) -> None:
        listeners = [self.enterContext(socket.create_server(("127.0.0.1", 0))) for _ in range(2)]
        addresses = ",".join(f"127.0.0.1:{each.getsockname()[1]}" for each in listeners)
        with (
            patch("atomicraft._transport.Link", side_effect=Link) as dial,
            Client(f"atomicraft://{addresses}", timeout=timedelta(seconds=5)) as client,
        ):
            self.assertRaises(AtomicError, client.get, self.key)
            self.assertLessEqual(dial.call_count, 2)

    def test_return_to_a_member_that_responds_while_another_is_frozen(self) -> None:
        def deny(_kinds: set[str], _request: Any, _forward: Forward) -> Any:
            raise Failed("EPERM") if len(self.relay.seen) == 1 else Failed("EACCES")

        self.relay.intercept = deny
        frozen = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        url = f"atomicraft://127.0.0.1:{frozen.getsockname()[1]},{self.relay.address}"
        # The frozen member has two turns of 2 s.
        with Client(url, timeout=timedelta(seconds=7)) as client:
            self.assertRaisesRegex(AtomicError, "^refused$", client.get, self.key)

    @patch("atomicraft._transport._PATIENCE_SECONDS", 60)
    def test_leave_a_frozen_member_in_time_for_a_renewal(self) -> None:
        client = self.new_client(MINUTE, self.relay, self.new_relay())
        with client.lock(self.key, ttl=timedelta(seconds=3)) as lock:
            self.relay.intercept = lambda *_: self.relay.stopped.wait()
            self.assertFalse(client.settle("in front of the renewal", 1))
            self.assertFalse(lock.wait_lost(timedelta(seconds=2)))

    def test_share_the_delay_between_them(self) -> None:
        async def main() -> None:
            async with AsyncClient(self.relay.address, timeout=MOMENT) as client:
                calls = [client.describe("k") for _ in range(300)]
                errors = await asyncio.gather(*calls, return_exceptions=True)
                self.assertEqual({getattr(each, "code", None) for each in errors}, {"timeout"})

        self.relay.intercept = refuse
        with patch("atomicraft._transport.Link", side_effect=Link) as dial:
            asyncio.run(main())
        self.assertLess(dial.call_count, 20)

    def test_keep_a_write_in_doubt_if_the_ca_file_disappears(self) -> None:
        unreadable = AtomicError("invalidArgument", "no CA file")
        with patch("atomicraft._transport.Link", side_effect=unreadable) as dial:
            with self.assertRaises(AtomicError) as caught:
                self.client.add(self.key)
            self.assertEqual(caught.exception.code, "invalidArgument")
            dial.side_effect = Link
            self.client.add(self.key)
            dial.side_effect = unreadable
            self.relay.lose_reply("write")
            with self.assertRaisesRegex(AtomicError, "no CA file") as caught:
                self.client.add(self.key, timeout=timedelta(seconds=2))
            self.assertTrue(caught.exception.may_be_applied)

    @patch("atomicraft._transport._OUTAGE_SECONDS_MIN", 0.5)
    def test_fail_new_calls_at_once_in_an_outage_but_not_settlements(self) -> None:
        client = self.new_client(MOMENT, self.relay, other := self.new_relay())
        self.relay.intercept = other.intercept = refuse

        def error_of(call: Any) -> str:
            with self.assertRaises(AtomicError) as caught:
                call()
            self.assertEqual(caught.exception.code, "timeout")
            self.assertFalse(caught.exception.may_be_applied)
            return str(caught.exception)

        until(lambda: "was not sent" in error_of(lambda: client.add(self.key)))
        self.assertIn("was not sent", error_of(lambda: client.describe(self.key)))
        self.assertRegex(error_of(lambda: client.settle("id", 1)), "timed out: no leader$")
        self.relay.intercept = pass_on
        self.assertEqual(client.add(self.key, timeout=MINUTE).value, 1)

    def test_recognize_a_port_for_http(self) -> None:
        class Handler(http.server.BaseHTTPRequestHandler):
            def handle(self) -> None:
                self.wfile.write(b"HTTP/1.1 400 Bad Request\r\n\r\n")
                self.rfile.read()

        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as web:
            threading.Thread(target=web.serve_forever).start()
            with Client(f"127.0.0.1:{web.server_port}", timeout=timedelta(seconds=1)) as client:
                try:
                    self.assertRaisesRegex(AtomicError, "not speak gRPC", client.get, "k")
                finally:
                    web.shutdown()

    def test_give_no_advice_about_tls_without_it(self) -> None:
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            with Client(f"127.0.0.1:{unused.getsockname()[1]}") as client:
                with self.assertRaisesRegex(AtomicError, "check the address") as caught:
                    client.get("k", timeout=timedelta(seconds=1))
                self.assertNotIn("TLS", str(caught.exception))
