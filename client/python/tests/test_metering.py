import asyncio
import gc
import itertools
import logging
import random
import threading
import time
from datetime import timedelta
from functools import partial
from typing import Any
from unittest.mock import patch

from relay import MINUTE, MOMENT, Failed, Forward, RelayTest, pass_on, refuse
from server import URL, new_key, until

from atomicraft import (
    Add,
    AddResult,
    AsyncClient,
    AtomicError,
    Client,
    Draw,
    DrawResult,
    Hold,
    Reservation,
    Source,
)
from atomicraft._transport import Transport

DAY = timedelta(days=1)


class MeteringTest(RelayTest):
    def reserve(self, client: Client | None = None, **options: Any) -> Reservation:
        holds = [Hold(self.key, 100, max=1_000, ttl=DAY)]
        options.setdefault("ttl", MINUTE)
        return (client or self.client).reserve(holds, **options)

    def until_ended(self) -> None:
        until(lambda: self.observer.describe(self.key).holder_count == 0)

    def impatient_client(self) -> Client:
        client = self.new_client(MOMENT)
        client.get(self.key, timeout=MINUTE)
        return client


class Spending(MeteringTest):
    def test_charges_the_sum_after_an_exception_and_logs_nothing(self) -> None:
        holds = [Hold(self.key, 100, max=100), Hold(slots := new_key(), 1, max=1)]
        with (
            self.assertNoLogs("atomicraft"),
            self.assertRaises(KeyError),
            self.client.reserve(holds, ttl=MINUTE) as hold,
        ):
            hold.spend([150, 0])
            hold.spend([50, 0])
            raise KeyError
        self.assertEqual((self.observer.get(self.key), self.observer.get(slots)), (200, 0))

    def test_gets_a_whole_ttl_from_a_repeated_reserve(self) -> None:
        holds = [Hold(self.key, 100, max=1_000)]
        self.observer.reserve(holds, ttl=DAY, id=self.key)
        self.observer.extend(self.key, MINUTE)
        with self.client.reserve(holds, ttl=DAY, id=self.key):
            [held] = self.observer.reservations(key=self.key)
            self.assertGreater(held.ttl or MINUTE, DAY / 2)

    def test_is_replaced_by_a_settlement(self) -> None:
        with self.reserve() as hold:
            hold.spend(9)
            self.assertEqual([hold.settle(4), hold.settle(4), hold.settle(5)], [True, True, False])
        self.assertEqual(self.observer.get(self.key), 4)

    def test_survives_repeated_cancellation(self) -> None:
        async def main() -> None:
            async def stream() -> None:
                async with await client.reserve([Hold(self.key, 9, max=9)], ttl=MINUTE) as hold:
                    hold.spend(4)
                    started.set()
                    await asyncio.Event().wait()

            async with AsyncClient(URL) as client:
                started, task = asyncio.Event(), asyncio.create_task(stream())
                await started.wait()
                while task.cancel():  # noqa: ASYNC110
                    await asyncio.sleep(0)

        asyncio.run(main())
        self.until_ended()
        self.assertEqual(self.observer.get(self.key), 4)

    def test_is_charged_if_the_reservation_is_dropped_or_the_client_closes(self) -> None:
        self.reserve().spend(1)
        gc.collect()
        self.until_ended()
        (kept := self.reserve()).spend(10)
        self.client.close()
        self.until_ended()
        self.assertEqual(self.observer.get(self.key), 11)
        self.assertRaisesRegex(AtomicError, "closed", kept.spend, 1)

    def test_costs_linear_time_when_the_client_closes(self) -> None:
        async def main() -> None:
            async with AsyncClient(URL, timeout=MINUTE) as client:
                calls = [client.reserve([hold], ttl=MINUTE) for _ in range(300)]
                for each in (_kept := await asyncio.gather(*calls)):
                    each.spend(1)

        hold, has_ended = Hold(self.key, 9, max=10**9), Transport.has_ended
        with (
            patch("atomicraft._core._CLOSE_SECONDS", 60),
            patch.object(Transport, "has_ended", autospec=True, side_effect=has_ended) as checks,
        ):
            asyncio.run(main())
        self.assertEqual(self.observer.get(self.key), 300)
        self.assertLess(checks.call_count, 300 * 30)

    def test_fails_clearly(self) -> None:
        denied = self.client.reserve([Hold(self.key, 2, max=1)], ttl=MINUTE)
        with self.assertRaisesRegex(AtomicError, "denied") as caught:
            denied.spend(1)
        self.assertEqual(caught.exception.code, "reservationLost")
        holds = [Hold(self.key, 1, max=9), Hold(new_key(), 1, max=9)]
        with self.client.reserve(holds, ttl=MINUTE) as hold:
            hold.spend([1, 2**63 - 1])
            invalid: list[Any] = [1, [1], [1, -1], [1, 0.5], None, "ab", [0, 1], b"5\0", [True, 0]]
            for amounts in invalid:
                self.assertRaisesRegex(AtomicError, "^amounts", hold.spend, amounts)
        self.assertRaisesRegex(AtomicError, "released", hold.spend, [1, 1])
        self.assertEqual(self.observer.get(self.key), 1)

    def test_continues_after_an_invalid_settlement(self) -> None:
        with self.reserve() as hold:
            self.assertRaisesRegex(AtomicError, "^amounts", hold.settle, -1)
            self.assertRaisesRegex(AtomicError, "^amounts", self.client.settle, hold.id, b"5")
            hold.spend(3)
        self.assertEqual(self.observer.get(self.key), 3)

    def test_fails_with_a_chosen_id(self) -> None:
        with self.reserve(id=self.key) as hold:
            self.assertRaisesRegex(AtomicError, "without `id`", hold.spend, 9)

    def test_is_logged_if_the_client_is_starved_while_it_closes(self) -> None:
        client = self.impatient_client()
        (hold := self.reserve(client, timeout=MINUTE)).spend(7)
        with (
            patch("atomicraft._core._CLOSE_SECONDS", 0.01),
            client._async._handle.core().scheduler._mutex,
            self.assertLogs("atomicraft") as logs,
        ):
            client.close()
        self.assertRegex(logs.output[0], f"{hold.id}.*: 7 with 0 recorded.*in doubt.*no time")

    def test_charges_the_estimate_after_an_invalid_settlement(self) -> None:
        with self.reserve() as hold:
            self.assertRaisesRegex(AtomicError, "^amounts", hold.settle, -1)
        self.assertEqual(self.observer.get(self.key), 100)


