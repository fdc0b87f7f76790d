/** The field `listenPorts`: the fixed ports that a program on the host's network chooses itself, and which of them are public (19.6). */
import { MAX_DECLARED_PORTS, portRangeText } from "../../../core/model/network/public-ports.ts";
import type { Field, Fields } from "../../common/documents/field.ts";
import type { App, ListenPort } from "./app.ts";
import { isOnHostNetwork } from "./isolation.ts";

const PORT = { min: 1, max: 65_535 } as const;
/** An entry can have both protocols. */
const MAX_ENTRIES = MAX_DECLARED_PORTS / 2;

/** An empty list differs from none: it states that no such port is public. */
export function readListenPorts(field: Field | undefined, app: Pick<App, "networks" | "container" | "ports">): ListenPort[] | undefined {
  if (field === undefined) return undefined;
  const entries = field.list(MAX_ENTRIES);
  if (!isOnHostNetwork(app)) {
    return entries.length === 0 ? undefined : field.refuse("needs the host's network", "Remove it, and use public in container.portMappings.");
  }
  const ports = entries.map((entry) => entry.object(readEntry));
  const allocated = app.ports.flatMap(({ hostPort, protocol }) => (hostPort ? [{ port: hostPort, protocol }] : []));
  for (const [index, port] of ports.entries()) {
    if (ports.slice(0, index).some((other) => overlap(port, other)))
      entries[index]!.refuse("repeats a port of an earlier entry", "Remove one of them.");
    if (allocated.some((other) => overlap(port, other))) entries[index]!.refuse("repeats a port of portDefinitions", "Set public there instead.");
  }
  return ports;
}

/** Such as `443/tcp` and `8000-8099/udp`. */
export function publicListenPorts({ listenPorts = [] }: Pick<App, "listenPorts">): string[] {
  return listenPorts.flatMap(({ port: begin, endPort: end = begin, protocol, public: isPublic }) =>
    (["tcp", "udp"] as const).flatMap((each) => (isPublic && protocol.includes(each) ? portRangeText({ begin, end, protocol: each }) : [])),
  );
}

type PortSpan = Omit<ListenPort, "public">;

export function overlap(a: PortSpan, b: PortSpan): boolean {
  const sharesProtocol = a.protocol.includes(b.protocol) || b.protocol.includes(a.protocol);
  return sharesProtocol && a.port <= (b.endPort ?? b.port) && b.port <= (a.endPort ?? a.port);
}

function readEntry(fields: Fields): ListenPort {
  const port = fields.require("port").integer(PORT);
  const endPort = fields.get("endPort")?.integer({ ...PORT, min: port });
  const protocol = fields.nonEmpty("protocol")?.oneOf(["tcp", "udp", "udp,tcp", "tcp,udp"]) ?? "tcp";
  return { port, endPort, protocol: protocol === "tcp,udp" ? "udp,tcp" : protocol, public: fields.require("public").boolean() };
}
