"""The operations of `transaction` and `execute`. The client's methods explain their fields."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from typing import Any, ClassVar

from ._arguments import build, checked_length, checked_text, duration, key_fields
from ._errors import AtomicError
from ._generated import atomic_pb2 as pb
from ._results import (
    AddResult,
    ChangeResult,
    CompareExchangeResult,
    DrawResult,
    LookupResult,
    ThrottleResult,
    optional,
    time_in,
)

#: A name of 1 to 512 bytes, or a signed 64-bit ID. "7" and 7 are the same key.
Key = str | int

_SOURCES_MAX = 16


class Operation[Result](ABC):
    """The base class of the operations. Their fields have the names of those in atomic.proto."""

    #: The field of `OperationResult`.
    _case: ClassVar[str]
    _request: ClassVar[Any]

    @abstractmethod
    def _fields(self) -> dict[str, Any]: ...

    def _request_case(self) -> str:
        """The field of `Operation`."""
        return self._case

    def _message(self) -> pb.Operation:
        request = self._fields()
        try:
            return pb.Operation(**{self._request_case(): request})
        except TypeError, ValueError:
            # This is slower, but names the argument.
            build(self._request, **request)
            raise

    def _corrects_rate(self) -> bool:
        """Like a settlement, a refund or a debt is sent even in a known outage."""
        return False

    @abstractmethod
    def _result(self, reply: Any) -> Result: ...


@dataclass(frozen=True)
class _OnKey:
    key: Key
    #: Fields for which the server would take None as its default, or not name the argument.
    _required: ClassVar[tuple[str, ...]] = ()

    def _fields(self) -> dict[str, Any]:
        request = key_fields(self.key)
        for name, value in vars(self).items():
            if value is None:
                if name in self._required:
                    raise AtomicError("invalidArgument", f"{name}: must not be None")
            elif name != "key":
                request[name] = duration(name, value) if name in ("ttl", "period") else value
        return request


def once_of(event_id: object, ttl: timedelta | None) -> pb.Operation:
    """Returns the first operation of an event's transaction."""
    if not ttl:
        message = "once_ttl: say for how long to remember the event, such as timedelta(days=7)"
        raise AtomicError("invalidArgument", message)
    once: Any = {"event_id": checked_text("once", event_id), "ttl": duration("once_ttl", ttl)}
    return pb.Operation(once=once)


def transaction_of(operations: Sequence[Operation[Any]]) -> pb.TransactionRequest:
    """A message for each operation would cost twice as much, but its error names the argument."""
    try:
        fields: Any = [{each._request_case(): each._fields()} for each in operations]
        return pb.TransactionRequest(operations=fields)
    except TypeError, ValueError:
        return pb.TransactionRequest(operations=[each._message() for each in operations])


@dataclass(frozen=True)
class Add(_OnKey, Operation[AddResult]):
    delta: int = 1
    _: KW_ONLY
    min: int | None = None
    max: int | None = None
    ttl: timedelta | None = None
    saturate: bool = False
    _case, _request = "add", pb.AddRequest
    _required = ("delta",)

    def _request_case(self) -> str:
        return "saturating_add" if self.saturate else "add"

    def _result(self, reply: pb.AddResponse) -> AddResult:
        added = optional(reply, "added")
        return AddResult(reply.applied, reply.value, reply.exists, time_in(reply), added)


@dataclass(frozen=True)
class Get(_OnKey, Operation[LookupResult]):
    _case, _request = "get", pb.GetRequest

    def _result(self, reply: pb.GetResponse) -> LookupResult:
        return LookupResult(reply.value, reply.exists, time_in(reply))


@dataclass(frozen=True)
class Exchange(_OnKey, Operation[ChangeResult]):
    value: int
    _: KW_ONLY
    ttl: timedelta | None = None
    if_absent: bool = False
    _case, _request = "exchange", pb.ExchangeRequest
    _required = ("value",)

    def _result(self, reply: pb.ExchangeResponse) -> ChangeResult:
        return ChangeResult(reply.applied, reply.old_value, reply.existed)


@dataclass(frozen=True)
class CompareExchange(_OnKey, Operation[CompareExchangeResult]):
    _: KW_ONLY
    expected_value: int
    new_value: int
    _case, _request = "compare_exchange", pb.CompareExchangeRequest
    _required = ("expected_value", "new_value")

    def _result(self, reply: pb.CompareExchangeResponse) -> CompareExchangeResult:
        return CompareExchangeResult(reply.exchanged, reply.old_value, reply.existed)


@dataclass(frozen=True)
class Delete(_OnKey, Operation[ChangeResult]):
    _: KW_ONLY
    expected_value: int | None = None
    _case, _request = "delete", pb.DeleteRequest

    def _result(self, reply: pb.DeleteResponse) -> ChangeResult:
        return ChangeResult(reply.applied, reply.old_value, reply.existed)


@dataclass(frozen=True)
class Expire(_OnKey, Operation[LookupResult]):
    ttl: timedelta | None
    _case, _request = "expire", pb.ExpireRequest

    def _result(self, reply: pb.ExpireResponse) -> LookupResult:
        return LookupResult(reply.value, reply.exists, time_in(reply))


@dataclass(frozen=True)
class Throttle(_OnKey, Operation[ThrottleResult]):
    _: KW_ONLY
    count: int
    period: timedelta
    cost: int = 1
    burst: int | None = None
    allow_debt: bool = False
    _case, _request = "throttle", pb.ThrottleRequest
    _required = ("count", "period", "cost")

    def _corrects_rate(self) -> bool:
        return self.cost < 0 or bool(self.allow_debt)

    def _result(self, reply: pb.ThrottleResponse) -> ThrottleResult:
        retry_after = time_in(reply, "retry_after")
        reset_after = time_in(reply, "reset_after") or timedelta(0)
        return ThrottleResult(reply.applied, reply.remaining, retry_after, reset_after)


@dataclass(frozen=True)
class Source(_OnKey):
    """A counter from which `draw` takes. It counts up to `max`, down to `min`, or up without bound.

    `ttl` applies only if the source gives something, and has no TTL yet.
    """

    _: KW_ONLY
    min: int | None = None
    max: int | None = None
    ttl: timedelta | None = None


@dataclass(frozen=True)
class Draw(Operation[DrawResult]):
    sources: Sequence[Source]
    amount: int
    _case, _request = "draw", pb.DrawRequest

    def _fields(self) -> dict[str, Any]:
        checked_length("sources", self.sources, _SOURCES_MAX)
        if not all(isinstance(each, Source) for each in self.sources):
            raise AtomicError("invalidArgument", 'sources: use objects such as Source("credits")')
        return {"amount": self.amount, "sources": [each._fields() for each in self.sources]}

    def _result(self, reply: pb.DrawResponse) -> DrawResult:
        return DrawResult(reply.applied, tuple(reply.amounts), tuple(reply.values))
