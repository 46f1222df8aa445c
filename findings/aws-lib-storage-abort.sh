#!/bin/sh
# @aws-sdk/lib-storage 3.1193.0: after Upload.abort(), both abort() and done() settle before
# AbortMultipartUpload is sent, so a program that exits then leaves the parts in the bucket.
# Expected: one of the two promises waits for the cleanup.
# Output seen: abort() resolved,done() rejected,AbortMultipartUpload sent
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . @aws-sdk/client-s3@3.1194.0 @aws-sdk/lib-storage@3.1193.0
cat >probe.mjs <<'JS'
import { once } from 'node:events';
import { createServer } from 'node:http';
import { S3Client } from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';

const events = [];
const server = createServer(async (request, response) => {
  await request.toArray();
  if (request.method === 'PUT') await upload.abort().then(() => events.push('abort() resolved'));
  if (request.method === 'DELETE') {
    console.log([...events, 'AbortMultipartUpload sent'].join());
    process.exit();
  }
  response.setHeader('ETag', '"1"').end(request.method === 'POST' ? '<R><UploadId>1</UploadId></R>' : '');
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const client = new S3Client({
  endpoint: `http://127.0.0.1:${server.address().port}`,
  region: 'us-east-1',
  credentials: { accessKeyId: 'a', secretAccessKey: 'b' },
});
const upload = new Upload({ client, queueSize: 1, params: { Bucket: 'bucket', Key: 'key', Body: Buffer.alloc(6 << 20) } });
await upload.done().catch(() => events.push('done() rejected'));
JS
seen=$(node --no-warnings probe.mjs)
echo "$seen"
test "$seen" = 'abort() resolved,done() rejected,AbortMultipartUpload sent'
