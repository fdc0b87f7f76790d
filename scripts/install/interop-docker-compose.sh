#!/bin/sh
# Installs Docker Compose from conda-forge into .tools. Its command "config" needs no engine.
set -eu
cd "$(dirname "$0")/../.."
folder=$PWD/.tools/docker-compose
[ -x "$folder/bin/docker-compose" ] || micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge docker-compose >&2
