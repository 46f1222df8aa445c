"""Finds a member that serves, and decides which calls get another attempt."""

import math
import random
import time
from dataclasses import replace
from typing import Any

from ._call import Call
from ._errors import AtomicError, closed_error
from ._failure import Failure
from ._generated import atomic_pb2 as pb
from ._link import PATIENCE_SECONDS_MAX, Link
from ._origin import Origin
from ._scheduler import Pending, Pool, Scheduler, until
from ._target_turns import TargetTurns
from ._tls_faults import TlsFaults
from ._url import Target, Url

#: Under gevent, this many threads make the calls that do not share a message.
POOL_THREADS = 32
BACKOFF_SECONDS_MAX = 0.25
_BACKOFF_SECONDS_FIRST = 0.002
#: A member that is silent for this long is left. The time grows, because the group may be slow.
_PATIENCE_SECONDS = 2.0
#: For DNS, the handshake and the first read. The client tries other members meanwhile.
_CONNECT_SECONDS = 16.0
#: A lone address may be a load balancer, so this many connections to it may be under way.
_LONE_DIALS_MAX = 4
#: A shorter time without a leader may be an ordinary failover.
_OUTAGE_SECONDS_MIN = 5.0
#: The client keeps connecting for this long after its latest call, to see how long an outage lasts.
_PROBING_SECONDS = 30.0
#: A rejection takes this long, so that a caller's retry loop does not spin.
_REJECTION_SECONDS = 0.01
#: Between checks of whether an address requires TLS, which could else take every other turn of a
#: load balancer.
_CHECK_PAUSE_SECONDS = 1.0
_PROBE = pb.SessionCallsRequest(calls=[{"batch": {"operations": [{"get": {"id": 0}}]}}])
_SILENCE = Failure("timeout", "the group is slow or unreachable", is_transient=True)
_CUT_OFF_REMEDY = "; connect to another member"


class Pace:
    """The delay between attempts, and the time for each."""

    def __init__(self) -> None:
        self.patience = _PATIENCE_SECONDS
        self._backoff = _BACKOFF_SECONDS_FIRST

    def reset_delay(self) -> None:
        self._backoff = _BACKOFF_SECONDS_FIRST

    def delay_after(self, failure: Failure) -> float:
        if failure.is_silence:
            self.patience = min(self.patience * 1.5, PATIENCE_SECONDS_MAX)
        backoff, self._backoff = self._backoff, min(self._backoff * 2, BACKOFF_SECONDS_MAX)
        return backoff * random.uniform(0.5, 1)


