#!/usr/bin/env bash
# Writes the source archive of the Go module, and the wheel and the sdist of the Python package.
# Requires Python 3.15 or newer with pip, but not Go.
#
#   scripts/pack-clients.sh VERSION FOLDER
set -euo pipefail

if [ $# -ne 2 ]; then
  echo 'usage: scripts/pack-clients.sh VERSION FOLDER' >&2
  exit 2
fi
# A newer version may write metadata that the release workflow's action for PyPI rejects.
readonly HATCHLING=1.33.0
root=$(cd "$(dirname "$0")/.." && pwd)
output=$(cd "$2" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for language in go python; do
  cp -R "$root/client/$language" "$work/atomicraft-$language-$1"
done

tar -czf "$output/atomicraft-go-$1.tar.gz" -C "$work" --exclude='.*' "atomicraft-go-$1"

PIP_ROOT_USER_ACTION=ignore python3 -m pip install --quiet --disable-pip-version-check --no-compile \
  --target "$work/tools" "hatchling==$HATCHLING"
cd "$work/atomicraft-python-$1"
PYTHONPATH=$work/tools python3 -m hatchling build --directory "$output"
