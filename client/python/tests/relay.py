"""A gRPC proxy in front of the group, for failures that the group cannot produce on demand."""

import threading
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from typing import Any

import grpc
from server import URL, new_key

from atomicraft import Client
from atomicraft._generated import atomic_pb2 as pb
from atomicraft._url import parse_url

type Forward = Callable[[], Any]
type Intercept = Callable[[set[str], Any, Forward], Any]

MINUTE = timedelta(minutes=1)
MOMENT = timedelta(seconds=0.3)


class Failed(Exception):
    """Ends a call as a broken connection does, or with the group's report of `reason`."""

    def __init__(self, reason: str = "", status: int = 14, message: str = "refused") -> None:
        outcome = pb.OutcomeDetail.OUTCOME_NOT_PROPOSED
        detail = pb.OutcomeDetail(outcome=outcome, status=status, reason=reason, message=message)
        self.trailers = (("atomic-outcome-bin", detail.SerializeToString()),) if reason else ()


def pass_on(_kinds: set[str], _request: Any, forward: Forward) -> Any:
    return forward()


def refuse(_kinds: set[str], _request: Any, _forward: Forward) -> Any:
    raise Failed("EPERM", message="no leader; connect to another member")


class Relay(grpc.GenericRpcHandler):
    def __init__(self) -> None:
        #: Gets the method with the kinds of its calls, where "write" is a batch that writes.
        self.intercept: Intercept = pass_on
        #: Is appended to the group's lineage, as by a recovery.
        self.recovery = ""
        self.seen: list[tuple[set[str], Any]] = []
        self.stopped = threading.Event()
        options = [("grpc.enable_http_proxy", 0)]
        self._group = grpc.insecure_channel(parse_url(URL).targets[0].address, options)
        self._threads = ThreadPoolExecutor(32)
        self._server = grpc.server(self._threads, [self])
        self.address = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"
        self._server.start()

    def stop(self) -> None:
        self.stopped.set()
        self._server.stop(0).wait()
        self._group.close()
        self._threads.shutdown()

    def on_next(self, kind: str, handle: Callable[[Any, Forward], Any]) -> None:
        """Intercepts one message that has a call of this kind."""

        def intercept(kinds: set[str], request: Any, forward: Forward) -> Any:
            if kind not in kinds:
                return forward()
            self.intercept = pass_on
            return handle(request, forward)

        self.intercept = intercept

    def lose_reply(self, kind: str, meanwhile: Callable[[Any], object] = bool) -> None:
        def handle(request: Any, forward: Forward) -> None:
            forward()
            meanwhile(request)
            raise Failed

        self.on_next(kind, handle)

    def evict(self, request: Any) -> None:
        self._call("CloseSession", pb.CloseSessionRequest(session_id=request.session_id))

    def requests(self, kind: str) -> list[Any]:
        return [request for kinds, request in self.seen if kind in kinds]

    def service(self, handler_call_details: Any) -> Any:
        method = handler_call_details.method.rpartition("/")[2]

        def serve(data: bytes, context: Any) -> Any:
            request = getattr(pb, f"{method}Request").FromString(data)
            kinds = {method, *map(_kind_of, getattr(request, "calls", ()))}
            self.seen.append((kinds, request))
            headers: dict[str, str] = {}

            def forward() -> Any:
                data, call = self._call(method, request)
                headers.update(call.initial_metadata())
                return getattr(pb, f"{method}Response").FromString(data)

            try:
                response = self.intercept(kinds, request, forward)
            except Failed as failure:
                trailers: Any = failure.trailers
            except grpc.RpcError as error:
                received: Any = error.trailing_metadata()
                trailers = [each for each in received if each[0] == "atomic-outcome-bin"]
            else:
                if lineage := headers.get("atomic-lineage"):
                    context.send_initial_metadata([("atomic-lineage", lineage + self.recovery)])
                return response.SerializeToString()
            context.set_trailing_metadata(trailers)
            context.abort(grpc.StatusCode.UNAVAILABLE, "the relay has failed")

        return grpc.unary_unary_rpc_method_handler(serve)

    def _call(self, method: str, request: Any) -> Any:
        stub: Any = self._group.unary_unary(f"/atomic.v1.AtomicService/{method}")
        return stub.with_call(request.SerializeToString(), timeout=60)


def _kind_of(call: pb.SessionCall) -> str:
    kind = call.WhichOneof("request") or ""
    return "write" if kind == "batch" and call.sequence else kind


class RelayTest(unittest.TestCase):
    def setUp(self) -> None:
        self.key = new_key()
        self.observer = self.enterContext(Client(URL, timeout=MINUTE))
        self.relay = self.new_relay()
        self.client = self.new_client(MINUTE)

    def new_relay(self) -> Relay:
        relay = Relay()
        self.addCleanup(relay.stop)
        return relay

    def new_client(self, timeout: timedelta, *relays: Relay) -> Client:
        addresses = ",".join(relay.address for relay in relays or [self.relay])
        return self.enterContext(Client(f"atomicraft://{addresses}", timeout=timeout))
