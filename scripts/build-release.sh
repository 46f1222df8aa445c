#!/usr/bin/env bash
# Builds everything for a release and publishes nothing. Requires Helm, and Python with pip.
#
#   scripts/build-release.sh TAG IMAGE_REPOSITORY
#
# Writes the packages, charts, manifests, kubectl plugin and SBOM to dist/release, and the input of
# deploy/Dockerfile to dist/image. The charts and manifests refer to IMAGE_REPOSITORY.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ $# -ne 2 ]; then
  echo 'usage: scripts/build-release.sh TAG IMAGE_REPOSITORY' >&2
  exit 2
fi
readonly TAG=$1 REPOSITORY=$2 PLACEHOLDER=registry.invalid/atomicraft

# The tests check that the charts, the libraries and the Dockerfile have this version too.
version=$(node --print 'require("./package.json").version')
if [ "$TAG" != "v$version" ]; then
  echo "the tag is $TAG, but package.json has version $version; change the version or use the tag v$version" >&2
  exit 1
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# Not yet in dist, because `npm pack` rebuilds that folder and packs all of it.
release=$work/release
mkdir "$release"

for folder in . client server/library; do
  (cd "$folder" && npm pack --silent --pack-destination "$release")
done
scripts/pack-clients.sh "$version" "$release"
npm run --silent build -- plugin
cp dist/kubectl-atomic "$release"
npm run --silent build -- image-files

scripts/pack-charts.sh "$REPOSITORY" "$release"
cp deploy/argocd-health.yaml deploy/crd.yaml deploy/operator.yaml deploy/examples/production.yaml "$release"
# The leading comment says that the file is a template.
sed -i -e '1,/^[^#]/{/^#/d}' -e "s|$PLACEHOLDER|$REPOSITORY|g" "$release/operator.yaml"

# `npm sbom --omit=dev` also omits the production dependencies that a development dependency uses
# (npm 11.19.1), so remove the development dependencies from a copy instead.
mkdir "$work/atomicraft"
cp package.json package-lock.json .npmrc "$work/atomicraft"
(
  cd "$work/atomicraft"
  npm pkg delete devDependencies
  # The server contains this package's build of Lua.
  npm pkg set 'dependencies[wasmoon-lua5.1]=*'
  npm install --silent --package-lock-only --offline --ignore-scripts
  npm sbom --package-lock-only --sbom-format=cyclonedx >"$release/atomicraft-$version.cdx.json"
)

(cd "$release" && sha256sum -- * >"$work/SHA256SUMS")
mv "$work/SHA256SUMS" "$release"
mv "$release" dist/release
ls dist/release
