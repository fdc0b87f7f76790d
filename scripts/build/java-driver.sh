#!/bin/sh
# Builds drivers/java/target/mesarch-mesos-driver.jar. Needs a JDK, and Maven the first time, to fetch the Mesos jar.
set -eu
cd "$(dirname "$0")/../.."
if ! javac --release 8 -version >/dev/null 2>&1 || ! command -v jar >/dev/null; then
  echo "Cannot build the Java driver: no JDK of version 9 or later was found. Install one, and put its javac and jar on PATH." >&2
  exit 1
fi
scripts/install/mesos-jars.sh
target=drivers/java/target
mkdir -p $target
work=$(mktemp -d $target/build.XXXXXX)
trap 'rm -rf "$work"' EXIT
mkdir "$work/classes"
find drivers/java/src/main/java -name '*.java' >"$work/sources"
javac -J-XX:TieredStopAtLevel=1 --release 8 -Xlint:-options -encoding UTF-8 -d "$work/classes" \
  -cp .tools/mesos-jars/mesos-1.11.0.jar:.tools/mesos-jars/protobuf-java-3.5.0.jar "@$work/sources"
jar cfm "$work/driver.jar" drivers/java/MANIFEST.MF -C "$work/classes" .
# The rename is atomic, so a running program never sees a partial jar.
mv "$work/driver.jar" $target/mesarch-mesos-driver.jar
