# Sourced in the checkout's root by scripts that download Debian packages into $work, which is removed on exit.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
own_lists=$PWD/.tools/apt

apt_get() {
  [ ! -d "$own_lists" ] || set -- -o Dir::State::lists="$own_lists/lists" -o Dir::Cache="$own_lists" "$@"
  (cd "$work" && apt-get "$@") 2>/dev/null
}

# The host's package lists may be missing or outdated, and only root can update them. This fetches lists for the checkout alone.
update_lists() {
  mkdir -p "$own_lists/lists/partial"
  apt_get update >/dev/null || true
}

download_missing() {
  packages=$(apt_get install --simulate --no-install-recommends "$@" | awk '$1 == "Inst" { print $2 }')
  # shellcheck disable=SC2086
  [ -n "$packages" ] && apt_get download $packages >/dev/null
}

# Unpacks the packages, and those of their dependencies that the host lacks, into $target.
unpack_with_dependencies() {
  echo "setup: unpacking Debian packages with their libraries: $*" >&2
  download_missing "$@" || { update_lists; download_missing "$@"; }
  mkdir -p "$target"
  for file in "$work"/*.deb; do dpkg-deb -x "$file" "$target"; done
}