class Expiry(MeteringTest):
    def test_does_not_lose_what_was_spent(self) -> None:
        for keep, used, counted in ((False, 5_000, 5_000), (True, 130, 130), (True, 30, 100)):
            self.key = new_key()
            with self.reserve(ttl=MOMENT, keep_on_expiry=keep) as hold:
                hold.spend(used)
                self.assertTrue(hold.wait_lost())
                self.until_ended()
            result = self.observer.lookup(self.key)
            self.assertEqual((result.value, result.ttl is not None), (counted, True))

    def test_charges_the_reported_usage_and_refunds_nothing(self) -> None:
        holds = [Hold(self.key, 100, max=100), Hold(other := new_key(), 100, max=100)]
        hold = self.client.reserve(holds, ttl=MINUTE)
        hold.spend([300, 300])
        until(lambda: self.observer.get(self.key) == 300)
        hold.extend(timedelta(milliseconds=1))
        self.until_ended()
        with self.assertLogs("atomicraft") as logs:
            self.assertFalse(hold.settle([500, 200]))
        self.assertEqual((self.observer.get(self.key), self.observer.get(other)), (500, 300))
        self.assertRegex(logs.output[0], r"200 with 300 recorded.*exceeded.*\[0, 100\] more")

    def test_charges_a_report_once_if_its_reply_is_lost(self) -> None:
        def expire(fault: Any, request: Any) -> None:
            self.until_ended()
            fault(request)

        for fault in (bool, self.relay.evict):
            self.key = new_key()
            self.relay.lose_reply("report_usage", partial(expire, fault))
            with self.subTest(fault=fault), self.assertLogs() as logs:
                with self.reserve(ttl=timedelta(seconds=2.5)) as hold:
                    hold.spend(300)
                    self.until_ended()
                    time.sleep(1)
                    hold.spend(5)
                logging.getLogger().info("done")
            self.assertEqual(self.observer.get(self.key), 305)
            self.assertEqual(any("in doubt" in each for each in logs.output), fault is not bool)

    def test_leaves_no_report_in_doubt_while_the_format_is_delayed(self) -> None:
        failures = iter([Failed()])

        def delayed(kinds: set[str], _request: Any, forward: Forward) -> Any:
            if "report_usage" in kinds:
                raise next(failures, Failed("UPGRADE_PENDING", status=9))
            return forward()

        self.relay.intercept = delayed
        with self.assertLogs("atomicraft") as logs, self.reserve(ttl=MOMENT) as hold:
            hold.spend(300)
            until(lambda: logs.output)
            self.until_ended()
        self.assertEqual((self.observer.get(self.key), len(logs.output)), (300, 1))

    def test_tells_a_settlement_below_a_kept_estimate(self) -> None:
        hold = self.reserve(ttl=MOMENT, keep_on_expiry=True)
        self.until_ended()
        hold.spend(30)
        with self.assertLogs("atomicraft") as logs:
            self.assertFalse(hold.settle(30))
        self.assertRegex(logs.output[0], r"exceeded.*\[70\] more")

    def test_charges_the_other_keys_if_one_fails(self) -> None:
        holds = [Hold(self.key, 1, max=1), Hold(other := new_key(), 1, max=1)]
        hold = self.client.reserve(holds, ttl=MOMENT)
        self.until_ended()
        self.observer.add(self.key, 2**63 - 1)
        hold.spend([1, 2])
        with self.assertLogs("atomicraft") as logs:
            hold.release()
        self.assertEqual(self.observer.get(other), 2)
        self.assertIn(f"({self.key!r}: 1 with 0 recorded) is rejected", logs.output[0])

    def test_charges_nothing_without_spend(self) -> None:
        hold = self.reserve(ttl=MOMENT)
        self.until_ended()
        self.assertEqual((hold.settle(7), self.observer.get(self.key)), (False, 0))

    def test_is_not_assumed_if_another_caller_has_settled(self) -> None:
        with self.assertLogs("atomicraft") as logs, self.reserve() as hold:
            hold.spend(7)
            self.observer.settle(hold.id, 5)
        self.assertEqual(self.observer.get(self.key), 5)
        self.assertRegex(logs.output[0], f"{hold.id}.*{self.key}': 7.*in doubt")

    def test_is_put_off_by_renewal_until_the_reservation_is_gone(self) -> None:
        with self.reserve(ttl=timedelta(seconds=2), renew=True) as hold:
            self.assertFalse(hold.wait_lost(timedelta(seconds=2.2)))
            self.assertTrue(self.observer.settle(hold.id, 1))
            self.assertTrue(hold.wait_lost())
            self.assertRaisesRegex(AtomicError, "reservation", hold.check)

    def test_does_not_follow_from_an_invalid_extension(self) -> None:
        with self.reserve(ttl=timedelta(seconds=2), renew=True) as hold:
            for ttl in (timedelta(0), 100_000 * DAY):
                self.assertRaisesRegex(AtomicError, "ttl", hold.extend, ttl)
            self.assertFalse(hold.wait_lost(timedelta(seconds=2.2)))

    def test_is_not_reported_as_free_while_the_late_charge_runs(self) -> None:
        def overloaded(kinds: set[str], _request: Any, forward: Forward) -> Any:
            if "write" in kinds:
                raise Failed("EBUSY", status=8)
            return forward()

        hold = self.reserve(self.impatient_client(), ttl=MOMENT, timeout=MINUTE)
        hold.spend(7)
        self.until_ended()
        self.relay.intercept = overloaded
        with self.assertLogs("atomicraft") as logs:
            hold.release()
            until(lambda: logs.output and self.relay.requests("write"))
            self.assertRaisesRegex(AtomicError, "background", hold.settle, 7)
        self.relay.intercept = pass_on
        until(lambda: self.observer.get(self.key) == 7)

    def test_is_not_reported_as_free_if_the_charge_is_in_doubt(self) -> None:
        for kind in ("settle", "write"):
            hold = self.reserve(ttl=MOMENT)
            hold.spend(7)
            self.until_ended()
            self.relay.lose_reply(kind, self.relay.evict)
            with self.assertLogs("atomicraft") as logs:
                for _ in range(2):
                    with self.assertRaises(AtomicError) as caught:
                        hold.settle(7)
                    self.assertTrue(caught.exception.may_be_applied)
            self.assertEqual(len(logs.output), 1)

    def test_follows_when_the_holder_of_a_renewed_reservation_is_gone(self) -> None:
        self.reserve(ttl=MOMENT, renew=True)
        self.until_ended()

    def test_charges_at_most_once_and_logs_each_loss_whichever_reply_is_lost(self) -> None:
        def recover(_: Any) -> None:
            self.relay.recovery += ".1"

        faults: list[Any] = [bool, self.relay.evict, recover]
        steps = [("settle", MINUTE), ("settle", MOMENT), ("write", MOMENT)]
        cases = list(itertools.product(faults, steps))
        random.Random(1).shuffle(cases)
        for fault, (kind, ttl) in cases:
            self.key = new_key()
            with self.subTest(fault=fault, kind=kind, ttl=ttl), self.assertLogs() as logs:
                with self.reserve(ttl=ttl) as hold:
                    hold.spend(7)
                    if ttl == MOMENT:
                        self.until_ended()
                    self.relay.lose_reply(kind, fault)
                logging.getLogger().info("done")
            is_logged = any("in doubt" in each and hold.id in each for each in logs.output)
            self.assertIn(self.observer.get(self.key), (0, 7) if is_logged else (7,))
            self.assertEqual(is_logged, fault is not bool and ttl == MOMENT)


