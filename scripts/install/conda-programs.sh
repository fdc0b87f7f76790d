#!/bin/sh
# Copies programs of conda-forge that need no libraries into .tools/usr/bin, if those of Debian are too old. It needs micromamba.
#   scripts/install/conda-programs.sh PACKAGE...
set -eu
cd "$(dirname "$0")/../.."

missing=
for name; do [ -x ".tools/usr/bin/$name" ] || missing="$missing $name"; done
[ -n "$missing" ] || exit 0
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
# shellcheck disable=SC2086
micromamba create --yes --quiet --prefix "$directory/env" --channel conda-forge $missing
mkdir -p .tools/usr/bin
for name in $missing; do cp "$directory/env/bin/$name" .tools/usr/bin/; done
