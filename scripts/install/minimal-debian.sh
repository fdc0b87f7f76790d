#!/bin/sh
# Builds an archive of a minimal Debian 12 with git, Node's libraries and an account named "user", and prints its path.
# Needs root and mmdebstrap. Packages come from Debian's default mirror, or from $DEBIAN_MIRROR.
set -eu
cd "$(dirname "$0")/../.."
# A change to this script makes a new archive.
archive=$PWD/.tools/minimal-debian-$(sha256sum <scripts/install/minimal-debian.sh | cut -c 1-12).tar
if [ ! -f "$archive" ]; then
  command -v mmdebstrap >/dev/null || { echo "mmdebstrap is missing: run apt-get install mmdebstrap" >&2; exit 2; }
  mkdir -p .tools
  rm -f .tools/minimal-debian-*
  # In a private namespace, an interrupted build leaves no mounts behind.
  # shellcheck disable=SC2016
  unshare --mount --propagation private mmdebstrap --variant=minbase --include=git,ca-certificates,libatomic1 --format=tar \
    --customize-hook='chroot "$1" useradd --create-home --uid 1000 user' \
    bookworm "$archive.partial" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"} >&2
  mv "$archive.partial" "$archive"
fi
echo "$archive"
