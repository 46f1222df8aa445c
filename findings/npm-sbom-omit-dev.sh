#!/bin/sh
# npm 11.19.1: `npm sbom --omit=dev` leaves out a direct production dependency if a development
# dependency also uses it. Expected: the SBOM lists ms, as `npm ls --omit=dev` does.
# Output seen: ls=ms sbom=
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix tool npm@11.19.1
pinned_npm() { node "$folder/tool/node_modules/npm/bin/npm-cli.js" "$@"; }
mkdir probe
cd probe
cat >package.json <<'JSON'
{
  "name": "probe",
  "version": "1.0.0",
  "dependencies": { "ms": "2.1.3" },
  "devDependencies": { "debug": "4.4.1" }
}
JSON
pinned_npm install --silent --no-audit --no-fund --ignore-scripts
listed=$(pinned_npm ls --omit=dev --json |
  node -p 'Object.keys(JSON.parse(fs.readFileSync(0)).dependencies).join()')
components=$(pinned_npm sbom --omit=dev --sbom-format=cyclonedx |
  node -p 'JSON.parse(fs.readFileSync(0)).components.map(({ name }) => name).join()')
seen="ls=$listed sbom=$components"
echo "$seen"
test "$seen" = 'ls=ms sbom='
