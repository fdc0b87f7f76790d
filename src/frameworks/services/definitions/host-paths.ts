/** The paths of the host in a definition. Long paths are cut off, as in the reports of agents. */
import { type HostMount, hostMountsIn, mayHoldData } from "../../../core/model/containers/host-mounts.ts";
import { FACT_LIMITS } from "../../../core/model/images/image-facts.ts";
import type { App, Container } from "./app.ts";

export interface HostPaths {
  readonly mounted: readonly string[];
  readonly writable: readonly string[];
  /** The writable ones without system files, such as sockets and devices. */
  readonly data: readonly string[];
}

const NONE: HostPaths = { mounted: [], writable: [], data: [] };
const cache = new WeakMap<Container, HostPaths>();

/** An instance of a service with `everyHost` never leaves its host, so its paths are left out. */
export function hostPathsOf({ container, everyHost }: App): HostPaths {
  if (container === undefined || everyHost === true) return NONE;
  if (!cache.has(container)) cache.set(container, readPaths(container));
  return cache.get(container)!;
}

function readPaths({ volumes, docker }: Container): HostPaths {
  const own = volumes.flatMap((volume) =>
    "hostPath" in volume ? [{ source: volume.hostPath, target: volume.containerPath, isReadOnly: volume.mode === "RO" }] : [],
  );
  const mounts = hostMountsIn(own, docker?.parameters);
  const sourcesOf = (some: readonly HostMount[]): string[] => [...new Set(some.map(({ source }) => source.slice(0, FACT_LIMITS.pathLength)))];
  return {
    mounted: sourcesOf(mounts),
    writable: sourcesOf(mounts.filter(({ isReadOnly }) => !isReadOnly)),
    data: sourcesOf(mounts.filter(mayHoldData)),
  };
}
