#!/bin/sh
# Fetches Fenzo and the libraries that its sample framework needs into .tools, and builds the Java driver.
set -u
cd "$(dirname "$0")/../.." || exit
folder=.tools/fenzo
scripts/build/java-driver.sh || exit 0
[ ! -f $folder/.complete ] || exit 0
echo "setup: fetching Fenzo" >&2
# These are the versions that Fenzo's POM names, directly or through the Mesos jar.
for artifact in com.netflix.fenzo:fenzo-core:1.0.1 org.apache.mesos:mesos:0.21.0 com.google.protobuf:protobuf-java:2.5.0 \
  org.slf4j:slf4j-api:1.7.10 com.fasterxml.jackson.core:jackson-databind:2.4.5 com.fasterxml.jackson.core:jackson-core:2.4.5 \
  com.fasterxml.jackson.core:jackson-annotations:2.4.0; do
  mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy \
    "-Dartifact=$artifact" "-DoutputDirectory=$PWD/$folder" >&2 </dev/null || exit 0
done
touch $folder/.complete
