/**
 * Gives a public port to the entries of `ports` that name none. Such an entry gets the number of its container port. If another entry
 * has that, it gets a free one, as every such entry does in Docker.
 */
import { plainValueOf } from "../../frameworks/common/documents/document.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import type { Draft } from "./draft.ts";
import { type ComposePort, describePort } from "./ports.ts";

/** These lie below the ports of tasks and of outgoing connections, and browsers block none of them. */
const FREE_PORTS = { first: 20_000, count: 10_000 };
/** Only one service has the route for HTTPS. The others get a remedy from `obstacleOf`. */
const HTTPS_PORT = 443;

/** `publicPortOf` returns the port of the ingress for a published one. */
export function chooseFreePorts(drafts: readonly Draft[], publicPortOf: (published: number) => number): void {
  const users = new Map<number, string>();
  const claimsOf = ({ name }: Draft, { target, count }: ComposePort, published: number): [number, string][] =>
    Array.from({ length: count }, (_, offset) => [publicPortOf(published + offset), `${name}:${target + offset}`]);
  const take = (claims: readonly [number, string][]): boolean => {
    if (claims.some(([port, user]) => port !== HTTPS_PORT && (users.get(port) ?? user) !== user)) return false;
    for (const [port, user] of claims) users.set(port, user);
    return true;
  };

  for (const draft of drafts) for (const port of routedPorts(draft)) users.set(port, draft.name);
  const entries = drafts.filter(getsRoutes).flatMap((draft) => draft.ports.filter(isRoutable).map((port) => ({ draft, port })));
  for (const { draft, port } of entries) if (port.published !== undefined) take(claimsOf(draft, port, port.published));
  const displaced = entries.filter(({ draft, port }) => port.published === undefined && !take(claimsOf(draft, port, port.target)));
  for (const { draft, port } of displaced) {
    let published = FREE_PORTS.first + (port.target % FREE_PORTS.count);
    while (!take(claimsOf(draft, port, published))) published += 1;
    draft.ports = draft.ports.map((each) => (each === port ? { ...port, published } : each));
    draft.notes.push(`port ${describePort(port)} has no host port, and its number is taken, so the ingress uses ${published}`);
  }
}

function getsRoutes({ keys, kind }: Draft): boolean {
  const mode = fieldAt(keys.self, "network_mode")?.node;
  const hasOwnNetwork = mode?.kind !== "scalar" || (mode.value !== "host" && mode.value !== "none");
  return kind !== "step" && hasOwnNetwork && fieldAt(keys.self, "x-mesarch.routes") === undefined;
}

function isRoutable({ hostIp, protocol, count, isPublic }: ComposePort): boolean {
  return hostIp === "" && protocol === "tcp" && isPublic !== true && count <= limits.routes;
}

/** The routes have not been validated yet. */
function routedPorts({ keys }: Draft): number[] {
  const node = fieldAt(keys.self, "x-mesarch.routes")?.node;
  const routes = node?.kind === "list" ? (plainValueOf(node) as readonly ({ readonly publicPort?: unknown } | null)[]) : [];
  return routes.map((route) => Number(route?.publicPort)).filter(Number.isInteger);
}
