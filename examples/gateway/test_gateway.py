from collections.abc import AsyncIterator, Iterator
from datetime import UTC, datetime, timedelta

import pytest
from atomicraft import Client, Hold
from fastapi.testclient import TestClient
from httpx2 import Response

import main


@pytest.fixture
def gateway(atomic_url: str) -> Iterator[TestClient]:
    with TestClient(main.app) as client:
        yield client


@pytest.fixture
def counters(atomic_url: str) -> Iterator[Client]:
    with Client(atomic_url) as client:
        yield client


def this_month() -> str:
    return f"{datetime.now(UTC):%Y-%m}"


def complete(gateway: TestClient, max_tokens: int = 10) -> Response:
    body = {"prompt": "one two three", "max_tokens": max_tokens}
    return gateway.post("/complete", json=body, headers={"X-User": "ada"})


def test_charges_the_tokens_of_the_answer(gateway: TestClient, counters: Client) -> None:
    response = complete(gateway)
    assert response.text == "one\ntwo\nthree\n"
    assert response.headers["X-Quota-Remaining"] == "99990"
    assert counters.get(f"{this_month()}:ada") == 3
    assert counters.get("running:ada") == 0


def test_charges_a_stream_that_fails(
    gateway: TestClient, counters: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def crash(completion: main.Completion) -> AsyncIterator[str]:
        yield "one\n"
        raise RuntimeError("the model has crashed")

    monkeypatch.setattr(main, "generate", crash)
    with pytest.raises(RuntimeError, match="crashed"):
        complete(gateway)
    assert counters.get(f"{this_month()}:ada") == 1
    assert counters.get("running:ada") == 0


def test_refuses_a_request_beyond_the_quota(gateway: TestClient, counters: Client) -> None:
    counters.add(f"{this_month()}:ada", main.TOKENS_PER_MONTH - 2)
    response = complete(gateway)
    assert response.status_code == 429
    assert response.headers["X-Quota-Remaining"] == "2"
    retry = datetime.now(UTC) + timedelta(seconds=int(response.headers["Retry-After"]))
    assert (retry.day, retry.hour) == (1, 0)
    assert complete(gateway, max_tokens=2).text == "one\ntwo\n"


def test_asks_for_an_early_retry_if_the_quota_is_held(
    gateway: TestClient, counters: Client
) -> None:
    quota = Hold(f"{this_month()}:ada", main.TOKENS_PER_MONTH, max=main.TOKENS_PER_MONTH)
    with counters.reserve([quota, Hold("running:ada", 1, max=1)], ttl=main.MINUTE):
        response = complete(gateway)
    assert (response.status_code, response.headers["Retry-After"]) == (429, "1")


def test_limits_concurrent_requests(gateway: TestClient, counters: Client) -> None:
    places = Hold("running:ada", main.CONCURRENT_REQUESTS, max=main.CONCURRENT_REQUESTS)
    with counters.reserve([places], ttl=main.MINUTE):
        response = complete(gateway)
    assert (response.status_code, response.headers["Retry-After"]) == (429, "1")
    assert response.json() == {"detail": "too many concurrent requests"}
    assert complete(gateway).status_code == 200


def test_limits_the_rate(gateway: TestClient, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(main, "REQUESTS_PER_MINUTE", 1)
    assert complete(gateway).status_code == 200
    response = complete(gateway)
    assert response.status_code == 429
    assert 1 < int(response.headers["Retry-After"]) <= 60


def test_reports_last_month_without_its_holds(gateway: TestClient, counters: Client) -> None:
    last_month = datetime.now(UTC).replace(day=1) - timedelta(days=1)
    key = f"{last_month:%Y-%m}:bob"
    counters.add(key, 10)
    complete(gateway)
    with counters.reserve([Hold(key, 4_000, max=main.TOKENS_PER_MONTH)], ttl=main.MINUTE):
        assert gateway.get("/report").json() == {"bob": 10}
    assert gateway.get("/report", params={"month": this_month()}).json() == {"ada": 3}
