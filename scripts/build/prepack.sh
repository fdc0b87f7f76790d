#!/bin/sh
# Builds the Java driver for `npm pack`. Without a JDK the package is made without it.
cd "$(dirname "$0")/../.." || exit
# Standard output belongs to npm, which prints the name of the archive there.
if ! scripts/build/java-driver.sh >&2; then
  # A jar from an earlier build may not match these sources.
  rm -f drivers/java/target/mesarch-mesos-driver.jar
  echo "warning: the Java driver could not be built, so this package does not include it; pack on a host with a JDK and Maven to include it" >&2
fi
