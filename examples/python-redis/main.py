"""A monthly token budget for a user and a tenant, as in examples/token-budget, with redis-py.

    pip install -r requirements.txt
    python main.py

A request reserves its estimate in both budgets, and settles the real cost.
To a rediss:// REDIS_URL, append ?ssl_ca_certs=FILE, with the file ca.crt of the user's Secret.
"""

import os
import sys
import uuid
from contextlib import suppress
from datetime import datetime, timezone

from redis import Redis, RedisError
from redis.backoff import NoBackoff
from redis.retry import Retry

ESTIMATE = 4_000
RESERVATION_TTL_MS = 60_000
# The month is part of each key, so the TTL only removes old keys.
KEY_TTL_SECONDS = 62 * 86_400

REDIS_URL = os.environ.get("REDIS_URL", "redis://127.0.0.1:6379")
# Resending a command such as INCRBY after a lost reply would count it twice.
redis = Redis.from_url(REDIS_URL, retry=Retry(NoBackoff(), 0))


def call_the_model():
    """Stands for a call of a language model, and returns the tokens that it has used."""
    return 2_500


def complete(tenant, user):
    month = datetime.now(timezone.utc).strftime("%Y-%m")
    user_key, tenant_key = f"tokens:user:{user}:{month}", f"tokens:tenant:{tenant}:{month}"
    # A resent command has the same ID, so it is not charged twice.
    reservation = str(uuid.uuid4())
    holds = [user_key, ESTIMATE, 8_000, tenant_key, ESTIMATE, 10_000]
    multi = redis.pipeline()
    multi.execute_command("ATOMIC.RESERVE", reservation, RESERVATION_TTL_MS, "RELEASE", *holds)
    multi.expire(user_key, KEY_TTL_SECONDS, nx=True)
    multi.expire(tenant_key, KEY_TTL_SECONDS, nx=True)
    applied, user_tokens, _ = multi.execute()[0]
    if not applied:
        return f"over the {'user' if user_tokens + ESTIMATE > 8_000 else 'tenant'} budget"
    try:
        tokens = call_the_model()
    except BaseException:
        # If this fails too, the reservation expires.
        with suppress(RedisError):
            redis.execute_command("ATOMIC.SETTLE", reservation, 0)
        raise
    if not redis.execute_command("ATOMIC.SETTLE", reservation, tokens):
        return "the reservation had expired; nothing was charged"
    return f"used {tokens} tokens"


if __name__ == "__main__":
    # The default port may belong to a real Redis, which this example must not write to.
    if redis.info("server").get("server_name") != "atomicraft":
        sys.exit("this is not an Atomicraft server; set REDIS_URL to redis://HOST:PORT of one")
    for name in ["ada", "ada", "ada", "bob", "bob"]:
        print(f"{name}: {complete('acme', name)}")
