#!/bin/sh
# Builds the disk, kernel and initial RAM disk of a Debian guest with systemd and cgroup v2, and prints their directory.
# Usage: guest-image.sh RELEASE. Needs root, mmdebstrap and e2fsprogs. Packages come from Debian's default mirror, or from $DEBIAN_MIRROR.
set -eu
cd "$(dirname "$0")/../.."
release=$1
node=$(node -p process.execPath)
# A change to this script or to Node makes a new image.
image=$PWD/.tools/guest/$release-$({ cat "scripts/install/guest-image.sh"; node --version; } | sha256sum | cut -c 1-12)
if [ -d "$image" ]; then echo "$image"; exit; fi

rm -rf "$PWD/.tools/guest/$release"-*
mkdir -p "$image.partial"
root=$image.partial/root
system=linux-image-cloud-amd64,initramfs-tools,systemd-sysv,udev,dbus,kmod,qemu-guest-agent,procps,iproute2,libatomic1,openssl,curl
product=etcd-server,haproxy,containerd,runc,containernetworking-plugins,iptables
mmdebstrap --variant=minbase --include="$system,$product" \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --essential-hook='mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"' \
  --essential-hook='printf "MODULES=list\nRESUME=none\n" > "$1/etc/initramfs-tools/conf.d/guest"' \
  --essential-hook='printf "virtio_pci\nvirtio_blk\nvirtio_console\nvirtio_net\next4\n" > "$1/usr/share/initramfs-tools/modules.d/guest"' \
  "$release" "$root" "deb ${DEBIAN_MIRROR:-http://deb.debian.org/debian} $release main" >&2

cp "$node" "$root/usr/bin/node"
echo h1.example > "$root/etc/hostname"
printf '127.0.0.1 localhost\n10.0.2.15 h1.example\n' > "$root/etc/hosts"
echo '/dev/vda / ext4 defaults 0 0' > "$root/etc/fstab"
: > "$root/etc/resolv.conf"
# The address to which qemu forwards ports.
printf '[Match]\nName=eth0\n[Network]\nAddress=10.0.2.15/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n' > "$root/etc/systemd/network/eth0.network"
systemctl() { chroot "$root" systemctl --quiet "$@"; }
systemctl enable systemd-networkd
# They only cost time.
systemctl mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer getty-static.service getty@tty1.service serial-getty@ttyS0.service \
  ldconfig.service systemd-journal-catalog-update.service

cp "$root"/boot/vmlinuz-* "$image.partial/kernel"
cp "$root"/boot/initrd.img-* "$image.partial/initrd"
mke2fs -q -t ext4 -d "$root" "$image.partial/disk" 6G >&2
rm -rf "$root"
mv "$image.partial" "$image"
echo "$image"