class Outages(MeteringTest):
    def test_postpone_a_settlement(self) -> None:
        hold = self.reserve(self.impatient_client(), timeout=MINUTE)
        self.relay.intercept = refuse
        with self.assertLogs("atomicraft") as logs:
            with self.assertRaisesRegex(AtomicError, "background") as caught, hold:
                hold.settle(700)
            until(lambda: logs.output)
        self.assertTrue(caught.exception.may_be_applied)
        self.assertRegex(logs.output[0], f"{hold.id}.*{self.key}': 700.*postponed")
        self.relay.intercept = pass_on
        self.until_ended()
        self.assertEqual(self.observer.get(self.key), 700)

    def test_postpone_the_release_of_a_lock(self) -> None:
        lock = self.impatient_client().lock(self.key, ttl=DAY)
        with self.assertLogs("atomicraft") as logs:
            with lock:
                self.relay.intercept = refuse
            until(lambda: logs.output)
        self.relay.intercept = pass_on
        self.until_ended()

    def test_drop_a_settlement_when_the_client_closes(self) -> None:
        self.client = self.impatient_client()
        hold = self.reserve(timeout=MINUTE)
        hold.spend(7)
        self.relay.intercept = refuse
        with self.assertLogs("atomicraft") as logs:
            self.client.close()
            until(lambda: logs.output)
        self.assertRegex(logs.output[0], f"{hold.id}.*: 7.*dropped: the client was closed$")

    def test_drop_the_release_of_a_chosen_id(self) -> None:
        hold = self.reserve(self.impatient_client(), id=self.key, timeout=MINUTE)
        self.relay.intercept = refuse
        with self.assertLogs("atomicraft") as logs:
            hold.release()
            until(lambda: logs.output)
        self.assertIn("dropped", logs.output[0])
        self.relay.intercept = pass_on
        time.sleep(0.5)
        self.assertEqual(self.observer.get(self.key), 100)

    def test_delay_the_next_reservation_of_a_chosen_id(self) -> None:
        def overloaded(kinds: set[str], _request: Any, forward: Forward) -> Any:
            if "settle" in kinds:
                raise Failed("EBUSY", status=8)
            return forward()

        client = self.client
        hold = self.reserve(id=self.key)
        self.relay.intercept = overloaded
        threading.Thread(target=hold.settle, args=[7]).start()
        until(lambda: self.relay.requests("settle"))
        self.assertRaises(AtomicError, self.reserve, id=self.key, timeout=MOMENT)
        self.assertEqual(len(self.relay.requests("reserve")), 1)
        self.relay.intercept = pass_on
        self.assertEqual(self.reserve(client, id=self.key, timeout=MINUTE).values, (107,))

    def test_let_a_rejected_settlement_reach_the_log(self) -> None:
        def deny(_request: Any, _forward: Forward) -> None:
            raise Failed("EACCES", status=7)

        with self.assertLogs("atomicraft") as logs, self.reserve() as hold:
            hold.spend(7)
            self.relay.on_next("settle", deny)
        self.assertRegex(logs.output[0], f"{hold.id}.*: 7.*rejected")


