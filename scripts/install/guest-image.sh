#!/bin/sh
# Builds the disks, kernel and initial RAM disk of a Debian guest with systemd, cgroup v2 and AppArmor, and prints their directory.
# The disk "stock" has none of the programs that mesarch uses, but an apt repository with them. On "prepared" they are installed.
# Usage: guest-image.sh RELEASE. Needs root, mmdebstrap and e2fsprogs. Packages come from Debian's default mirror, or from $DEBIAN_MIRROR.
set -eu
cd "$(dirname "$0")/../.."
release=$1
node=$(node -p process.execPath)
product="etcd-server $(sed -n 's/ *([^)]*)//g; s/,//g; s/^Recommends: //p' scripts/package/debian/control)"
# A change to this script, to the package's recommendations or to Node makes a new image.
image=$PWD/.tools/guest/$release-$({ cat "scripts/install/guest-image.sh"; echo "$product"; node --version; } | sha256sum | cut -c 1-12)
if [ -d "$image" ]; then echo "$image"; exit; fi

rm -rf "$PWD/.tools/guest/$release"-*
mkdir -p "$image.partial"
root=$image.partial/root
system=linux-image-cloud-amd64,initramfs-tools,systemd-sysv,udev,dbus,kmod,qemu-guest-agent,procps,iproute2,libatomic1,openssl,curl,apparmor,tcpdump
optional="ufw firewalld systemd-resolved"
mmdebstrap --variant=minbase --include="$system" \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --essential-hook='mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"' \
  --essential-hook='printf "MODULES=list\nRESUME=none\n" > "$1/etc/initramfs-tools/conf.d/guest"' \
  --essential-hook='printf "virtio_pci\nvirtio_blk\nvirtio_console\nvirtio_net\next4\n" > "$1/usr/share/initramfs-tools/modules.d/guest"' \
  --customize-hook='mkdir -p "$1/srv/apt/partial"' \
  --customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install --yes --download-only --install-recommends -o Dir::Cache::Archives="$1/srv/apt" '"$product $optional" \
  "$release" "$root" "deb ${DEBIAN_MIRROR:-http://deb.debian.org/debian} $release main" >&2

for package in "$root"/srv/apt/*.deb; do
  dpkg-deb --field "$package"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "${package##*/}" "$(stat -c %s "$package")" "$(sha256sum < "$package" | cut -c 1-64)"
done > "$root/srv/apt/Packages"
echo 'deb [trusted=yes] file:/srv/apt ./' > "$root/etc/apt/sources.list"
chroot "$root" apt-get update >&2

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
mke2fs -q -t ext4 -d "$root" "$image.partial/stock" 8G >&2
# Installing takes minutes under emulation, so only the tests of a stock host do it there.
printf '#!/bin/sh\nexit 101\n' > "$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
DEBIAN_FRONTEND=noninteractive chroot "$root" apt-get install --yes --no-install-recommends $product >&2
rm "$root/usr/sbin/policy-rc.d"
mke2fs -q -t ext4 -d "$root" "$image.partial/prepared" 8G >&2
rm -rf "$root"
mv "$image.partial" "$image"
echo "$image"
