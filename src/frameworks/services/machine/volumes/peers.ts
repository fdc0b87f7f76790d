/** The addresses and ports that an index keeps for as long as it has its volumes. */
import { MesarchError } from "../../../../sdk/index.ts";
import { type App, isStateful, type Port } from "../../definitions/app.ts";
import { parentOf } from "../../definitions/ids.ts";
import { parseTemplate, type PeerReference } from "../../definitions/templates.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { VolumeRecord } from "../records.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { isCreated } from "../rules/lifecycle.ts";

/** An instance, or a release step, which has no index. */
type PeerReader = Pick<Instance, "service" | "app"> & Partial<Pick<Instance, "record">>;

/** The key of a port in `VolumeRecord.ports`. The prefixes keep names and positions apart. */
export function portKey({ name }: Port, position: number): string {
  return name === undefined ? `#${position}` : `:${name}`;
}

/** Returns the definition with the reserved ports in place of "any port". */
export function withReservedPorts(app: App, volume: VolumeRecord | undefined): App {
  const fixed = new Set(app.ports.map(({ hostPort }) => hostPort));
  const ports = app.ports.map((port, position) => {
    const reserved = volume?.ports?.[portKey(port, position)];
    return port.hostPort !== 0 || reserved === undefined || fixed.has(reserved) ? port : { ...port, hostPort: reserved };
  });
  return { ...app, ports };
}

/** The service's own indexes that the templates of `app` name, and that have no fixed address yet. */
export function unplacedPeers({ record, volumes }: Service, app: App): Set<number> {
  if (!isStateful(app) || record.indexes.every((index) => isCreated(volumes.get(index)))) return new Set();
  const parts = (app.templates ?? []).flatMap(({ text }) => parseTemplate(text, parentOf(app.id)));
  const named = new Set(parts.flatMap((part) => (part.kind === "peer" && part.serviceId === app.id ? [part.index] : [])));
  return new Set(record.indexes.filter((index) => named.has(index) && !isCreated(volumes.get(index))));
}

/** `own` is the volume that the instance is about to get. The error is the same for a service of another owner as for one that does not exist. */
export function readPeer(state: State, instance: PeerReader, own: VolumeRecord | undefined, { serviceId, index, portName }: PeerReference): string {
  const service = state.services.get(serviceId);
  const isOwned = service?.record.owner.principal === instance.service.record.owner.principal;
  const isSelf = service === instance.service && index === instance.record?.index;
  const volume = isSelf ? own : service?.volumes.get(index);
  if (!isOwned || volume === undefined || !(isSelf || isCreated(volume))) {
    throw new MesarchError("invalid", `a template names instance ${index} of ${serviceId}, which has no fixed address`, {
      remedy: "Name a service of the same owner that has persistent volumes, and list it in dependencies. Find other services by DNS.",
    });
  }
  if (portName === undefined) return volume.hostAddress ?? volume.host;
  const app = isSelf ? instance.app : currentVersion(service).app;
  const port = withReservedPorts(app, volume).ports.find(({ name }) => name === portName)?.hostPort ?? 0;
  if (port !== 0) return String(port);
  throw new MesarchError("invalid", `a template names the port ${portName} of ${serviceId}, which is not a fixed host port`, {
    remedy: "Name a port that the service had when its volumes were created, or one with a required number.",
  });
}
