/** A collector for OTLP in JSON that keeps each export apart, and can refuse exports. */
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { text } from "node:stream/consumers";

const attributesOf = (list = []) => Object.fromEntries(list.map(({ key, value }) => [key, Object.values(value)[0]]));

export class JsonCollector implements AsyncDisposable {
  /** The status of its responses. It keeps only what it answers with 200. */
  status = 200;
  /** The headers and the body of its responses. */
  headers = {};
  body = {};
  refusals = 0;
  /** For each log record: its resource, attributes, body and time. */
  lines = [];
  spans = [];
  /** For each export of metrics: its resource, and its points except those of histograms and of the SDK itself. */
  exports = [];
  server;
  url;

  static async start(tls?: object): Promise<JsonCollector> {
    const collector = new JsonCollector();
    const handle = (request, response) =>
      void text(request).then(
        (body) =>
          response.writeHead(collector.#receive(JSON.parse(body)), { connection: "close", ...collector.headers }).end(JSON.stringify(collector.body)),
        () => {},
      );
    collector.server = (tls === undefined ? createServer(handle) : createTlsServer(tls, handle)).listen(0, "127.0.0.1");
    await once(collector.server, "listening");
    collector.url = `${tls === undefined ? "http" : "https"}://127.0.0.1:${collector.server.address().port}`;
    return collector;
  }

  get env(): Record<string, string> {
    return { OTEL_EXPORTER_OTLP_ENDPOINT: this.url, OTEL_EXPORTER_OTLP_PROTOCOL: "http/json" };
  }

  #receive({ resourceSpans = [], resourceMetrics = [], resourceLogs = [] }): number {
    // OpenTelemetry's collector accepts an empty request without asking its pipeline.
    if (resourceSpans.length + resourceMetrics.length + resourceLogs.length === 0) return 200;
    if (this.status !== 200) return (this.refusals++, this.status);
    this.spans.push(...resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap(({ spans }) => spans)));
    for (const { resource, scopeLogs } of resourceLogs) {
      for (const { attributes, body, timeUnixNano } of scopeLogs.flatMap(({ logRecords }) => logRecords)) {
        this.lines.push({ resource: attributesOf(resource.attributes), attributes: attributesOf(attributes), body: body.stringValue, timeUnixNano });
      }
    }
    for (const { resource, scopeMetrics } of resourceMetrics) {
      const metrics = scopeMetrics.flatMap(({ scope, metrics: all }) => (scope.name === "mesarch" ? all : []));
      const points = metrics.flatMap(({ name, sum, gauge }) =>
        ((sum ?? gauge)?.dataPoints ?? []).map((point) => ({ name, attributes: attributesOf(point.attributes), value: point.asDouble })),
      );
      this.exports.push({ resource: attributesOf(resource.attributes), points });
    }
    return 200;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.server.closeAllConnections();
    await new Promise((resolve) => this.server.close(resolve));
  }
}
