# Sourced by scripts that build a Go program into $directory. Changes to a temporary directory, which is removed on exit.
if ! command -v go >/dev/null 2>&1; then
  echo "$(basename "$0" .sh): go was not found on PATH; install it" >&2
  exit 1
fi

mkdir -p "$directory"
directory=$(cd "$directory" && pwd)
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
