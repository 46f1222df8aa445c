"""A gateway that streams a model's answer, and charges its tokens to a monthly quota."""

import asyncio
import logging
import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from typing import Annotated

from atomicraft import AsyncClient, AsyncReservation, AtomicError, Hold
from fastapi import Depends, FastAPI, Header, HTTPException, Query, Request, Response
from fastapi.responses import JSONResponse, StreamingResponse
from pydantic import BaseModel, Field

TOKENS_PER_MONTH = 100_000
REQUESTS_PER_MINUTE = 60
CONCURRENT_REQUESTS = 4
# How long a worker that has died keeps its holds. A living one renews them.
RESERVATION_TTL = timedelta(seconds=10)
# Removes a month's keys, but only after the next month has had its report.
USAGE_TTL = timedelta(days=93)

SECOND = timedelta(seconds=1)
MINUTE = timedelta(minutes=1)
REMAINING_HEADER = "X-Quota-Remaining"

logger = logging.getLogger(__name__)


class Completion(BaseModel):
    prompt: str
    max_tokens: int = Field(default=256, ge=1, le=4_096)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, AsyncClient]]:
    async with AsyncClient() as client:  # Connects to $ATOMIC_URL.
        yield {"counters": client}


app = FastAPI(lifespan=lifespan)


async def counters_of(request: Request) -> AsyncClient:
    client: AsyncClient = request.state.counters
    return client


Counters = Annotated[AsyncClient, Depends(counters_of)]
# Stands for your authentication.
User = Annotated[str, Header(alias="X-User", min_length=1, max_length=64)]


async def generate(completion: Completion) -> AsyncIterator[str]:
    """Stands for a language model. Its tokens are the words of the prompt."""
    for word in completion.prompt.split()[: completion.max_tokens]:
        await asyncio.sleep(0.05)
        yield f"{word}\n"


def start_of_month(time: datetime) -> datetime:
    return datetime(time.year, time.month, 1, tzinfo=UTC)


def too_many(reason: str, wait: timedelta, headers: dict[str, str]) -> HTTPException:
    retry_after = str(math.ceil(wait.total_seconds()))
    return HTTPException(429, reason, {**headers, "Retry-After": retry_after})


async def admit(
    completion: Completion, user: User, counters: Counters
) -> AsyncIterator[AsyncReservation]:
    """Holds `max_tokens` and one of the user's places until the response has ended, or raises 429.

    FastAPI ends a dependency however the response ends. A block in the stream would not do,
    because a stream whose caller has hung up may never start.
    """
    rate = await counters.throttle(f"rate:{user}", count=REQUESTS_PER_MINUTE, period=MINUTE)
    if not rate:
        raise too_many("too many requests in a minute", rate.retry_after or MINUTE, {})

    now = datetime.now(UTC)
    holds = [
        Hold(f"{now:%Y-%m}:{user}", completion.max_tokens, max=TOKENS_PER_MONTH, ttl=USAGE_TTL),
        Hold(f"running:{user}", 1, max=CONCURRENT_REQUESTS),
    ]
    # Leaving the block charges what was spent, and returns the rest.
    async with await counters.reserve(holds, ttl=RESERVATION_TTL, renew=True) as reservation:
        if reservation:
            yield reservation
            return

    headers = quota_headers(reservation)
    if reservation.failed_index == 1:
        raise too_many("too many concurrent requests", SECOND, headers)
    # A running request may soon return a part of its hold.
    _, running = reservation.values
    next_month = start_of_month(start_of_month(now) + timedelta(days=31))
    wait = SECOND if running > 0 else next_month - now
    raise too_many("max_tokens exceeds the rest of the monthly quota", wait, headers)


def quota_headers(reservation: AsyncReservation) -> dict[str, str]:
    """The tokens that are neither spent nor held by a running request."""
    return {REMAINING_HEADER: str(max(0, TOKENS_PER_MONTH - reservation.values[0]))}


@app.post("/complete")
async def complete(
    completion: Completion, reservation: Annotated[AsyncReservation, Depends(admit)]
) -> StreamingResponse:
    async def stream() -> AsyncIterator[str]:
        # If an outage ends the reservation, the stream goes on, and is charged afterwards.
        async for token in generate(completion):
            reservation.spend([1, 0])  # The place is only held, and costs nothing.
            yield token

    return StreamingResponse(stream(), headers=quota_headers(reservation), media_type="text/plain")


@app.get("/report")
async def report(
    counters: Counters, month: Annotated[str | None, Query(pattern=r"^\d{4}-\d{2}$")] = None
) -> dict[str, int | None]:
    """The tokens that each user has spent in a month, by default the last one."""
    last_month = start_of_month(datetime.now(UTC)) - timedelta(days=1)
    prefix = f"{month}:" if month else f"{last_month:%Y-%m}:"
    return {
        counter.name.removeprefix(prefix): counter.spent
        async for counter in counters.list(prefix, with_spent=True)
    }


@app.exception_handler(AtomicError)
async def unavailable(request: Request, error: AtomicError) -> Response:
    """Serves nothing that cannot be metered."""
    logger.warning("refused %s: %s", request.url.path, error)
    return JSONResponse({"detail": "metering is unavailable"}, 503, {"Retry-After": "1"})
