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
