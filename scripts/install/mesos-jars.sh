#!/bin/sh
# Fetches the Mesos jars that the Java driver is compiled and tested against into .tools/mesos-jars. Fails if they cannot be had.
set -eu
cd "$(dirname "$0")/../.."
jars=$PWD/.tools/mesos-jars

fetch() {
  name=$(echo "$1" | cut -d: -f2,3 | tr : -).jar
  [ ! -f "$jars/$name" ] || return 0
  command -v mvn >/dev/null || { echo "Cannot fetch $name: Maven (mvn) is not installed." >&2; exit 1; }
  mkdir -p "$jars"
  partial=$(mktemp -d "$jars/partial.XXXXXX")
  limit=$(command -v timeout >/dev/null && echo "timeout 180" || true)
  if $limit mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy \
    "-Dartifact=$1" "-DoutputDirectory=$partial" >&2 </dev/null; then
    mv "$partial/$name" "$jars/$name"
  fi
  rm -rf "$partial"
  [ -f "$jars/$name" ] || { echo "Maven could not fetch $1. Check the network and Maven's settings." >&2; exit 1; }
}

fetch org.apache.mesos:mesos:1.11.0
fetch com.google.protobuf:protobuf-java:3.5.0
if [ "${1:-}" = --with-old ]; then
  fetch org.apache.mesos:mesos:1.0.0
  fetch org.apache.mesos:mesos:0.22.1
  fetch com.google.protobuf:protobuf-java:2.6.1
fi
