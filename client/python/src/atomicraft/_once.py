"""Counts an event once, with a marker key that is the first operation of a transaction."""

import base64
import hashlib
from collections.abc import Sequence
from datetime import timedelta
from typing import Any

from ._arguments import checked_text, checked_time
from ._errors import AtomicError
from ._operations import Exchange, Operation


def marker_of(
    once: object, ttl: timedelta | None, operations: Sequence[Operation[Any]]
) -> Exchange:
    """All clients derive the same key. The operations' keys must be valid."""
    if not ttl:
        message = "once_ttl: say for how long to remember the event, such as timedelta(days=7)"
        raise AtomicError("invalidArgument", message)
    keys = {each.key if isinstance(each.key, str) else f"{each.key:d}" for each in operations}
    digest = hashlib.sha256()
    for part in (checked_text("once", once).encode(), *sorted(key.encode() for key in keys)):
        digest.update(len(part).to_bytes(4) + part)
    name = base64.urlsafe_b64encode(digest.digest()[:16]).decode().rstrip("=")
    return Exchange(f"once:{name}", 1, ttl=checked_time("once_ttl", ttl), if_absent=True)
