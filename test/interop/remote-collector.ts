/** The collector on an isolated host, for `IsolatedHost.load`. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { startCollector } from "./otel-collector.ts";

const teardowns: (() => unknown)[] = [];
let collector;

/** The collector listens on loopback, so this port passes the other hosts' connections on to it. */
export async function start(address: string, port: number): Promise<void> {
  collector = await startCollector({ teardown: (step) => teardowns.push(step) });
  const { hostname, port: own } = new URL(collector.endpoints["http/protobuf"]);
  const server = createServer((socket) => pipeline(socket, connect(Number(own), hostname), socket, () => {}));
  await once(server.listen(port, address), "listening");
}

/** Returns the exported spans, with their attributes and their service's name as plain values. */
export function spans(): object[] {
  const plain = (attributes = []) => Object.fromEntries(attributes.map(({ key, value }) => [key, Object.values(value)[0]]));
  // The last line may be incomplete.
  const messages = collector.read("traces").split("\n").slice(0, -1);
  return messages
    .flatMap((line) => JSON.parse(line).resourceSpans)
    .flatMap(({ resource, scopeSpans }) =>
      scopeSpans.flatMap(({ spans: all }) =>
        all.map((span) => ({ ...span, attributes: plain(span.attributes), service: plain(resource.attributes)["service.name"] })),
      ),
    );
}

export async function stop(): Promise<void> {
  for (const step of teardowns.splice(0)) await step();
}
