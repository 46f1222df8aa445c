"""Exact counters, rate limits and locks. Start with `Client` or `AsyncClient`.

A bound or a rate that rejects a write is no error; the result is then false. More than 65,536
queued calls, or 512 waits for locks, fail with the code `busy`. A release continues in the
background until the group answers, except for a reservation with your own `id` and no `spend`.
`close` and Python's exit wait a second for it. The logger `atomicraft` warns of each lost lock, and
of each settlement that is postponed, dropped, rejected or in doubt.

A wildcard in the URL's `serverNames` works only if the certificate has that wildcard too, as the
operator's does, or if it matches the URL's host.

A client has six threads of its own, and one more once it logs. Callers only queue their calls, and
concurrent calls share a round trip. It also works in these situations:

- After a fork, as in Gunicorn or Celery, the worker may use its parent's client. It gets its own
  session, and neither renews nor releases the parent's locks and reservations. Leave
  GRPC_ENABLE_FORK_SUPPORT unset.
- Under gevent, a call blocks only its greenlet. Up to 32 more threads serve the waits for locks, so
  beyond 30 waiters a free lock can be noticed up to 1.5 s late.
- A signal handler may call the client. If one raises in `with lock`, the lock is released, at the
  latest when its next renewal is due.
- In a destructor, `release` and `close` are queued. Other calls fail with `rejected` if Python is
  exiting, or runs the destructor on one of the client's threads.
- A client that is dropped without `close` gives a ResourceWarning, and closes once it has no lock
  to renew and no release to send.

Under eventlet, calls fail with `invalidArgument`, because gRPC does not work with its patches.
"""

from ._async_client import AsyncClient
from ._bill import Hold
from ._client import Client, Lock, Reservation
from ._errors import AtomicError, ErrorCode
from ._lock import AsyncLock
from ._operations import (
    Add,
    CompareExchange,
    Delete,
    Draw,
    Exchange,
    Expire,
    Get,
    Key,
    Operation,
    Source,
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
    DrawResult,
    Holder,
    LookupResult,
    OpenReservation,
    ThrottleResult,
    TransactionResult,
)

__version__ = "0.9.0"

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
    "Draw",
    "DrawResult",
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
    "Source",
    "Throttle",
    "ThrottleResult",
    "TransactionResult",
]
