#!/bin/sh
# kube-apiserver 1.34.3 estimates the cost of `!=` between two quantities in a CRD's validation rule
# as if they had no size limit, although both come from strings of at most 8 characters. It rejects
# the CRD and advises adding maxLength, which the strings already have.
# Expected: the same small cost as for `==` and compareTo.
# Output seen: compareTo: accepted
#              ==: accepted
#              !=: estimated rule cost exceeds budget by factor of more than 100x
set -eu
folder=$(mktemp -d)
pids=
trap 'kill -9 $pids 2>/dev/null; rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/k8s" --override-channels --channel=conda-forge \
  kubernetes-server=1.34.3 etcd=3.4.16 >/dev/null
openssl genrsa -out accounts.key 2048 2>/dev/null
echo 'token,admin,admin,system:masters' >tokens.csv
k8s/bin/etcd --listen-client-urls=http://127.0.0.1:16401 --advertise-client-urls=http://127.0.0.1:16401 \
  --listen-peer-urls=http://127.0.0.1:16402 >/dev/null 2>&1 &
pids=$!
k8s/bin/kube-apiserver --etcd-servers=http://127.0.0.1:16401 --bind-address=127.0.0.1 --secure-port=16403 \
  --advertise-address=192.0.2.1 --cert-dir=certs --token-auth-file=tokens.csv --service-account-issuer=probe \
  --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key >/dev/null 2>&1 &
pids="$pids $!"

api() {
  path=$1
  shift
  curl --silent --insecure --noproxy '*' --header 'Authorization: Bearer token' "$@" "https://127.0.0.1:16403$path"
}
api /readyz --fail --retry 60 --retry-delay 1 --retry-all-errors >/dev/null

verdict() {
  api '/apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All' \
    --header 'Content-Type: application/yaml' --data-binary @- >response.json <<YAML
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: limits.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Limit, plural: limits }
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            a: { type: string, maxLength: 8 }
            b: { type: string, maxLength: 8 }
          x-kubernetes-validations: [{ rule: '$1' }]
YAML
  if grep -q '"uid"' response.json; then echo accepted; else grep -o 'estimated rule cost exceeds[^(]*x' response.json | head -1; fi
}
seen="compareTo: $(verdict 'quantity(self.a).compareTo(quantity(self.b)) == 0')
==: $(verdict 'quantity(self.a) == quantity(self.b)')
!=: $(verdict 'quantity(self.a) != quantity(self.b)')"
echo "$seen"
[ "$seen" = 'compareTo: accepted
==: accepted
!=: estimated rule cost exceeds budget by factor of more than 100x' ]
