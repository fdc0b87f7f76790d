#!/bin/sh
# Installs the programs of a cluster with containers, and the Python packages of the image in examples/patroni, for Debian 12's Python.
set -eu
cd "$(dirname "$0")/../.."
scripts/install/test-tools.sh programs
list=examples/patroni/image/requirements.txt
target=.tools/patroni
if cmp -s $list $target/.made-from || [ ! -x /usr/bin/python3.11 ]; then exit 0; fi
rm -rf $target
# The packages have compiled parts, so pip must run on the image's version.
python3 -m pip --python /usr/bin/python3.11 install --quiet --disable-pip-version-check --requirement $list --target $target >&2
cp $list $target/.made-from
