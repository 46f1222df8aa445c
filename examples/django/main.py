"""A Django application that allows each address five requests a day, summed over all its instances.

    pip install -r requirements.txt
    PORT=3000 python main.py

Only the cache "counters" refers to Atomicraft.
To a rediss:// REDIS_URL, append ?ssl_ca_certs=FILE, with the file ca.crt of the user's Secret.
"""

import os
import sys
from wsgiref.simple_server import make_server

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
from django_ratelimit.decorators import ratelimit
from redis import Redis
from redis.backoff import NoBackoff
from redis.retry import Retry

REDIS_URL = os.environ.get("REDIS_URL", "redis://127.0.0.1:6379")

settings.configure(
    ROOT_URLCONF=__name__,
    CACHES={
        "default": {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"},
        # A cache of its own, because Atomicraft stores no value above 1 KiB.
        "counters": {
            "BACKEND": "django.core.cache.backends.redis.RedisCache",
            "LOCATION": REDIS_URL,
            # Resending a command whose reply was lost would count the request twice.
            "OPTIONS": {"retry": Retry(NoBackoff(), 0)},
        },
    },
    RATELIMIT_USE_CACHE="counters",
)


@ratelimit(key="ip", rate="5/d", block=False)
def hello(request):
    if request.limited:
        return HttpResponse("Too many requests\n", status=429)
    return HttpResponse("Hello\n")


urlpatterns = [path("", hello)]

if __name__ == "__main__":
    # The default port may belong to a real Redis, which this example must not write to.
    with Redis.from_url(REDIS_URL) as redis:
        if redis.info("server").get("server_name") != "atomicraft":
            sys.exit("this is not an Atomicraft server; set REDIS_URL to redis://HOST:PORT of one")
    port = int(os.environ.get("PORT", "3000"))
    with make_server("127.0.0.1", port, get_wsgi_application()) as server:
        print(f"http://127.0.0.1:{server.server_port}/", flush=True)
        server.serve_forever()
