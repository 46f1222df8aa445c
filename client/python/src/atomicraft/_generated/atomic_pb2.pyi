import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Consistency(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONSISTENCY_UNSPECIFIED: _ClassVar[Consistency]
    CONSISTENCY_LINEARIZABLE: _ClassVar[Consistency]
    CONSISTENCY_LEASE: _ClassVar[Consistency]
    CONSISTENCY_MEMBER: _ClassVar[Consistency]
CONSISTENCY_UNSPECIFIED: Consistency
CONSISTENCY_LINEARIZABLE: Consistency
CONSISTENCY_LEASE: Consistency
CONSISTENCY_MEMBER: Consistency

class WriteId(_message.Message):
    __slots__ = ("session_id", "sequence", "lowest_pending")
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    LOWEST_PENDING_FIELD_NUMBER: _ClassVar[int]
    session_id: int
    sequence: int
    lowest_pending: int
    def __init__(self, session_id: _Optional[int] = ..., sequence: _Optional[int] = ..., lowest_pending: _Optional[int] = ...) -> None: ...

class AddRequest(_message.Message):
    __slots__ = ("id", "name", "delta", "min", "max", "ttl", "request_id", "saturate")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DELTA_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SATURATE_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    delta: int
    min: int
    max: int
    ttl: _duration_pb2.Duration
    request_id: str
    saturate: bool
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., delta: _Optional[int] = ..., min: _Optional[int] = ..., max: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., request_id: _Optional[str] = ..., saturate: _Optional[bool] = ...) -> None: ...

class AddResponse(_message.Message):
    __slots__ = ("value", "applied", "ttl", "exists", "added")
    VALUE_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    ADDED_FIELD_NUMBER: _ClassVar[int]
    value: int
    applied: bool
    ttl: _duration_pb2.Duration
    exists: bool
    added: int
    def __init__(self, value: _Optional[int] = ..., applied: _Optional[bool] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., exists: _Optional[bool] = ..., added: _Optional[int] = ...) -> None: ...

class GetRequest(_message.Message):
    __slots__ = ("id", "consistency", "name")
    ID_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    id: int
    consistency: Consistency
    name: str
    def __init__(self, id: _Optional[int] = ..., consistency: _Optional[_Union[Consistency, str]] = ..., name: _Optional[str] = ...) -> None: ...