class Events(MeteringTest):
    def test_count_once_whatever_their_keys(self) -> None:
        once: dict[str, Any] = {"once": self.key, "once_ttl": DAY}
        both = [Add(self.key, 5), Add(new_key())]
        first = self.client.transaction(both, **once)
        self.assertEqual(first.results[0], AddResult(True, 5, True, None, None))
        again = self.client.transaction(both[::-1], **once)
        self.assertEqual((again.applied, again.duplicate, again.results), (True, True, ()))
        with self.assertRaisesRegex(AtomicError, "^once.*was already counted") as raised:
            self.client.add(self.key, 5, **once)
        self.assertEqual(raised.exception.code, "alreadyCounted")
        self.assertEqual(self.client.get(self.key), 5)

    def test_are_drawn_from_their_sources_in_order(self) -> None:
        once: dict[str, Any] = {"once": self.key, "once_ttl": DAY}
        credit, overage = new_key(), new_key()
        self.client.add(credit, 30)
        sources = [Source(self.key, max=10, ttl=DAY), Source(credit, min=0), Source(overage)]
        self.assertFalse(self.client.execute(Draw(sources[:2], 41)))
        drawn = self.client.draw(sources, 45, **once)
        self.assertEqual(drawn, DrawResult(True, (10, 30, 5), (10, 0, 5)))
        self.assertTrue(self.client.draw(sources, 45, **once).duplicate)
        self.assertIsNotNone(self.client.lookup(self.key).ttl)
        # The next call's sequence numbers follow those of the sources.
        self.assertEqual(self.client.add(overage).value, 6)
        with self.assertRaisesRegex(AtomicError, r"sources\[0\]: has both bounds"):
            self.client.draw([Source(credit, min=0, max=1)], 1)
        with self.assertRaisesRegex(AtomicError, "got 512; give 1 to 128"):
            self.client.transaction([Draw(sources, 1)] * 128)

    def test_leave_no_marker_if_a_bound_rejects_them(self) -> None:
        once: dict[str, Any] = {"once": self.key, "once_ttl": DAY}
        self.assertEqual(self.client.transaction([Add(self.key, max=0)], **once).failed_index, 0)
        with self.assertRaisesRegex(AtomicError, r"^operations\[0\]"):
            self.client.transaction([Add(self.key, min=1, max=0)], **once)
        self.assertEqual(self.client.add(self.key, **once).value, 1)

    def test_need_an_id_and_a_period(self) -> None:
        self.assertRaisesRegex(AtomicError, "^once_ttl", self.client.add, self.key, once="event")
        self.assertRaisesRegex(AtomicError, "^once:", self.client.add, self.key, once_ttl=DAY)


class Reports(MeteringTest):
    def test_give_what_was_spent_without_further_calls(self) -> None:
        self.client.add(self.key, 10)
        self.client.add(f"{self.key}/idle", 3)
        with self.reserve() as hold:
            spent = {each.name: each.spent for each in self.client.list(self.key, with_spent=True)}
            listed = [(each.id, each.holds) for each in self.client.reservations(key=self.key)]
        self.assertEqual(spent, {self.key: 10, f"{self.key}/idle": 3})
        self.assertEqual(self.relay.requests("Describe"), [])
        self.assertEqual(listed, [(hold.id, ((self.key, 100),))])

    def test_fail_rather_than_guess(self) -> None:
        def omit(kinds: set[str], _: Any, forward: Forward) -> Any:
            response = forward()
            for each in response.counters if "List" in kinds else ():
                each.ClearField("spent")
            return response

        with self.reserve():
            self.relay.intercept = omit
            with self.assertRaisesRegex(AtomicError, "0.9.0"):
                list(self.client.list(self.key, with_spent=True))
