"""An application for redis-py's Lock. ../applications.ts describes the requests."""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl, urlsplit

from redis import Redis
from redis.exceptions import LockNotOwnedError

redis_port, port = sys.argv[1:]
client = Redis("127.0.0.1", int(redis_port))
held = {}


def act(action, key, seconds):
    if action == "/acquire":
        lock = client.lock(key, timeout=seconds)
        if not lock.acquire(blocking=False):
            return False
        held[key] = lock
    elif action == "/extend":
        held[key].extend(seconds)
    else:
        held[key].release()
    return True


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query))
        try:
            status = 200 if act(url.path, query["key"], int(query["seconds"])) else 409
        except LockNotOwnedError:
            status = 409
        except Exception as error:
            print(repr(error), file=sys.stderr)
            status = 500
        self.send_response_only(status)
        self.end_headers()


class Server(HTTPServer):
    """Has one thread, because by default a lock belongs to the thread that acquired it."""

    # The default of 5 would delay concurrent connections by a second.
    request_queue_size = 128


Server(("127.0.0.1", int(port)), Handler).serve_forever()
