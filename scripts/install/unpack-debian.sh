#!/bin/sh
# Unpacks packages of Debian into .tools, if they are not there: nothing is installed system-wide, and no service is started.
#   scripts/install/unpack-debian.sh PACKAGE ...
# Those that can be had are there afterwards; the status says whether all are.
set -eu
cd "$(dirname "$0")/../.."
missing=
# Each package has this.
for package; do [ -e ".tools/usr/share/doc/$package" ] || missing="$missing $package"; done
[ -n "$missing" ] || exit 0
printf 'setup: unpacking packages of Debian:%s\n' "$missing" >&2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
download() { (cd "$work" && apt-get download "$@") >/dev/null 2>&1; }
status=0
# Together, as apt reads its lists for longer than it downloads; one by one if not all can be had.
# shellcheck disable=SC2086
if ! download $missing; then
  apt-get update >/dev/null 2>&1 || true
  download $missing || for package in $missing; do download "$package" || status=1; done
fi
mkdir -p .tools
for file in "$work"/*.deb; do [ ! -e "$file" ] || dpkg-deb -x "$file" .tools; done
exit $status
