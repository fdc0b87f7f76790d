#!/bin/sh
# Installs the programs of a cluster with containers, and the Python packages of the image in examples/patroni, for Debian 12's Python.
set -eu
cd "$(dirname "$0")/../.."
scripts/install/test-tools.sh programs
list=examples/patroni/image/requirements.txt
target=.tools/patroni
if cmp -s $list $target/.made-from || [ ! -x /usr/bin/python3.11 ]; then exit 0; fi
# The packages have compiled parts, so pip must run on the same version.
python3 --version | grep -qF ' 3.11.' || exit 0
rm -rf $target
python3 -m pip install --quiet --disable-pip-version-check --requirement $list --target $target >&2
cp $list $target/.made-from
