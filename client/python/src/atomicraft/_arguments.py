"""Checks only size and encoding, which could fail a whole batch. The server checks the rest."""

from collections.abc import Callable, Sequence, Sized
from datetime import timedelta
from typing import Any

from ._errors import AtomicError


def checked_text(name: str, text: object, bytes_max: int = 512) -> str:
    if isinstance(text, str) and 0 < len(text) <= bytes_max:
        if text.isascii():
            return text
        encoded = text.encode(errors="replace")
        if len(encoded) <= bytes_max and encoded.decode() == text:
            return text
    raise AtomicError("invalidArgument", f"{name}: use a str with 1 to {bytes_max} bytes of UTF-8")


def key_fields(key: object) -> dict[str, Any]:
    return {"id": key} if isinstance(key, int) else {"name": checked_text("key", key)}


def amounts_of(amounts: int | Sequence[int]) -> Sequence[int]:
    """Python would take bytes and booleans for numbers."""
    each = (amounts,) if type(amounts) is int or not isinstance(amounts, Sequence) else amounts
    if isinstance(each, (bytes, bytearray, memoryview)) or bool in map(type, each):
        raise AtomicError("invalidArgument", "amounts: use integers, not bytes or booleans")
    return each


def checked_time(name: str, time: object) -> timedelta:
    if isinstance(time, timedelta) and time.days >= 0:
        return time
    raise AtomicError("invalidArgument", f"{name}: use a datetime.timedelta that is not negative")


def duration(name: str, time: object) -> dict[str, int]:
    time = checked_time(name, time)
    return {"seconds": time.days * 86_400 + time.seconds, "nanos": time.microseconds * 1_000}


def build[Built](message: Callable[..., Built], /, **fields: Any) -> Built:
    """Reports a value that its protobuf field cannot hold as the caller's error."""
    try:
        return message(**fields)
    except TypeError, ValueError:
        for name, value in fields.items():
            try:
                message(**{name: value})
            except (TypeError, ValueError) as error:
                text = f"{name}: has the wrong type, or does not fit in 64 bits: {error}"
                raise AtomicError("invalidArgument", text) from None
        raise


def checked_length(name: str, items: object, limit: int) -> None:
    if not isinstance(items, Sized) or not 0 < len(items) <= limit:
        given = len(items) if isinstance(items, Sized) else f"{type(items).__name__}, not a list"
        raise AtomicError("invalidArgument", f"{name}: got {given}; give 1 to {limit}")
