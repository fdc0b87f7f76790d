#!/bin/sh
# Installs the programs that some tests need into .tools, on a best-effort basis. Tests whose programs are missing are skipped.
#   scripts/install/test-tools.sh [programs] [browser] [clients] [django]
# The default is the first three sets. scripts/runner/tiers.ts lists the tests that need each.
set -u
cd "$(dirname "$0")/../.." || exit

install_programs() {
  containers="busybox-static containerd runc docker-registry"
  networks="containernetworking-plugins iptables libip4tc2 libip6tc2 libxtables12 libmnl0 libnetfilter-conntrack3 libnfnetlink0 libnftnl11 nftables libnftables1 libjansson4 libedit2 libbsd0 libmd0"
  shells="zsh zsh-common fish fish-common libpcre2-32-0"
  libraries="musl musl-dev"
  # shellcheck disable=SC2086
  scripts/install/unpack-debian.sh etcd-client prometheus pebble $containers $networks $shells $libraries
  scripts/install/common-programs.sh iproute2:bin/ip iproute2:bin/ss iproute2:sbin/bridge curl:usr/bin/curl jq:usr/bin/jq \
    haproxy:usr/sbin/haproxy unbound:usr/sbin/unbound keepalived:usr/sbin/keepalived redis-server:usr/bin/redis-server wrk:usr/bin/wrk \
    btrfs-progs:bin/btrfs btrfs-progs:sbin/mkfs.btrfs buildah:usr/bin/buildah nginx:usr/sbin/nginx \
    wireguard-tools:usr/bin/wg wireguard-go:usr/bin/wireguard-go tcpdump:usr/bin/tcpdump
  scripts/install/conda-programs.sh restic rclone traefik
  [ -x /usr/lib/postgresql/15/bin/initdb ] || scripts/install/common-programs.sh postgresql-15:usr/lib/postgresql/15/bin/initdb
}

install_browser() {
  scripts/install/chromium.sh
}

install_clients() {
  scripts/install/packages.sh tools/clients
  if command -v javac >/dev/null; then scripts/install/mesos-jars.sh --with-old; fi
  # With an empty cache, Go first compiles its standard library, which takes minutes while tests are running.
  if command -v go >/dev/null; then go build -o /dev/null examples/hello-framework.go; fi
}

install_django() {
  examples/deploy --fetch-only django
}

[ $# -gt 0 ] || set -- programs browser clients
for tools; do "install_$tools"; done
exit 0
