#!/bin/sh
# Fetches Keycloak's distribution from Maven into .tools. The test unpacks it, and reports if it is missing.
set -u
cd "$(dirname "$0")/../.." || exit
folder=.tools/keycloak
[ ! -f $folder/.complete ] || exit 0
echo "setup: fetching Keycloak" >&2
mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -Dmdep.stripVersion \
  -Dartifact=org.keycloak:keycloak-quarkus-dist:26.7.3:tar.gz "-DoutputDirectory=$PWD/$folder" >&2 </dev/null || exit 0
touch $folder/.complete
