/** Serves Prometheus metrics on a dedicated port, as the standard OpenTelemetry Prometheus exporter does. */
import { createServer } from "node:http";
import type { TelemetryConfiguration } from "../configuration.ts";
import type { Logger } from "../logs/logger.ts";

export const PROMETHEUS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** The server runs until the process exits. */
export function serveMetrics({ host, port }: TelemetryConfiguration["prometheus"], page: () => Promise<string>, log: Logger): void {
  const server = createServer(({ url }, response) => {
    if (url?.split("?")[0] !== "/metrics") return void response.writeHead(404).end();
    page().then(
      (text) => response.writeHead(200, { "Content-Type": PROMETHEUS_CONTENT_TYPE }).end(text),
      () => response.destroy(),
    );
  });
  server.on("error", (error) => log.warn(`metrics are not served at ${host}:${port}`, { error }));
  server.listen(port, host).unref();
}
