"""Waits for a lock with redis-py, renews it, and stops if it is lost; see docs/guides/locks.md.

    pip install -r requirements.txt
    TASKS=30 WORK_MS=50 python main.py
"""

import os
import socket
import sys
import threading
import time
import uuid
from contextlib import suppress
from multiprocessing.pool import ThreadPool

import redis

# It must be shorter than the socket's timeout.
WAIT_MS = 2_000
RETRY_SECONDS = 0.2
OUTAGES = (redis.ConnectionError, redis.TimeoutError, redis.MaxConnectionsError)


class LockLost(Exception):
    pass


class Lock:
    """Use each instance in one `with` statement, and call `check` before each step of the work.

    A wait occupies a connection of `waits`. That client needs a pool of its own, so that waiters
    cannot use up the connections on which `client` renews and unlocks.
    """

    def __init__(self, client, waits, name, ttl_ms):
        self.fence = None
        self._client = client
        self._waits = waits
        self._name = name
        self._ttl_ms = ttl_ms
        # All attempts have one token, which keeps its place and finds a grant whose reply was lost.
        self._token = f"{socket.gethostname()}:{os.getpid()}:{uuid.uuid4()}"
        # When the last successful command was sent. The TTL cannot have started earlier.
        self._renewed_at = 0
        self._ended = threading.Event()

    def __enter__(self):
        try:
            while self.fence is None:
                self.fence = self._ask(self._waits, WAIT_MS)
                # A grant that has taken long to arrive may have expired. Asking again renews it.
                while self.fence is not None and self._used_share() > 1 / 3:
                    self.fence = self._ask(self._client, 0)
        except BaseException:
            self.__exit__()
            raise
        threading.Thread(target=self._renew, daemon=True).start()
        return self

    def __exit__(self, *_):
        self._ended.set()
        # If this fails, the lock expires.
        with suppress(redis.RedisError):
            self._client.execute_command("ATOMIC.UNLOCK", self._token)

    def check(self):
        """Raises LockLost before the lock can expire, even while a renewal hangs."""
        if self._ended.is_set() or self._used_share() > 0.9:
            raise LockLost(self._name)

    def _used_share(self):
        return (time.monotonic() - self._renewed_at) * 1_000 / self._ttl_ms

    def _ask(self, client, wait_ms):
        self._renewed_at = time.monotonic()
        try:
            return client.execute_command(
                "ATOMIC.LOCK", self._name, self._token, self._ttl_ms, "WAIT", wait_ms
            )
        except redis.RedisError as error:
            is_outage = type(error) in OUTAGES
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
                if self._client.execute_command("ATOMIC.EXTEND", self._token, self._ttl_ms):
                    self._renewed_at = sent_at
                else:
                    self._ended.set()


def connect(max_connections):
    url = os.environ.get("REDIS_URL", "redis://127.0.0.1:6379")
    # The default pool would fail an unlock while all its connections are in use.
    return redis.Redis.from_pool(
        redis.BlockingConnectionPool.from_url(url, max_connections=max_connections, socket_timeout=5)
    )


def write_report(client, waits):
    with Lock(client, waits, "report", int(os.environ.get("LOCK_TTL_MS", 30_000))) as lock:
        print(f"holding {lock.fence}", flush=True)
        for _ in range(int(os.environ.get("WORK_MS", 5_000)) // 50):
            lock.check()
            time.sleep(0.05)  # A step of the work. Send lock.fence with each write.
        print(f"done {lock.fence}", flush=True)


def main():
    tasks = int(os.environ.get("TASKS", 1))
    # A pool opens only the connections that it needs.
    with connect(10) as client, connect(500) as waits, ThreadPool(tasks) as threads:
        # A wrong URL would otherwise look like an outage, which the wait outlasts.
        client.ping()
        others = threads.starmap_async(write_report, [(client, waits)] * (tasks - 1))
        try:
            write_report(client, waits)  # In the main thread, Ctrl-C releases the lock.
            others.get()
        except LockLost:
            sys.exit("the lock was lost")


if __name__ == "__main__":
    main()
