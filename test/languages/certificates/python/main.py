"""Increments a key over TLS. See ../stock-clients.ts for the arguments."""

import socket
import sys

import redis

port, host, ca_file, password = sys.argv[1:]
resolve = socket.getaddrinfo
socket.getaddrinfo = lambda _, *rest: resolve("127.0.0.1", *rest)
url = f"rediss://default:{password}@{host}:{port}"
print(redis.from_url(url, ssl_ca_certs=ca_file, socket_timeout=60).incr("n"))
