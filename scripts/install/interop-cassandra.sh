#!/bin/sh
# Installs Cassandra's Python driver into .tools. The tests report whatever is missing afterwards.
# The driver has no build for Python 3.15 yet, so .python-version names 3.14.
set -u
cd "$(dirname "$0")/../.." || exit
folder=.tools/cassandra-driver
[ -f $folder/.complete ] || { python3 -m pip install --quiet --upgrade --target $folder cassandra-driver==3.30.1 >&2 && touch $folder/.complete; }
exit 0
