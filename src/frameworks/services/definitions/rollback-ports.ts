/**
 * Decides which ports are public after a rollback. A public port of the target stays so only in these cases:
 *
 * - The same port is public now. Of a range, only that part stays public.
 * - The current version lacks the port, and has a public one that the target lacks. The program has then moved.
 *
 * In a definition that release 0.9.0 stored, every port that the program chooses itself counts as public.
 */
import type { App, ListenPort, Port } from "./app.ts";
import { isOnHostNetwork } from "./isolation.ts";
import { overlap } from "./listen-ports.ts";
import { isProtected, isSamePort, portsOfRoute, targetAt } from "./route-comparisons.ts";
import { routesOf } from "./routes.ts";

export interface MergedPorts {
  readonly fields: Pick<App, "ports" | "listenPorts" | "opensAllPorts">;
  /** Describes the ports that only the target has public. A description follows "keeps". */
  readonly kept: readonly string[];
}

export function mergePorts(current: App, target: App): MergedPorts {
  const ports = allocatedPortsOf(current, target);
  const kept = ports.flatMap((port, index) => (port === target.ports[index] ? [] : [`the port ${port.name ?? targetAt(target, index)} private`]));
  const { listenPorts: earlier, opensAllPorts } = target;
  if (current.opensAllPorts === true) return { fields: { ports, listenPorts: earlier, opensAllPorts }, kept };
  if (opensAllPorts === true) {
    const listenPorts = isOnHostNetwork(current) ? current.listenPorts : publicContainerPorts(current);
    return { fields: { ports, listenPorts, opensAllPorts: undefined }, kept: [...kept, "its undeclared ports private"] };
  }
  const listenPorts = earlier && listenPortsOf(current, earlier);
  const closed = (earlier ?? []).filter((entry) => !listenPorts!.includes(entry)).map(({ port }) => `the port ${port} private`);
  return { fields: { ports, listenPorts, opensAllPorts }, kept: [...kept, ...closed] };
}

/** On the host's network, the program listens on these itself. */
function publicContainerPorts({ ports }: App): ListenPort[] | undefined {
  const entries = ports.flatMap(({ containerPort: port, protocol, public: isPublic }) =>
    isPublic && port ? [{ port, protocol, public: true }] : [],
  );
  return entries.length > 0 ? entries : undefined;
}

function allocatedPortsOf(current: App, target: App): Port[] {
  const isSame = (a: Port, b: Port): boolean => a.protocol === b.protocol && isSamePort(a, b);
  const moved = current.ports.filter((port) => port.public === true && !target.ports.some((each) => isSame(each, port)));
  return target.ports.map((port) => {
    if (port.public !== true) return port;
    const { public: _public, ...closed } = port;
    const chosen = current.listenPorts?.find((entry) => overlap(entry, { port: port.hostPort!, protocol: port.protocol }));
    if (chosen !== undefined) return chosen.public ? port : closed;
    const successors = current.ports.filter((each) => isSame(each, port));
    const successor = successors.length === 0 ? moved.shift() : successors.find((each) => each.public === true);
    if (successor === undefined) return closed;
    const avoidsProtection = routesOf(current).some(isProtected) && hasProtectedRoute(target, port) && !hasProtectedRoute(current, successor);
    return avoidsProtection ? closed : port;
  });
}

function hasProtectedRoute(app: App, port: Port): boolean {
  const target = targetAt(app, app.ports.indexOf(port));
  return routesOf(app).some((route) => isProtected(route) && portsOfRoute(app, route).has(target));
}

function listenPortsOf(current: App, earlier: readonly ListenPort[]): ListenPort[] {
  const allocated = current.ports.flatMap(({ hostPort: port, protocol, public: isPublic }) =>
    port ? [{ port, protocol, public: isPublic === true }] : [],
  );
  const known: readonly ListenPort[] = [...(current.listenPorts ?? []), ...allocated];
  const moved = (current.listenPorts ?? []).filter((entry) => entry.public && !earlier.some((each) => overlap(each, entry)));
  return earlier.flatMap((entry) => {
    if (!entry.public) return [entry];
    const successors = known.filter((each) => overlap(each, entry));
    if (successors.length === 0 && moved.shift() !== undefined) return [entry];
    const parts = successors.filter((each) => each.public).map((each) => commonPart(entry, each));
    return parts.length === 0 ? [{ ...entry, public: false }] : parts;
  });
}

/** The two must overlap. Returns `entry` itself if the other one contains it. */
function commonPart(entry: ListenPort, other: ListenPort): ListenPort {
  const port = Math.max(entry.port, other.port);
  const end = Math.min(entry.endPort ?? entry.port, other.endPort ?? other.port);
  const protocol = other.protocol.includes(entry.protocol) ? entry.protocol : other.protocol;
  const isWhole = port === entry.port && end === (entry.endPort ?? entry.port) && protocol === entry.protocol;
  return isWhole ? entry : { port, endPort: end === port ? undefined : end, protocol, public: true };
}
