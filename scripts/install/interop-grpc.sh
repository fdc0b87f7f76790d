#!/bin/sh
# Fetches Apache Pekko gRPC into .tools.
set -eu
cd "$(dirname "$0")/../.."
folder=.tools/pekko-grpc
pom=test/interop/grpc/pom.xml
if cmp -s $pom $folder/.made-from; then exit 0; fi
echo "setup: fetching Pekko gRPC" >&2
rm -rf $folder
mvn --batch-mode --quiet --file $pom org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
  "-DoutputDirectory=$PWD/$folder" >&2 </dev/null
cp $pom $folder/.made-from
