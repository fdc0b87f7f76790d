#!/bin/sh
# Installs OpenTelemetry's SDK and HTTP instrumentation for Node.js into .tools.
set -eu
cd "$(dirname "$0")/../.."
folder=.tools/otel-node
if [ -f $folder/.complete ]; then exit 0; fi
echo "setup: installing OpenTelemetry's HTTP instrumentation" >&2
rm -rf $folder
mkdir -p $folder
npm install --silent --ignore-scripts --no-audit --no-fund --prefix $folder \
  @opentelemetry/api@1.10.0 @opentelemetry/sdk-node@0.303.0 @opentelemetry/instrumentation-http@0.303.0 >&2
touch $folder/.complete
