"""Sends the usage of open reservations to the group, so that it outlives the process."""

import math
import time
from collections.abc import Callable, Iterator

from ._call import Call
from ._errors import AtomicError, cause_of
from ._generated import atomic_pb2 as pb
from ._lane import MESSAGE_NUMBERS_MAX, Lane
from ._scheduler import Action, Pending, until
from ._transport import Transport

type Amounts = tuple[int, ...]

#: Usage waits this long for its settlement, so that a short request needs no report.
_DELAY_SECONDS = 1.0
_CHECK_SECONDS = 0.2
#: A group that rejects reports, for example in an older data format, will do so for a while.
_PAUSE_SECONDS = 10.0


class Usage:
    """What a holder has spent on each key of a reservation, and how much the group has recorded."""

    def __init__(self, id: str, keys: int, on_gone: Action) -> None:
        """`on_gone` runs in the core if a report finds the reservation expired or ended."""
        self.id = id
        self.totals: Amounts = (0,) * keys
        #: The totals that the group has confirmed.
        self.recorded = self.totals
        #: The most that the group can have recorded. A late charge adds only what exceeds it.
        self.assumed = self.totals
        #: Happens when the latest report has ended.
        self.reported: Pending[None] | None = None
        #: When the oldest amount that no report has was spent, or None if it is due at once.
        self._unreported_since: float | None = None
        self._assumed_before_report = self.totals
        #: The group has answered that it records nothing more for this reservation.
        self._is_final = False
        self._on_gone = on_gone

    def mark_unreported(self) -> None:
        """Any thread may call this, before it raises `totals`."""
        if self._unreported_since is None:
            self._unreported_since = time.monotonic()

    def is_unreported_at(self, due: float) -> bool:
        is_old = self._unreported_since is None or self._unreported_since <= due
        return is_old and not self._is_final and self.totals != self.recorded

    def report_again(self) -> None:
        """A recovery can lose reports that the group had confirmed."""
        self.recorded, self._unreported_since = (0,) * len(self.totals), None

    def begin_report(self, reported: Pending[None]) -> Amounts:
        """Returns the totals for a report. Until its result arrives, they may be recorded."""
        self._unreported_since, self.reported = None, reported
        self._assumed_before_report, self.assumed = self.assumed, self.totals
        return self.assumed

    def fail_report(self, error: AtomicError) -> None:
        # A group in an older format has recorded no attempt, not even one that has lost its reply.
        if error.reason == "UPGRADE_PENDING":
            self.end_report(pb.ReportUsageResponse.RESULT_NOT_RECORDED)
        elif not error.may_be_applied:
            self.assumed = self._assumed_before_report

    def end_report(self, result: int) -> None:
        match result:
            case pb.ReportUsageResponse.RESULT_RECORDED:
                self.recorded = self.assumed
            case pb.ReportUsageResponse.RESULT_GONE:
                self.assumed, self._is_final = self._assumed_before_report, True
                self._on_gone()
            case _:
                # The reservation has no room for usage, so no earlier report was recorded either.
                self.assumed, self._is_final = self.recorded, True


class UsageReporter:
    """Has one report in flight at a time, which the lane resends until the group answers."""

    def __init__(self, transport: Transport, lane: Lane, warn: Callable[[str], object]) -> None:
        self._transport = transport
        self._lane = lane
        self._warn = warn
        self._open: dict[Usage, None] = {}
        self._epoch = transport.origin.epoch
        self._is_running = False
        self._has_warned = False

    def add(self, usage: Usage) -> None:
        """Any thread may call this."""
        self._open[usage] = None
        if not self._is_running:
            self._transport.scheduler.spawn(self._run())

    def remove(self, usage: Usage) -> None:
        """Any thread may call this when the settlement begins, which replaces further reports."""
        self._open.pop(usage, None)

    async def _run(self) -> None:
        closing, seconds = self._transport.closing, _CHECK_SECONDS
        # A caller that has seen the flag set has already added its usage.
        while not self._is_running and self._open and not closing.is_done:
            self._is_running = True
            await until(closing, seconds=seconds)
            seconds = _CHECK_SECONDS
            try:
                for usages in self._due_usages():
                    await self._report(usages)
            except AtomicError as error:
                seconds = self._pause_after(error)
            self._is_running = False

    def _due_usages(self) -> Iterator[list[Usage]]:
        """Generates the contents of the next reports, without what was settled meanwhile."""
        candidates, due = list(self._open), time.monotonic() - _DELAY_SECONDS
        if self._epoch != self._transport.origin.epoch:
            self._epoch = self._transport.origin.epoch
            for usage in candidates:
                usage.report_again()
        usages: list[Usage] = []
        numbers = 0
        for usage in candidates:
            if numbers + 1 + len(usage.totals) > MESSAGE_NUMBERS_MAX:
                yield usages
                usages, numbers = [], 0
            if usage in self._open and usage.is_unreported_at(due):
                usages.append(usage)
                numbers += 1 + len(usage.totals)
        if usages:
            yield usages

    async def _report(self, usages: list[Usage]) -> None:
        request = pb.ReportUsageRequest()
        reported: Pending[None] = Pending()
        for usage in usages:
            request.usages.add(reservation_id=usage.id, totals=usage.begin_report(reported))
        call = Call("report_usage", request, math.inf, is_write=True)
        # A late charge waits for its result, also while the client closes.
        call.keeps_trying = call.is_cleanup = True
        try:
            await until(self._lane.submit(call))
            for usage, result in zip(usages, call.result().results, strict=True):
                usage.end_report(result)
        except AtomicError as error:
            for usage in usages:
                usage.fail_report(error)
            raise
        finally:
            reported.finish(None)

    def _pause_after(self, error: AtomicError) -> float:
        """Returns the seconds until the next report."""
        # The next report starts a new session, and settlements give their own warnings on `close`.
        if error.code in ("sessionExpired", "closed"):
            return _CHECK_SECONDS
        if not self._has_warned:
            self._has_warned = True
            self._warn(
                "a report of usage has failed, so a process that dies may lose what it has not "
                "settled (servers record usage from version 0.9.0 and data format 9 on): "
                + cause_of(error)
            )
        return _PAUSE_SECONDS
