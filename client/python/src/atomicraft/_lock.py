"""A lock that waits and renews itself."""

import math
import re
import socket
import weakref
from datetime import timedelta
from functools import cache
from typing import Any, Self

from ._arguments import build, checked_text, checked_time, duration
from ._core import Handle
from ._errors import AtomicError, closed_error
from ._generated import atomic_pb2 as pb
from ._lease import INHERITED, BlockExit, block_of, wait_lost
from ._lock_turn import Turn
from ._process import Process, current_process, new_uuid

_OWNER = re.compile(r"(?!.*:/)\w[\w.:@/-]{0,127}", re.ASCII)


class AsyncLock:
    """One turn at a lock. Use it in `async with`, or call `acquire` and `release`.

    Entering the block raises AtomicError "lockNotGranted" if the wait ends without a grant. Leaving
    it raises "lockLost" if the lock may have had another holder in the meantime.

    Attributes:
        token: Identifies this holder, as OWNER:UUID.
        fence: The fencing number, which is higher than that of every earlier holder; 0 until the
            grant. Let your storage reject a write with a lower number than it has seen.
    """

    def __init__(
        self,
        handle: Handle,
        name: str,
        ttl: timedelta,
        wait: timedelta | None,
        permits: int | None,
        shared: bool,
        owner: str | None,
    ) -> None:
        self._process = current_process()
        owner = _default_owner(self._process) if owner is None else owner
        if not _OWNER.fullmatch(checked_text("owner", owner)):
            rule = 'use up to 128 ASCII letters, digits or _.:@/-, without ":/"'
            raise AtomicError("invalidArgument", f"owner: {rule}, and start with a letter or digit")
        self.name = checked_text("name", name)
        self.token = f"{owner}:{new_uuid()}"
        self.fence = 0
        self._handle = handle
        self._ttl = ttl
        self._wait = math.inf if wait is None else checked_time("wait", wait).total_seconds()
        terms = {"ttl": duration("ttl", ttl), "permits": permits, "shared": shared}
        self._request = build(pb.LockRequest, name=name, token=self.token, **terms)
        self._turn: Turn | None = None

    @property
    def lost(self) -> bool:
        """True before the lock can have expired: after 90 % of the TTL without a renewal.

        Also true if a renewal finds the lock gone, if the client is closed, and in a forked child.
        """
        return self._loss() is not None

    def check(self) -> None:
        """Raises AtomicError "lockLost" if `lost` is true. Call it before each step of the work."""
        if loss := self._loss():
            raise AtomicError("lockLost", f"the lock {self.name!r} {loss}", True)

    async def wait_lost(self, timeout: timedelta | None = None) -> bool:
        """Waits until the lock is lost or released, or for `timeout`, and returns `lost`."""
        if self._turn is None or self._turn.lease is None:
            return self.lost
        return await wait_lost(self._handle, self._turn.lease, timeout)

    async def acquire(self) -> bool:
        """Returns False if the wait ends without a grant. The wait outlasts outages."""
        return await self._acquire(None)

    async def release(self) -> bool:
        """Returns False if the lock was not held throughout.

        It is idempotent. It waits for at most the client's timeout, and continues in the background
        after that or after a cancellation.
        """
        turn = self._turn
        if turn is None or turn.lease is None or self._process != current_process():
            return False
        turn.end()
        await self._handle.wait(turn.core, turn.released, self._handle.timeout)
        return not self.lost

    async def __aenter__(self) -> Self:
        await self._enter(block_of(self))
        return self

    @BlockExit
    async def __aexit__(self, error_type: object, *_: object) -> None:
        await self._exit(error_type)

    async def _enter(self, block: weakref.ref[Any]) -> None:
        if not await self._acquire(block):
            remedy = "wait longer or try again later"
            message = f"the lock {self.name!r} was not granted in time; {remedy}"
            raise AtomicError("lockNotGranted", message)

    async def _exit(self, error_type: object) -> None:
        await self.release()
        if error_type is None and self._process == current_process():
            self.check()

    async def _acquire(self, block: weakref.ref[Any] | None) -> bool:
        if self._turn is not None or self._process != current_process():
            message = "a lock object serves one turn in one process; call `lock` again"
            raise AtomicError("invalidArgument", message)
        core = self._handle.core()
        turn = self._turn = Turn(core, self._request, self._ttl, self._wait, block)
        try:
            is_try = self.name not in core.waiters
            core.spawn(turn.run(), can_wait=core.writes.is_busy if is_try else bool)
            if not await self._handle.wait(core, turn.granted):
                raise closed_error()
            self.fence = turn.granted.result() or 0
            return turn.lease is not None
        except BaseException:
            turn.end()
            if turn.is_refused:
                self._turn = None
            raise

    def _loss(self) -> str | None:
        if self._process != current_process():
            return INHERITED
        return None if self._turn is None or self._turn.lease is None else self._turn.lease.loss


@cache
def _default_owner(process: Process) -> str:
    host = re.sub(r"^\W|[^\w.-]", "_", socket.gethostname()[:100], flags=re.ASCII)
    return f"{host or 'unknown'}:{process[0]}"
