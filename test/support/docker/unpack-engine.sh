#!/usr/bin/env bash
# Unpacks a Docker engine from Debian's packages into FOLDER/programs, and writes a minimal Debian to
# FOLDER/debian.tar. Needs root. It installs nothing, and does nothing if FOLDER is complete.
#
#   test/support/docker/unpack-engine.sh FOLDER
set -euo pipefail

readonly FOLDER=$1
readonly MIRROR=${DEBIAN_MIRROR:-http://deb.debian.org/debian}
readonly KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg

if [ -e "$FOLDER/debian.tar" ]; then exit 0; fi
rm -rf "$FOLDER"
mkdir -p "$FOLDER/programs"
work=$(mktemp -d "$FOLDER/work.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT

# unpack SUITE PACKAGE...
unpack() {
  local state=$work/$1 package
  mkdir -p "$state/lists/partial"
  echo "deb [signed-by=$KEYRING] $MIRROR $1 main" >"$state/sources.list"
  local apt=(apt-get -qq -o "Dir::Etc::sourcelist=$state/sources.list" -o Dir::Etc::sourceparts=-
    -o "Dir::State::lists=$state/lists" -o Dir::State::status=/dev/null -o "Dir::Cache=$state"
    -o APT::Sandbox::User=root)
  "${apt[@]}" update
  (cd "$state" && "${apt[@]}" download "${@:2}")
  for package in "$state"/*.deb; do dpkg -x "$package" "$FOLDER/programs"; done
}

unpack trixie docker.io docker-cli docker-buildx docker-compose containerd tini
# Those of trixie need a newer C library than Debian 12 has.
unpack bookworm runc debootstrap iptables libip4tc2 libip6tc2 libxtables12
ln -s xtables-legacy-multi "$FOLDER/programs/usr/sbin/iptables"
ln -s xtables-legacy-multi "$FOLDER/programs/usr/sbin/ip6tables"

DEBOOTSTRAP_DIR=$FOLDER/programs/usr/share/debootstrap unshare --mount \
  "$FOLDER/programs/usr/sbin/debootstrap" --variant=minbase --include=libatomic1 bookworm "$work/root" "$MIRROR"
# The official Node image has this user, so `--user 1000` selects the group 1000 instead of 0.
chroot "$work/root" useradd --uid 1000 --user-group --create-home node
tar -cf "$work/debian.tar" -C "$work/root" --exclude=./var/cache/apt --exclude=./var/lib/apt/lists .
mv "$work/debian.tar" "$FOLDER"
