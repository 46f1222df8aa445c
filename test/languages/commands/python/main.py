"""Sends the commands of ../expected-replies.ts with redis-py."""

import json
import sys

from redis import Redis

with Redis("127.0.0.1", int(sys.argv[1])) as redis:
    redis.incrby("budget", 90)
    replies = [
        redis.execute_command("ATOMIC.RESERVE", "job", 60000, "RELEASE", "budget", 50, 100),
        redis.execute_command("CL.THROTTLE", "rate", 9, 100, 3600),
        redis.execute_command("ATOMIC.LOCK", "report", "ada", 60000),
        redis.execute_command("ATOMIC.LOCK", "report", "bob", 60000),
        redis.execute_command("ATOMIC.UNLOCK", "ada"),
    ]
print(json.dumps(replies))
