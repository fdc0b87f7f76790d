#!/bin/sh
# Unpacks the HAProxy of a Debian suite, with that suite's libraries, and writes DIRECTORY/haproxy, which starts it. Nothing is installed.
#   scripts/install/haproxy-from-debian.sh DIRECTORY SUITE
# Packages come from Debian's default mirror, or from $DEBIAN_MIRROR. The host's debian-archive-keyring must know the suite's key.
set -eu
target=$1 suite=$2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial" "$work/empty" "$work/root"
: >"$work/status"

# Experimental has only some packages, and takes the others from unstable.
suites=$suite
[ "$suite" != experimental ] || suites="unstable experimental"
for each in $suites; do
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${DEBIAN_MIRROR:-http://deb.debian.org/debian} $each main"
done >"$work/sources.list"

apt_get() {
  (cd "$work" && apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts="$work/empty" \
    -o Dir::State::lists="$work/lists" -o Dir::State::status="$work/status" -o Dir::Cache="$work" \
    -o Acquire::Languages=none -o APT::Sandbox::User="$(id -un)" "$@")
}

echo "setup: unpacking HAProxy from Debian $suite" >&2
apt_get update --error-on=any
apt_get install --simulate --no-install-recommends --target-release "$suite" haproxy >"$work/plan"
# A line is: Inst NAME (VERSION ORIGIN [ARCHITECTURE])
packages=$(awk '$1 == "Inst" && $2 ~ /^(haproxy$|z?lib)/ { print $2 "=" substr($3, 2) }' "$work/plan")
# shellcheck disable=SC2086
apt_get download $packages
for file in "$work"/*.deb; do dpkg-deb -x "$file" "$work/root"; done

# The suite's C library may be newer than the host's, so it needs its own loader. A reload executes argv[0] again.
loader=$(cd "$work/root" && find . -type f -name 'ld-linux*')
libraries=lib/$(uname -m)-linux-gnu
cat >"$work/haproxy" <<END
#!/bin/sh
root=\${0%/*}/root
exec "\$root/$loader" --argv0 "\$0" --library-path "\$root/$libraries:\$root/usr/$libraries" "\$root/usr/sbin/haproxy" "\$@"
END
mkdir -p "$target"
rm -rf "$target/root"
mv "$work/root" "$target/root"
install -m 755 "$work/haproxy" "$target/haproxy"
