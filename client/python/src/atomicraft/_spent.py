"""Finds the part of each listed counter that no reservation holds."""

import time
from collections.abc import Sequence
from dataclasses import replace

from ._call import Call
from ._core import Handle
from ._errors import AtomicError
from ._generated import atomic_pb2 as pb
from ._results import Counter, time_in

_DESCRIBES_MAX = 5


async def counters_with_spent(
    handle: Handle, counters: list[Counter], listed: Sequence[pb.Counter], deadline: float
) -> list[Counter]:
    """Describes only the counters that have holds, and omits those that are gone by then."""
    if not all(each.HasField("has_holds") for each in listed if each.kind == "counter"):
        message = "with_spent needs Atomicraft 0.8.0 or newer on all members; finish the upgrade"
        raise AtomicError("upgradePending", message)
    found = {
        each.name: replace(each, spent=each.value) if each.kind in ("counter", "sequence") else each
        for each in counters
    }
    names = [each.name for each in listed if each.kind == "counter" and each.has_holds]
    core = handle.core()
    # The server omits the held amount if a write interrupts its search of many reservations.
    for _ in range(_DESCRIBES_MAX):
        seconds = deadline - time.monotonic()
        requests = [pb.DescribeRequest(name=name) for name in names]
        calls = [core.query(Call("Describe", each, seconds, is_write=False)) for each in requests]
        names = []
        for call in calls:
            name, reply = call.request.name, await handle.result(core, call)
            if reply.kind != "counter":
                found.pop(name, None)
            elif reply.HasField("held"):
                spent = reply.value - reply.held
                found[name] = Counter(name, reply.kind, reply.value, time_in(reply), spent)
            else:
                names.append(name)
        if not names:
            return list(found.values())
    cause = f"the amount that is held on {names[0]!r} changes too fast to be read"
    raise AtomicError("busy", f"{cause}; try again when it has fewer reservations")
