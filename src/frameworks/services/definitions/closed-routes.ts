/**
 * A closed route keeps its name, so that no other route gets their requests, and refuses every client.
 * It consists of ordinary fields, so it is valid in a file, and every release enforces it.
 */
import type { Route } from "./routes.ts";

/** No client has this address. */
const NO_CLIENT = "0.0.0.0/32";
/** A redirect needs no port. The ingress checks `allow` first, so it never sends this one. */
const NO_HOST = "closed.invalid";

export function closedRoute({ host, path, tls, publicPort, port, portIndex }: Route): Route {
  if (host === undefined) return { publicPort, port, portIndex, allow: [NO_CLIENT] };
  return { host, path, tls: tls === "passthrough" ? undefined : tls, allow: [NO_CLIENT], redirect: NO_HOST };
}

export function isClosed({ allow }: Route): boolean {
  return allow?.length === 1 && allow[0] === NO_CLIENT;
}
