"""One caller's request, through all its attempts."""

import time
from typing import Any

from ._scheduler import Pending


class Call(Pending[Any]):
    """Its result is the response to `request`, which must be safe to send twice.

    Args:
        kind: A gRPC method, a field of `SessionCall`, or "operation" for a part of a shared batch.
    """

    #: It is sent even in a known outage.
    keeps_trying = False
    #: It releases something, so it continues while the client closes.
    is_cleanup = False
    has_request_id = False
    #: Set by a caller that no longer waits. The call is then not sent, unless it has been.
    is_abandoned = False
    in_doubt = False
    #: The attempt that is in flight, which may outlast the call.
    attempt: Pending[Any] | None = None
    #: The earliest time on `ElapsedClock` at which the group can have computed the result.
    sent_at = 0.0
    refusals = 0

    def __init__(self, kind: str, request: Any, seconds: float, *, is_write: bool) -> None:
        super().__init__()
        self.kind = kind
        self.request = request
        self.seconds = seconds
        self.deadline = time.monotonic() + seconds
        self.is_write = is_write

    @property
    def may_be_applied(self) -> bool:
        return self.is_write and (self.in_doubt or self.attempt is not None)
