#!/bin/sh
# Builds the last release from git's history into .tools, unless it is there, and prints its directory.
set -eu
cd "$(dirname "$0")/../.."
commit=50e8ae73
directory=$PWD/.tools/release-$commit
if [ ! -f "$directory/dist/.built" ]; then
  git cat-file -e "$commit" || { echo "The last release, $commit, is not in this clone. Run: git fetch --unshallow" >&2; exit 1; }
  mkdir -p "$directory"
  git archive "$commit" | tar -x -C "$directory"
  (cd "$directory" && npm install --ignore-scripts --no-audit --no-fund && npm run build && touch dist/.built) >&2
fi
echo "$directory"
