#!/bin/sh
# Installs the packages in a folder's lock file, unless they are up to date. Only contributors need them, so users do not get them.
#   scripts/install/packages.sh FOLDER
set -eu
cd "$(dirname "$0")/../../$1"
cmp -s package-lock.json node_modules/.installed-lock && exit 0
echo "installing packages into $1/node_modules" >&2
npm_install() { npm install --ignore-scripts --no-save --no-audit --no-fund "$@" >&2; }
# As in scripts/setup.
npm_install --prefer-offline || npm_install || { echo "npm install failed in $1; is the npm registry reachable?" >&2; exit 1; }
cp package-lock.json node_modules/.installed-lock
