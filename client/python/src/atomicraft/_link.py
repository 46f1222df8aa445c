"""One connection to one address."""

import codecs
import math
import time
import uuid
from functools import partial
from typing import Any

import grpc
from google.protobuf.message import DecodeError, Message

from ._errors import AtomicError
from ._failure import Failure, failure_of_detail, failure_of_status
from ._generated import atomic_pb2 as pb
from ._origin import Origin
from ._process import serves_futures, uses_gevent
from ._scheduler import Pending, Pool, Scheduler
from ._url import Target, Url

_OPTIONS = (
    # gRPC's own retries would hide that an earlier attempt may have been applied.
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    ("grpc.service_config", '{"loadBalancingConfig":[{"pick_first":{"shuffleAddressList":true}}]}'),
)
#: A member that is slow may be silent for this many times as long as its responses take, up to a
#: limit. Leaving it would add a handshake to the group's load.
_SLOWNESS_FACTOR = 4
PATIENCE_SECONDS_MAX = 8.0


def trusted_cas(url: Url) -> bytes | None:
    """Returns PEM, or None for gRPC's own CAs. Reads the file anew, as it may have been rotated."""
    if url.ca_file is None:
        return url.ca_pem
    try:
        # A byte-order mark would hide the certificate that follows it.
        return url.ca_file.read_bytes().replace(codecs.BOM_UTF8, b"")
    except OSError as error:
        message = (
            f"the CA file of the URL or of ATOMIC_TLS_CA_FILE cannot be read: {error.strerror}"
        )
        raise AtomicError("invalidArgument", message) from None


class Link:
    """Uses gRPC's threaded API, because grpc.aio does not survive a fork or serve several loops.

    gevent patches the lock of a channel, and real threads that contend for it can hang. So under
    gevent each attempt has a channel to itself, and the channels share the connection.
    """

    def __init__(
        self, url: Url, target: Target, origin: Origin, scheduler: Scheduler, pool: Pool
    ) -> None:
        #: Set once the member has failed. The connection closes after its last attempt.
        self.is_left = False
        self.is_closed = False
        #: When the member has last responded, on the monotonic clock.
        self.heard_at: float | None = None
        #: The duration of the faster of the latest two responses, because one that has waited for
        #: an election does not make a member slow.
        self.usual_seconds = 0.0
        self._latest_seconds = math.inf
        self._url = url
        self._address = target.address
        self._origin = origin
        self._scheduler = scheduler
        self._pool = pool
        self._login = [("authorization", url.authorization)] if url.authorization else []
        self._attempts: set[Pending[Any]] = set()
        self._is_green = uses_gevent()
        # Another link's subchannel would keep its connection and its growing reconnection delay.
        local = ("grpc.use_local_subchannel_pool", int(not self._is_green))
        options = [*_OPTIONS, local, ("atomicraft.link", uuid.uuid4().hex)]
        if target.server_name is not None:
            options.append(("grpc.ssl_target_name_override", target.server_name))
        if target.further_name is not None:
            # gRPC compares this with the certificate before each call, but only if it has a port.
            port = target.address.rpartition(":")[2]
            options.append(("grpc.default_authority", f"{target.further_name}:{port}"))
        name = f"dns:///{target.address}"
        if url.uses_tls:
            credentials = grpc.ssl_channel_credentials(trusted_cas(url))
            self._new_channel = partial(grpc.secure_channel, name, credentials, options)
        else:
            self._new_channel = partial(grpc.insecure_channel, name, options)
        self._channels = [self._new_channel()]

    def send(
        self, method: str, request: Message, seconds: float, *, takes_worker: bool = False
    ) -> Pending[Any]:
        """Starts an attempt, whose result is the response or a Failure.

        It runs on if its caller gives up, and so exposes a frozen member. A worker makes the call
        at the lowest cost, but there are only a few.
        """
        self._origin.calls += 1
        number = self._origin.calls
        channel = self._channels.pop() if self._channels else self._new_channel()
        if not self._is_green:
            self._channels.append(channel)
        result: Pending[Any] = Pending()
        self._attempts.add(result)
        sent_at = time.monotonic()
        seconds = max(seconds, min(_SLOWNESS_FACTOR * self.usual_seconds, PATIENCE_SECONDS_MAX))

        def finish(call: Any) -> None:
            if self.is_closed:
                return channel.close()
            if self._is_green:
                self._channels.append(channel)
            outcome = self._outcome_of(call, number)
            # A wait for a lock is slow at any member.
            if isinstance(outcome, bytes) and method != "Lock":
                took = time.monotonic() - sent_at
                self.usual_seconds, self._latest_seconds = min(took, self._latest_seconds), took
            self._finish(result, method, outcome)

        stub: Any = channel.unary_unary(f"/atomic.v1.AtomicService/{method}")
        data = request.SerializeToString()
        options = {"timeout": seconds, "metadata": (*self._login, *self._origin.metadata())}
        if takes_worker and self._scheduler.has_spare_worker:
            self._scheduler.run_blocking(lambda: stub.with_call(data, **options)[1], finish)
        elif self._is_green:
            # gRPC serves futures on a thread of `threading`, which gevent turns into a greenlet.
            self._pool.run_blocking(lambda: stub.with_call(data, **options)[1], finish)
        else:
            with serves_futures.set(True):
                future = stub.future(data, **options)
            future.add_done_callback(lambda call: self._scheduler.post(partial(finish, call)))
        return result

    def close(self) -> None:
        """Ends the attempts in flight."""
        self.is_left = self.is_closed = True
        while self._channels:
            self._channels.pop().close()
        while self._attempts:
            self._attempts.pop().finish(self._failure_of(grpc.StatusCode.CANCELLED, "no response"))

    def close_if_left(self) -> None:
        if self.is_left and not self._attempts:
            self.close()

    def _finish(self, attempt: Pending[Any], method: str, outcome: Any) -> None:
        if isinstance(outcome, bytes):
            try:
                outcome = getattr(pb, f"{method}Response").FromString(outcome)
            except DecodeError as error:
                outcome = self._failure_of(grpc.StatusCode.INTERNAL, str(error))
        if isinstance(outcome, Failure) and outcome.blames_member:
            self.is_left = True
        else:
            self.heard_at = time.monotonic()
        self._attempts.remove(attempt)
        self.close_if_left()
        attempt.finish(outcome)

    def _outcome_of(self, call: Any, number: int) -> bytes | Failure:
        if not isinstance(call, grpc.Call):
            return self._failure_of(grpc.StatusCode.INTERNAL, repr(call))
        metadata: dict[str, Any] = dict(call.initial_metadata() or ())
        metadata.update(call.trailing_metadata() or ())
        is_success = call.code() == grpc.StatusCode.OK
        failure = None
        if "atomic-outcome-bin" in metadata:
            failure = failure_of_detail(pb.OutcomeDetail.FromString(metadata["atomic-outcome-bin"]))
        elif not is_success:
            failure = self._failure_of(call.code(), call.details() or "")
        if mismatch := self._origin.observe(metadata, number, is_success):
            remedy = "check the address, or create a new client if the group was restored"
            message = f"{self._address} cannot serve this client: {mismatch}; {remedy}"
            is_unknown = failure is None or failure.is_unknown
            return Failure("lineageMismatch", message, "ESTALE", is_unknown, True, True)
        return failure or bytes(call.result())  # type: ignore[attr-defined]

    def _failure_of(self, status: grpc.StatusCode, text: str) -> Failure:
        return failure_of_status(status, text, self._address, self._url.uses_tls)
