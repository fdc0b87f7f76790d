#!/bin/sh
# Installs the programs of a cluster with containers, and Docker Compose. "scripts/interop --install" installs podman itself.
set -eu
cd "$(dirname "$0")/../.."
scripts/install/test-tools.sh programs
scripts/install/interop-docker-compose.sh
