#!/bin/sh
# Builds OpenTelemetry's collector from its Go modules, with the parts that examples/monitoring/collector.yaml and the tests use.
#   scripts/install/collector-from-source.sh DIRECTORY
# Creates DIRECTORY/otelcol. Needs Go, about 15 minutes and 4 GB. scripts/interop looks for it in .tools/otelcol.
set -eu

directory=${1:?usage: collector-from-source.sh DIRECTORY}
version=v0.165.0

. "$(dirname "$0")/go-workshop.sh"
cat >main.go <<'GO'
package main

import (
	"log"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/fileexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/prometheusexporter"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/confmap/provider/fileprovider"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/otlpexporter"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/otelcol"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/processor/batchprocessor"
	"go.opentelemetry.io/collector/processor/memorylimiterprocessor"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/service/telemetry/otelconftelemetry"
)

func components() (factories otelcol.Factories, err error) {
	factories.Telemetry = otelconftelemetry.NewFactory()
	if factories.Receivers, err = otelcol.MakeFactoryMap[receiver.Factory](otlpreceiver.NewFactory()); err != nil {
		return
	}
	if factories.Processors, err = otelcol.MakeFactoryMap[processor.Factory](batchprocessor.NewFactory(), memorylimiterprocessor.NewFactory()); err != nil {
		return
	}
	factories.Exporters, err = otelcol.MakeFactoryMap[exporter.Factory](
		fileexporter.NewFactory(), otlpexporter.NewFactory(), otlphttpexporter.NewFactory(), prometheusexporter.NewFactory(),
	)
	return
}

func main() {
	settings := otelcol.CollectorSettings{
		BuildInfo: component.BuildInfo{Command: "otelcol", Description: "collector for the tests of mesarch"},
		Factories: components,
		ConfigProviderSettings: otelcol.ConfigProviderSettings{
			ResolverSettings: confmap.ResolverSettings{
				ProviderFactories: []confmap.ProviderFactory{fileprovider.NewFactory()},
				DefaultScheme:     "file",
			},
		},
	}
	if err := otelcol.NewCommand(settings).Execute(); err != nil {
		log.Fatal(err)
	}
}
GO
go mod init mesarch.local/otelcol >/dev/null 2>&1
core=go.opentelemetry.io/collector contrib=github.com/open-telemetry/opentelemetry-collector-contrib
# `go mod tidy` is avoided because it also fetches the test dependencies of these modules, and some of them are unavailable.
go get "$core/otelcol@$version" "$core/receiver/otlpreceiver@$version" \
  "$core/processor/batchprocessor@$version" "$core/processor/memorylimiterprocessor@$version" \
  "$core/exporter/otlpexporter@$version" "$core/exporter/otlphttpexporter@$version" \
  "$contrib/exporter/fileexporter@$version" "$contrib/exporter/prometheusexporter@$version"
CGO_ENABLED=0 go build -mod=mod -trimpath -ldflags="-s -w" -o "$directory/otelcol" .
"$directory/otelcol" components >/dev/null
echo "$directory/otelcol $version"
