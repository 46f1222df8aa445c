"""Exact counters, rate limits and locks. Start with `Client` or `AsyncClient`."""

from ._async_client import AsyncClient
from ._bill import Hold
from ._client import Client, Lock, Reservation
from ._errors import AtomicError, ErrorCode
from ._lock import AsyncLock
from ._operations import (
    Add,
    CompareExchange,
    Delete,
    Exchange,
    Expire,
    Get,
    Key,
    Operation,
    Throttle,
)
from ._reservation import AsyncReservation
from ._results import (
    AddResult,
    ChangeResult,
    CompareExchangeResult,
    Counter,
    CounterPage,
    CreateResult,
    Description,
    Holder,
    LookupResult,
    OpenReservation,
    ThrottleResult,
    TransactionResult,
)

__version__ = "0.8.0"

__all__ = [
    "Add",
    "AddResult",
    "AsyncClient",
    "AsyncLock",
    "AsyncReservation",
    "AtomicError",
    "ChangeResult",
    "Client",
    "CompareExchange",
    "CompareExchangeResult",
    "Counter",
    "CounterPage",
    "CreateResult",
    "Delete",
    "Description",
    "ErrorCode",
    "Exchange",
    "Expire",
    "Get",
    "Hold",
    "Holder",
    "Key",
    "Lock",
    "LookupResult",
    "OpenReservation",
    "Operation",
    "Reservation",
    "Throttle",
    "ThrottleResult",
    "TransactionResult",
]
