#!/bin/sh
# Unpacks Debian packages into .tools, unless they are already there. Nothing is installed system-wide, and no service is started.
#   scripts/install/unpack-debian.sh PACKAGE ...
# Every available package is unpacked. The exit status is non-zero if any package is unavailable.
set -eu
cd "$(dirname "$0")/../.."
missing=
# Every Debian package contains this directory.
for package; do [ -e ".tools/usr/share/doc/$package" ] || missing="$missing $package"; done
[ -n "$missing" ] || exit 0
printf 'setup: unpacking Debian packages:%s\n' "$missing" >&2
. scripts/install/apt-download.sh
download() { apt_get download "$@" >/dev/null; }
status=0
# Download all packages in one call, because apt takes longer to read its lists than to download. On failure, try them one by one.
# shellcheck disable=SC2086
if ! download $missing; then
  update_lists
  download $missing || for package in $missing; do download "$package" || status=1; done
fi
mkdir -p .tools
for file in "$work"/*.deb; do [ ! -e "$file" ] || dpkg-deb -x "$file" .tools; done
exit $status
