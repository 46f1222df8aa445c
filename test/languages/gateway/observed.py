"""examples/gateway with the test's limits. It logs the tokens that each response has sent."""

import os
from datetime import timedelta

import main

main.TOKENS_PER_MONTH = main.REQUESTS_PER_MINUTE = 1_000_000
main.RESERVATION_TTL = timedelta(milliseconds=int(os.environ["RESERVATION_TTL_MS"]))


async def app(scope, receive, send):
    tokens = 0

    async def count_and_send(message):
        nonlocal tokens
        tokens += message.get("body", b"").count(b"\n")
        await send(message)

    try:
        await main.app(scope, receive, count_and_send)
    finally:
        if user := dict(scope.get("headers", [])).get(b"x-user"):
            # One write, so that the lines of several workers do not mix.
            os.write(2, b"worker %d served %s %d\n" % (os.getpid(), user, tokens))
