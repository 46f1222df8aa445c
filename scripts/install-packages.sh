#!/usr/bin/env bash
# Installs the Debian packages that are missing, without starting their services.
#
#   scripts/install-packages.sh PACKAGE[=PROGRAM]...
#
# A package is missing if PROGRAM (by default the name of the package) is not found, and dpkg does
# not list it as installed, which is how a library is found.
set -euo pipefail

readonly POLICY=/usr/sbin/policy-rc.d

missing=()
for argument in "$@"; do
  PATH=$PATH:/usr/sbin:/sbin command -v "${argument#*=}" >/dev/null ||
    [ "$(dpkg-query -W -f '${db:Status-Status}' "${argument%%=*}" 2>/dev/null)" = installed ] ||
    missing+=("${argument%%=*}")
done
if [ ${#missing[@]} -eq 0 ]; then exit 0; fi

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo -n "$@"; fi
}

fail() {
  echo "cannot install packages: $1; install them yourself (Debian names): ${missing[*]}" >&2
  exit 1
}

command -v apt-get >/dev/null || fail 'apt-get was not found'
as_root true || fail 'root or sudo without a password is required'

# Debian starts a service when its package is installed, unless this script exits with 101.
if [ ! -e "$POLICY" ]; then
  trap 'as_root rm -f "$POLICY"' EXIT
  printf '#!/bin/sh\nexit 101\n' | as_root tee "$POLICY" >/dev/null
  as_root chmod +x "$POLICY"
fi

echo "installing ${missing[*]}" >&2
# If the update fails, the existing package lists may still be recent enough.
as_root apt-get update -qq </dev/null >&2 || true
as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
  -o DPkg::Lock::Timeout=300 "${missing[@]}" </dev/null >/dev/null || fail 'apt-get failed'
