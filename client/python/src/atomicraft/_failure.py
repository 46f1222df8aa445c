"""Decides what follows a failed attempt, by the rules of common/session/retry.ts."""

import re
from dataclasses import dataclass, replace
from typing import Literal

from grpc import StatusCode

from ._errors import AtomicError, ErrorCode
from ._generated import atomic_pb2 as pb

_STATUSES = {status.value[0]: status for status in StatusCode}
_NO_LEADER = (StatusCode.UNAVAILABLE, StatusCode.UNKNOWN, StatusCode.DEADLINE_EXCEEDED)
_FINAL_REASONS: dict[str, ErrorCode] = {
    "SESSION_EXPIRED": "sessionExpired",
    "UPGRADE_PENDING": "upgradePending",
    "HISTORY_LOST": "historyLost",
    "REQUEST_ID_REUSED": "requestIdReused",
    "ALREADY_COUNTED": "alreadyCounted",
    "RANGE_EXHAUSTED": "rangeExhausted",
    "UNAUTHENTICATED": "unauthenticated",
    "EACCES": "permissionDenied",
    "TOO_MANY_WAITERS": "busy",
    "WINDOW_EXCEEDED": "rejected",
}
_FINAL_STATUSES: dict[StatusCode, ErrorCode] = {
    StatusCode.INVALID_ARGUMENT: "invalidArgument",
    StatusCode.OUT_OF_RANGE: "overflow",
    StatusCode.UNAUTHENTICATED: "unauthenticated",
    StatusCode.PERMISSION_DENIED: "permissionDenied",
}
#: The errors with which a server of 0.8.0 rejects a later operation.
_UNKNOWN_OPERATION = re.compile(r"operations\[\d+\]: (is empty; set one of|the (code|field bits) )")

#: gRPC itself fails a call with this text and UNAUTHENTICATED, before it sends anything.
_WRONG_AUTHORITY = "call host does not match SSL server name"

TlsFault = Literal["plaintext", "expired", "name", "untrusted"]
#: gRPC reports a failed handshake only as text. The first match counts.
_TLS_FAULTS: dict[TlsFault, tuple[str, str]] = {
    "plaintext": (
        "WRONG_VERSION_NUMBER",
        "the server does not use TLS; check the port, or turn TLS on or off on both sides",
    ),
    "expired": (
        "certificate (has expired|is not yet valid)",
        "the certificate has expired or is not yet valid; renew it or its CA, or correct the clock",
    ),
    "name": (
        f"Hostname Verification Check failed|is not in peer certificate|{_WRONG_AUTHORITY}",
        "the certificate lacks the expected name; connect to a name that it has, or give one as "
        "serverNames",
    ),
    "untrusted": (
        "CERTIFICATE_VERIFY_FAILED",
        "the server's certificate is not trusted; use the cluster's current URL with ca-data, or "
        "name a file with its CA in ATOMIC_TLS_CA_FILE",
    ),
}


@dataclass(frozen=True)
class Failure:
    """A failed attempt. `code` is that of the call's error if no later attempt succeeds."""

    code: ErrorCode
    message: str
    reason: str = ""
    is_unknown: bool = False
    is_transient: bool = False
    #: Another member may do better.
    blames_member: bool = False
    #: The attempt has used up its time.
    is_silence: bool = False
    tls_fault: TlsFault | None = None
    #: gRPC or a proxy has reported it, not a member.
    is_of_connection: bool = False
    #: gRPC has established no connection.
    is_unconnected: bool = False

    def error(self, in_doubt: bool = False) -> AtomicError:
        return AtomicError(self.code, self.message, in_doubt, self.reason)


def failure_of_detail(detail: pb.OutcomeDetail) -> Failure:
    """Converts the server's report about a call, or about one operation of a batch."""
    status = _STATUSES.get(detail.status, StatusCode.UNKNOWN)
    reason, message = detail.reason, detail.message.replace(".name or id:", ".key:", 1)
    if detail.outcome != pb.OutcomeDetail.OUTCOME_NOT_PROPOSED:
        return _unknown(message, reason, is_silence=reason == "ETIMEDOUT")
    if reason == "ENOSPC":
        return Failure("memoryFull" if detail.cause == "memoryFull" else "busy", message, reason)
    if _UNKNOWN_OPERATION.match(message):
        message = "a server lacks this operation; upgrade the servers before their clients"
        return Failure("upgradePending", message, reason)
    code = _FINAL_REASONS.get(reason) or _FINAL_STATUSES.get(status)
    if code is not None:
        return Failure(code, message, reason)
    if status in (*_NO_LEADER, StatusCode.RESOURCE_EXHAUSTED, StatusCode.FAILED_PRECONDITION):
        is_local = status in _NO_LEADER or reason in ("EPERM", "ESTALE")
        return Failure("timeout", message, reason, is_transient=True, blames_member=is_local)
    return Failure("rejected", message, reason)


def failure_of_status(status: StatusCode, text: str, address: str, uses_tls: bool) -> Failure:
    """Converts a status without the server's report. It may come from gRPC or from a proxy."""
    is_denial = status in (StatusCode.UNAUTHENTICATED, StatusCode.PERMISSION_DENIED)
    if is_denial and _WRONG_AUTHORITY not in text:
        return Failure(_FINAL_STATUSES[status], text)
    if status == StatusCode.UNIMPLEMENTED:
        message = f"this client needs Atomicraft 0.8.0 or newer; upgrade the server at {address}"
        return Failure("upgradePending", message, is_transient=True, blames_member=True)
    failure = _unknown("", "", is_silence=status == StatusCode.DEADLINE_EXCEEDED)
    failure = replace(failure, is_of_connection=True, is_unconnected="failed to connect" in text)
    for fault, (pattern, cause) in _TLS_FAULTS.items():
        if re.search(pattern, text):
            return replace(failure, message=f"{address}: {cause}", tls_fault=fault)
    suspects = "its TLS settings" if uses_tls else "that the server runs"
    message = f"{address} did not respond; check the address and {suspects} ({text})"
    if "Failed parsing HTTP/2" in text:
        message = f"{address} does not speak gRPC: check the port"
    return replace(failure, message=message)


def _unknown(message: str, reason: str, is_silence: bool) -> Failure:
    return Failure("timeout", message, reason, True, True, True, is_silence)
