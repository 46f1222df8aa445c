"""Finds out whether TLS is why a client reaches no server, as client/routing/tls-faults.ts does."""

import math
import time

from ._url import Target

#: One address may be a load balancer in front of members that are changing to TLS.
_FAULTS_IN_A_ROW = 32
#: A fault or a response says nothing about the present after this long.
_RECENT_SECONDS = 3.0


class TlsFaults:
    """Only the scheduler records. Any thread may read `cause`."""

    def __init__(self, targets: tuple[Target, ...]) -> None:
        self._targets = targets
        #: The latest fault of each target, and its time on the monotonic clock.
        self._faults = dict.fromkeys(targets, ("", -math.inf))
        self._in_a_row = 0
        self._recorded_at = self._responded_at = -math.inf

    @property
    def cause(self) -> str | None:
        """A recent fault of an address under all its names, unless a server has responded too."""
        if _is_recent(self._responded_at):
            return None
        others = {each.address for each in self._targets if not _is_recent(self._faults[each][1])}
        faulty = (each for each in self._targets if each.address not in others)
        return next((self._faults[each][0] for each in faulty), None)

    @property
    def is_undecided(self) -> bool:
        """Whether no server has ever responded, and the faults are too few to give up."""
        return self._responded_at == -math.inf and self._in_a_row < _FAULTS_IN_A_ROW

    @property
    def is_hopeless(self) -> bool:
        """Whether no server has ever responded, and TLS keeps failing at every address."""
        is_everywhere = all(_is_recent(at) for _, at in self._faults.values())
        return is_everywhere and self._responded_at == -math.inf and not self.is_undecided

    def record_response(self) -> None:
        self._responded_at = time.monotonic()

    def record(self, target: Target, fault: str | None) -> None:
        """Records a failed connection. `fault` is None if TLS was not its cause."""
        if fault is None:
            self._faults[target] = ("", -math.inf)
            return
        self._in_a_row = self._in_a_row + 1 if _is_recent(self._recorded_at) else 1
        self._recorded_at = time.monotonic()
        self._faults[target] = (fault, self._recorded_at)


def _is_recent(at: float) -> bool:
    return time.monotonic() - at < _RECENT_SECONDS
