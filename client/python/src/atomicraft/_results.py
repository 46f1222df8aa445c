"""The results of calls. A `ttl` is the remaining time, or None if the key does not expire."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from ._errors import AtomicError
from ._generated import atomic_pb2 as pb


@dataclass(frozen=True)
class _Conditional:
    #: False if a bound or a condition failed, so nothing changed. Also the result's truth value.
    applied: bool

    def __bool__(self) -> bool:
        return self.applied


@dataclass(frozen=True)
class AddResult(_Conditional):
    """The state after the call. `added` is set only with `saturate`."""

    #: Like `exists`, it is None only for a duplicate, so callers without `once` need no check.
    value: int | Any
    exists: bool | Any
    ttl: timedelta | None
    added: int | None
    #: The event of `once` was counted before, so nothing has changed and there are no values.
    duplicate: bool = False


@dataclass(frozen=True)
class DrawResult(_Conditional):
    """What each source has given, and its value afterwards."""

    amounts: tuple[int, ...]
    values: tuple[int, ...]
    #: The event of `once` was counted before, so nothing has changed and the tuples are empty.
    duplicate: bool = False


@dataclass(frozen=True)
class LookupResult:
    """The state of a key. An absent key has the value 0."""

    value: int
    exists: bool
    ttl: timedelta | None


@dataclass(frozen=True)
class ChangeResult(_Conditional):
    """The state before an exchange or a delete."""

    old_value: int
    existed: bool


@dataclass(frozen=True)
class CreateResult:
    """`value` is the value after the call. The result is true if the key was created."""

    created: bool
    value: int

    def __bool__(self) -> bool:
        return self.created


@dataclass(frozen=True)
class CompareExchangeResult:
    """The state before the call. The result is true if the new value was stored."""

    exchanged: bool
    old_value: int
    existed: bool

    def __bool__(self) -> bool:
        return self.exchanged


@dataclass(frozen=True)
class ThrottleResult(_Conditional):
    """`retry_after` is None if the cost exceeds the burst. The bucket is full at `reset_after`."""

    remaining: int
    retry_after: timedelta | None
    reset_after: timedelta


@dataclass(frozen=True)
class TransactionResult(_Conditional):
    """One result for each operation. `failed_index` is that of the one whose condition failed."""

    failed_index: int | None
    results: tuple[
        AddResult
        | DrawResult
        | LookupResult
        | ChangeResult
        | CompareExchangeResult
        | ThrottleResult,
        ...,
    ]
    #: The event of `once` was counted before, so nothing has changed and there are no results.
    duplicate: bool = False


@dataclass(frozen=True)
class Counter:
    """A listed key. `value` is None for a text or a hash. `kind` is as in `Description`."""

    name: str
    kind: str
    value: int | None
    ttl: timedelta | None
    #: Only with `with_spent`, and for a counter or a sequence: the value without the held amounts.
    spent: int | None = None


def counter_of(listed: pb.Counter, with_spent: bool) -> Counter:
    """Raises AtomicError "upgradePending" if `spent` is wanted, and the server has omitted it."""
    spent = optional(listed, "spent") if with_spent else None
    if with_spent and spent is None and listed.kind in ("counter", "sequence"):
        message = "with_spent: a server does not report spent amounts; upgrade all servers to 0.9.0"
        raise AtomicError("upgradePending", message)
    return Counter(listed.name, listed.kind, optional(listed, "value"), time_in(listed), spent)


@dataclass(frozen=True)
class CounterPage:
    """A page may be empty even if more follow. `next_page_token` is None on the last one."""

    counters: tuple[Counter, ...]
    next_page_token: str | None


@dataclass(frozen=True)
class Holder:
    """A reservation on a key, or with `fence` a holder of a lock."""

    id: str
    amount: int
    ttl: timedelta | None
    fence: int | None


@dataclass(frozen=True)
class Description:
    """`kind` is "counter", "rate", "lock", "sequence", "text", "hash" or "none"."""

    kind: str
    value: int | None
    ttl: timedelta | None
    text: bytes | None
    fields: dict[bytes, bytes]
    #: The tokens of a rate that have not returned yet.
    used_tokens: int | None
    #: The part of the value that reservations hold.
    held: int | None
    holder_count: int
    waiter_count: int
    #: At most 20 holders, and the tokens of the first 20 waiters.
    holders: tuple[Holder, ...]
    waiters: tuple[str, ...]


@dataclass(frozen=True)
class OpenReservation:
    """A listed reservation, or with `fence` a held lock. `holds` has the amount for each key."""

    id: str
    ttl: timedelta | None
    keep_on_expiry: bool
    holds: tuple[tuple[str, int], ...]
    fence: int | None


def optional(message: Any, field: str) -> Any:
    return getattr(message, field) if message.HasField(field) else None


def time_in(message: Any, field: str = "ttl") -> timedelta | None:
    if not message.HasField(field):
        return None
    time = getattr(message, field)
    return timedelta(0, time.seconds, time.nanos // 1_000)