class GetResponse(_message.Message):
    __slots__ = ("value", "exists", "ttl")
    VALUE_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    value: int
    exists: bool
    ttl: _duration_pb2.Duration
    def __init__(self, value: _Optional[int] = ..., exists: _Optional[bool] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ExchangeRequest(_message.Message):
    __slots__ = ("id", "value", "write_id", "name", "ttl", "if_absent", "request_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    WRITE_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    value: int
    write_id: WriteId
    name: str
    ttl: _duration_pb2.Duration
    if_absent: bool
    request_id: str
    def __init__(self, id: _Optional[int] = ..., value: _Optional[int] = ..., write_id: _Optional[_Union[WriteId, _Mapping]] = ..., name: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., if_absent: _Optional[bool] = ..., request_id: _Optional[str] = ...) -> None: ...

class ExchangeResponse(_message.Message):
    __slots__ = ("old_value", "applied", "existed")
    OLD_VALUE_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    old_value: int
    applied: bool
    existed: bool
    def __init__(self, old_value: _Optional[int] = ..., applied: _Optional[bool] = ..., existed: _Optional[bool] = ...) -> None: ...

class CompareExchangeRequest(_message.Message):
    __slots__ = ("id", "expected_value", "new_value", "write_id", "name", "request_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VALUE_FIELD_NUMBER: _ClassVar[int]
    NEW_VALUE_FIELD_NUMBER: _ClassVar[int]
    WRITE_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    expected_value: int
    new_value: int
    write_id: WriteId
    name: str
    request_id: str
    def __init__(self, id: _Optional[int] = ..., expected_value: _Optional[int] = ..., new_value: _Optional[int] = ..., write_id: _Optional[_Union[WriteId, _Mapping]] = ..., name: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class CompareExchangeResponse(_message.Message):
    __slots__ = ("exchanged", "old_value", "existed")
    EXCHANGED_FIELD_NUMBER: _ClassVar[int]
    OLD_VALUE_FIELD_NUMBER: _ClassVar[int]
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    exchanged: bool
    old_value: int
    existed: bool
    def __init__(self, exchanged: _Optional[bool] = ..., old_value: _Optional[int] = ..., existed: _Optional[bool] = ...) -> None: ...

class DeleteRequest(_message.Message):
    __slots__ = ("id", "name", "expected_value", "request_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VALUE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    expected_value: int
    request_id: str
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., expected_value: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...

class DeleteResponse(_message.Message):
    __slots__ = ("old_value", "applied", "existed")
    OLD_VALUE_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    old_value: int
    applied: bool
    existed: bool
    def __init__(self, old_value: _Optional[int] = ..., applied: _Optional[bool] = ..., existed: _Optional[bool] = ...) -> None: ...

class ExpireRequest(_message.Message):
    __slots__ = ("id", "name", "ttl", "request_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    ttl: _duration_pb2.Duration
    request_id: str
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., request_id: _Optional[str] = ...) -> None: ...

class ExpireResponse(_message.Message):
    __slots__ = ("value", "exists", "ttl")
    VALUE_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    value: int
    exists: bool
    ttl: _duration_pb2.Duration
    def __init__(self, value: _Optional[int] = ..., exists: _Optional[bool] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ThrottleRequest(_message.Message):
    __slots__ = ("id", "name", "count", "period", "cost", "burst", "request_id", "allow_debt")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    ALLOW_DEBT_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    count: int
    period: _duration_pb2.Duration
    cost: int
    burst: int
    request_id: str
    allow_debt: bool
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., count: _Optional[int] = ..., period: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., cost: _Optional[int] = ..., burst: _Optional[int] = ..., request_id: _Optional[str] = ..., allow_debt: _Optional[bool] = ...) -> None: ...

class ThrottleResponse(_message.Message):
    __slots__ = ("applied", "remaining", "retry_after", "reset_after")
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_FIELD_NUMBER: _ClassVar[int]
    RESET_AFTER_FIELD_NUMBER: _ClassVar[int]
    applied: bool
    remaining: int
    retry_after: _duration_pb2.Duration
    reset_after: _duration_pb2.Duration
    def __init__(self, applied: _Optional[bool] = ..., remaining: _Optional[int] = ..., retry_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., reset_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ReserveRequest(_message.Message):
    __slots__ = ("reservation_id", "ttl", "keep_on_expiry", "holds", "request_id")
    RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    KEEP_ON_EXPIRY_FIELD_NUMBER: _ClassVar[int]
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    reservation_id: str
    ttl: _duration_pb2.Duration
    keep_on_expiry: bool
    holds: _containers.RepeatedCompositeFieldContainer[Hold]
    request_id: str
    def __init__(self, reservation_id: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., keep_on_expiry: _Optional[bool] = ..., holds: _Optional[_Iterable[_Union[Hold, _Mapping]]] = ..., request_id: _Optional[str] = ...) -> None: ...

class Hold(_message.Message):
    __slots__ = ("id", "name", "amount", "max", "ttl")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    amount: int
    max: int
    ttl: _duration_pb2.Duration
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., amount: _Optional[int] = ..., max: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ReserveResponse(_message.Message):
    __slots__ = ("applied", "failed_index", "values")
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    FAILED_INDEX_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    applied: bool
    failed_index: int
    values: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, applied: _Optional[bool] = ..., failed_index: _Optional[int] = ..., values: _Optional[_Iterable[int]] = ...) -> None: ...

class SettleRequest(_message.Message):
    __slots__ = ("reservation_id", "amounts", "request_id")
    RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
    AMOUNTS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    reservation_id: str
    amounts: _containers.RepeatedScalarFieldContainer[int]
    request_id: str
    def __init__(self, reservation_id: _Optional[str] = ..., amounts: _Optional[_Iterable[int]] = ..., request_id: _Optional[str] = ...) -> None: ...

class SettleResponse(_message.Message):
    __slots__ = ("applied",)
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    applied: bool
    def __init__(self, applied: _Optional[bool] = ...) -> None: ...

class ExtendRequest(_message.Message):
    __slots__ = ("reservation_id", "ttl", "request_id")
    RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    reservation_id: str
    ttl: _duration_pb2.Duration
    request_id: str
    def __init__(self, reservation_id: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., request_id: _Optional[str] = ...) -> None: ...

class ExtendResponse(_message.Message):
    __slots__ = ("applied",)
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    applied: bool
    def __init__(self, applied: _Optional[bool] = ...) -> None: ...

class ReportUsageRequest(_message.Message):
    __slots__ = ("usages",)
    class Usage(_message.Message):
        __slots__ = ("reservation_id", "totals")
        RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
        TOTALS_FIELD_NUMBER: _ClassVar[int]
        reservation_id: str
        totals: _containers.RepeatedScalarFieldContainer[int]
        def __init__(self, reservation_id: _Optional[str] = ..., totals: _Optional[_Iterable[int]] = ...) -> None: ...
    USAGES_FIELD_NUMBER: _ClassVar[int]
    usages: _containers.RepeatedCompositeFieldContainer[ReportUsageRequest.Usage]
    def __init__(self, usages: _Optional[_Iterable[_Union[ReportUsageRequest.Usage, _Mapping]]] = ...) -> None: ...

class ReportUsageResponse(_message.Message):
    __slots__ = ("results",)
    class Result(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        RESULT_UNSPECIFIED: _ClassVar[ReportUsageResponse.Result]
        RESULT_RECORDED: _ClassVar[ReportUsageResponse.Result]
        RESULT_GONE: _ClassVar[ReportUsageResponse.Result]
        RESULT_NOT_RECORDED: _ClassVar[ReportUsageResponse.Result]
        RESULT_WRONG_COUNT: _ClassVar[ReportUsageResponse.Result]
    RESULT_UNSPECIFIED: ReportUsageResponse.Result
    RESULT_RECORDED: ReportUsageResponse.Result
    RESULT_GONE: ReportUsageResponse.Result
    RESULT_NOT_RECORDED: ReportUsageResponse.Result
    RESULT_WRONG_COUNT: ReportUsageResponse.Result
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedScalarFieldContainer[ReportUsageResponse.Result]
    def __init__(self, results: _Optional[_Iterable[_Union[ReportUsageResponse.Result, str]]] = ...) -> None: ...

class LockRequest(_message.Message):
    __slots__ = ("name", "token", "ttl", "wait", "permits", "shared")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    PERMITS_FIELD_NUMBER: _ClassVar[int]
    SHARED_FIELD_NUMBER: _ClassVar[int]
    name: str
    token: str
    ttl: _duration_pb2.Duration
    wait: _duration_pb2.Duration
    permits: int
    shared: bool
    def __init__(self, name: _Optional[str] = ..., token: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., permits: _Optional[int] = ..., shared: _Optional[bool] = ...) -> None: ...

class LockResponse(_message.Message):
    __slots__ = ("acquired", "fence")
    ACQUIRED_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    acquired: bool
    fence: int
    def __init__(self, acquired: _Optional[bool] = ..., fence: _Optional[int] = ...) -> None: ...

class UnlockRequest(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...

class UnlockResponse(_message.Message):
    __slots__ = ("applied",)
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    applied: bool
    def __init__(self, applied: _Optional[bool] = ...) -> None: ...

class ListReservationsRequest(_message.Message):
    __slots__ = ("prefix", "page_token", "page_size", "name")
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    prefix: str
    page_token: str
    page_size: int
    name: str
    def __init__(self, prefix: _Optional[str] = ..., page_token: _Optional[str] = ..., page_size: _Optional[int] = ..., name: _Optional[str] = ...) -> None: ...

class ListReservationsResponse(_message.Message):
    __slots__ = ("reservations", "next_page_token")
    RESERVATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    reservations: _containers.RepeatedCompositeFieldContainer[Reservation]
    next_page_token: str
    def __init__(self, reservations: _Optional[_Iterable[_Union[Reservation, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class Reservation(_message.Message):
    __slots__ = ("reservation_id", "ttl", "keep_on_expiry", "holds", "fence")
    class HeldAmount(_message.Message):
        __slots__ = ("name", "amount", "recorded")
        NAME_FIELD_NUMBER: _ClassVar[int]
        AMOUNT_FIELD_NUMBER: _ClassVar[int]
        RECORDED_FIELD_NUMBER: _ClassVar[int]
        name: str
        amount: int
        recorded: int
        def __init__(self, name: _Optional[str] = ..., amount: _Optional[int] = ..., recorded: _Optional[int] = ...) -> None: ...
    RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    KEEP_ON_EXPIRY_FIELD_NUMBER: _ClassVar[int]
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    reservation_id: str
    ttl: _duration_pb2.Duration
    keep_on_expiry: bool
    holds: _containers.RepeatedCompositeFieldContainer[Reservation.HeldAmount]
    fence: int
    def __init__(self, reservation_id: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., keep_on_expiry: _Optional[bool] = ..., holds: _Optional[_Iterable[_Union[Reservation.HeldAmount, _Mapping]]] = ..., fence: _Optional[int] = ...) -> None: ...

class TransactionRequest(_message.Message):
    __slots__ = ("operations", "request_id")
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    operations: _containers.RepeatedCompositeFieldContainer[Operation]
    request_id: str
    def __init__(self, operations: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., request_id: _Optional[str] = ...) -> None: ...

class Operation(_message.Message):
    __slots__ = ("add", "get", "exchange", "compare_exchange", "delete", "expire", "throttle", "once", "draw", "saturating_add")
    ADD_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    COMPARE_EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_FIELD_NUMBER: _ClassVar[int]
    THROTTLE_FIELD_NUMBER: _ClassVar[int]
    ONCE_FIELD_NUMBER: _ClassVar[int]
    DRAW_FIELD_NUMBER: _ClassVar[int]
    SATURATING_ADD_FIELD_NUMBER: _ClassVar[int]
    add: AddRequest
    get: GetRequest
    exchange: ExchangeRequest
    compare_exchange: CompareExchangeRequest
    delete: DeleteRequest
    expire: ExpireRequest
    throttle: ThrottleRequest
    once: OnceRequest
    draw: DrawRequest
    saturating_add: AddRequest
    def __init__(self, add: _Optional[_Union[AddRequest, _Mapping]] = ..., get: _Optional[_Union[GetRequest, _Mapping]] = ..., exchange: _Optional[_Union[ExchangeRequest, _Mapping]] = ..., compare_exchange: _Optional[_Union[CompareExchangeRequest, _Mapping]] = ..., delete: _Optional[_Union[DeleteRequest, _Mapping]] = ..., expire: _Optional[_Union[ExpireRequest, _Mapping]] = ..., throttle: _Optional[_Union[ThrottleRequest, _Mapping]] = ..., once: _Optional[_Union[OnceRequest, _Mapping]] = ..., draw: _Optional[_Union[DrawRequest, _Mapping]] = ..., saturating_add: _Optional[_Union[AddRequest, _Mapping]] = ...) -> None: ...

class OnceRequest(_message.Message):
    __slots__ = ("event_id", "ttl")
    EVENT_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    event_id: str
    ttl: _duration_pb2.Duration
    def __init__(self, event_id: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class OnceResponse(_message.Message):
    __slots__ = ("duplicate",)
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    duplicate: bool
    def __init__(self, duplicate: _Optional[bool] = ...) -> None: ...

class DrawRequest(_message.Message):
    __slots__ = ("amount", "sources")
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    amount: int
    sources: _containers.RepeatedCompositeFieldContainer[Source]
    def __init__(self, amount: _Optional[int] = ..., sources: _Optional[_Iterable[_Union[Source, _Mapping]]] = ...) -> None: ...

class Source(_message.Message):
    __slots__ = ("id", "name", "min", "max", "ttl")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    min: int
    max: int
    ttl: _duration_pb2.Duration
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., min: _Optional[int] = ..., max: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class DrawResponse(_message.Message):
    __slots__ = ("applied", "amounts", "values")
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    AMOUNTS_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    applied: bool
    amounts: _containers.RepeatedScalarFieldContainer[int]
    values: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, applied: _Optional[bool] = ..., amounts: _Optional[_Iterable[int]] = ..., values: _Optional[_Iterable[int]] = ...) -> None: ...

class TransactionResponse(_message.Message):
    __slots__ = ("applied", "failed_index", "results")
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    FAILED_INDEX_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    applied: bool
    failed_index: int
    results: _containers.RepeatedCompositeFieldContainer[OperationResult]
    def __init__(self, applied: _Optional[bool] = ..., failed_index: _Optional[int] = ..., results: _Optional[_Iterable[_Union[OperationResult, _Mapping]]] = ...) -> None: ...

class OperationResult(_message.Message):
    __slots__ = ("add", "get", "exchange", "compare_exchange", "delete", "expire", "throttle", "failure", "once", "draw")
    ADD_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    COMPARE_EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_FIELD_NUMBER: _ClassVar[int]
    THROTTLE_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    ONCE_FIELD_NUMBER: _ClassVar[int]
    DRAW_FIELD_NUMBER: _ClassVar[int]
    add: AddResponse
    get: GetResponse
    exchange: ExchangeResponse
    compare_exchange: CompareExchangeResponse
    delete: DeleteResponse
    expire: ExpireResponse
    throttle: ThrottleResponse
    failure: OutcomeDetail
    once: OnceResponse
    draw: DrawResponse
    def __init__(self, add: _Optional[_Union[AddResponse, _Mapping]] = ..., get: _Optional[_Union[GetResponse, _Mapping]] = ..., exchange: _Optional[_Union[ExchangeResponse, _Mapping]] = ..., compare_exchange: _Optional[_Union[CompareExchangeResponse, _Mapping]] = ..., delete: _Optional[_Union[DeleteResponse, _Mapping]] = ..., expire: _Optional[_Union[ExpireResponse, _Mapping]] = ..., throttle: _Optional[_Union[ThrottleResponse, _Mapping]] = ..., failure: _Optional[_Union[OutcomeDetail, _Mapping]] = ..., once: _Optional[_Union[OnceResponse, _Mapping]] = ..., draw: _Optional[_Union[DrawResponse, _Mapping]] = ...) -> None: ...

class BatchRequest(_message.Message):
    __slots__ = ("operations", "request_id")
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    operations: _containers.RepeatedCompositeFieldContainer[Operation]
    request_id: str
    def __init__(self, operations: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., request_id: _Optional[str] = ...) -> None: ...

class SessionCallsRequest(_message.Message):
    __slots__ = ("calls", "session_id", "lowest_pending")
    CALLS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    LOWEST_PENDING_FIELD_NUMBER: _ClassVar[int]
    calls: _containers.RepeatedCompositeFieldContainer[SessionCall]
    session_id: int
    lowest_pending: int
    def __init__(self, calls: _Optional[_Iterable[_Union[SessionCall, _Mapping]]] = ..., session_id: _Optional[int] = ..., lowest_pending: _Optional[int] = ...) -> None: ...

class SessionCallsResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[SessionCallResult]
    def __init__(self, results: _Optional[_Iterable[_Union[SessionCallResult, _Mapping]]] = ...) -> None: ...

class SessionCallStreamRequest(_message.Message):
    __slots__ = ("calls", "session_id", "lowest_pending", "position")
    CALLS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    LOWEST_PENDING_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    calls: _containers.RepeatedCompositeFieldContainer[SessionCall]
    session_id: int
    lowest_pending: int
    position: str
    def __init__(self, calls: _Optional[_Iterable[_Union[SessionCall, _Mapping]]] = ..., session_id: _Optional[int] = ..., lowest_pending: _Optional[int] = ..., position: _Optional[str] = ...) -> None: ...

class SessionCallStreamResponse(_message.Message):
    __slots__ = ("results", "metadata")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[SessionCallResult]
    metadata: _containers.ScalarMap[str, str]
    def __init__(self, results: _Optional[_Iterable[_Union[SessionCallResult, _Mapping]]] = ..., metadata: _Optional[_Mapping[str, str]] = ...) -> None: ...

class SessionFollowUpsRequest(_message.Message):
    __slots__ = ("calls", "session_id", "lowest_pending")
    CALLS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    LOWEST_PENDING_FIELD_NUMBER: _ClassVar[int]
    calls: _containers.RepeatedCompositeFieldContainer[SessionCall]
    session_id: int
    lowest_pending: int
    def __init__(self, calls: _Optional[_Iterable[_Union[SessionCall, _Mapping]]] = ..., session_id: _Optional[int] = ..., lowest_pending: _Optional[int] = ...) -> None: ...

class SessionFollowUpsResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[SessionCallResult]
    def __init__(self, results: _Optional[_Iterable[_Union[SessionCallResult, _Mapping]]] = ...) -> None: ...

class SessionCall(_message.Message):
    __slots__ = ("sequence", "batch", "transaction", "reserve", "settle", "extend", "lock", "unlock", "report_usage")
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    RESERVE_FIELD_NUMBER: _ClassVar[int]
    SETTLE_FIELD_NUMBER: _ClassVar[int]
    EXTEND_FIELD_NUMBER: _ClassVar[int]
    LOCK_FIELD_NUMBER: _ClassVar[int]
    UNLOCK_FIELD_NUMBER: _ClassVar[int]
    REPORT_USAGE_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    batch: BatchRequest
    transaction: TransactionRequest
    reserve: ReserveRequest
    settle: SettleRequest
    extend: ExtendRequest
    lock: LockRequest
    unlock: UnlockRequest
    report_usage: ReportUsageRequest
    def __init__(self, sequence: _Optional[int] = ..., batch: _Optional[_Union[BatchRequest, _Mapping]] = ..., transaction: _Optional[_Union[TransactionRequest, _Mapping]] = ..., reserve: _Optional[_Union[ReserveRequest, _Mapping]] = ..., settle: _Optional[_Union[SettleRequest, _Mapping]] = ..., extend: _Optional[_Union[ExtendRequest, _Mapping]] = ..., lock: _Optional[_Union[LockRequest, _Mapping]] = ..., unlock: _Optional[_Union[UnlockRequest, _Mapping]] = ..., report_usage: _Optional[_Union[ReportUsageRequest, _Mapping]] = ...) -> None: ...

class SessionCallResult(_message.Message):
    __slots__ = ("batch", "transaction", "reserve", "settle", "extend", "lock", "unlock", "rejection", "failure", "report_usage")
    BATCH_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    RESERVE_FIELD_NUMBER: _ClassVar[int]
    SETTLE_FIELD_NUMBER: _ClassVar[int]
    EXTEND_FIELD_NUMBER: _ClassVar[int]
    LOCK_FIELD_NUMBER: _ClassVar[int]
    UNLOCK_FIELD_NUMBER: _ClassVar[int]
    REJECTION_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    REPORT_USAGE_FIELD_NUMBER: _ClassVar[int]
    batch: BatchResponse
    transaction: TransactionResponse
    reserve: ReserveResponse
    settle: SettleResponse
    extend: ExtendResponse
    lock: LockResponse
    unlock: UnlockResponse
    rejection: OutcomeDetail
    failure: OutcomeDetail
    report_usage: ReportUsageResponse
    def __init__(self, batch: _Optional[_Union[BatchResponse, _Mapping]] = ..., transaction: _Optional[_Union[TransactionResponse, _Mapping]] = ..., reserve: _Optional[_Union[ReserveResponse, _Mapping]] = ..., settle: _Optional[_Union[SettleResponse, _Mapping]] = ..., extend: _Optional[_Union[ExtendResponse, _Mapping]] = ..., lock: _Optional[_Union[LockResponse, _Mapping]] = ..., unlock: _Optional[_Union[UnlockResponse, _Mapping]] = ..., rejection: _Optional[_Union[OutcomeDetail, _Mapping]] = ..., failure: _Optional[_Union[OutcomeDetail, _Mapping]] = ..., report_usage: _Optional[_Union[ReportUsageResponse, _Mapping]] = ...) -> None: ...

class BatchResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[OperationResult]
    def __init__(self, results: _Optional[_Iterable[_Union[OperationResult, _Mapping]]] = ...) -> None: ...

class ListRequest(_message.Message):
    __slots__ = ("prefix", "page_token", "page_size", "with_usage")
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    WITH_USAGE_FIELD_NUMBER: _ClassVar[int]
    prefix: str
    page_token: str
    page_size: int
    with_usage: bool
    def __init__(self, prefix: _Optional[str] = ..., page_token: _Optional[str] = ..., page_size: _Optional[int] = ..., with_usage: _Optional[bool] = ...) -> None: ...

class ListResponse(_message.Message):
    __slots__ = ("counters", "next_page_token", "usage")
    COUNTERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    counters: _containers.RepeatedCompositeFieldContainer[Counter]
    next_page_token: str
    usage: MemoryUsage
    def __init__(self, counters: _Optional[_Iterable[_Union[Counter, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., usage: _Optional[_Union[MemoryUsage, _Mapping]] = ...) -> None: ...

class MemoryUsage(_message.Message):
    __slots__ = ("keys", "key_bytes", "reservations", "reservation_bytes", "request_ids", "request_bytes", "sessions", "session_bytes", "limit_bytes", "free_bytes")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEY_BYTES_FIELD_NUMBER: _ClassVar[int]
    RESERVATIONS_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_BYTES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_IDS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_BYTES_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    SESSION_BYTES_FIELD_NUMBER: _ClassVar[int]
    LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    keys: int
    key_bytes: int
    reservations: int
    reservation_bytes: int
    request_ids: int
    request_bytes: int
    sessions: int
    session_bytes: int
    limit_bytes: float
    free_bytes: float
    def __init__(self, keys: _Optional[int] = ..., key_bytes: _Optional[int] = ..., reservations: _Optional[int] = ..., reservation_bytes: _Optional[int] = ..., request_ids: _Optional[int] = ..., request_bytes: _Optional[int] = ..., sessions: _Optional[int] = ..., session_bytes: _Optional[int] = ..., limit_bytes: _Optional[float] = ..., free_bytes: _Optional[float] = ...) -> None: ...

class Counter(_message.Message):
    __slots__ = ("name", "value", "ttl", "is_hash", "kind", "database", "bytes", "has_holds", "spent")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    IS_HASH_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    DATABASE_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    HAS_HOLDS_FIELD_NUMBER: _ClassVar[int]
    SPENT_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: int
    ttl: _duration_pb2.Duration
    is_hash: bool
    kind: str
    database: int
    bytes: int
    has_holds: bool
    spent: int
    def __init__(self, name: _Optional[str] = ..., value: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., is_hash: _Optional[bool] = ..., kind: _Optional[str] = ..., database: _Optional[int] = ..., bytes: _Optional[int] = ..., has_holds: _Optional[bool] = ..., spent: _Optional[int] = ...) -> None: ...

class DescribeRequest(_message.Message):
    __slots__ = ("id", "name", "database")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DATABASE_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    database: int
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., database: _Optional[int] = ...) -> None: ...

class DescribeResponse(_message.Message):
    __slots__ = ("kind", "value", "text", "fields", "ttl", "bytes", "rate", "sequence", "held", "holder_count", "holders", "waiter_count", "waiters", "other_databases")
    class Field(_message.Message):
        __slots__ = ("name", "value")
        NAME_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        name: bytes
        value: bytes
        def __init__(self, name: _Optional[bytes] = ..., value: _Optional[bytes] = ...) -> None: ...
    class Rate(_message.Message):
        __slots__ = ("used_tokens", "count", "period")
        USED_TOKENS_FIELD_NUMBER: _ClassVar[int]
        COUNT_FIELD_NUMBER: _ClassVar[int]
        PERIOD_FIELD_NUMBER: _ClassVar[int]
        used_tokens: int
        count: int
        period: _duration_pb2.Duration
        def __init__(self, used_tokens: _Optional[int] = ..., count: _Optional[int] = ..., period: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...
    class Sequence(_message.Message):
        __slots__ = ("prefix", "step", "state", "remaining")
        PREFIX_FIELD_NUMBER: _ClassVar[int]
        STEP_FIELD_NUMBER: _ClassVar[int]
        STATE_FIELD_NUMBER: _ClassVar[int]
        REMAINING_FIELD_NUMBER: _ClassVar[int]
        prefix: str
        step: int
        state: str
        remaining: int
        def __init__(self, prefix: _Optional[str] = ..., step: _Optional[int] = ..., state: _Optional[str] = ..., remaining: _Optional[int] = ...) -> None: ...
    class Holder(_message.Message):
        __slots__ = ("id", "amount", "ttl", "fence")
        ID_FIELD_NUMBER: _ClassVar[int]
        AMOUNT_FIELD_NUMBER: _ClassVar[int]
        TTL_FIELD_NUMBER: _ClassVar[int]
        FENCE_FIELD_NUMBER: _ClassVar[int]
        id: str
        amount: int
        ttl: _duration_pb2.Duration
        fence: int
        def __init__(self, id: _Optional[str] = ..., amount: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., fence: _Optional[int] = ...) -> None: ...
    class Waiter(_message.Message):
        __slots__ = ("token", "permits")
        TOKEN_FIELD_NUMBER: _ClassVar[int]
        PERMITS_FIELD_NUMBER: _ClassVar[int]
        token: str
        permits: int
        def __init__(self, token: _Optional[str] = ..., permits: _Optional[int] = ...) -> None: ...
    KIND_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    HOLDER_COUNT_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    WAITER_COUNT_FIELD_NUMBER: _ClassVar[int]
    WAITERS_FIELD_NUMBER: _ClassVar[int]
    OTHER_DATABASES_FIELD_NUMBER: _ClassVar[int]
    kind: str
    value: int
    text: bytes
    fields: _containers.RepeatedCompositeFieldContainer[DescribeResponse.Field]
    ttl: _duration_pb2.Duration
    bytes: int
    rate: DescribeResponse.Rate
    sequence: DescribeResponse.Sequence
    held: int
    holder_count: int
    holders: _containers.RepeatedCompositeFieldContainer[DescribeResponse.Holder]
    waiter_count: int
    waiters: _containers.RepeatedCompositeFieldContainer[DescribeResponse.Waiter]
    other_databases: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, kind: _Optional[str] = ..., value: _Optional[int] = ..., text: _Optional[bytes] = ..., fields: _Optional[_Iterable[_Union[DescribeResponse.Field, _Mapping]]] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., bytes: _Optional[int] = ..., rate: _Optional[_Union[DescribeResponse.Rate, _Mapping]] = ..., sequence: _Optional[_Union[DescribeResponse.Sequence, _Mapping]] = ..., held: _Optional[int] = ..., holder_count: _Optional[int] = ..., holders: _Optional[_Iterable[_Union[DescribeResponse.Holder, _Mapping]]] = ..., waiter_count: _Optional[int] = ..., waiters: _Optional[_Iterable[_Union[DescribeResponse.Waiter, _Mapping]]] = ..., other_databases: _Optional[_Iterable[int]] = ...) -> None: ...

class RegisterSessionRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RegisterSessionResponse(_message.Message):
    __slots__ = ("session_id",)
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    session_id: int
    def __init__(self, session_id: _Optional[int] = ...) -> None: ...

class CloseSessionRequest(_message.Message):
    __slots__ = ("session_id",)
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    session_id: int
    def __init__(self, session_id: _Optional[int] = ...) -> None: ...

class CloseSessionResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SessionRequest(_message.Message):
    __slots__ = ("batches", "position", "format", "evidence")
    BATCHES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    EVIDENCE_FIELD_NUMBER: _ClassVar[int]
    batches: _containers.RepeatedCompositeFieldContainer[OperationBatch]
    position: str
    format: int
    evidence: FollowerEvidence
    def __init__(self, batches: _Optional[_Iterable[_Union[OperationBatch, _Mapping]]] = ..., position: _Optional[str] = ..., format: _Optional[int] = ..., evidence: _Optional[_Union[FollowerEvidence, _Mapping]] = ...) -> None: ...

class FollowerEvidence(_message.Message):
    __slots__ = ("term", "peer", "incarnation")
    TERM_FIELD_NUMBER: _ClassVar[int]
    PEER_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    term: int
    peer: str
    incarnation: str
    def __init__(self, term: _Optional[int] = ..., peer: _Optional[str] = ..., incarnation: _Optional[str] = ...) -> None: ...

class OperationBatch(_message.Message):
    __slots__ = ("number", "consistency", "first_write_id", "timeout_ms", "operations", "transaction", "request_id", "kind", "session_id", "list", "only_copy", "database", "reservations", "lock", "cancelled_number", "with_texts", "arrivals", "describe")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        KIND_UNSPECIFIED: _ClassVar[OperationBatch.Kind]
        KIND_REGISTER_SESSION: _ClassVar[OperationBatch.Kind]
        KIND_CLOSE_SESSION: _ClassVar[OperationBatch.Kind]
        KIND_LIST: _ClassVar[OperationBatch.Kind]
        KIND_PING: _ClassVar[OperationBatch.Kind]
        KIND_REGISTER_MEMBER: _ClassVar[OperationBatch.Kind]
        KIND_EVALUATE: _ClassVar[OperationBatch.Kind]
        KIND_LIST_RESERVATIONS: _ClassVar[OperationBatch.Kind]
        KIND_LOCK: _ClassVar[OperationBatch.Kind]
        KIND_CANCEL_LOCK: _ClassVar[OperationBatch.Kind]
        KIND_DESCRIBE: _ClassVar[OperationBatch.Kind]
    KIND_UNSPECIFIED: OperationBatch.Kind
    KIND_REGISTER_SESSION: OperationBatch.Kind
    KIND_CLOSE_SESSION: OperationBatch.Kind
    KIND_LIST: OperationBatch.Kind
    KIND_PING: OperationBatch.Kind
    KIND_REGISTER_MEMBER: OperationBatch.Kind
    KIND_EVALUATE: OperationBatch.Kind
    KIND_LIST_RESERVATIONS: OperationBatch.Kind
    KIND_LOCK: OperationBatch.Kind
    KIND_CANCEL_LOCK: OperationBatch.Kind
    KIND_DESCRIBE: OperationBatch.Kind
    class Lock(_message.Message):
        __slots__ = ("name", "token", "ttl_ms", "wait_ms", "permits", "keeps_place")
        NAME_FIELD_NUMBER: _ClassVar[int]
        TOKEN_FIELD_NUMBER: _ClassVar[int]
        TTL_MS_FIELD_NUMBER: _ClassVar[int]
        WAIT_MS_FIELD_NUMBER: _ClassVar[int]
        PERMITS_FIELD_NUMBER: _ClassVar[int]
        KEEPS_PLACE_FIELD_NUMBER: _ClassVar[int]
        name: str
        token: str
        ttl_ms: float
        wait_ms: int
        permits: int
        keeps_place: bool
        def __init__(self, name: _Optional[str] = ..., token: _Optional[str] = ..., ttl_ms: _Optional[float] = ..., wait_ms: _Optional[int] = ..., permits: _Optional[int] = ..., keeps_place: _Optional[bool] = ...) -> None: ...
    class Arrival(_message.Message):
        __slots__ = ("first", "term", "index")
        FIRST_FIELD_NUMBER: _ClassVar[int]
        TERM_FIELD_NUMBER: _ClassVar[int]
        INDEX_FIELD_NUMBER: _ClassVar[int]
        first: int
        term: int
        index: int
        def __init__(self, first: _Optional[int] = ..., term: _Optional[int] = ..., index: _Optional[int] = ...) -> None: ...
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    FIRST_WRITE_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    LIST_FIELD_NUMBER: _ClassVar[int]
    ONLY_COPY_FIELD_NUMBER: _ClassVar[int]
    DATABASE_FIELD_NUMBER: _ClassVar[int]
    RESERVATIONS_FIELD_NUMBER: _ClassVar[int]
    LOCK_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_NUMBER_FIELD_NUMBER: _ClassVar[int]
    WITH_TEXTS_FIELD_NUMBER: _ClassVar[int]
    ARRIVALS_FIELD_NUMBER: _ClassVar[int]
    DESCRIBE_FIELD_NUMBER: _ClassVar[int]
    number: int
    consistency: Consistency
    first_write_id: WriteId
    timeout_ms: int
    operations: bytes
    transaction: bool
    request_id: str
    kind: OperationBatch.Kind
    session_id: int
    list: ListRequest
    only_copy: bool
    database: int
    reservations: ListReservationsRequest
    lock: OperationBatch.Lock
    cancelled_number: int
    with_texts: bool
    arrivals: _containers.RepeatedCompositeFieldContainer[OperationBatch.Arrival]
    describe: DescribeRequest
    def __init__(self, number: _Optional[int] = ..., consistency: _Optional[_Union[Consistency, str]] = ..., first_write_id: _Optional[_Union[WriteId, _Mapping]] = ..., timeout_ms: _Optional[int] = ..., operations: _Optional[bytes] = ..., transaction: _Optional[bool] = ..., request_id: _Optional[str] = ..., kind: _Optional[_Union[OperationBatch.Kind, str]] = ..., session_id: _Optional[int] = ..., list: _Optional[_Union[ListRequest, _Mapping]] = ..., only_copy: _Optional[bool] = ..., database: _Optional[int] = ..., reservations: _Optional[_Union[ListReservationsRequest, _Mapping]] = ..., lock: _Optional[_Union[OperationBatch.Lock, _Mapping]] = ..., cancelled_number: _Optional[int] = ..., with_texts: _Optional[bool] = ..., arrivals: _Optional[_Iterable[_Union[OperationBatch.Arrival, _Mapping]]] = ..., describe: _Optional[_Union[DescribeRequest, _Mapping]] = ...) -> None: ...

class SessionResponse(_message.Message):
    __slots__ = ("results", "position", "overloaded")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    OVERLOADED_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[BatchResult]
    position: str
    overloaded: bool
    def __init__(self, results: _Optional[_Iterable[_Union[BatchResult, _Mapping]]] = ..., position: _Optional[str] = ..., overloaded: _Optional[bool] = ...) -> None: ...

class BatchResult(_message.Message):
    __slots__ = ("number", "statuses", "values", "failure", "ttls", "session_id", "page", "outputs", "reservations", "packed_texts", "description")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    TTLS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    OUTPUTS_FIELD_NUMBER: _ClassVar[int]
    RESERVATIONS_FIELD_NUMBER: _ClassVar[int]
    PACKED_TEXTS_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    number: int
    statuses: bytes
    values: bytes
    failure: OutcomeDetail
    ttls: bytes
    session_id: int
    page: ListResponse
    outputs: bytes
    reservations: ListReservationsResponse
    packed_texts: bytes
    description: DescribeResponse
    def __init__(self, number: _Optional[int] = ..., statuses: _Optional[bytes] = ..., values: _Optional[bytes] = ..., failure: _Optional[_Union[OutcomeDetail, _Mapping]] = ..., ttls: _Optional[bytes] = ..., session_id: _Optional[int] = ..., page: _Optional[_Union[ListResponse, _Mapping]] = ..., outputs: _Optional[bytes] = ..., reservations: _Optional[_Union[ListReservationsResponse, _Mapping]] = ..., packed_texts: _Optional[bytes] = ..., description: _Optional[_Union[DescribeResponse, _Mapping]] = ...) -> None: ...

class OutcomeDetail(_message.Message):
    __slots__ = ("outcome", "status", "message", "reason", "leader", "cause")
    class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OUTCOME_UNSPECIFIED: _ClassVar[OutcomeDetail.Outcome]
        OUTCOME_NOT_PROPOSED: _ClassVar[OutcomeDetail.Outcome]
        OUTCOME_UNKNOWN: _ClassVar[OutcomeDetail.Outcome]
    OUTCOME_UNSPECIFIED: OutcomeDetail.Outcome
    OUTCOME_NOT_PROPOSED: OutcomeDetail.Outcome
    OUTCOME_UNKNOWN: OutcomeDetail.Outcome
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    outcome: OutcomeDetail.Outcome
    status: int
    message: str
    reason: str
    leader: str
    cause: str
    def __init__(self, outcome: _Optional[_Union[OutcomeDetail.Outcome, str]] = ..., status: _Optional[int] = ..., message: _Optional[str] = ..., reason: _Optional[str] = ..., leader: _Optional[str] = ..., cause: _Optional[str] = ...) -> None: ...

class GetStateHashRequest(_message.Message):
    __slots__ = ("group", "index")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    group: str
    index: int
    def __init__(self, group: _Optional[str] = ..., index: _Optional[int] = ...) -> None: ...

class GetStateHashResponse(_message.Message):
    __slots__ = ("found", "hash", "applied_index")
    FOUND_FIELD_NUMBER: _ClassVar[int]
    HASH_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    found: bool
    hash: int
    applied_index: int
    def __init__(self, found: _Optional[bool] = ..., hash: _Optional[int] = ..., applied_index: _Optional[int] = ...) -> None: ...

class GetDesiredSettingsRequest(_message.Message):
    __slots__ = ("group", "has_lua")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    HAS_LUA_FIELD_NUMBER: _ClassVar[int]
    group: str
    has_lua: bool
    def __init__(self, group: _Optional[str] = ..., has_lua: _Optional[bool] = ...) -> None: ...

class GetDesiredSettingsResponse(_message.Message):
    __slots__ = ("memory_budget_bytes", "request_window_ms", "request_bytes_max", "wall_time_ms", "sequences", "has_lua")
    MEMORY_BUDGET_BYTES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    WALL_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    SEQUENCES_FIELD_NUMBER: _ClassVar[int]
    HAS_LUA_FIELD_NUMBER: _ClassVar[int]
    memory_budget_bytes: int
    request_window_ms: int
    request_bytes_max: int
    wall_time_ms: float
    sequences: _containers.RepeatedCompositeFieldContainer[SequenceRule]
    has_lua: bool
    def __init__(self, memory_budget_bytes: _Optional[int] = ..., request_window_ms: _Optional[int] = ..., request_bytes_max: _Optional[int] = ..., wall_time_ms: _Optional[float] = ..., sequences: _Optional[_Iterable[_Union[SequenceRule, _Mapping]]] = ..., has_lua: _Optional[bool] = ...) -> None: ...

class GetContinuityRequest(_message.Message):
    __slots__ = ("group",)
    GROUP_FIELD_NUMBER: _ClassVar[int]
    group: str
    def __init__(self, group: _Optional[str] = ...) -> None: ...

class GetContinuityResponse(_message.Message):
    __slots__ = ("term", "leader", "is_continuous", "catch_up_index", "cannot_close")
    TERM_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    IS_CONTINUOUS_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_INDEX_FIELD_NUMBER: _ClassVar[int]
    CANNOT_CLOSE_FIELD_NUMBER: _ClassVar[int]
    term: int
    leader: str
    is_continuous: bool
    catch_up_index: int
    cannot_close: bool
    def __init__(self, term: _Optional[int] = ..., leader: _Optional[str] = ..., is_continuous: _Optional[bool] = ..., catch_up_index: _Optional[int] = ..., cannot_close: _Optional[bool] = ...) -> None: ...

class ListKeyspacesRequest(_message.Message):
    __slots__ = ("group",)
    GROUP_FIELD_NUMBER: _ClassVar[int]
    group: str
    def __init__(self, group: _Optional[str] = ...) -> None: ...

class ListKeyspacesResponse(_message.Message):
    __slots__ = ("keyspaces",)
    KEYSPACES_FIELD_NUMBER: _ClassVar[int]
    keyspaces: _containers.RepeatedCompositeFieldContainer[KeyspaceUsage]
    def __init__(self, keyspaces: _Optional[_Iterable[_Union[KeyspaceUsage, _Mapping]]] = ...) -> None: ...

class KeyspaceUsage(_message.Message):
    __slots__ = ("name", "keys", "reservations", "used_bytes", "limit_bytes")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    RESERVATIONS_FIELD_NUMBER: _ClassVar[int]
    USED_BYTES_FIELD_NUMBER: _ClassVar[int]
    LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    name: str
    keys: int
    reservations: int
    used_bytes: int
    limit_bytes: int
    def __init__(self, name: _Optional[str] = ..., keys: _Optional[int] = ..., reservations: _Optional[int] = ..., used_bytes: _Optional[int] = ..., limit_bytes: _Optional[int] = ...) -> None: ...

class DeleteKeyspaceRequest(_message.Message):
    __slots__ = ("group", "keyspace")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    group: str
    keyspace: str
    def __init__(self, group: _Optional[str] = ..., keyspace: _Optional[str] = ...) -> None: ...

class DeleteKeyspaceResponse(_message.Message):
    __slots__ = ("existed",)
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    existed: bool
    def __init__(self, existed: _Optional[bool] = ...) -> None: ...

class SequenceRule(_message.Message):
    __slots__ = ("keyspace", "prefix", "step")
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    keyspace: str
    prefix: str
    step: int
    def __init__(self, keyspace: _Optional[str] = ..., prefix: _Optional[str] = ..., step: _Optional[int] = ...) -> None: ...

class SequenceStatus(_message.Message):
    __slots__ = ("keyspace", "prefix", "step", "state", "token", "floor", "ceiling", "highest", "is_recorded", "is_orphaned", "lacks_user")
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    FLOOR_FIELD_NUMBER: _ClassVar[int]
    CEILING_FIELD_NUMBER: _ClassVar[int]
    HIGHEST_FIELD_NUMBER: _ClassVar[int]
    IS_RECORDED_FIELD_NUMBER: _ClassVar[int]
    IS_ORPHANED_FIELD_NUMBER: _ClassVar[int]
    LACKS_USER_FIELD_NUMBER: _ClassVar[int]
    keyspace: str
    prefix: str
    step: int
    state: str
    token: str
    floor: int
    ceiling: int
    highest: int
    is_recorded: bool
    is_orphaned: bool
    lacks_user: bool
    def __init__(self, keyspace: _Optional[str] = ..., prefix: _Optional[str] = ..., step: _Optional[int] = ..., state: _Optional[str] = ..., token: _Optional[str] = ..., floor: _Optional[int] = ..., ceiling: _Optional[int] = ..., highest: _Optional[int] = ..., is_recorded: _Optional[bool] = ..., is_orphaned: _Optional[bool] = ..., lacks_user: _Optional[bool] = ...) -> None: ...

class ListSequencesRequest(_message.Message):
    __slots__ = ("group",)
    GROUP_FIELD_NUMBER: _ClassVar[int]
    group: str
    def __init__(self, group: _Optional[str] = ...) -> None: ...

class ListSequencesResponse(_message.Message):
    __slots__ = ("sequences",)
    SEQUENCES_FIELD_NUMBER: _ClassVar[int]
    sequences: _containers.RepeatedCompositeFieldContainer[SequenceStatus]
    def __init__(self, sequences: _Optional[_Iterable[_Union[SequenceStatus, _Mapping]]] = ...) -> None: ...

class GrantRangeRequest(_message.Message):
    __slots__ = ("group", "keyspace", "prefix", "token", "to", "is_recorded")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    IS_RECORDED_FIELD_NUMBER: _ClassVar[int]
    group: str
    keyspace: str
    prefix: str
    token: str
    to: int
    is_recorded: bool
    def __init__(self, group: _Optional[str] = ..., keyspace: _Optional[str] = ..., prefix: _Optional[str] = ..., token: _Optional[str] = ..., to: _Optional[int] = ..., is_recorded: _Optional[bool] = ..., **kwargs) -> None: ...

class GrantRangeResponse(_message.Message):
    __slots__ = ("applied",)
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    applied: bool
    def __init__(self, applied: _Optional[bool] = ...) -> None: ...

class CloseSequencesRequest(_message.Message):
    __slots__ = ("group",)
    GROUP_FIELD_NUMBER: _ClassVar[int]
    group: str
    def __init__(self, group: _Optional[str] = ...) -> None: ...

class CloseSequencesResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DeleteSequenceRequest(_message.Message):
    __slots__ = ("group", "keyspace", "key", "database")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    DATABASE_FIELD_NUMBER: _ClassVar[int]
    group: str
    keyspace: str
    key: str
    database: int
    def __init__(self, group: _Optional[str] = ..., keyspace: _Optional[str] = ..., key: _Optional[str] = ..., database: _Optional[int] = ...) -> None: ...

class DeleteSequenceResponse(_message.Message):
    __slots__ = ("existed",)
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    existed: bool
    def __init__(self, existed: _Optional[bool] = ...) -> None: ...

class SetSequencesRequest(_message.Message):
    __slots__ = ("group", "keyspace", "database", "values")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    DATABASE_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    group: str
    keyspace: str
    database: int
    values: _containers.RepeatedCompositeFieldContainer[SequenceValue]
    def __init__(self, group: _Optional[str] = ..., keyspace: _Optional[str] = ..., database: _Optional[int] = ..., values: _Optional[_Iterable[_Union[SequenceValue, _Mapping]]] = ...) -> None: ...

class SequenceValue(_message.Message):
    __slots__ = ("key", "value")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: str
    value: int
    def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...

class SetSequencesResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[SetSequenceResult]
    def __init__(self, results: _Optional[_Iterable[_Union[SetSequenceResult, _Mapping]]] = ...) -> None: ...

class SetSequenceResult(_message.Message):
    __slots__ = ("outcome", "value")
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    outcome: str
    value: int
    def __init__(self, outcome: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...

class PrepareReopeningRequest(_message.Message):
    __slots__ = ("group", "lineage", "raises", "require_match")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    RAISES_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_MATCH_FIELD_NUMBER: _ClassVar[int]
    group: str
    lineage: str
    raises: _containers.RepeatedCompositeFieldContainer[CounterRaise]
    require_match: bool
    def __init__(self, group: _Optional[str] = ..., lineage: _Optional[str] = ..., raises: _Optional[_Iterable[_Union[CounterRaise, _Mapping]]] = ..., require_match: _Optional[bool] = ...) -> None: ...

class CounterRaise(_message.Message):
    __slots__ = ("keyspace", "prefix", "amount")
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    keyspace: str
    prefix: str
    amount: int
    def __init__(self, keyspace: _Optional[str] = ..., prefix: _Optional[str] = ..., amount: _Optional[int] = ...) -> None: ...

class PrepareReopeningResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class StageBackupRequest(_message.Message):
    __slots__ = ("group", "plan_hash", "manifest", "data")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    PLAN_HASH_FIELD_NUMBER: _ClassVar[int]
    MANIFEST_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    group: str
    plan_hash: str
    manifest: str
    data: bytes
    def __init__(self, group: _Optional[str] = ..., plan_hash: _Optional[str] = ..., manifest: _Optional[str] = ..., data: _Optional[bytes] = ...) -> None: ...

class StageBackupResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class BackupRequest(_message.Message):
    __slots__ = ("group", "allow_stale")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    ALLOW_STALE_FIELD_NUMBER: _ClassVar[int]
    group: str
    allow_stale: bool
    def __init__(self, group: _Optional[str] = ..., allow_stale: _Optional[bool] = ...) -> None: ...

class BackupResponse(_message.Message):
    __slots__ = ("file", "offset", "data", "file_size", "file_checksum", "last_included_index", "last_included_term", "last", "linearizable", "cluster_id", "lineage", "elections")
    FILE_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    FILE_SIZE_FIELD_NUMBER: _ClassVar[int]
    FILE_CHECKSUM_FIELD_NUMBER: _ClassVar[int]
    LAST_INCLUDED_INDEX_FIELD_NUMBER: _ClassVar[int]
    LAST_INCLUDED_TERM_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    LINEARIZABLE_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    ELECTIONS_FIELD_NUMBER: _ClassVar[int]
    file: str
    offset: int
    data: bytes
    file_size: int
    file_checksum: str
    last_included_index: int
    last_included_term: int
    last: bool
    linearizable: bool
    cluster_id: str
    lineage: str
    elections: _containers.RepeatedCompositeFieldContainer[BackupElection]
    def __init__(self, file: _Optional[str] = ..., offset: _Optional[int] = ..., data: _Optional[bytes] = ..., file_size: _Optional[int] = ..., file_checksum: _Optional[str] = ..., last_included_index: _Optional[int] = ..., last_included_term: _Optional[int] = ..., last: _Optional[bool] = ..., linearizable: _Optional[bool] = ..., cluster_id: _Optional[str] = ..., lineage: _Optional[str] = ..., elections: _Optional[_Iterable[_Union[BackupElection, _Mapping]]] = ...) -> None: ...

class BackupElection(_message.Message):
    __slots__ = ("term", "index", "id")
    TERM_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    term: int
    index: int
    id: int
    def __init__(self, term: _Optional[int] = ..., index: _Optional[int] = ..., id: _Optional[int] = ...) -> None: ...
