#!/bin/sh
# Unpacks the files of a minimal Debian for arm64, with its etcd, into .tools/arm64, and the emulator into .tools. Nothing is installed.
# Needs mmdebstrap. Packages come from Debian's default mirror, or from $DEBIAN_MIRROR.
set -eu
cd "$(dirname "$0")/../.."
scripts/install/unpack-debian.sh qemu-user-static
root=.tools/arm64
[ ! -d $root ] || exit 0
echo "setup: unpacking Debian for arm64" >&2
rm -rf $root.part
mmdebstrap --quiet --variant=extract --architectures=arm64 --skip=check/qemu --include='?essential' --include=libatomic1,libstdc++6,etcd-server \
  bookworm $root.part ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
mv $root.part $root
