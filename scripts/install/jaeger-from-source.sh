#!/bin/sh
# Builds Jaeger, without its web UI, from its Go module. Tests use Jaeger's API to check how it interprets our traces.
#   scripts/install/jaeger-from-source.sh DIRECTORY
# Creates DIRECTORY/jaeger. Needs Go, about 15 minutes and 5 GB. scripts/interop looks for it in .tools/jaeger.
set -eu

directory=${1:?usage: jaeger-from-source.sh DIRECTORY}
version=v1.75.0

. "$(dirname "$0")/go-workshop.sh"
go mod init mesarch.local/jaeger >/dev/null 2>&1
go get -tool "github.com/jaegertracing/jaeger/cmd/jaeger@$version"
CGO_ENABLED=0 go build -mod=mod -trimpath -ldflags="-s -w" -o "$directory/jaeger" github.com/jaegertracing/jaeger/cmd/jaeger
"$directory/jaeger" version >/dev/null
echo "$directory/jaeger $version"
