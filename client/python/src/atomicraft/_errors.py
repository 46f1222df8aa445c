"""The error of every failed call."""

import re
from typing import Literal

ErrorCode = Literal[
    "invalidArgument", "unauthenticated", "permissionDenied", "timeout", "overflow", "memoryFull",
    "rangeExhausted", "requestIdReused", "alreadyCounted", "upgradePending", "busy",
    "sessionExpired", "lineageMismatch", "historyLost", "lockNotGranted", "lockLost",
    "reservationLost", "tlsFailed", "rejected", "closed",
]  # fmt: skip


class AtomicError(Exception):
    """A failed call. Branch on `code` and `may_be_applied`, not on the message.

    Attributes:
        code: The cause, with the same names as in the JavaScript client.
        may_be_applied: If false, the call had no effect and is safe to repeat. If true, the write
            may have been applied, or may be applied later.
        reason: The server's name for the cause, such as "EBUSY", or "" if it gave none.
    """

    def __init__(
        self, code: ErrorCode, message: str, may_be_applied: bool = False, reason: str = ""
    ) -> None:
        # Task queues rebuild an exception from these arguments.
        super().__init__(code, message, may_be_applied, reason)
        self.code = code
        self.message = message
        self.may_be_applied = may_be_applied
        self.reason = reason

    def __str__(self) -> str:
        return self.message + (" (it may have been applied)" if self._is_write_in_doubt else "")

    @property
    def _is_write_in_doubt(self) -> bool:
        return self.may_be_applied and self.code != "lockLost"


def closed_error(may_be_applied: bool = False) -> AtomicError:
    return AtomicError("closed", "the client was closed; create a new one", may_be_applied)


def cause_of(error: AtomicError) -> str:
    """For a log, whose reader has not made the call."""
    return "the client was closed" if error.code == "closed" else without_position(error.message)


def without_position(message: str) -> str:
    """A position means nothing to a caller who has not listed the operations."""
    return re.sub(r"^operations\[\d+\]\.", "", message)


def busy_error(limit: int, what: str) -> AtomicError:
    return AtomicError("busy", f"{limit} {what} are waiting; make fewer concurrent calls")
