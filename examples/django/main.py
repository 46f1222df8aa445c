"""A Django application that allows each address five requests a day, summed over all its instances.

    pip install -r requirements.txt
    PORT=3000 python main.py

Only the cache's LOCATION refers to Atomicraft.
"""

import os
from wsgiref.simple_server import make_server

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
from django_ratelimit.decorators import ratelimit

settings.configure(
    ROOT_URLCONF=__name__,
    CACHES={
        "default": {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"},
        # A cache of its own, because Atomicraft stores only integers.
        "counters": {
            "BACKEND": "django.core.cache.backends.redis.RedisCache",
            "LOCATION": os.environ.get("REDIS_URL", "redis://127.0.0.1:6379"),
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
    port = int(os.environ.get("PORT", "3000"))
    with make_server("127.0.0.1", port, get_wsgi_application()) as server:
        print(f"http://127.0.0.1:{server.server_port}/", flush=True)
        server.serve_forever()
