#!/bin/sh
# grpcio 1.86.1: a call that the server rejects with RST_STREAM REFUSED_STREAM is not retried, and the
# application gets UNAVAILABLE. @grpc/grpc-js 1.14.7 retries the same call, and succeeds.
# Expected: one transparent retry, which gRFC A6 prescribes for a call that the server has not processed.
# Output seen: grpcio: UNAVAILABLE after 1 attempt; grpc-js: OK after 2 attempts
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv python
python/bin/pip install --quiet grpcio==1.86.1
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . @grpc/grpc-js@1.14.7
cat >client.py <<'PY'
import sys
import grpc

with grpc.insecure_channel(sys.argv[1], [("grpc.enable_http_proxy", 0)]) as channel:
    try:
        channel.unary_unary("/example/call")(b"", timeout=30)
        print("OK")
    except grpc.RpcError as error:
        print(error.code().name)
PY
cat >probe.mjs <<'JS'
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { constants, createServer } from 'node:http2';
import { promisify } from 'node:util';
import grpc from '@grpc/grpc-js';

let attempts = 0;
const server = createServer().listen(0, '127.0.0.1');
server.on('stream', (stream) => {
  stream.on('error', () => undefined).resume();
  if (++attempts === 1) return stream.close(constants.NGHTTP2_REFUSED_STREAM);
  stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream.end(Buffer.alloc(5));
});
await once(server, 'listening');
const address = `127.0.0.1:${server.address().port}`;

const { stdout } = await promisify(execFile)('python/bin/python', ['client.py', address]);
const python = `grpcio: ${stdout.trim()} after ${attempts} attempt`;

attempts = 0;
const options = { 'grpc.enable_http_proxy': 0 };
const client = new grpc.Client(address, grpc.credentials.createInsecure(), options);
const same = (bytes) => bytes;
client.makeUnaryRequest('/example/call', same, same, Buffer.alloc(0), (error) => {
  console.log(`${python}; grpc-js: ${grpc.status[error?.code ?? 0]} after ${attempts} attempts`);
  process.exit();
});
JS
seen=$(node probe.mjs)
echo "$seen"
test "$seen" = 'grpcio: UNAVAILABLE after 1 attempt; grpc-js: OK after 2 attempts'
