"""Waits for a lock with redis-py, renews it, and stops if it is lost; see docs/guides/locks.md.

    pip install -r requirements.txt
    python main.py [SECONDS OF WORK]
"""

import os
import sys
import threading
import time
import uuid
from contextlib import suppress

import redis

# It must be shorter than the socket's timeout.
WAIT_MS = 2_000
RETRY_SECONDS = 0.2


class LockLost(Exception):
    pass


class Lock:
    """Use each instance in one `with` statement, and call `check` before each step of the work."""

    def __init__(self, client, name, ttl_ms):
        self.fence = None
        self._call = client.execute_command
        self._name = name
        self._ttl_ms = ttl_ms
        # All attempts have one token, which keeps its rank and finds a grant whose reply was lost.
        self._token = str(uuid.uuid4())
        # When the last successful command was sent. The TTL cannot have started earlier.
        self._renewed_at = 0
        self._ended = threading.Event()

    def __enter__(self):
        try:
            # Repeating the command also renews a grant that has taken long to arrive.
            while self.fence is None or self._used_share() > 1 / 3:
                self._renewed_at = time.monotonic()
                self.fence = self._wait()
        except BaseException:
            self.__exit__()
            raise
        threading.Thread(target=self._renew, daemon=True).start()
        return self

    def __exit__(self, *_):
        self._ended.set()
        # If this fails, the lock expires.
        with suppress(redis.RedisError):
            self._call("ATOMIC.UNLOCK", self._token)

    def check(self):
        """Raises LockLost before the lock can expire, even while a renewal hangs."""
        if self._ended.is_set() or self._used_share() > 0.9:
            raise LockLost(self._name)

    def _used_share(self):
        return (time.monotonic() - self._renewed_at) * 1_000 / self._ttl_ms

    def _wait(self):
        try:
            return self._call("ATOMIC.LOCK", self._name, self._token, self._ttl_ms, "WAIT", WAIT_MS)
        except redis.RedisError as error:
            is_outage = type(error) in (redis.ConnectionError, redis.TimeoutError)
            if not is_outage and not str(error).startswith(("not applied", "outcome unknown")):
                raise
            time.sleep(RETRY_SECONDS)
            return None

    def _renew(self):
        while not self._ended.wait(RETRY_SECONDS):
            if self._used_share() < 1 / 3:
                continue
            sent_at = time.monotonic()
            with suppress(redis.RedisError):
                if self._call("ATOMIC.EXTEND", self._token, self._ttl_ms):
                    self._renewed_at = sent_at
                else:
                    self._ended.set()


def main():
    url = os.environ.get("REDIS_URL", "redis://127.0.0.1:6379")
    client = redis.Redis.from_url(url, socket_timeout=5)
    # A wrong URL would otherwise look like an outage, which the wait outlasts.
    client.ping()
    seconds = int(sys.argv[1]) if len(sys.argv) > 1 else 5
    try:
        with Lock(client, "report", int(os.environ.get("LOCK_TTL_MS", 30_000))) as lock:
            print(f"holding {lock.fence}", flush=True)
            for _ in range(seconds * 10):
                lock.check()
                time.sleep(0.1)  # A step of the work. Send lock.fence with each write.
    except LockLost:
        sys.exit("the lock was lost")


if __name__ == "__main__":
    main()
