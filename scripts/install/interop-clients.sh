#!/bin/sh
# Installs Apache Mesos clients in other languages into .tools, as far as this host has their toolchains. Clients that are up to
# date are left alone, and nothing is installed system-wide. The tests that need a missing client report it.
set -u
cd "$(dirname "$0")/../.."
clients=$PWD/.tools/clients

# Runs PROGRAM to populate FOLDER. Does nothing if PROGRAM is not installed, or if FILE is unchanged since the last successful run.
bring() { # FOLDER FILE PROGRAM ARGUMENT ...
  folder=$clients/$1 file=$2
  shift 2
  if cmp -s "$file" "$folder/.made-from" || ! command -v "$1" >/dev/null 2>&1; then return; fi
  printf 'setup: installing the clients of %s\n' "$file" >&2
  rm -rf "$folder"
  mkdir -p "$folder"
  "$@" >&2 && cp "$file" "$folder/.made-from"
}

# Dependencies of pymesos.
scripts/install/unpack-debian.sh python3-http-parser python3-kazoo python3-six
list=tools/clients/requirements.txt
bring python $list python3 -m pip install --quiet --no-deps --requirement $list --target "$clients/python"
list=tools/clients/pom.xml
bring java $list mvn --quiet --batch-mode --file $list "-Dmaven.repo.local=$clients/maven" dependency:copy-dependencies "-DoutputDirectory=$clients/java"
sources=test/interop/frameworks/go
cat $sources/*.go >"$clients/go.sources"
CGO_ENABLED=0 bring go "$clients/go.sources" go build -o "$clients/go/framework" $sources/*.go
exit 0
