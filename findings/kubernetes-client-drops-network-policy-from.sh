#!/bin/sh
# @kubernetes/client-node 2.0.1: KubernetesObjectApi.create() drops the `from` of a NetworkPolicy
# that is given as in a manifest, because the model calls it `_from`. Such a rule admits everyone.
# Expected: the request has the rule's `from`.
# Output seen: [{"ports":[{"port":80}]}]
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . @kubernetes/client-node@2.0.1
cat >probe.mjs <<'JS'
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { KubeConfig, KubernetesObjectApi } from '@kubernetes/client-node';

const server = createServer(async (request, response) => {
  if (request.method === 'POST') {
    console.log(JSON.stringify((await json(request)).spec.ingress));
    process.exit();
  }
  const resources = [{ name: 'networkpolicies', kind: 'NetworkPolicy', namespaced: true }];
  response.setHeader('Content-Type', 'application/json').end(JSON.stringify({ resources }));
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const config = new KubeConfig();
const cluster = { name: 'c', server: `http://127.0.0.1:${server.address().port}`, skipTLSVerify: true };
config.loadFromClusterAndUser(cluster, { name: 'u' });
await KubernetesObjectApi.makeApiClient(config).create({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { name: 'shop' },
  spec: { podSelector: {}, ingress: [{ from: [{ podSelector: {} }], ports: [{ port: 80 }] }] },
});
JS
seen=$(node --no-warnings probe.mjs)
echo "$seen"
test "$seen" = '[{"ports":[{"port":80}]}]'