class Transport:
    """The connection of a client in one process."""

    def __init__(self, url: Url, origin: Origin) -> None:
        self.scheduler = Scheduler()
        self.origin = origin
        self.has_connected = False
        #: Ends all calls but the cleanups.
        self.closing: Pending[None] = Pending()
        self.link: Link | None = None
        self._url = url
        self._pool = Pool(self.scheduler, POOL_THREADS)
        self._links: list[Link] = []
        self._targets = TargetTurns(url.targets)
        #: All calls share one dialer, or each of them would open a connection in turn.
        self._is_dialing = False
        self._dial_pace = Pace()
        self._dial_at = 0.0
        self._dialed: Pending[Failure | None] = Pending()
        self._probed_at = 0.0
        self._wanted_at = 0.0
        self._outage_since = math.inf
        self._last_failure = _SILENCE
        self._tls_faults = TlsFaults(url.targets)
        self._next_check_at: dict[Target, float] = {}
        self._is_closed = False

    def connection(self) -> Link | Pending[Failure | None]:
        """Returns the link in use, or else the next result of connecting."""
        if self.link is not None and not self.link.is_left:
            return self.link
        self._wanted_at = time.monotonic()
        if not self._is_dialing and not self._is_closed:
            self._is_dialing = True
            self.scheduler.spawn(self._dial())
        return self._dialed

    def rejects(self, call: Call) -> bool:
        """Fails a new call that would probably wait in vain. Any thread may ask."""
        if self._outage_since == math.inf or call.keeps_trying:
            return False
        now = self._wanted_at = time.monotonic()
        if (seconds := now - self._outage_since) <= max(call.seconds, _OUTAGE_SECONDS_MIN):
            return False
        text = (
            f"the call was not sent, because the client has reached no leader for {seconds:.0f} s"
        )
        if call.has_request_id:
            text += "; an earlier call with this request ID may have been applied"
        error = self.timeout_error(f"{text}; the last failure was", may_be_applied=False)

        async def reject() -> None:
            await until(self.closing, seconds=_REJECTION_SECONDS)
            call.finish(error)

        self.scheduler.spawn(reject())
        return True

    def has_ended(self, call: Call) -> bool:
        """Fails the call if the client is closed, its time is up or its caller has left."""
        if call.is_done:
            return True
        if self._is_closed or (self.closing.is_done and not call.is_cleanup):
            call.finish(closed_error(call.may_be_applied))
        elif call.is_abandoned or time.monotonic() >= call.deadline:
            call.finish(self.timeout_error("the call has timed out", call.may_be_applied))
        return call.is_done

    def record_failure(self, call: Call, failure: Failure) -> None:
        """Fails the call, unless another attempt may succeed."""
        call.in_doubt |= failure.is_unknown
        # A call waits for a full disk, but the table of request IDs frees space too slowly.
        if (failure.code, failure.reason) == ("busy", "ENOSPC") and not call.has_request_id:
            failure = replace(failure, code="timeout", is_transient=True)
        # A load balancer may lead to another member each time, so an address gets three tries.
        is_refusal = failure.code != "timeout" and call.deadline != math.inf
        call.refusals = call.refusals + 1 if is_refusal else 0
        if not failure.is_transient or call.refusals >= 3 * self._targets.address_count:
            call.finish(failure.error(call.may_be_applied))
        else:
            self._last_failure = failure

    def record_success(self) -> None:
        if self._last_failure is not _SILENCE:
            self._last_failure, self._dial_pace = _SILENCE, Pace()

    async def repeat(self, call: Call, wait_until: float = 0.0) -> None:
        """Sends a call that has a gRPC method of its own, until it has ended.

        Args:
            wait_until: For Lock, the monotonic time until which the server may hold an attempt.
        """
        pace = Pace()
        while not self.has_ended(call):
            link = self.connection()
            if isinstance(link, Pending):
                if failure := await self.result_during(call, link):
                    self.record_failure(call, failure)
                continue
            wait = max(wait_until - time.monotonic(), 0)
            if call.kind == "Lock":
                call.request.wait.FromMilliseconds(math.ceil(wait * 1_000))
            is_idle = wait == 0 and self.scheduler.jobs_running == 0
            call.sent_at = self.scheduler.clock.now()
            seconds = wait + pace.patience
            call.attempt = link.send(call.kind, call.request, seconds, takes_worker=is_idle)
            outcome = await self.result_during(call, call.attempt)
            if outcome is None:
                return
            call.attempt = None
            if isinstance(outcome, Failure):
                self.record_failure(call, outcome)
                await until(call, self.closing, seconds=pace.delay_after(outcome))
            else:
                self.record_success()
                call.finish(outcome)

    def leave_if_silent(self, seconds: float) -> None:
        """Moves all calls on to another member, for one that cannot wait for their timeouts."""
        since = time.monotonic() - seconds
        for link in self._links:
            if link.heard_at is not None and link.heard_at < since:
                link.close()
        if self._is_dialing and self._probed_at < since:
            self._report(None)

    def close(self) -> None:
        self._is_closed = True
        self._report(None)
        for link in self._links:
            link.close()
        self._pool.stop()

    async def result_during(self, call: Call, event: Pending[Any]) -> Any:
        """Returns None if the call ends first."""
        while not event.is_done and not self.has_ended(call):
            await until(event, call, self.closing, seconds=call.deadline - time.monotonic())
        return event.outcome if event.is_done else None

    async def _dial(self) -> None:
        """A connection starts with a read, so that a member that is down puts no write in doubt."""
        if self.link is not None:
            # The slower a member was, the wider its clients spread their next connections.
            spread = random.uniform(0, min(self.link.usual_seconds, _PATIENCE_SECONDS))
            self._dial_at = max(self._dial_at, time.monotonic() + spread)
        while not self._is_closed and (self.link is None or self.link.is_left):
            now = time.monotonic()
            if now > self._wanted_at + _PROBING_SECONDS:
                self._report(None)
                break
            if now < self._dial_at:
                await until(seconds=self._dial_at - now)
                continue
            dialed = self._dialed
            if not self._must_await_dials(now):
                self._probed_at, self._dial_at = now, now + self._dial_pace.delay_after(_SILENCE)
                self.scheduler.spawn(self._probe(self._targets.next()))
            await until(dialed, seconds=_PATIENCE_SECONDS)
            if not dialed.is_done:
                self._outage_since = min(self._outage_since, now)
                self._report(None)
        self._is_dialing, self._outage_since = False, math.inf

    def _must_await_dials(self, now: float) -> bool:
        """Whether it is too early for another connection, as there is one under way per address."""
        # They may all go to one frozen member, so any address that responds gets its turn.
        if self._targets.responsive:
            return False
        dials = sum(link.heard_at is None and not link.is_left for link in self._links)
        addresses = self._targets.address_count
        is_recent = now - self._probed_at < _PATIENCE_SECONDS * random.uniform(2, 4)
        return is_recent and dials >= (_LONE_DIALS_MAX if addresses == 1 else addresses)

    async def _probe(self, target: Target) -> None:
        try:
            link = Link(self._url, target, self.origin, self.scheduler, self._pool)
        except AtomicError as error:
            # A CA file that has worked before may be missing only while it is rotated.
            code = "timeout" if self.has_connected else error.code
            return self._report(Failure(code, error.message, is_transient=self.has_connected))
        self._links = [*(each for each in self._links if not each.is_closed), link]
        probe = link.send("SessionCalls", _PROBE, _CONNECT_SECONDS, takes_worker=True)
        await until(probe)
        if not (isinstance(probe.outcome, Failure) and probe.outcome.is_of_connection):
            self._tls_faults.record_response()
            self._targets.record_response(target)
        elif self._url.uses_tls:
            self._record_tls(target, probe.outcome.tls_fault and probe.outcome.message)
        elif probe.outcome.is_unconnected:
            self.scheduler.spawn(self._check_for_tls(target))
        if self._is_closed or (self.link is not None and not self.link.is_left):
            link.close()
        elif isinstance(failure := probe.outcome, Failure) and link.is_left:
            is_outage = failure.code == "timeout"
            self._outage_since = (
                min(self._outage_since, time.monotonic()) if is_outage else math.inf
            )
            self._last_failure = failure
            self._report(replace(failure, is_unknown=False))
        else:
            self.link, self.has_connected, self._outage_since = link, True, math.inf
            for other in self._links:
                if other.heard_at is None:
                    other.close()
            self._report(None)

    async def _check_for_tls(self, target: Target) -> None:
        """A server that requires TLS closes a connection just as a proxy without a server does."""
        if self._is_closed or time.monotonic() < self._next_check_at.get(target, 0):
            return
        self._next_check_at[target] = math.inf
        url = replace(self._url, uses_tls=True, authorization=None)
        link = Link(url, target, Origin(), self.scheduler, self._pool)
        self._links.append(link)
        check = link.send("SessionCalls", _PROBE, _PATIENCE_SECONDS)
        await until(check)
        link.close()
        has_tls = True
        if isinstance(failure := check.outcome, Failure) and failure.is_of_connection:
            has_tls = failure.tls_fault not in (None, "plaintext")
        cause = "the server requires TLS; use a URL with atomicrafts:// and the cluster's CA"
        self._record_tls(target, f"{target.address}: {cause}" if has_tls else None)
        pause = 0 if has_tls and self._tls_faults.is_undecided else _CHECK_PAUSE_SECONDS
        self._next_check_at[target] = time.monotonic() + pause

    def _record_tls(self, target: Target, fault: str | None) -> None:
        self._tls_faults.record(target, fault)
        if fault is not None and self._tls_faults.is_hopeless:
            self._report(Failure("tlsFailed", self._tls_faults.cause or fault))
        elif fault is not None and self._tls_faults.is_undecided:
            self._dial_pace.reset_delay()

    def _report(self, failure: Failure | None) -> None:
        dialed, self._dialed = self._dialed, Pending()
        dialed.finish(failure)

    def timeout_error(self, text: str, may_be_applied: bool) -> AtomicError:
        if tls_fault := self._tls_faults.cause:
            return AtomicError("tlsFailed", tls_fault, may_be_applied)
        last = self._last_failure
        has_choice = self._targets.address_count > 1
        cause = last.message.removesuffix(_CUT_OFF_REMEDY) if has_choice else last.message
        return AtomicError(last.code, f"{text}: {cause}", may_be_applied, last.reason)
