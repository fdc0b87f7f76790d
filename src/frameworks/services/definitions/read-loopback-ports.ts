/** Reads the field `loopbackPorts`. */
import { isLoopbackAddress, type LoopbackPort, MAX_LOOPBACK_PORTS } from "../../../core/model/containers/loopback-ports.ts";
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, usesHostNetwork } from "./app.ts";
import { readAlias } from "./ids.ts";
import { refuseDuplicates } from "./read-values.ts";

const PORT = { min: 1, max: 65_535 } as const;

export function readLoopbackPorts(field: Field | undefined, app: Pick<App, "networks" | "container">): LoopbackPort[] | undefined {
  if (field === undefined) return undefined;
  if (!usesHostNetwork(app) || app.container?.docker === undefined) {
    field.refuse("needs a container image and the host's network", "Remove it, and connect to the other service by its name.");
  }
  const entries = field.list(MAX_LOOPBACK_PORTS);
  const ports = entries.map((entry) => entry.object(readEntry));
  refuseDuplicates(
    entries,
    ports.map(({ address = "127.0.0.1", port }) => `${address} ${port}`),
    "port",
  );
  return ports;
}

function readEntry(fields: Fields): LoopbackPort {
  const address = fields.get("address")?.string(45);
  if (address !== undefined && !isLoopbackAddress(address)) fields.require("address").refuse("is not a loopback address", "Use 127.0.0.1 or ::1.");
  const port = fields.require("port").integer(PORT);
  return {
    address,
    port,
    service: readAlias(fields.require("service")),
    targetPort: fields.get("targetPort")?.integer(PORT) ?? port,
    optional: fields.get("optional")?.boolean() || undefined,
  };
}
