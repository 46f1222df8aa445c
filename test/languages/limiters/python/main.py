"""An application for each Python limiter. ../applications.ts describes the requests."""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from django.conf import settings
from django.core.cache import cache
from limits import RateLimitItemPerSecond
from limits.storage import storage_from_string
from limits.strategies import STRATEGIES

library, redis_port, port = sys.argv[1:]
url = f"redis://127.0.0.1:{redis_port}"


def django_redis():
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url}
    settings.configure(CACHES={"default": backend})

    def allow(key, limit, seconds):
        cache.add(key, 0, seconds)
        return cache.incr(key) <= limit

    return allow


def limits(strategy):
    limiter = STRATEGIES[strategy](storage_from_string(url))
    return lambda key, limit, seconds: limiter.hit(RateLimitItemPerSecond(limit, seconds), key)


allow = django_redis() if library == "django-redis" else limits(library)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        rule = dict(parse_qsl(urlsplit(self.path).query))
        try:
            status = 200 if allow(rule["key"], int(rule["limit"]), int(rule["seconds"])) else 429
        except Exception as error:
            print(repr(error), file=sys.stderr)
            status = 500
        self.send_response_only(status)
        self.end_headers()


class Server(ThreadingHTTPServer):
    # The default of 5 would delay concurrent connections by a second.
    request_queue_size = 128


Server(("127.0.0.1", int(port)), Handler).serve_forever()
