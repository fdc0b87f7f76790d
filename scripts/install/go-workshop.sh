# For scripts that build a program from Go modules into $directory: enters an empty folder, which goes when they end.
if ! command -v go >/dev/null 2>&1; then
  echo "$(basename "$0" .sh): go was not found on PATH; install it" >&2
  exit 1
fi

mkdir -p "$directory"
directory=$(cd "$directory" && pwd)
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
